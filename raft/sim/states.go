package sim

import (
	"balsa/raft"
	"balsa/raft/internal/check"
)

// The oracle's checks of state machines: the entries that they apply, the snapshots taken
// of them, and the log entries deleted because of them.

// checkApply checks that committed entries go to the state machine in order, and only
// once they are on the node's own disk.
func (o *oracle) checkApply(n *node, a raft.Apply) {
	v := &n.view
	check.Applies(o.violated, n.id, a, v.handed, v.commit, n.disk.log.Last())
	switch {
	case n.applying || v.installing:
		o.violated("Apply", "%s wants to apply %d..%d while its state machine is busy", n.id, a.First, a.Last)
	case a.Entries != nil && (a.Entries[0].Index != a.First || len(a.Entries) != int(a.Last-a.First+1)):
		o.violated("Apply", "%s wants to apply %d..%d, but gets %d entries from %d on", n.id, a.First, a.Last, len(a.Entries), a.Entries[0].Index)
	}
	v.handed = a.Last
}

// checkApplied checks State Machine Safety: the entries that a state machine has applied are
// exactly the committed ones, and its state is the result of applying them serially.
func (o *oracle) checkApplied(n *node, e raft.Entry) {
	l := o.holding(e.Index, n.machine.chain)
	if !l.history.Holds(e.Index, n.machine.chain) {
		if e.Index > l.history.Last() {
			o.violated("State Machine Safety", "%s has applied %s, but no leader has committed that entry", n.id, e.ID())
		} else {
			const harm = "A server applies the wrong entries."
			report := o.harms(stateMachineSafety, harm, subject{}, l.committedAt(e.Index))
			report("State Machine Safety", "the entries that %s has applied, up to %s, are not the committed ones",
				n.id, e.ID())
		}
		o.recordApplied(n, e)
		return
	}
	o.checkExactlyOnce(n, e)
	if n.machine.digest != l.digests[e.Index-1] {
		o.wrongState(n)("State Machine Safety", "the state of %s after %s is not the result of the committed log",
			n.id, e.ID())
	}
}

func (o *oracle) wrongState(n *node) check.Report {
	const harm = "A server's state is not the result of the committed entries."
	return o.harms(stateMachineSafety, harm, subject{server: n.id}, 0)
}

// checkWholeState recomputes the digest of a state, which execute and write update
// incrementally.
func (o *oracle) checkWholeState(n *node) {
	var digest uint64
	for key, x := range n.machine.items {
		digest ^= item{}.hash(key) ^ x.hash(key)
	}
	for client, s := range n.machine.sessions {
		digest ^= session{}.hash(client) ^ s.hash(client)
	}
	i := n.machine.applied.Index
	if l := o.holding(i, n.machine.chain); digest != n.machine.digest || i > 0 && i <= l.history.Last() && digest != l.digests[i-1] {
		o.wrongState(n)("State Machine Safety", "the state of %s is not the result of the committed log up to %d",
			n.id, i)
	}
}

// checkLabel checks the description of a snapshot: its last entry was committed, and its
// configuration is the latest one at or before that entry.
func (o *oracle) checkLabel(n *node, s raft.Snapshot, does string) {
	l := o.labeled(s.Last)
	if s.Last.Index == 0 || !l.history.HoldsID(s.Last) {
		o.violated("Snapshots", "%s %s snapshot %s, but no leader has committed such an entry", n.id, does, s)
		return
	}
	want, got := l.configurationAt(s.Last.Index), s.Configuration
	if got.Index != want.Index || got.Configuration.String() != want.Configuration.String() {
		o.violated("Snapshots", "%s %s snapshot %s with the configuration of entry %d (%s) instead of entry %d (%s)",
			n.id, does, s, got.Index, got.Configuration, want.Index, want.Configuration)
	}
}

