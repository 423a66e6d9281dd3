package rpc

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"

	"balsa/raft"
	"balsa/raft/node"
)

// Errors of calls to a peer, in addition to [raft.ErrBusy], [raft.ErrTooLarge] and,
// once the transport is closed, [node.ErrStopped]. A rejected connection is a
// [*Refusal].
var (
	// ErrUnreachable means that there is no connection to the peer, and that nothing
	// was sent. It wraps the reason.
	ErrUnreachable = errors.New("rpc: peer is unreachable")
	// ErrReplyTooLarge means that the peer executed a command, but that the reply
	// exceeds [MaxCommand].
	ErrReplyTooLarge = errors.New("rpc: the command was executed, but its reply is too large to send")
	// ErrConnectionLost means that the connection broke before the reply arrived. It
	// wraps the reason, which is a [*Refusal] if one of the nodes has rejected the
	// other.
	ErrConnectionLost = errors.New("rpc: connection lost")
	// ErrReceiver means that the receiver of a snapshot failed, for example because its
	// disk is full. The text of its error follows.
	ErrReceiver = errors.New("rpc: the receiver of the snapshot failed; check its disk and its log")

	errClosedByPeer = errors.New("closed by the peer")
	errReplaced     = errors.New("the peer made a newer connection")
	errStalled      = errors.New("the peer did not reply in time")
)

// Transport connects a node to its peers. All methods are safe for concurrent use.
type Transport struct {
	config     Config
	limits     Limits
	log        *slog.Logger
	inbound    inboundConnections
	outbound   connections
	links      links
	refused    rejectionLog
	received   receivedCounters
	roundTrips roundTrips
	toLearners atomic.Int64 // see reserveOutgoing

	// ctx ends at Close, with the cause node.ErrStopped. It closes every connection.
	ctx     context.Context
	end     context.CancelCauseFunc
	running sync.WaitGroup

	mu     sync.RWMutex
	closed bool
	peers  map[raft.NodeID]*peer
}

var _ node.Transport = (*Transport)(nil)

// New starts a transport. It accepts connections immediately, and connects to peers
// when there is something to send, or after [Transport.Connect].
func New(config Config) (*Transport, error) {
	config, err := config.complete()
	if err != nil {
		return nil, err
	}
	t := &Transport{
		config: config,
		limits: config.Limits,
		log:    config.Logger,
		peers:  make(map[raft.NodeID]*peer),
	}
	t.ctx, t.end = context.WithCancelCause(context.Background())
	t.running.Go(t.accept)
	return t, nil
}

// Close closes the listener and all connections, and waits for all goroutines of the
// transport. Queued messages are dropped, and the contexts of running commands end. It
// must not be called from a [Handler] or a hook in [Config]. Later calls do nothing.
func (t *Transport) Close() error {
	t.mu.Lock()
	first := !t.closed
	t.closed = true
	t.mu.Unlock()
	var err error
	if first {
		t.end(node.ErrStopped)
		err = t.config.Listener.Close()
	}
	t.running.Wait()
	return err
}

// identity returns the current identity of this node.
func (t *Transport) identity() Identity {
	return Identity{Cluster: t.config.Cluster(), Node: t.config.Node, Instance: t.config.Instance}
}

// begin makes Close wait until running.Done is called. It returns false if the
// transport is closed.
func (t *Transport) begin() bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if !t.closed {
		t.running.Add(1)
	}
	return !t.closed
}

// untilClosed returns a context that ends with ctx or, with the cause node.ErrStopped,
// when the transport is closed.
func (t *Transport) untilClosed(ctx context.Context) (_ context.Context, release func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(t.ctx, func() { cancel(node.ErrStopped) })
	return ctx, func() {
		stop()
		cancel(nil)
	}
}

// start runs f in a goroutine that Close waits for. It returns false if the transport
// is closed.
func (t *Transport) start(f func()) bool {
	if !t.begin() {
		return false
	}
	go func() {
		defer t.running.Done()
		f()
	}()
	return true
}

// peer returns the state of a peer and creates it if necessary. It returns nil if the
// transport is closed.
func (t *Transport) peer(id raft.NodeID) *peer {
	if p := t.knownPeer(id); p != nil {
		return p
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return nil
	}
	p := t.peers[id]
	if p == nil {
		p = newPeer(t, id)
		t.peers[id] = p
		t.running.Go(func() { p.sender.run(t.ctx) })
	}
	return p
}

// recipient is like peer, but also returns nil for a reply to an unknown process, whose state would stay in memory.
func (t *Transport) recipient(id raft.NodeID, isReply bool) *peer {
	p := t.knownPeer(id)
	if p == nil && (!isReply || len(t.config.Resolver(id)) > 0) {
		p = t.peer(id)
	}
	return p
}

// knownPeer returns the state of a peer, or nil if there is none.
func (t *Transport) knownPeer(id raft.NodeID) *peer {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.peers[id]
}
