package sim

import (
	"fmt"

	"balsa/raft"
	"balsa/raft/internal/check"
)

// The oracle's checks of logs and of commitment (Figure 3).

// checkSubmitted follows the writes of a core's log and checks Log Matching: two logs
// that have an entry with the same index and term are equal up to it.
func (o *oracle) checkSubmitted(n *node, w *raft.Write) {
	v := &n.view
	if v.lastWrite++; w.ID != v.lastWrite {
		o.violated("Durability", "%s requests write %d after write %d", n.id, w.ID, v.lastWrite-1)
		v.lastWrite = w.ID
	}
	if v.leads != 0 && !v.elected && (w.TruncateFrom != 0 || w.Reset != nil) {
		o.about(subject{server: n.id, term: v.leads}, 0)("Leader Append-Only", "%s requests the write %s while it leads term %d", n.id, w, v.leads)
	}
	if w.Reset != nil {
		o.checkLabel(n, *w.Reset, "replaces its log by")
	}
	v.hardState = w.HardState
	if err := v.log.Write(w, o.resetTo(w)); err != nil {
		o.violated("Durability", "%s: the write %s does not continue the log, which ends with %s: %v", n.id, w, v.log.LastID(), err)
		return
	}
	o.checkMarkerWrite(n, w)
	for _, e := range w.Entries {
		chain := v.log.At(e.Index).Chain
		known, seen := o.chains[e.ID()]
		if seen && known != chain {
			o.checkMismatch(n, e.ID())
		}
		o.chains[e.ID()] = chain
		if !seen && e.Kind == raft.EntryConfiguration {
			o.checkNewConfiguration(n, e.Index)
		}
	}
}

// checkMismatch reports an entry that two logs contain although they differ up to it. The
// same is then true of the entries that follow it, and is not reported again. If the other
// log has lost the entry since, the guarantee still holds.
func (o *oracle) checkMismatch(n *node, id raft.EntryID) {
	log, what := &n.view.log, subject{term: id.Term, number: uint64(id.Index)}
	if o.mismatched[log.ID(id.Index-1)] {
		o.mismatched[id] = true
		return
	}
	for _, other := range o.w.nodes {
		theirs := other.logNow()
		if theirs.Last() < id.Index || theirs.ID(id.Index) != id || theirs.Holds(id.Index, log.At(id.Index).Chain) {
			continue
		}
		first := raft.Index(1)
		for theirs.Holds(first, log.At(first).Chain) {
			first++
		}
		report := o.harms(logMatching, "Two logs share an entry's index and term, but differ up to it.", what, 0)
		report("Log Matching", "the logs of %s and %s both contain %s, but differ at index %d",
			n.id, other.id, id, first)
		o.mismatched[id] = true
		return
	}
	o.about(what, 0)("Log Matching", "the log of %s contains %s like an earlier log, but differs from it", n.id, id)
}

// checkCommit checks an advance of a server's commitIndex. Every server must commit the same
// entry at an index (State Machine Safety). The first server to do so must be a leader, a
// quorum of the disks must hold the entry at that time, and every leader of a later term
// must have it (Leader Completeness).
func (o *oracle) checkCommit(n *node, e raft.Event) {
	v, i, l := &n.view, e.Last, o.followedBy(&n.view.log)
	if i < v.log.Start.Index {
		return // since then, the server has installed a later snapshot
	}
	report := func(rule, format string, args ...any) { // Common is too slow for every commit
		first, harm := l.history.Common(&v.log)+1, ""
		if first <= min(i, l.history.Last()) && i <= v.log.Last() {
			harm = fmt.Sprintf("Two different entries are committed at index %d.", first)
		}
		o.harms(stateMachineSafety, harm, subject{}, l.committedAt(first))(rule, format, args...)
	}
	if !l.history.Commit(report, n.id, o.roleOf(e, &v.log), &v.log, i) {
		o.recordRepeated(l, n, e)
		return
	}
	o.committedLog = l
	o.recordUpTo(&v.log, i, e.Term)
	o.w.stats.Committed = int(i)
	o.checkCommitQuorum(n, i, v.log.At(i).Chain)
	for _, other := range o.w.nodes {
		if other.up && other.view.leads > e.Term && !other.view.elected {
			o.checkCompleteness(other, other.view.leads)
		}
	}
}

// checkCompleteness checks that a leader has all entries that were committed in earlier
// terms (Leader Completeness).
func (o *oracle) checkCompleteness(leader *node, term raft.Term) {
	for _, l := range o.logs {
		log := &leader.view.log
		report := func(rule, format string, args ...any) {
			missing := l.history.Common(log) + 1
			what := subject{number: l.history.ChainAt(missing)}
			const harm = "A leader lacks a committed entry."
			o.harms(leaderCompleteness, harm, what, l.committedAt(missing))(rule, format, args...)
		}
		l.history.LeaderCompleteness(report, leader.id, log, term)
	}
}

