package simulation

import (
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"balsa/raft"
)

// network connects the servers. It carries either single messages (messages.go) or streams (streams.go).
type network struct {
	w *world

	mu       sync.Mutex
	rng      *rand.Rand
	attached map[raft.NodeID]*process
	cut      map[link]bool
	// arrival is the time at which the last message on a link arrives. If the link is
	// ordered, the next one arrives later.
	arrival map[link]time.Time
	// heldUntil is the time before which nothing that is sent on a link arrives.
	heldUntil map[link]time.Time
	quality

	connections map[*connection]bool
	// lag is added to the latency of the streams that lead to a server.
	lag map[raft.NodeID]time.Duration
	// flips is the fraction of writes to a stream in which a bit is flipped.
	flips float64
	// cutsChanged is closed and replaced by setCuts.
	cutsChanged chan struct{}
}

// link is one direction of the connection between two servers.
type link struct{ from, to raft.NodeID }

// quality describes the delays and errors of a network.
type quality struct {
	// delay is the minimum latency of a message, and jitter the maximum that is added
	// to it.
	delay, jitter time.Duration
	// loss, duplicates and late are fractions of all messages. A late message takes up
	// to lateness longer.
	loss, duplicates, late float64
	lateness               time.Duration
	// ordered preserves the order of messages on a link, except for late ones.
	ordered bool
	// breaks is the fraction of snapshot chunks and forwarded commands whose connection
	// breaks.
	breaks float64
}

// goodNetwork is the network after the end of all faults.
var goodNetwork = quality{delay: 200 * time.Microsecond, jitter: 300 * time.Microsecond, ordered: true}

var (
	errUnreachable = errors.New("connection refused")
	errBroken      = errors.New("connection reset by peer")
)

func newNetwork(w *world, q quality) *network {
	return &network{
		w: w, rng: w.source(), quality: q,
		attached: map[raft.NodeID]*process{}, cut: map[link]bool{}, arrival: map[link]time.Time{}, heldUntil: map[link]time.Time{},
		connections: map[*connection]bool{}, lag: map[raft.NodeID]time.Duration{}, cutsChanged: make(chan struct{}),
	}
}

func (n *network) attach(p *process) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.attached[p.id] = p
}

// detach disconnects a process from the network. Some of the other servers notice that.
func (n *network) detach(p *process) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.attached, p.id)
	for _, other := range n.attached {
		if n.rng.IntN(3) > 0 && !n.cut[link{p.id, other.id}] {
			other.node.ConnectionLost(p.id)
		}
	}
}

// reaches returns the process at the other end, or nil if it is unreachable.
func (n *network) reaches(from *process, to raft.NodeID) *process {
	n.mu.Lock()
	defer n.mu.Unlock()
	p := n.attached[to]
	if p == nil || p.stopped.Load() || from.stopped.Load() || n.cut[link{from.id, to}] {
		return nil
	}
	return p
}

// setCuts replaces the set of cut links. Some servers notice the broken connections.
func (n *network) setCuts(cuts []link) {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.cut)
	close(n.cutsChanged)
	n.cutsChanged = make(chan struct{})
	for _, l := range cuts {
		n.cut[l] = true
		if p := n.attached[l.to]; p != nil && n.rng.IntN(3) == 0 {
			p.node.ConnectionLost(l.from)
		}
	}
}

// hold delays everything that is sent on a link from now on, until some time has passed.
func (n *network) hold(l link, length time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.heldUntil[l] = time.Now().Add(length)
}

// departure returns when data that is sent now leaves for the other end. The caller must hold mu.
func (n *network) departure(l link) time.Time {
	if now := time.Now(); now.After(n.heldUntil[l]) {
		return now
	}
	return n.heldUntil[l]
}

// heal removes all cuts and errors.
func (n *network) heal() {
	n.setCuts(nil)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.quality = goodNetwork
}

// upTo returns a random duration. The caller must hold mu.
func (n *network) upTo(most time.Duration) time.Duration {
	return time.Duration(n.rng.Int64N(int64(most) + 1))
}
