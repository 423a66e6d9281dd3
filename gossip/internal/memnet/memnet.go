// Package memnet is a network in memory, for tests of gossip and of whole nodes in virtual time.
package memnet

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

// Network connects nodes inside one process, so that tests can run in a synctest
// bubble, where hours pass in milliseconds. Links can be cut.
type Network struct {
	// RoundTrip is the round-trip time of every link that has none from SetRoundTrip. Set it before the first use.
	RoundTrip time.Duration

	mu         sync.Mutex
	endpoints  map[string]*Endpoint // by address
	cut        func(a, b string) bool
	roundTrips map[[2]string]time.Duration // by the addresses at both ends
}

// New returns a network without cut links.
func New() *Network {
	return &Network{
		endpoints: make(map[string]*Endpoint), roundTrips: make(map[[2]string]time.Duration),
		cut: func(a, b string) bool { return false },
	}
}

// setCut sets the function that reports which links are cut.
func (n *Network) setCut(cut func(a, b string) bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cut = cut
}

// Split cuts every link between the given addresses and all others.
func (n *Network) Split(side ...string) {
	n.setCut(func(a, b string) bool { return slices.Contains(side, a) != slices.Contains(side, b) })
}

// Heal restores all links.
func (n *Network) Heal() { n.setCut(func(a, b string) bool { return false }) }

// Listen opens an endpoint at an address like "10.0.0.1:7000".
func (n *Network) Listen(addr string) *Endpoint {
	n.mu.Lock()
	defer n.mu.Unlock()
	e := &Endpoint{
		network: n, addr: netip.MustParseAddrPort(addr),
		packets: make(chan *memberlist.Packet, 256), streams: make(chan net.Conn), closed: make(chan struct{}),
	}
	n.endpoints[addr] = e
	return e
}

// route returns the endpoint at an address, and whether the link to it is cut.
func (n *Network) route(from, to string) (e *Endpoint, cut bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.endpoints[to], n.cut(from, to)
}

// Endpoint connects one node to a Network. Like a real network, it drops packets
// that are not read in time. It is a [memberlist.Transport] for gossip, or a [net.Listener] for rpc.
type Endpoint struct {
	network *Network
	addr    netip.AddrPort
	packets chan *memberlist.Packet
	// streams has no buffer: a connection in it would stay open after the endpoint was shut
	// down. The other side would wait for it forever, because memberlist sends the label
	// before it sets a deadline, and a pipe, unlike a socket, does not buffer it.
	streams chan net.Conn
	closed  chan struct{}
	closing sync.Once
}

func (e *Endpoint) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return e.addr.Addr().AsSlice(), int(e.addr.Port()), nil
}

func (e *Endpoint) WriteTo(b []byte, addr string) (time.Time, error) {
	now := time.Now()
	to, cut := e.network.route(e.addr.String(), addr)
	if to == nil || cut {
		return now, nil
	}
	delay := e.network.roundTrip(e.addr.String(), addr) / 2
	packet := &memberlist.Packet{Buf: slices.Clone(b), From: net.UDPAddrFromAddrPort(e.addr), Timestamp: now.Add(delay)}
	deliver := func() {
		select {
		case to.packets <- packet:
		default:
		}
	}
	if delay == 0 {
		deliver()
	} else {
		time.AfterFunc(delay, deliver)
	}
	return now, nil
}

func (e *Endpoint) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return e.Dial(ctx, addr)
}

// Dial connects to another endpoint.
func (e *Endpoint) Dial(ctx context.Context, addr string) (net.Conn, error) {
	to, cut := e.network.route(e.addr.String(), addr)
	if cut {
		<-ctx.Done()
		return nil, fmt.Errorf("dial %s: timeout", addr)
	}
	if to == nil {
		return nil, fmt.Errorf("dial %s: connection refused", addr)
	}
	if roundTrip := e.network.roundTrip(e.addr.String(), addr); roundTrip > 0 {
		select {
		case <-time.After(roundTrip): // TCP's handshake
		case <-ctx.Done():
			return nil, fmt.Errorf("dial %s: timeout", addr)
		}
	}
	near, far := e.network.pipe(e.addr.String(), addr)
	select {
	case to.streams <- far:
		return near, nil
	case <-ctx.Done():
		_, _ = near.Close(), far.Close()
		return nil, fmt.Errorf("dial %s: timeout, because the other side does not accept it", addr)
	}
}

func (e *Endpoint) Accept() (net.Conn, error) {
	select {
	case conn := <-e.streams:
		return conn, nil
	case <-e.closed:
		return nil, net.ErrClosed
	}
}

func (e *Endpoint) Addr() net.Addr { return net.TCPAddrFromAddrPort(e.addr) }

func (e *Endpoint) Close() error { return e.Shutdown() }

func (e *Endpoint) PacketCh() <-chan *memberlist.Packet { return e.packets }

func (e *Endpoint) StreamCh() <-chan net.Conn { return e.streams }

func (e *Endpoint) Shutdown() error {
	e.closing.Do(func() { close(e.closed) })
	e.network.mu.Lock()
	defer e.network.mu.Unlock()
	if e.network.endpoints[e.addr.String()] == e {
		delete(e.network.endpoints, e.addr.String())
	}
	return nil
}
