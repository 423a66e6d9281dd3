package sim

import "balsa/raft"

// scheduleFaults schedules the first fault of each kind. Each fault schedules the next
// one.
func (w *world) scheduleFaults() {
	f := w.options.Faults
	w.network.degrade()
	w.repeatedly(f.partitionEvery, func() {
		w.network.partitionRandomly()
		w.healAfter(w.faultRandom.around(f.partitionTicks))
	})
	w.repeatedly(f.clogEvery, w.network.clogSome)
	w.repeatedly(f.crashEvery, func() {
		if n := w.randomNode(); n.up {
			w.act(Action{Verb: Crash, node: n.id})
		}
	})
	w.repeatedly(f.powerLossEvery, func() {
		w.stats.PowerLosses++
		w.comment(nil, "power failure")
		for _, n := range w.nodes {
			if n.up {
				w.act(Action{Verb: Crash, node: n.id})
			}
		}
	})
	w.repeatedly(f.pauseEvery, func() {
		if n := w.randomNode(); n.up && w.now >= n.pausedUntil {
			w.pause(n, w.faultRandom.around(f.pauseTicks))
		}
	})
	w.repeatedly(f.compactEvery, func() {
		if leader := w.leader(); leader != nil && w.options.announces {
			w.act(Action{Verb: announce, node: leader.id})
		}
		switch n := w.randomNode(); {
		case !n.up:
		case w.faultRandom.chance(f.fullCompaction):
			w.act(Action{Verb: CompactAll, node: n.id})
		default:
			w.act(Action{Verb: Compact, node: n.id, count: w.faultRandom.IntN(30)})
		}
	})
	w.repeatedly(f.extraSnapshotEvery, func() {
		if leader, to := w.leader(), pick(w.faultRandom, w.members()...); leader != nil && leader != to {
			w.act(Action{Verb: ExtraSnapshot, node: leader.id, peer: to.id})
		}
	})
	w.repeatedly(f.diskFullEvery, func() {
		n, length := w.randomNode(), w.faultRandom.around(f.diskFullTicks)
		w.act(Action{Verb: Full, node: n.id, length: length})
		w.act(Action{Verb: Room, node: n.id, count: 1 + w.faultRandom.IntN(int(raft.NoRoom))})
		w.plan(w.now+length, func() { w.act(Action{Verb: Room, node: n.id}) })
	})
	w.repeatedly(f.dataLossEvery, w.forget)
	w.repeatedly(f.changeEvery, w.changeMembers)
	w.repeatedly(f.transferEvery, w.transferLeadership)
	w.repeatedly(f.wipeEvery, func() { w.act(Action{Verb: Wipe, node: w.randomNode().id}) })
	w.repeatedly(f.diskStallEvery, func() {
		w.stats.StalledDisks++
		w.slowDisks([]*node{w.randomNode()}, 0, f.diskStallTicks)
	})
	w.repeatedly(f.slowDiskEvery, func() {
		w.stats.SlowDisks++
		w.slowDisks(w.someNodes(), ticks(f.syncTicks), f.slowDiskTicks)
	})
	w.repeatedly(f.throttleEvery, w.network.throttleSome)
	w.repeatedly(f.falseHintEvery, func() {
		if n, other := w.randomNode(), w.randomNode(); n.up && n != other {
			w.stats.FalseHints++
			w.hint(n, other.id)
		}
	})
	w.repeatedly(f.formerLeaderEvery, w.deposeLeader)
}

// slowDisks makes each sync of some disks take a fixed time for a while, or with zero, not
// end. It ends even if another such fault has begun on these disks by then.
func (w *world) slowDisks(nodes []*node, sync Time, meanTicks int) {
	for _, n := range nodes {
		w.act(Action{Verb: SlowDisk, node: n.id, length: sync})
	}
	w.plan(w.now+w.faultRandom.around(meanTicks), func() {
		for _, n := range nodes {
			w.act(Action{Verb: FastDisk, node: n.id})
		}
	})
}

// someNodes picks one node, a minority of the voters, or all nodes.
func (w *world) someNodes() []*node {
	switch w.faultRandom.IntN(3) {
	case 0:
		return []*node{w.randomNode()}
	case 1:
		voters := w.voters()
		w.faultRandom.Shuffle(len(voters), func(i, j int) { voters[i], voters[j] = voters[j], voters[i] })
		return voters[:(len(voters)-1)/2]
	}
	return w.nodes
}

