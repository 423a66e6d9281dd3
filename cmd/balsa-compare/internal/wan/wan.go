// Package wan is a network of distant hosts on one machine.
//
// Each host is a network namespace with a TUN device, and this process carries the IP packets between the
// devices. A proxy would be simpler, but it would hide TCP's handshake and windows, and not carry UDP.
//
// Reading order: wan.go (the packets), host.go and namespace_linux.go (a host), expose.go (access for clients).
package wan

import (
	"bytes"
	"errors"
	"net/netip"
	"sync"
	"time"
)

const (
	mtu = 1500
	// maxInFlight is the number of packets on their way from one host, far more than TCP's windows allow.
	maxInFlight = 20_000
)

// Network delays all packets between its hosts. It does not limit the bandwidth.
type Network struct {
	RoundTrip time.Duration

	mu    sync.Mutex
	hosts map[netip.Addr]*Host
}

// AddHost returns a new host. It needs Linux, root's rights and the program ip.
func (n *Network) AddHost() (*Host, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.hosts) == 254 {
		return nil, errors.New("the network has no address for another host")
	}
	h, err := newHost(netip.AddrFrom4([4]byte{10, 0, 0, byte(len(n.hosts) + 1)}))
	if err != nil {
		return nil, err
	}
	if n.hosts == nil {
		n.hosts = make(map[netip.Addr]*Host)
	}
	n.hosts[h.IP] = h
	inFlight := make(chan packet, maxInFlight)
	h.running.Go(func() { n.collect(h, inFlight) })
	h.running.Go(func() { deliver(inFlight) })
	return h, nil
}

// Close deletes all hosts. Stop their processes first, and do not call AddHost meanwhile.
func (n *Network) Close() {
	for _, h := range n.hosts {
		h.close()
	}
}

type packet struct {
	data    []byte
	to      *Host
	arrival time.Time
}

// collect queues the packets that a host sends, until the host is closed.
func (n *Network) collect(from *Host, inFlight chan<- packet) {
	defer close(inFlight)
	buffer := make([]byte, mtu)
	for {
		size, err := from.device.Read(buffer)
		if err != nil {
			return
		}
		if to := n.destination(buffer[:size]); to != nil && !from.silent.Load() {
			inFlight <- packet{bytes.Clone(buffer[:size]), to, time.Now().Add(n.RoundTrip / 2)}
		}
	}
}

// destination returns the host in a packet's IPv4 header, or nil.
func (n *Network) destination(data []byte) *Host {
	if len(data) < 20 || data[0]>>4 != 4 {
		return nil
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.hosts[netip.AddrFrom4([4]byte(data[16:20]))]
}

// deliver only waits for the oldest packet, because all have the same delay.
func deliver(inFlight <-chan packet) {
	for p := range inFlight {
		time.Sleep(time.Until(p.arrival))
		if !p.to.silent.Load() {
			p.to.device.Write(p.data) // a failure is a lost packet
		}
	}
}
