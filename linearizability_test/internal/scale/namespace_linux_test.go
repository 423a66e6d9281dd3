package scale

import (
	"net"
	"os/exec"
	"slices"
	"testing"
)

// lanHost is reserved for documentation (RFC 5737).
const lanHost = "192.0.2.1"

// setUpNamespace adds lanHost and reports true, if this process has a new network namespace to itself.
func setUpNamespace(b *testing.B) bool {
	all, err := net.Interfaces()
	if err != nil || slices.ContainsFunc(all, func(i net.Interface) bool { return i.Flags&net.FlagUp != 0 }) {
		return false
	}
	run := func(command string) {
		if out, err := exec.Command("sh", "-c", command).CombinedOutput(); err != nil {
			b.Fatalf("%s: %v\n%s", command, err, out)
		}
	}
	run("ip link set lo up && ip address replace " + lanHost + " dev lo")
	b.Cleanup(func() { run("ip link set lo down") })
	return true
}

// moveToLAN gives the nodes gossip's timing for a network. On loopback, a probe times out after only 200 ms.
func moveToLAN(nodes []*node) {
	for _, n := range nodes {
		for _, address := range []*string{&n.RPC, &n.Gossip} {
			_, port, _ := net.SplitHostPort(*address)
			*address = net.JoinHostPort(lanHost, port)
		}
		n.Flags = append(n.Flags, "--insecure") // nothing outside the namespace can connect
	}
}