// forget makes a disk lose data, or copies a directory so that it can be restored later.
func (w *world) forget() {
	a := Action{node: w.randomNode().id}
	switch w.faultRandom.IntN(8) {
	case 0, 1:
		a.Verb = BackUp
	case 2:
		a.Verb = Restore
	case 3, 4:
		a.Verb, a.unsafe = RestoreAll, w.faults.unsafeRestore
	case 5:
		a.Verb, a.count = Damage, 1+w.faultRandom.IntN(10)
	default:
		a.Verb, a.count = LoseWrites, 1+w.faultRandom.IntN(6)
	}
	w.act(a)
}

// isRandom reports whether faults are drawn during the run. In a scenario, they are known
// from the start.
func (w *world) isRandom() bool { return w.faultsActive && !w.scripted }

// pause pauses a process. In half of the cases, it receives all missed ticks at once
// afterwards.
func (w *world) pause(n *node, length Time) {
	pause := Action{Verb: Pause, node: n.id, length: length}
	if w.faultRandom.coin() {
		pause.count = int(length / n.clock.period)
	}
	w.act(pause)
}

// elected is called after an election. It may make the new leader fail at a moment when
// only some disks have its first entries.
func (w *world) elected(n *node) {
	if !w.isRandom() {
		return
	}
	w.recallFormerLeader(n)
	if !w.faultRandom.chance(w.faults.leaderFailure) {
		return
	}
	w.stats.LeaderFailures++
	how, length := w.faultRandom.IntN(3), w.faultRandom.around(w.options.leaderDownTicks())
	w.planFor(n, w.faultRandom.between(0, 6*max(oneTick/2, w.faults.maxDelay)), func() {
		switch how {
		case 0:
			w.comment(n, "was just elected")
			w.act(Action{Verb: Crash, node: n.id})
		case 1:
			w.pause(n, length)
		default:
			w.network.isolate(n)
			w.healAfter(length)
		}
	})
}

// repeatedly repeats a function at random intervals while faults occur.
func (w *world) repeatedly(meanTicks int, do func()) {
	if meanTicks == 0 {
		return
	}
	var again func()
	again = func() {
		do()
		w.plan(w.now+w.faultRandom.around(meanTicks), again)
	}
	w.plan(w.now+w.faultRandom.around(meanTicks), again)
}

// planFor schedules an action on a process, unless the process has crashed by then.
func (w *world) planFor(n *node, delay Time, do func()) {
	incarnation := n.incarnation
	w.plan(w.now+delay, func() {
		if n.incarnation == incarnation {
			do()
		}
	})
}

// randomNode picks a node. One in three times it is the leader, because its failure does
// the most harm; otherwise it is usually a voter.
func (w *world) randomNode() *node {
	if leader := w.leader(); leader != nil && w.faultRandom.IntN(3) == 0 {
		return leader
	}
	if w.faultRandom.IntN(4) > 0 {
		return pick(w.faultRandom, w.voters()...)
	}
	return pick(w.faultRandom, w.nodes...)
}

// healAfter repairs the whole network after a while, even if other links have been cut by
// then.
func (w *world) healAfter(length Time) {
	w.plan(w.now+length, func() { w.act(Action{Verb: Heal}) })
}

// crashed is called after a crash. Other nodes may notice that their connections break,
// and after a while the node restarts.
func (w *world) crashed(n *node) {
	if !w.isRandom() {
		return
	}
	for _, other := range w.nodes {
		w.trueHint(other, n)
	}
	down := w.faultRandom.around(max(1, w.faults.downTicks))
	if w.faultRandom.chance(w.faults.fastRestart) {
		w.stats.FastRestarts++
		down = w.faultRandom.between(0, oneTick)
	}
	w.startAt(n, w.now+down)
}

// startAt restarts a node at a given time, or when there is space on its disk.
func (w *world) startAt(n *node, t Time) {
	w.plan(max(t, n.diskFullUntil), func() {
		switch {
		case n.up:
		case w.now < n.diskFullUntil:
			w.startAt(n, w.now)
		default:
			w.act(Action{Verb: Start, node: n.id})
		}
	})
}

// trueHint may notify a node that its connection to another one is lost.
func (w *world) trueHint(n, lost *node) {
	if w.isRandom() && n.up && w.faultRandom.chance(w.faults.trueHints) {
		w.stats.TrueHints++
		w.hint(n, lost.id)
	}
}

// hint notifies a node soon that its connection to another one is lost.
func (w *world) hint(n *node, lost raft.NodeID) {
	w.planFor(n, w.faultRandom.between(0, oneTick), func() {
		w.act(Action{Verb: Hint, node: n.id, peer: lost})
	})
}
