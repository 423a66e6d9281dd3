package sim

import (
	"slices"

	"balsa/raft"
	"balsa/raft/internal/check"
)

// Disks that lose durable log entries (see raft's recovering.go). This happens while the
// process is down. At the next start, the server finds only the remaining log, and the
// tail marker, which shows that something is missing.
//
// The server must then vote as if it still had the lost entries. So for elections and
// commitment, the oracle keeps counting them as held by this server, as a lostLog, until
// the server has recovered. No tail marker can restore entries that all their holders
// have lost. So the simulator loses entries only if the cluster can recover from it (see
// canRecover).

// lostLog is a log of which a server has lost a part, as it was before.
type lostLog struct {
	log check.Log
	// marker is the content of the tail marker then: how up-to-date the log was.
	marker raft.EntryID
	// since is the step of the simulation at which the loss was recorded.
	since int
}

// loseData crashes the process and replaces its log by the result of left, if the cluster
// can recover from that. It calls left twice: once to check this, and again after the
// crash.
func (n *node) loseData(how string, left func(log check.Log) check.Log) {
	before := n.durableState().log.Clone()
	after := left(n.disk.log.Clone())
	// The core can detect the loss only if the tail marker is ahead of the log.
	if !older(after.LastID(), n.disk.marker) {
		return
	}
	if !n.w.oracle.canLose(n, after) {
		return
	}
	n.w.stats.LogLoss.Losses++
	if n.up {
		n.crash(how)
	} else {
		n.w.note(n, "%s", how)
	}
	// Some unfinished writes may have survived and extended the log.
	before, after = n.durableState().log.Clone(), left(n.disk.log.Clone())
	n.disk.damaged = 0
	if !older(after.LastID(), n.disk.marker) {
		return
	}
	n.w.note(n, "has lost the entries after %s from its log, which ended with %s", after.LastID(), before.LastID())
	n.w.oracle.recordLostLog(n, before)
	n.disk.log = after
}

// canLose reports whether the cluster could recover if the node were down and had only
// this log on its disk.
func (o *oracle) canLose(n *node, left check.Log) bool {
	log, up := n.disk.log, n.up
	n.disk.log, n.up = left, false
	defer func() { n.disk.log, n.up = log, up }()
	return o.canRecover(o.w.nodes)
}

// older reports whether a log that ends with entry a is less up-to-date than one that
// ends with b (§5.4.1).
func older(a, b raft.EntryID) bool { return a.Term < b.Term || a.Term == b.Term && a.Index < b.Index }

// loseLastEntries deletes the last entries of a disk's log. If unsafe is set, the tail
// marker goes back, too, as if the whole directory had been restored from a copy without
// them.
func (n *node) loseLastEntries(count int, unsafe bool) {
	if unsafe {
		left := withoutEnd(n.disk.log, count)
		n.backup = &backup{n.disk.hardState, left, left.LastID(), n.machine.flushed.clone()}
		n.restoreAll(unsafe)
		return
	}
	n.loseData("its disk loses the end of the log", func(log check.Log) check.Log {
		return withoutEnd(log, count)
	})
}

// loseEntriesFrom deletes the entries from index i on.
func (n *node) loseEntriesFrom(i raft.Index) {
	n.loseData("an entry of its log is damaged", func(log check.Log) check.Log {
		log.Truncate(min(log.Last(), max(i-1, log.Start.Index)))
		return log
	})
}

// withoutEnd returns the log without its last entries.
func withoutEnd(log check.Log, count int) check.Log {
	log.Truncate(log.Last() - raft.Index(min(count, len(log.Stored()))))
	return log
}

// backup is a copy of a server's directory.
type backup struct {
	hardState raft.HardState
	log       check.Log
	marker    raft.EntryID
	state     state
}

// backUp makes a copy of the directory.
func (n *node) backUp() {
	n.backup = &backup{n.disk.hardState, n.disk.log.Clone(), n.disk.marker, n.machine.flushed.clone()}
}

// restore replaces the log by the one in the copy.
func (n *node) restore() {
	if n.backup == nil {
		return
	}
	n.w.stats.LogLoss.Restored++
	n.loseData("its log is replaced by an old copy", func(check.Log) check.Log { return n.backup.log.Clone() })
}

