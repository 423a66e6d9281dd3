package wan

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
)

// Host is a network namespace, with a thread that runs in it. The namespace has no name, so the kernel
// deletes it with its last process, even if this program is killed.
type Host struct {
	IP netip.Addr

	device  *os.File
	silent  atomic.Bool
	calls   chan func() // for the thread
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
}

func newHost(ip netip.Addr) (*Host, error) {
	h := &Host{IP: ip, calls: make(chan func())}
	h.ctx, h.cancel = context.WithCancel(context.Background())
	h.running.Go(h.runThread)
	err := h.Do(func() (err error) {
		h.device, err = enterNewNamespace(ip)
		return err
	})
	if err != nil {
		h.close()
		return nil, fmt.Errorf("cannot delay packets: %w; run as root on Linux, with /dev/net/tun and the program ip", err)
	}
	return h, nil
}

func (h *Host) runThread() {
	runtime.LockOSThread() // never unlocked, so that no other goroutine runs in the namespace
	for {
		select {
		case call := <-h.calls:
			call()
		case <-h.ctx.Done():
			return
		}
	}
}

// Do calls f on the host's thread. The sockets and processes that f creates belong to the host.
func (h *Host) Do(f func() error) error {
	done := make(chan error)
	select {
	case h.calls <- func() { done <- f() }:
		return <-done
	case <-h.ctx.Done():
		return net.ErrClosed
	}
}

// Silence drops all further packets to and from the host. As after a power cut, no connection is reset.
func (h *Host) Silence() { h.silent.Store(true) }

func (h *Host) close() {
	h.cancel()
	h.device.Close()
	h.running.Wait()
}