// recordRepeated records that a server has committed entries that are in the committed log
// already. After a violation, it may have committed others instead.
func (o *oracle) recordRepeated(l *committedLog, n *node, e raft.Event) {
	log := &n.view.log
	switch chain, known := log.ChainAt(e.Last); {
	case known && l.history.Holds(e.Last, chain):
		if e.Role == raft.Leader {
			l.history.Earlier(e.Last, e.Term)
		}
	case known && o.w.continues():
		term := e.Term
		if e.Role != raft.Leader {
			term = noLeader
		}
		o.committedLog = o.fork(l, log)
		o.recordUpTo(log, e.Last, term)
		if e.Role == raft.Leader { // a follower that is wrong loses no write
			o.w.checkWrites()
		}
	}
}

// recordUpTo adds a server's entries to the committed log.
func (o *oracle) recordUpTo(log *check.Log, last raft.Index, leader raft.Term) {
	for i := o.history.Last() + 1; i <= last; i++ {
		o.recordCommitted(log.At(i), leader)
	}
}

// recordCommitted records the next committed entry and the state after applying it.
func (o *oracle) recordCommitted(r check.Record, leader raft.Term) {
	if o.execute(r.Entry) {
		o.w.stats.Clients.Copies++
	}
	o.history.Add(r, leader)
	o.actions = append(o.actions, o.w.action)
	o.digests = append(o.digests, o.replay.digest)
	if r.Entry.Kind == raft.EntryConfiguration && r.Entry.Index > 1 {
		o.recordConfiguration(r, leader)
	}
}

// checkMatchIndexes checks a leader's view of its followers: their disks hold its log up to their
// match index, which never decreases. It skips followers that have moved to a later term.
func (o *oracle) checkMatchIndexes(n *node) {
	v, status := &n.view, n.core.Status()
	if status.CommitIndex != v.commit || status.LastApplied > status.CommitIndex {
		o.about(n.process(), 0)("Commit Monotonic", "%s has commitIndex %d after %d and lastApplied %d", n.id, status.CommitIndex, v.commit, status.LastApplied)
	}
	members := v.log.InForce().Configuration
	var match [maxNodes]matchIndex
	for _, p := range status.Peers {
		m, isMember := members.Member(p.ID)
		if !isMember { // a faulty core may still use an earlier configuration
			continue
		}
		remains, known := o.durableStateOf(m), v.match[p.ID-1]
		what := subject{server: n.id, term: v.leads, number: uint64(p.ID)}
		if p.MatchIndex < known.index && m.Instance == known.instance {
			o.about(what, 0)("Match Monotonic", "%s decreases matchIndex[%s] from %d to %d", n.id, p.ID, known.index, p.MatchIndex)
		}
		match[p.ID-1] = matchIndex{m.Instance, p.MatchIndex}
		if p.MatchIndex == 0 || remains.hardState.CurrentTerm > v.leads {
			continue
		}
		chain, ok := v.log.ChainAt(p.MatchIndex)
		if !ok || !o.mayBeTrusted(m, p.MatchIndex, chain) {
			o.about(what, 0)("Match Index", "%s believes that the disk of %s holds its log up to %d, but %s",
				n.id, p.ID, p.MatchIndex, describeLack(remains.log, p.MatchIndex))
		}
	}
	v.match = match
}

// describeLack tells why a disk's log is not equal to the leader's up to index i.
func describeLack(disk *check.Log, i raft.Index) string {
	if disk.Last() < i {
		return fmt.Sprintf("that disk ends with %s", disk.LastID())
	}
	return "that disk holds different entries"
}

// checkWholeLog compares a core's whole log with the oracle's copy and with the disk. It is
// slow.
func (o *oracle) checkWholeLog(n *node) {
	v := &n.view
	for i := v.log.Start.Index; i <= v.log.Last(); i++ {
		if term, ok := n.core.TermAt(i); !ok || term != v.log.ID(i).Term {
			o.violated("Core", "%s has term %d at index %d of its log, but wrote term %d", n.id, term, i, v.log.ID(i).Term)
			return
		}
	}
	if v.lastWrite > 0 { // before its first write, the disk may lack an installed snapshot
		o.checkDiskMatches(n)
	}
	if o.history.Last() > 0 {
		o.checkCommittedHeld(o.committedLog, "")
	}
	o.checkWholeState(n)
}

// checkDiskMatches checks that the disk will hold the core's log after all unfinished
// writes.
func (o *oracle) checkDiskMatches(n *node) {
	v, disk := &n.view, n.disk.log.Clone()
	for _, pending := range n.disk.unfinished {
		if pending.write == nil {
			disk.Compact(pending.compact)
		} else if err := disk.Write(pending.write, o.resetTo(pending.write)); err != nil {
			o.violated("Durability", "the disk of %s: %v", n.id, err)
		}
	}
	chain, _ := v.log.ChainAt(v.log.Last())
	if disk.Last() != v.log.Last() || !disk.Holds(v.log.Last(), chain) || disk.Start.Index > v.log.Start.Index {
		o.violated("Durability", "the disk of %s will hold %d to %s, but its log is %d to %s", n.id,
			disk.Start.Index+1, disk.LastID(), v.log.Start.Index+1, v.log.LastID())
	}
}