// checkSnapshot checks a snapshot: its description, its state, and that it contains no
// entries committed in a later term than the one in which it is offered.
func (o *oracle) checkSnapshot(n *node, p *snapshotCopy) {
	o.checkLabel(n, p.snapshot, "takes")
	last := p.snapshot.Last.Index
	switch l := o.holding(last, p.state.chain); {
	case !l.history.Holds(last, p.state.chain) || l.digests[last-1] != p.state.digest:
		o.violated("Snapshots", "the snapshot of %s is not the state after %s", n.id, p.snapshot.Last)
	case l.history.Leaders[last-1] > p.term:
		o.violated("Snapshots", "%s offers a snapshot in term %d with entries that the leader of term %d has committed", n.id, p.term, l.history.Leaders[last-1])
	}
}

// checkInstallRequest checks a core's request to install a snapshot: the snapshot has arrived,
// and the state machine is idle and older than it.
func (o *oracle) checkInstallRequest(n *node, s raft.Snapshot) {
	v := &n.view
	o.checkLabel(n, s, "installs")
	switch {
	case n.install.snapshot == nil || n.install.snapshot.snapshot.Last != s.Last:
		o.violated("Snapshots", "%s wants to install %s, which has not arrived", n.id, s)
	case v.installing:
		o.violated("Snapshots", "%s wants to install %s during the installation of another snapshot", n.id, s)
	case n.applying:
		o.violated("Snapshots", "%s wants to install %s while its state machine is busy", n.id, s)
	case s.Last.Index <= n.machine.applied.Index:
		o.violated("Snapshots", "%s wants to install %s, but has already applied %s", n.id, s, n.machine.applied)
	case n.disk.hardState.CurrentTerm < s.Last.Term:
		o.violated("Term Durability", "%s wants to install %s, but its durable term is %d", n.id, s, n.disk.hardState.CurrentTerm)
	}
	v.installing = true
}

// checkInstalled checks a state machine that was replaced by a snapshot.
func (o *oracle) checkInstalled(n *node) {
	i := n.machine.applied.Index
	if l := o.holding(i, n.machine.chain); !l.history.Holds(i, n.machine.chain) || l.digests[i-1] != n.machine.digest {
		o.wrongState(n)("State Machine Safety", "%s has installed a state that is not the one after %s",
			n.id, n.machine.applied)
	}
	if n.applying {
		o.violated("Snapshots", "%s has installed a snapshot while applying entries", n.id)
	}
}

// checkCompaction checks that a core deletes only log entries that were reported as applied, and
// keeps the term of the last deleted one (§7).
func (o *oracle) checkCompaction(n *node, to raft.EntryID) {
	if !o.labeled(to).history.HoldsID(to) {
		o.violated("Compaction", "%s compacts its log up to %s, which no leader has committed", n.id, to)
		return
	}
	if term, ok := n.core.TermAt(to.Index); !ok || term != to.Term {
		o.violated("Compaction", "%s has lost the term of %s, the last deleted entry", n.id, to)
	}
	if applied := n.core.Status().LastApplied; to.Index > applied {
		o.violated("Compaction", "%s compacts its log up to %s, but only entries up to %d were reported as applied", n.id, to, applied)
	}
	n.view.log.Compact(to)
}

// checkStoredByAll checks that a follower takes no other message for an announcement of the entries
// that all members have stored.
func (o *oracle) checkStoredByAll(n *node) {
	if n.full != nil && n.core.Role() != raft.Leader && n.full.StoredByAll() > o.announced {
		o.violated("Compaction", "%s may delete entries up to %d as stored by all members, but no leader has announced more than %d",
			n.id, n.full.StoredByAll(), o.announced)
	}
}

// checkDiskCompaction checks that the state machine has the effects of deleted log entries on disk.
func (o *oracle) checkDiskCompaction(n *node, to raft.EntryID) {
	flushed := n.machine.flushed.applied.Index
	chain, known := n.disk.log.ChainAt(to.Index)
	if to.Index > n.disk.log.Start.Index && (to.Index > flushed || !known || !o.holding(to.Index, chain).history.Holds(to.Index, chain)) {
		o.violated("Compaction", "the stored log of %s is compacted up to %s, but its state machine is flushed only up to %d", n.id, to, flushed)
	}
}
