package rpc

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"balsa/raft"
	"balsa/raft/node"
)

// Each handshake measures one round trip: from the hello to its answer. Calls cannot serve this
// purpose, because their replies wait for a disk or for other nodes.

const (
	// roundTripSamples is how many measurements are kept for each peer. The shortest one counts,
	// because a busy machine can only make a round trip look longer.
	roundTripSamples = 3
	// maxRoundTrip is the longest plausible network delay. A peer that takes longer was probably suspended.
	maxRoundTrip = time.Second
	// forgetAfter is how long a peer's samples are kept without a new one, because the peer
	// may have left the cluster. Old samples are dropped only when another peer is measured.
	forgetAfter = time.Minute
)

// RoundTrip returns the round-trip time to the most distant node that this one has recently connected to, or
// zero if there is none. It is at most a second. Use it to extend timeouts: a new connection takes up
// to three round trips, for TCP, TLS and the handshake, and its first call takes a fourth.
func (t *Transport) RoundTrip() time.Duration {
	t.roundTrips.mu.Lock()
	defer t.roundTrips.mu.Unlock()
	return t.roundTrips.longest
}

// Ping measures one round trip to a peer, over a new connection. Its error wraps [ErrUnreachable].
func (t *Transport) Ping(ctx context.Context, id raft.NodeID) (time.Duration, error) {
	ctx, release := t.untilClosed(ctx)
	defer release()
	c, err := t.connectTo(ctx, classQuestion, id)
	if err != nil {
		return 0, fmt.Errorf("%w: %w", ErrUnreachable, err)
	}
	c.fail(node.ErrStopped)
	return c.roundTrip, nil
}

// roundTrips holds the latest measurements.
type roundTrips struct {
	mu      sync.Mutex
	peers   map[raft.NodeID]measurements
	longest time.Duration
}

type measurements struct {
	samples []time.Duration
	latest  time.Time
}

func (r *roundTrips) add(id raft.NodeID, sample time.Duration, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if sample > maxRoundTrip {
		return
	}
	if r.peers == nil {
		r.peers = make(map[raft.NodeID]measurements)
	}
	samples := append(r.peers[id].samples, sample)
	r.peers[id] = measurements{samples[max(len(samples)-roundTripSamples, 0):], now}
	maps.DeleteFunc(r.peers, func(_ raft.NodeID, m measurements) bool { return now.Sub(m.latest) > forgetAfter })
	r.longest = 0
	for _, m := range r.peers {
		r.longest = max(r.longest, slices.Min(m.samples))
	}
}
