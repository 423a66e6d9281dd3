package node

import (
	"cmp"
	"fmt"
	"time"

	"balsa/raft"
)

// A state machine that is slow or stuck.
//
// A leader answers a client only after it has applied the client's command. So if only the leader's state
// machine stalls, the followers continue, and no client gets an answer. The heartbeats do not show it: they
// need no state machine. Therefore, such a leader transfers leadership, as one with a slow disk does
// (raft/own_disk.go). Safety does not depend on any of this.

const (
	// A node warns if its applier has made no progress for stallWarning, at most once in stallWarningInterval.
	stallWarning         = time.Second
	stallWarningInterval = 10 * time.Second
	// stopWarning is how long Stop waits before it warns.
	stopWarning = 5 * time.Second

	// The following times are in election timeouts.

	// maxHeadStart limits how much longer a leader waits because the other voters were slow, too. They may
	// only have been down.
	maxHeadStart = 30
	// snapshotPatience is how long a leader waits if it takes a snapshot. That is no sign of a slow
	// machine: the next leader would take snapshots, too, and be just as slow.
	snapshotPatience = 100
	// transferMemory is for how many times its patience a node remembers that it has transferred leadership.
	transferMemory = 30
)

// machineCheck watches the applier. Its times are ticks of the loop, which do not pass while the process
// is paused.
type machineCheck struct {
	// last is the last entry of the applier's latest job.
	last raft.Index
	// applied is the last applied entry, since the tick progressed.
	applied     raft.Index
	progressed  int64
	nextWarning int64

	race race
	// transfers counts the recent transfers because of the state machine. It is valid until the tick forget.
	transfers int
	forget    int64
}

// race measures how much slower a leader is with one job of its applier than another voter.
type race struct {
	// began is the tick at which the applier received the job, and committed the one since which a follower
	// could work on it. nextCommitted is the same for the next job, or 0.
	began, committed, nextCommitted int64
	// goal is the commitIndex an election timeout after began. reached is the tick at which a voter was
	// seen to have applied it, or 0.
	goal    raft.Index
	reached int64
	// snapshot reports whether a snapshot has delayed the job.
	snapshot bool
}

func (l *loop) applied() raft.Index { return raft.Index(l.node.appliedIndex.Load()) }

func (l *loop) ticks(d time.Duration) int64 { return int64(d / l.node.cfg.Tick) }

// watchApplier records that the applier has received a job that ends with the given entry.
func (l *loop) watchApplier(last raft.Index) {
	m := &l.machine
	m.last, m.progressed = last, l.now
	m.race = race{began: l.now, committed: cmp.Or(m.race.nextCommitted, l.now)}
}

// checkMachine runs in each tick.
func (l *loop) checkMachine() {
	m := &l.machine
	if applied := l.applied(); applied != m.applied {
		m.applied, m.progressed = applied, l.now
	}
	if m.applied >= m.last {
		return
	}
	if stalled := l.now - m.progressed; stalled >= l.ticks(stallWarning) && l.now >= m.nextWarning {
		m.nextWarning = l.now + l.ticks(stallWarningInterval)
		l.node.cfg.Logger.Warn("raft: this node is slow to apply entries, and its clients wait: "+l.waitsFor(m.last),
			"for", time.Duration(stalled)*l.node.cfg.Tick, "leads", l.core.Role() == raft.Leader)
	}
	if l.core.Role() == raft.Leader {
		l.leaveSlowMachine()
	} else {
		m.race = race{began: l.now, committed: l.now}
	}
}

// leaveSlowMachine transfers leadership to a voter that has long since applied more than this leader.
//
// What is long depends on that voter. If a command takes 5 s everywhere, a faster leader does not exist,
// although one of the followers may finish first. So the leader gets the time that the voter has needed once
// more, plus an election timeout. The goal is never before the end of the leader's job: the state machine
// reports a batch only when all of it is applied, so a follower with smaller batches would seem to be ahead.
//
// The cause may also move with leadership, for example a slow read that only the leader runs. So each
// recent transfer doubles the patience of this node, until it is enough.
func (l *loop) leaveSlowMachine() {
	m, r, election := &l.machine, &l.machine.race, l.ticks(l.node.cfg.Election)
	r.snapshot = r.snapshot || l.node.snapshotSender.taking() || l.node.cfg.BusyWith() == BusyMarshaling
	if r.nextCommitted == 0 && l.core.CommitIndex() > m.last {
		r.nextCommitted = l.now
	}
	if l.now-r.began < election {
		return
	}
	if r.goal == 0 {
		r.goal = l.core.CommitIndex()
	}
	// A leader with less room would give leadership back: see raft/room.go.
	to := l.successor(func(f follower) bool { return f.nextToApply > r.goal && f.room <= l.room })
	if to == raft.None {
		return
	}
	if r.reached == 0 {
		r.reached = l.now
	}
	if r.began > m.forget {
		m.transfers = 0
	}
	patience := election << m.transfers
	if r.snapshot {
		patience *= snapshotPatience
	}
	if l.now-r.reached < min(r.reached-r.committed, maxHeadStart*election)+patience || l.core.TransferLeadership(to) != nil {
		return
	}
	l.node.cfg.Logger.Warn("raft: this node, which leads, is much slower to apply entries than another; transferring leadership: "+l.waitsFor(m.last),
		"to", to)
	m.transfers++
	m.forget = l.now + transferMemory*patience
	*r = race{began: l.now, committed: l.now} // if the transfer fails, do not repeat it at once
}

// waitsFor describes why this node has not applied an entry yet.
func (l *loop) waitsFor(i raft.Index) string {
	id, applied := uint64(l.node.cfg.ID), l.applied()
	switch {
	case i > l.core.CommitIndex() && l.installing == nil && l.core.Role() == raft.Leader:
		return fmt.Sprintf("no majority of the voters has stored entry %d", i)
	case i > l.core.CommitIndex() && l.installing == nil:
		return fmt.Sprintf("node %d has not received entry %d as a committed one", id, i)
	case applied >= l.machine.last && applied < i:
		return fmt.Sprintf("the disk of node %d has not stored entry %d", id, i)
	}
	reason := fmt.Sprintf("the state machine of node %d has applied only entry %d of %d", id, applied, i)
	if code := l.node.cfg.BusyWith(); code != "" {
		reason += ", and waits for " + code
	}
	return reason
}