// restoreAll replaces the whole directory by its copy. This includes the tail marker, so
// nothing on the disk shows the loss. Unless unsafe is set, it does so only if no vote is
// forgotten and the cluster does not need the missing entries.
func (n *node) restoreAll(unsafe bool) {
	b := n.backup
	if b == nil || len(n.disk.unfinished) > 0 {
		return
	}
	if safe := b.hardState == n.disk.hardState && n.w.oracle.isRedundant(n); !safe && !unsafe {
		return
	}
	if n.up {
		n.crash("its directory is replaced by an old copy")
	} else {
		n.w.note(n, "its directory is replaced by an old copy")
	}
	n.w.stats.LogLoss.RestoredAll++
	n.w.oracle.rememberTrusted(n)
	n.disk.hardState, n.disk.log, n.disk.marker, n.disk.damaged = b.hardState, b.log.Clone(), b.marker, 0
	n.machine.flushed = b.state.clone()
	n.machine.crash()
}

// rememberTrusted records the log of a disk that is about to lose entries without a trace. A
// leader may still assume that the disk has them.
func (o *oracle) rememberTrusted(n *node) {
	if once, known := o.trustedLogs[n.instance]; !known || older(once.LastID(), n.disk.log.LastID()) {
		o.trustedLogs[n.instance] = n.disk.log.Clone()
	}
}

// isRedundant reports whether the node's whole log is committed and held by enough other
// disks. There must be enough in every configuration that any server has in force: a
// server that has missed a change could elect a leader with the help of this node, under
// a configuration that is out of date.
func (o *oracle) isRedundant(n *node) bool {
	log := &n.disk.log
	last := log.Last()
	chain, _ := log.ChainAt(last)
	if !o.history.Holds(last, chain) || n.logNow().Last() != last || len(o.lostLogs[n.instance]) > 0 {
		return false
	}
	// Entries that survived a crash but are not covered by the tail marker can be lost
	// without notice, so do not rely on them.
	others := func(m raft.Member) bool {
		other := o.w.node(m.ID)
		known := !other.is(m) || !older(other.disk.marker, log.ID(last))
		return !n.is(m) && known && o.durableStateOf(m).log.Holds(last, chain)
	}
	known := []raft.IndexedConfiguration{o.newestConfiguration().IndexedConfiguration}
	for _, other := range o.w.nodes {
		known = append(append(known, other.logNow().Configurations...), other.durableState().log.Configurations...)
	}
	return !slices.ContainsFunc(known, func(c raft.IndexedConfiguration) bool { return !check.Quorum(c.Configuration, others) })
}

// damage corrupts an entry on the disk, counted from the end of the log.
func (n *node) damage(back int) {
	if back < 1 || back > len(n.disk.log.Stored()) || n.disk.damaged != 0 {
		return
	}
	n.w.stats.LogLoss.Damaged++
	n.disk.damaged = n.disk.log.Last() - raft.Index(back) + 1
	n.w.note(n, "entry %d of its log is damaged", n.disk.damaged)
}

// detectDamage reports whether the given range includes a damaged entry, which its
// checksum reveals. The process then crashes, because it must not use the entry. At the
// next start, the log ends before it.
func (n *node) detectDamage(first, last raft.Index) bool {
	d := n.disk.damaged
	if d == 0 || d < first || d > last {
		return false
	}
	n.loseEntriesFrom(d)
	n.disk.damaged = 0
	return !n.up
}

// recordLostLog records a log that is about to lose entries. Entries beyond the tail
// marker were never acknowledged, because of an earlier crash, and are left out.
func (o *oracle) recordLostLog(n *node, log check.Log) {
	marker := n.disk.marker
	if i := marker.Index; i >= log.Start.Index && i <= log.Last() && log.ID(i) == marker {
		log.Truncate(i)
	}
	o.lostLogs[n.instance] = append(o.lostLogs[n.instance], lostLog{log, marker, o.w.stats.Steps})
}

// countsOn reports whether a disk holds the log up to an index, or has lost it while its
// server still votes as if it held it.
func (o *oracle) countsOn(m raft.Member, i raft.Index, chain uint64) bool {
	return o.durableStateOf(m).log.Holds(i, chain) ||
		slices.ContainsFunc(o.lostLogs[m.Instance], func(p lostLog) bool { return p.log.Holds(i, chain) })
}

// mayBeTrusted reports whether a leader may assume that a disk holds the log up to an
// index: it does, or did.
func (o *oracle) mayBeTrusted(m raft.Member, i raft.Index, chain uint64) bool {
	if o.countsOn(m, i, chain) {
		return true
	}
	once, known := o.trustedLogs[m.Instance]
	return known && once.Holds(i, chain)
}

// voteRequirement returns how up-to-date a candidate must be to get the node's vote, and
// whether that is more than the node's own log.
func voteRequirement(n *node) (last raft.EntryID, recovering bool) {
	last = n.logNow().LastID()
	lost := n.disk.marker
	if n.up {
		lost = n.core.Status().RecoverTo
	}
	if older(last, lost) {
		return lost, true
	}
	return last, false
}

