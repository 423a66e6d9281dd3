package sim

import (
	"fmt"

	"balsa/raft"
)

// reception is a partly received snapshot on the receiver's disk.
type reception struct {
	*snapshotCopy
	next int // the next chunk that is needed
}

// installation is the replacement of a node's state machine by a snapshot.
type installation struct {
	// snapshot is the one that the core wants to install.
	snapshot *snapshotCopy
	stage    installStage
	// reported is true if the core was told in this turn that the state machine is
	// replaced.
	reported bool
}

// installStage is the progress of an installation, and thus what a crash would interrupt.
type installStage uint8

const (
	notInstalling installStage = iota
	wanted                     // the core waits for the state machine
	stateReplaced              // the state machine is replaced, but the core does not know yet
	logOutdated                // the core knows, but the stored log is still the old one
	installStages
)

// offered replies to the offer of a snapshot.
func (n *node) offered(p *snapshotCopy) (snapshotAnswer, int) {
	stats := &n.w.stats.Snapshots
	useless := p.snapshot.Last.Index <= n.core.CommitIndex()
	switch r := n.receiving; {
	case n.install.stage != notInstalling:
		return refuses, 0
	case n.refusesOffer(useless):
		stats.Refused++
		return refuses, 0
	case r != nil && r.number == p.number:
		if r.next > 0 {
			stats.Resumed++
		}
		if r.next == p.chunks {
			n.arrived(p)
			return hasAll, 0
		}
		return wantsMore, r.next
	case r != nil && r.next < r.chunks:
		stats.Replaced++
	}
	n.receiving = &reception{snapshotCopy: p}
	return wantsMore, 0
}

// refusesOffer decides whether a snapshot is rejected. It accepts some useless ones,
// because the core itself must ignore them.
func (n *node) refusesOffer(useless bool) bool {
	return n.number(choiceReject, 0, 1, count(useless), func() int {
		switch {
		case !n.w.faultsActive:
			return count(useless)
		case useless:
			return count(n.random.IntN(4) > 0)
		}
		return count(n.random.IntN(30) == 0)
	}) == 1
}

// received stores a chunk of a snapshot.
func (n *node) received(p *snapshotCopy, chunk int) (snapshotAnswer, int) {
	r := n.receiving
	switch {
	case r == nil || r.number != p.number:
		return refuses, 0
	case n.w.now < n.diskFullUntil:
		n.w.stats.Snapshots.DiskFull++
		return diskFull, 0
	case chunk != r.next:
		return wantsMore, r.next
	}
	r.next++
	if r.next < r.chunks {
		return wantsMore, r.next
	}
	n.arrived(p)
	return hasAll, 0
}

// arrived tells the core that a snapshot is complete. The message may arrive late, under
// another leader, and it may arrive twice.
func (n *node) arrived(p *snapshotCopy) {
	n.w.stats.Snapshots.Arrived++
	tell := func() { n.receive(func() { n.offerToCore(p) }) }
	delay := n.time(choiceArrive, 0, func() Time {
		if n.random.IntN(3) > 0 {
			return 0
		}
		return n.random.between(0, ticks(max(n.w.faults.lateTicks, n.w.faults.reportTicks)))
	})
	n.later(delay, tell)
	again := n.time(choiceArriveAgain, 0, func() Time {
		if !n.random.chance(n.w.faults.duplicate) {
			return 0
		}
		return n.random.between(1, ticks(n.w.faults.duplicateTicks))
	})
	if again > 0 {
		n.later(delay+again, tell)
	}
}

// offerToCore passes a snapshot to the core and checks whether the core wants to install
// it.
func (n *node) offerToCore(p *snapshotCopy) {
	stats := &n.w.stats.Snapshots
	old, commit := p.term < n.core.Term(), n.core.CommitIndex()
	_, before := n.full.Installing()
	n.step(raft.Message{From: p.from.id, To: n.id, Term: p.term, Body: &raft.InstallSnapshot{Snapshot: p.snapshot}}, p.from.instance)
	wants, installing := n.full.Installing()
	switch {
	case installing && !before:
		if wants.Last != p.snapshot.Last {
			n.w.violated("Snapshots", fmt.Sprintf("%s was offered snapshot %s, but installs %s", n.id, p.snapshot, wants))
		}
		n.install = installation{snapshot: p, stage: wanted}
		if old {
			stats.OfDeposedLeader++
		}
	case installing:
		stats.WhileInstalling++
	case n.core.CommitIndex() > commit:
		stats.SuffixKept++
	default:
		stats.Stale++
	}
}

// startInstalling replaces the state machine by the received snapshot. The process may
// crash before that, before the core learns of it, and before the stored log is replaced.
func (n *node) startInstalling(snapshot raft.Snapshot) {
	n.w.oracle.checkInstallRequest(n, snapshot)
	slow := ticks(max(n.w.faults.applyTicks, n.w.faults.reportTicks))
	delay := n.time(choiceInstall, oneTick/20, func() Time {
		if n.random.coin() {
			return n.random.between(0, slow)
		}
		return n.random.between(oneTick/50, oneTick/10)
	})
	n.later(delay, func() {
		if n.crashesInstalling(crashBeforeInstall) {
			return
		}
		p := n.install.snapshot
		if p == nil {
			n.refuse("Snapshots", "wants to install %s, which has not arrived", snapshot)
			return
		}
		n.machine.install(p.state, p.snapshot)
		n.install.stage = stateReplaced
		n.receiving = nil
		n.w.stats.Snapshots.Installed++
		n.w.oracle.checkInstalled(n)
		n.w.note(n, "has installed snapshot #%d", p.number)
		if n.crashesInstalling(crashInstalled) {
			return
		}
		n.receive(func() {
			n.install.stage, n.install.reported = logOutdated, true
			n.full.Installed()
		})
		n.forgetCovered(p.snapshot.Last.Index)
	})
}

// installationReported checks how the core handles its log after the state machine was
// replaced: it drops the log, or keeps the entries after the snapshot.
func (n *node) installationReported(write *raft.Write) {
	n.install.reported = false
	if write != nil && write.Reset != nil {
		n.w.stats.Snapshots.LogsDropped++
		n.later(0, func() { n.crashesInstalling(crashLogNotCut) })
		return
	}
	n.w.stats.Snapshots.LogsKept++
	n.install.stage = notInstalling
}

// crashesInstalling crashes the process with the probability for the steps of an
// installation.
func (n *node) crashesInstalling(where choicePoint) bool {
	return n.crashesAt(where, max(n.w.faults.installCrash, n.w.faults.crashPoint))
}

// crashedInstalling counts which stage a crash has interrupted. It decides how much of a
// partly received snapshot survives.
func (n *node) crashedInstalling() {
	n.w.stats.Snapshots.InstallCrashes[n.install.stage]++
	if n.receiving == nil {
		return
	}
	all := n.receiving.next
	n.receiving.next = n.number(choiceReception, 0, all, all, func() int {
		switch n.random.IntN(3) {
		case 0:
			return 0
		case 1:
			return n.random.IntN(all + 1)
		}
		return all
	})
}
