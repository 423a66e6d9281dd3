package simulation

import (
	"bytes"
	"context"
	"time"

	"balsa/raft"
	"balsa/raft/node"
)

// latency returns a random latency for snapshots and forwarded commands.
func (n *network) latency() time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.delay + n.upTo(n.jitter)
}

func (n *network) breaksNow() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.rng.Float64() < n.breaks
}

// send sends messages, some of which are lost or duplicated.
func (n *network) send(from *process, messages []raft.Message) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if from.stopped.Load() {
		return
	}
	for _, m := range messages {
		l := link{m.From, m.To}
		if n.cut[l] || n.rng.Float64() < n.loss {
			continue
		}
		encoded := m.AppendTo(nil)
		n.carry(l, encoded)
		if n.rng.Float64() < n.duplicates {
			n.carry(l, bytes.Clone(encoded)) // entries of a decoded message alias it
		}
	}
}

// carry delivers a message after its latency. The caller must hold mu.
func (n *network) carry(l link, encoded []byte) {
	now := time.Now()
	at := n.departure(l).Add(n.delay + n.upTo(n.jitter))
	switch {
	case n.rng.Float64() < n.late:
		at = at.Add(n.upTo(n.lateness))
	case n.ordered:
		if last := n.arrival[l]; !at.After(last) {
			at = last.Add(time.Nanosecond)
		}
		n.arrival[l] = at
	}
	time.AfterFunc(at.Sub(now), func() { n.deliver(l, encoded) })
}

func (n *network) deliver(l link, encoded []byte) {
	m, err := raft.DecodeMessage(encoded)
	if err != nil {
		n.w.fail("cannot decode a message from n%d to n%d: %v", l.from, l.to, err)
		return
	}
	n.mu.Lock()
	p := n.attached[l.to]
	cut := n.cut[l]
	n.mu.Unlock()
	if p != nil && !cut && !p.stopped.Load() {
		p.node.Deliver([]raft.Message{m})
	}
}

// transport connects a process to the network.
type transport struct{ p *process }

func (t transport) Send(messages []raft.Message) { t.p.w.net.send(t.p, messages) }

// travel waits for the latency of one direction.
func (t transport) travel(ctx context.Context) error {
	select {
	case <-time.After(t.p.w.net.latency()):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// SendSnapshot transfers a snapshot as package rpc does: on a connection that may
// break.
func (t transport) SendSnapshot(ctx context.Context, offer node.SnapshotOffer, source node.SnapshotSource, sent func(uint64)) error {
	to, err := t.reach(ctx, offer.To)
	if err != nil {
		return err
	}
	err = to.divergence.CheckSnapshot(ctx, offer, func(ctx context.Context) ([]byte, error) {
		if err := t.sameConnection(ctx, to); err != nil {
			return nil, err
		}
		return t.p.divergence.Report(ctx), nil
	})
	if err != nil {
		return err
	}
	position, err := to.node.OfferSnapshot(ctx, offer)
	if err != nil {
		return err
	}
	if position.Offset > 0 {
		t.p.w.seen.resumedSnapshots.Add(1)
	}
	sent(position.Offset)
	if err := source.Seek(position); err != nil {
		return err
	}
	for last := false; !last; {
		chunk, err := source.Next()
		if err != nil {
			return err
		}
		chunk.Data = bytes.Clone(chunk.Data)
		if err := t.sameConnection(ctx, to); err != nil {
			return err
		}
		if err := to.node.SnapshotChunk(ctx, offer.ID, chunk); err != nil {
			return err
		}
		if t.p.w.net.breaksNow() {
			t.p.w.seen.brokenSnapshots.Add(1)
			return errBroken // the chunk has arrived, but the reply is lost
		}
		sent(chunk.Offset + uint64(len(chunk.Data)))
		last = chunk.Last
	}
	if err := t.sameConnection(ctx, to); err != nil {
		return err
	}
	return to.node.FinishSnapshot(ctx, offer.ID)
}

// reach returns the process at the other end, after the latency of a handshake.
func (t transport) reach(ctx context.Context, id raft.NodeID) (*process, error) {
	if err := t.travel(ctx); err != nil {
		return nil, err
	}
	to := t.p.w.net.reaches(t.p, id)
	if to == nil || t.p.w.net.reaches(to, t.p.id) == nil {
		return nil, errUnreachable
	}
	return to, nil
}

// sameConnection waits for a round trip, and fails if the connection has broken or the
// other process has ended.
func (t transport) sameConnection(ctx context.Context, to *process) error {
	again, err := t.reach(ctx, to.id)
	if err == nil && (again != to || t.p.w.net.breaksNow()) {
		t.p.w.seen.brokenSnapshots.Add(1)
		err = errBroken
	}
	return err
}

// ForwardReserved is Forward, because these connections never fill up.
func (t transport) ForwardReserved(ctx context.Context, to raft.NodeID, command []byte) ([]byte, bool, error) {
	return t.Forward(ctx, to, command)
}

func (transport) RoundTrip() time.Duration { return 0 }

// Forward sends a command to the store of another server.
func (t transport) Forward(ctx context.Context, id raft.NodeID, command []byte) ([]byte, bool, error) {
	to, err := t.reach(ctx, id)
	if err != nil {
		return nil, false, err
	}
	if t.p.w.net.breaksNow() {
		return nil, true, errBroken // it was not executed, but the sender cannot know that
	}
	replies := make(chan []byte, 1)
	command = bytes.Clone(command)
	deadline, _ := ctx.Deadline() // it travels with the command
	t.p.w.background.Go(func() {
		ctx, cancel := context.WithDeadline(context.Background(), deadline)
		defer cancel()
		replies <- to.store.Execute(ctx, command)
	})
	var reply []byte
	select {
	case reply = <-replies:
	case <-ctx.Done():
		return nil, true, context.Cause(ctx)
	}
	if err := t.sameConnection(ctx, to); err != nil {
		return nil, true, err
	}
	return reply, true, nil
}
