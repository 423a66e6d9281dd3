package memnet

import (
	"bytes"
	"cmp"
	"net"
	"time"
)

// SetRoundTrip changes the round-trip time of the link between two addresses. That also affects its open
// connections, unless they were opened without any delay.
func (n *Network) SetRoundTrip(a, b string, roundTrip time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.roundTrips[[2]string{a, b}], n.roundTrips[[2]string{b, a}] = roundTrip, roundTrip
}

func (n *Network) roundTrip(from, to string) time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	return cmp.Or(n.roundTrips[[2]string{from, to}], n.RoundTrip)
}

// maxSegments is how many writes can be on their way in one direction. A writer should never have to wait:
// it may hold a mutex, and virtual time does not advance while a goroutine waits for one.
const maxSegments = 4096

// segment is the data of one write. It is nil at the end of the stream.
type segment struct {
	data    []byte
	arrival time.Time
}

// pipe returns the two ends of a connection between two addresses. If the link has a delay, goroutines
// carry the data. They end soon after both ends are closed.
func (n *Network) pipe(from, to string) (dialed, accepted net.Conn) {
	if n.roundTrip(from, to) == 0 {
		return net.Pipe()
	}
	dialed, near := net.Pipe()
	accepted, far := net.Pipe()
	n.carry(from, to, near, far)
	n.carry(to, from, far, near)
	return dialed, accepted
}

// carry copies one direction of a connection, half a round trip late. Once it meets a cut link, it stays silent.
func (n *Network) carry(from, to string, source, destination net.Conn) {
	segments := make(chan segment, maxSegments)
	go func() {
		defer close(segments)
		buffer := make([]byte, 64<<10)
		for {
			size, err := source.Read(buffer)
			arrival := time.Now().Add(n.roundTrip(from, to) / 2)
			if err != nil {
				segments <- segment{nil, arrival}
				return
			}
			segments <- segment{bytes.Clone(buffer[:size]), arrival}
		}
	}()
	go func() {
		silent := false
		for s := range segments {
			time.Sleep(time.Until(s.arrival))
			_, cut := n.route(from, to)
			switch silent = silent || cut; {
			case silent:
			case s.data == nil:
				_ = destination.Close()
			default:
				_, _ = destination.Write(s.data) // if destination is closed, the opposite direction tells the sender
			}
		}
	}()
}
