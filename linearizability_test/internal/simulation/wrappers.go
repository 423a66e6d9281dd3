package simulation

import (
	"context"
	"errors"
	"time"

	"balsa/kv"
	"balsa/raft"
	"balsa/raft/logstore"
	"balsa/raft/node"
)

// wait simulates the delay of a slow disk.
func (p *process) wait() {
	longest := time.Duration(p.slow.Load())
	if longest == 0 {
		return
	}
	select {
	case <-time.After(time.Until(nextStep(time.Now().Add(p.w.upTo(longest))))):
	case <-p.exited:
	}
}

// logOf is the log store of a process, on a disk that may be slow. The delay is here
// and not in the file system, where it would occur while Pebble holds locks: in a
// bubble, time does not advance while a goroutine waits for a mutex.
type logOf struct {
	*logstore.Store
	p *process
}

// Save can make the disk hang right after it. The server must then not acknowledge any later write, so a copy of the
// disk from that moment must contain everything that the server acknowledges.
func (l logOf) Save(writes []raft.Write) error {
	l.p.saving.Add(1)
	defer l.p.saving.Add(-1)
	if len(writes[0].Entries) > 0 {
		l.p.w.happens(l.p, storesEntries)
	}
	l.p.wait()
	l.p.waitWhileHung()
	// A buggy log store might return while its sync still runs in the background. If the disk is about to be copied, slow
	// down the sync and skip the wait after Save, so that such a sync does not finish first.
	batch := newSavedBatch(writes)
	hangs, isAudited := l.p.hangs.Load(), l.p.w.needsAudit(batch)
	l.p.disk.yields.Store(hangs || isAudited)
	err := l.Store.Save(writes)
	if isAudited && err == nil {
		l.p.audit(batch)
	}
	if hangs {
		l.p.hungAt.Store(l.p.disk.clone(0))
		l.p.hangs.Store(false)
	}
	for _, write := range writes {
		l.p.w.checker.onDisks.stored(l.p.id, write.Entries)
		l.p.w.stored(l.p, write)
	}
	if !hangs && !isAudited {
		l.p.wait()
	}
	return err
}

func (p *process) waitWhileHung() {
	if p.hungAt.Load() != nil {
		<-p.exited
	}
}

// transportOf is the transport of a process, with checks.
type transportOf struct {
	node.Transport
	p *process
}

func (t transportOf) Send(messages []raft.Message) {
	for t.p.paused.Load() && !t.p.stopping.Load() && !t.p.w.healing.Load() {
		time.Sleep(time.Millisecond)
	}
	for _, m := range messages {
		if hook := t.p.w.beforeSend.Load(); hook != nil {
			(*hook)(m)
		}
	}
	t.Transport.Send(messages)
	for _, m := range messages {
		t.p.w.checker.sent(t.p, m)
		t.p.w.sent(t.p, m)
		if hook := t.p.onSend.Load(); hook != nil {
			(*hook)(m)
		}
	}
}

func (t transportOf) SendSnapshot(
	ctx context.Context, offer node.SnapshotOffer, source node.SnapshotSource, sent func(uint64),
) error {
	return t.Transport.SendSnapshot(ctx, offer, sourceOf{source, t.p}, sent)
}

// sourceOf is a snapshot that a process sends.
type sourceOf struct {
	node.SnapshotSource
	p *process
}

func (s sourceOf) Next() (node.Chunk, error) {
	chunk, err := s.SnapshotSource.Next()
	if err == nil && chunk.Offset > 0 {
		s.p.w.happens(s.p, sendsSnapshot)
	}
	return chunk, err
}

// proposerOf is the node of a process. It counts the ways in which open writes end.
type proposerOf struct {
	*node.Node
	p *process
}

func (n proposerOf) ProposeAll(ctx context.Context, commands [][]byte) []node.Outcome {
	outcomes, seen := n.Node.ProposeAll(ctx, commands), &n.p.w.seen
	for _, o := range outcomes {
		switch {
		case n.p.stopped.Load(): // no client receives this outcome
		case o.Err == nil && n.Leader() != n.p.id:
			seen.writesOfDeposed.Add(1)
		case errors.Is(o.Err, node.ErrDropped):
			seen.writesDropped.Add(1)
		case !errors.Is(o.Err, node.ErrOutcomeUnknown):
		case ctx.Err() != nil:
			seen.writesTimedOut.Add(1)
		case n.p.stopping.Load() || n.p.diskFailure.Load() != nil:
			seen.writesStopped.Add(1)
		default:
			seen.writesInSnapshot.Add(1)
		}
	}
	return outcomes
}

// machineOf is the state machine of a process, with checks.
type machineOf struct {
	*kv.State
	p *process
}

func (m machineOf) Apply(entries []raft.Entry) ([]any, error) {
	m.p.wait()
	m.p.waitWhileStalled()
	m.p.lastBatch.Store(int64(len(entries)))
	results, err := m.State.Apply(m.p.w.bugs.applied(m.p.id, entries))
	if err == nil {
		m.p.w.checker.applied(m.p, entries)
	}
	return results, err
}

func (m machineOf) Receive(offer node.SnapshotOffer) (node.SnapshotSink, error) {
	sink, err := m.State.Receive(offer)
	m.p.w.disturbSnapshot(m.p)
	return sink, err
}

func (m machineOf) Install(sink node.SnapshotSink) error {
	m.p.wait()
	if err := m.State.Install(sink); err != nil {
		return err
	}
	m.p.w.seen.snapshots.Add(1)
	m.p.w.server(m.p.id).snapshots.Add(1)
	m.p.w.recorder.Annotate(m.p.id.String(), "installed a snapshot")
	m.p.checkState()
	m.p.w.happens(m.p, installsSnapshot)
	if m.p.w.plan.crashesInRecovery && !m.p.w.healing.Load() && m.p.w.below(4) == 0 {
		// Crash after the state was replaced and before the log was.
		m.p.crashAtOperation("data/log", m.p.w.below(2), m.p.w.unsynced())
	}
	return nil
}
