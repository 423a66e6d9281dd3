package rpc

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"balsa/raft"
)

// peer is the state that this node keeps about a node to which it sends.
type peer struct {
	t         *Transport
	id        raft.NodeID
	sender    sender
	forwarder forwarder
	counters  peerCounters

	mu sync.Mutex
	// lastEvent is the result of the last connection attempt, since the time at which it
	// was first the result. warned reports whether a problem was logged as a warning.
	lastEvent connectionEvent
	since     time.Time
	warned    bool
}

func newPeer(t *Transport, id raft.NodeID) *peer {
	p := &peer{t: t, id: id}
	p.sender = sender{
		peer:    p,
		wake:    make(chan struct{}, 1),
		connect: make(chan struct{}, 1),
		redial:  make(chan struct{}, 1),
		recheck: make(chan struct{}, 1),
		pause:   backoff{min: t.limits.BackoffMin, max: t.limits.BackoffMax},
	}
	p.forwarder = forwarder{
		abandoned: make(chan struct{}),
		peer:      p,
		pause:     backoff{min: t.limits.BackoffMin, max: t.limits.BackoffMax},
	}
	return p
}

// resetBackoff ends the pause before the next connection attempt. It is called when the
// peer has connected to this node, and so can probably be reached.
func (p *peer) resetBackoff() {
	signal(p.sender.redial)
	p.forwarder.resetBackoff()
}

// connectTo opens a connection to a peer.
func (t *Transport) connectTo(ctx context.Context, c class, id raft.NodeID) (*conn, error) {
	addrs := t.config.Resolver(id)
	if len(addrs) == 0 {
		return nil, unknownAddress(id)
	}
	connection, _, err := t.connect(ctx, c, id, addrs)
	return connection, err
}

func unknownAddress(id raft.NodeID) error {
	return fmt.Errorf("the address of node %s is unknown; it appears in gossip once the node runs", id)
}

// connect tries one address after another until a node accepts the connection. The
// connection is open until it fails or the transport is closed. If there is an error, the
// Identity is that of the last node that answered, if any.
func (t *Transport) connect(ctx context.Context, c class, to raft.NodeID, addrs []string) (*conn, Identity, error) {
	ctx, cancel := context.WithTimeout(ctx, t.limits.Handshake)
	defer cancel()
	var last Identity
	var failures error
	for _, addr := range addrs {
		connection, who, err := t.dial(ctx, c, to, addr)
		if err == nil {
			return connection, who, nil
		}
		if who.Node != raft.None {
			last = who
		}
		if failures != nil {
			err = fmt.Errorf("%w; %w", failures, err)
		}
		failures = err
	}
	return nil, last, failures
}

// dial connects to an address and performs the handshake, within the deadline of ctx. If a
// machine has gone, its address does not answer at all. So connecting may take only half of
// the time, and the rest is left for the next address.
func (t *Transport) dial(ctx context.Context, c class, to raft.NodeID, addr string) (*conn, Identity, error) {
	deadline, _ := ctx.Deadline()
	connecting, cancel := context.WithTimeout(ctx, time.Until(deadline)/2)
	defer cancel()
	tcp, err := t.config.Dial(connecting, addr)
	if err != nil {
		return nil, Identity{}, err
	}
	connection, who, err := t.dialHandshake(ctx, tcp, c, to)
	if err != nil {
		tcp.Close()
		return nil, who, fmt.Errorf("handshake with %s: %w", addr, err)
	}
	t.roundTrips.add(who.Node, connection.roundTrip, time.Now())
	return connection, who, nil
}

// connectionEvent is the result of a connection attempt.
type connectionEvent struct {
	state state
	code  RefusalCode
}

type state uint8

const (
	stateUnknown state = iota
	stateConnected
	stateUnreachable
	stateRefused
)

// report logs the result of a connection attempt, or the refusal that ended a
// connection, if it differs from the last result. It logs a problem again if it lasts.
func (p *peer) report(err error) {
	refusal, refused := errors.AsType[*Refusal](err)
	switch {
	case p.t.ctx.Err() != nil:
	case err == nil:
		if isNew, _ := p.observe(connectionEvent{state: stateConnected}, time.Now()); isNew {
			p.t.log.Info("connected to peer", "peer", p.id)
		}
	case refused:
		isNew := p.logProblem(connectionEvent{state: stateRefused, code: refusal.Code}, "connection to peer rejected",
			"reason", refusal.Code.Error(), "remedy", refusal.Message)
		if isNew && p.t.config.OnRefused != nil {
			p.t.config.OnRefused(p.id, refusal)
		}
	default:
		p.logProblem(connectionEvent{state: stateUnreachable}, "cannot reach peer; trying again in the background", "error", err)
	}
}

// warnAfter is how long a problem with a peer must last until it is a warning. Most are
// over sooner: a peer restarts, or it is joining the cluster.
const warnAfter = 10 * time.Second

// logProblem logs a problem if it is new, and again if it lasts. It returns whether it is
// new.
func (p *peer) logProblem(e connectionEvent, message string, attrs ...any) (isNew bool) {
	isNew, lasts := p.observe(e, time.Now())
	attrs = append([]any{"peer", p.id}, attrs...)
	if isNew {
		p.t.log.Info(message, attrs...)
	} else if lasts {
		p.t.log.Warn(message, append(attrs, "for", warnAfter)...)
	}
	return isNew
}

// observe records the result of a connection attempt. It returns whether it differs from
// the last one, and once whether it has lasted for warnAfter.
func (p *peer) observe(e connectionEvent, now time.Time) (isNew, lasts bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.lastEvent != e {
		p.lastEvent, p.since, p.warned = e, now, false
		return true, false
	}
	lasts = !p.warned && now.Sub(p.since) >= warnAfter
	p.warned = p.warned || lasts
	return false, lasts
}

// isUnreachable ignores a refusal while Raft messages still have a connection. The refused one was then
// for commands or a snapshot, and there may never be another attempt that shows that the problem is over.
func (p *peer) isUnreachable() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.lastEvent.state == stateUnreachable || p.lastEvent.state == stateRefused && !p.sender.connected.Load()
}

// backoff is a growing pause between two attempts. It is partly random, so that the
// nodes of a cluster do not all dial at the same time.
type backoff struct {
	min, max, next time.Duration
}

// delay returns the next pause: between half of its nominal length and all of it.
func (b *backoff) delay() time.Duration {
	d := max(b.next, b.min)
	b.next = min(2*d, b.max)
	return d/2 + rand.N(d/2+1)
}

func (b *backoff) reset() { b.next = 0 }
