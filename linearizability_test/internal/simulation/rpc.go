package simulation

import (
	"context"
	"log/slog"
	"net"
	"strconv"
	"time"

	"balsa/raft"
	"balsa/raft/node"
	"balsa/rpc"
)

// rpcEndpoint connects a process to the network with package rpc. It is the listener of its transport.
type rpcEndpoint struct {
	transport *rpc.Transport
	incoming  chan net.Conn
	closed    chan struct{}
}

func newRPCEndpoint(p *process, logger *slog.Logger) *rpcEndpoint {
	e := &rpcEndpoint{incoming: make(chan net.Conn), closed: make(chan struct{})}
	var err error
	e.transport, err = rpc.New(rpc.Config{
		Listener: e, Node: p.id, Instance: p.log.Identity().InstanceID, Handler: inbound{p}, Logger: logger,
		Cluster:  func() [16]byte { return testCluster },
		Resolver: func(id raft.NodeID) []string { return []string{strconv.Itoa(int(id))} },
		Dial: func(ctx context.Context, addr string) (net.Conn, error) {
			id, err := strconv.Atoi(addr)
			if err != nil {
				return nil, err
			}
			return p.w.net.dial(ctx, p, raft.NodeID(id))
		},
		OnConnectionLost: func(peer raft.NodeID) { p.node.ConnectionLost(peer) },
		// Longer pauses would only add time in which a healed cluster waits.
		Limits: rpc.Limits{BackoffMin: 5 * time.Millisecond, BackoffMax: 50 * time.Millisecond},
	})
	if err != nil {
		panic(err)
	}
	return e
}

// stop closes the transport. The endpoint may be nil.
func (e *rpcEndpoint) stop() error {
	if e == nil {
		return nil
	}
	return e.transport.Close()
}

func (e *rpcEndpoint) Accept() (net.Conn, error) {
	select {
	case conn := <-e.incoming:
		return conn, nil
	case <-e.closed:
		return nil, net.ErrClosed
	}
}

func (e *rpcEndpoint) Close() error {
	close(e.closed)
	return nil
}

func (e *rpcEndpoint) Addr() net.Addr { return &net.TCPAddr{} }

// inbound handles the calls of other servers, like its namesake in gossip/cluster.
type inbound struct{ p *process }

func (in inbound) Deliver(messages []raft.Message) { in.p.node.Deliver(messages) }

func (in inbound) Execute(ctx context.Context, command []byte) []byte {
	return in.p.store.Execute(ctx, command)
}

func (in inbound) Report(ctx context.Context) []byte { return in.p.divergence.Report(ctx) }

func (in inbound) OfferSnapshot(ctx context.Context, offer node.SnapshotOffer) (node.Position, error) {
	err := in.p.divergence.CheckSnapshot(ctx, offer, func(ctx context.Context) ([]byte, error) {
		return in.p.rpc.transport.AskReport(ctx, offer.From)
	})
	if err != nil {
		return node.Position{}, err
	}
	position, err := in.p.node.OfferSnapshot(ctx, offer)
	if position.Offset > 0 {
		in.p.w.seen.resumedSnapshots.Add(1)
	}
	return position, err
}

func (in inbound) SnapshotChunk(ctx context.Context, id node.SnapshotID, chunk node.Chunk) error {
	err := in.p.node.SnapshotChunk(ctx, id, chunk)
	if sender := in.p.w.leader(); sender != nil && !chunk.Last {
		in.p.w.happens(sender, sendsSnapshot)
	}
	if w := in.p.w; w.net.breaksNow() {
		w.seen.brokenSnapshots.Add(1)
		w.net.reset(in.p.id)
	}
	return err
}

func (in inbound) FinishSnapshot(ctx context.Context, id node.SnapshotID) error {
	return in.p.node.FinishSnapshot(ctx, id)
}

// No simulated server makes these calls.

func (inbound) ChangeMembers(context.Context, []byte) []byte { return nil }
func (inbound) Bootstrap(context.Context, []byte) []byte     { return nil }
func (inbound) Admission(rpc.Identity) rpc.Admission         { return rpc.Admission{} }
