package simulation

import (
	"bytes"
	"context"
	"net"
	"time"

	"balsa/raft"
)

// connection is a pair of streams between two processes. As with TCP, a cut link only delays the data, and a
// broken connection loses what has not arrived.
type connection struct {
	link
	ends   [2]net.Conn // the network's ends of the pipes to the two processes
	broken chan struct{}
}

// segment is the data of one write. It is nil at the end of the stream.
type segment struct {
	data    []byte
	arrival time.Time
}

// maxSegments is more than package rpc has in flight on a stream. A writer must never wait for the network: it
// holds a mutex, and in a bubble, time does not advance while a goroutine waits for one.
const maxSegments = 1024

// dial opens a connection.
func (n *network) dial(ctx context.Context, from *process, id raft.NodeID) (net.Conn, error) {
	to, err := transport{from}.reach(ctx, id)
	if err != nil {
		return nil, err
	}
	dialed, near := net.Pipe()
	accepted, far := net.Pipe()
	select {
	case to.rpc.incoming <- accepted:
	case <-to.rpc.closed:
		return nil, errUnreachable
	}
	c := &connection{link{from.id, id}, [2]net.Conn{near, far}, make(chan struct{})}
	n.mu.Lock()
	n.connections[c] = true
	n.mu.Unlock()
	n.stream(c, from, id, near, far)
	n.stream(c, to, from.id, far, near)
	return dialed, nil
}

// stream carries one direction of a connection.
func (n *network) stream(c *connection, from *process, to raft.NodeID, source, destination net.Conn) {
	segments := make(chan segment, maxSegments)
	n.w.background.Go(func() {
		defer close(segments)
		buffer := make([]byte, 16<<10)
		for {
			size, err := source.Read(buffer)
			if err != nil {
				segments <- n.newSegment(link{from.id, to}, nil)
				return
			}
			if size > 0 && !from.stopped.Load() {
				segments <- n.newSegment(link{from.id, to}, bytes.Clone(buffer[:size]))
			}
		}
	})
	n.w.background.Go(func() {
		for s := range segments {
			if !n.awaitArrival(c, link{from.id, to}, s) || s.data == nil {
				n.resetIf(func(other *connection) bool { return other == c })
			} else {
				_, _ = destination.Write(s.data) // if the receiver has closed its end, the opposite direction tells the sender
			}
		}
	})
}

func (n *network) newSegment(l link, data []byte) segment {
	n.mu.Lock()
	defer n.mu.Unlock()
	if data != nil && n.rng.Float64() < n.flips {
		data[n.rng.IntN(len(data))] ^= 1 << n.rng.IntN(8)
	}
	return segment{data, nextStep(n.departure(l).Add(n.delay + n.upTo(n.jitter) + n.lag[l.to]))}
}

// awaitArrival waits until a segment has crossed the link. It returns false if the connection breaks.
func (n *network) awaitArrival(c *connection, l link, s segment) bool {
	time.Sleep(time.Until(s.arrival))
	for {
		n.mu.Lock()
		cut, changed := n.cut[l], n.cutsChanged
		n.mu.Unlock()
		if !cut {
			return true
		}
		select {
		case <-changed:
		case <-c.broken:
			return false
		}
	}
}

// reset breaks all connections of a server. Both sides notice that at once.
func (n *network) reset(id raft.NodeID) {
	n.resetIf(func(c *connection) bool { return c.from == id || c.to == id })
}

func (n *network) resetIf(selected func(*connection) bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for c := range n.connections {
		if selected(c) {
			delete(n.connections, c)
			close(c.broken)
			c.ends[0].Close()
			c.ends[1].Close()
		}
	}
}

func (n *network) setLag(to raft.NodeID, lag time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.lag[to] = lag
}

func (n *network) setFlips(fraction float64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.flips = fraction
}
