package wan

import (
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"unsafe"
)

const deviceName = "wan"

// enterNewNamespace moves this thread to a new network namespace. It returns the TUN device that is the namespace's only
// link to other hosts.
func enterNewNamespace(ip netip.Addr) (*os.File, error) {
	if err := syscall.Unshare(syscall.CLONE_NEWNET); err != nil {
		return nil, fmt.Errorf("create a network namespace: %w", err)
	}
	device, err := createDevice()
	if err != nil {
		return nil, fmt.Errorf("create a TUN device: %w", err)
	}
	configure := exec.Command("ip", "-batch", "-")
	// The default queue of 500 packets would overflow while this process waits for a core.
	configure.Stdin = strings.NewReader(fmt.Sprintf(`link set lo up
address add %[2]s/24 dev %[1]s
link set %[1]s mtu %[3]d txqueuelen %[4]d up
`, deviceName, ip, mtu, maxInFlight))
	if out, err := configure.CombinedOutput(); err != nil {
		device.Close()
		return nil, fmt.Errorf("configure the TUN device: %w, output %q", err, out)
	}
	return device, nil
}

// createDevice returns a TUN device. Each read and write is one IP packet.
func createDevice() (*os.File, error) {
	// os.Open would add the file to Go's poller before the ioctl, and reads would then never wake up.
	fd, err := syscall.Open("/dev/net/tun", syscall.O_RDWR|syscall.O_NONBLOCK|syscall.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	request := struct { // ifreq in netdevice(7)
		name  [syscall.IFNAMSIZ]byte
		flags uint16
		_     [22]byte
	}{flags: syscall.IFF_TUN | syscall.IFF_NO_PI}
	copy(request.name[:], deviceName)
	if _, _, errno := syscall.Syscall(syscall.SYS_IOCTL, uintptr(fd), syscall.TUNSETIFF, uintptr(unsafe.Pointer(&request))); errno != 0 {
		syscall.Close(fd)
		return nil, errno
	}
	return os.NewFile(uintptr(fd), deviceName), nil
}