// canElect reports whether the nodes can elect a leader. Normally they can: the most
// up-to-date voter can win. But if a server has lost entries, a candidate must be as
// up-to-date as the lost log was. Candidates use the configuration in their own log.
func canElect(nodes []*node) bool {
	lost := func(n *node) bool { _, recovering := voteRequirement(n); return recovering }
	return !slices.ContainsFunc(nodes, lost) || slices.ContainsFunc(nodes, func(candidate *node) bool {
		c := candidate.logNow().InForce().Configuration
		m, _ := c.Member(candidate.id)
		last, recovering := voteRequirement(candidate)
		return (m.Voter || m.OldVoter) && candidate.is(m) && !recovering &&
			check.Quorum(c, func(m raft.Member) bool {
				return slices.ContainsFunc(nodes, func(n *node) bool {
					wants, _ := voteRequirement(n)
					return n.is(m) && !older(last, wants)
				})
			})
	})
}

// checkMarker checks the tail marker on a disk after a write. It deletes the recorded
// losses from which the server has recovered: its log is now as up-to-date as the lost
// one.
func (o *oracle) checkMarker(n *node) {
	last, marker := n.disk.log.LastID(), n.disk.marker
	if older(marker, last) {
		o.violated("Tail Marker", "the tail marker of %s is %s, but its log ends with %s", n.id, marker, last)
	}
	if once, known := o.trustedLogs[n.instance]; known && !older(last, once.LastID()) {
		delete(o.trustedLogs, n.instance)
	}
	if len(o.lostLogs[n.instance]) > 0 {
		if o.filterLostLogs(n, func(p lostLog) bool { return older(last, p.marker) }); len(o.lostLogs[n.instance]) == 0 {
			o.w.stats.LogLoss.Recovered++
		}
	}
}

// recordReportedLoss records that a leader has told a server of a loss: in this term, the
// server has acknowledged an entry that is missing from its log. From now on it must act
// as a recovering server.
func (o *oracle) recordReportedLoss(n *node, term raft.Term, match raft.EntryID) {
	log := &n.view.log
	if match.Index <= log.Start.Index || term < n.core.Term() || match.Index <= log.Last() && log.ID(match.Index) == match {
		return
	}
	o.w.stats.LogLoss.ReportedByLeader++
	o.lostLogs[n.instance] = append(o.lostLogs[n.instance], lostLog{o.trustedLogs[n.instance], match, o.w.stats.Steps})
}

// dropUnsyncedLosses deletes losses that a leader has reported if the server crashed
// before the tail marker recorded them. The server has not replied to anyone since.
func (o *oracle) dropUnsyncedLosses(n *node) {
	if len(o.lostLogs[n.instance]) > 0 {
		o.filterLostLogs(n, func(p lostLog) bool { return !older(n.disk.marker, p.marker) })
	}
}

// filterLostLogs keeps only some of the recorded losses of a node.
func (o *oracle) filterLostLogs(n *node, keep func(lostLog) bool) {
	lost := slices.DeleteFunc(o.lostLogs[n.instance], func(p lostLog) bool { return !keep(p) })
	if o.lostLogs[n.instance] = lost; len(lost) == 0 {
		delete(o.lostLogs, n.instance)
	}
}

// checkReportedLoss checks that the tail marker covers the loss that a server reports to
// its leader. It need not cover losses that were detected later.
func (o *oracle) checkReportedLoss(n *node, m raft.Message) {
	lost, marker := o.lostLogs[n.instance], n.disk.marker
	if len(lost) > 0 && !slices.ContainsFunc(lost, func(p lostLog) bool { return !older(marker, p.marker) }) {
		o.violated("Tail Marker", "%s sends %s, but its tail marker is %s; it has lost a log that ended with %s", n.id, m, marker, lost[0].marker)
	}
}

// checkMarkerWrite checks the tail marker that a core wants to write.
func (o *oracle) checkMarkerWrite(n *node, w *raft.Write) {
	last := n.view.log.LastID()
	for _, p := range o.lostLogs[n.instance] {
		if older(last, p.marker) && older(w.Marker, p.marker) {
			o.violated("Tail Marker", "%s sets the tail marker to %s; it has lost a log that ended with %s", n.id, w.Marker, p.marker)
		}
	}
}

// checkRecovering checks that a server that has lost entries does not act as if it still
// had them.
func (o *oracle) checkRecovering(n *node, does string) {
	last := n.view.log.LastID()
	for _, p := range o.lostLogs[n.instance] {
		if p.since < o.w.stats.Steps && older(last, p.marker) {
			o.violated("Recovery", "%s %s with a log that ends with %s; it has lost one that ended with %s", n.id, does, last, p.marker)
		}
	}
}
