package sim

import (
	"errors"

	"balsa/raft"
)

// The host's duties toward its core, as listed at raft.Output. Writing is in disk.go;
// snapshots are in compaction.go, snapshots.go and install.go.

func (n *node) carryOut(out raft.Output) {
	if n.crashPoint(crashBeforeOutput) {
		return
	}
	for _, m := range out.Send {
		n.send(m)
	}
	if n.crashPoint(crashSent) {
		return
	}
	if n.install.reported {
		n.installationReported(out.Write)
	}
	n.write(out.Write, out.SendAfterWrite)
	n.cutLog()
	n.readResults(out.Reads)
	for _, load := range out.Load {
		if n.load(load); !n.up {
			return // an entry to load is damaged
		}
	}
	if out.Apply.First != 0 {
		n.apply(out.Apply)
	}
	if n.w.hand == nil { // by hand, sending a snapshot is an action
		for _, to := range out.SendSnapshot {
			n.sendSnapshot(n.w.node(to))
		}
	}
	if out.Install != nil {
		n.startInstalling(*out.Install)
	}
}

func (n *node) send(m raft.Message) {
	n.w.oracle.checkSent(n, m)
	if m.To == n.id {
		n.receive(func() { n.step(m, n.instance) })
		return
	}
	n.w.network.send(n, m)
}

// step passes a message to the core. from is the disk of its sender. All senders follow Raft,
// so the guard must not consider any message impossible.
func (n *node) step(m raft.Message, from raft.InstanceID) {
	n.view.sender, m.Instance = from, from
	var refusal error
	if n.guard != nil {
		refusal = n.guard.Check(m)
	}
	n.core.Step(m)
	if errors.Is(refusal, raft.ErrImpossibleMessage) {
		n.w.oracle.about(n.process(), 0)("Core", "%s would refuse %s: %v", n.id, m, refusal)
	}
}

// load reads old entries. The log on the disk may change before they are delivered; the
// result is its content at the beginning or at the end of that time.
func (n *node) load(load raft.Load) {
	n.w.stats.Loads++
	if log := &n.disk.log; load.Last < load.First || load.Last > log.Last() || load.First <= log.Start.Index {
		n.refuse("Storage", "wants to load %d..%d, but its disk holds %d..%d", load.First, load.Last, log.Start.Index+1, log.Last())
		return
	}
	if n.detectDamage(load.First, load.Last) {
		return
	}
	read := func() []raft.Entry { return n.disk.log.Read(load.First, load.Last, load.MaxBytes) }
	early := read()
	n.later(n.hostDelay(choiceLoad, n.w.faults.loadTicks), func() {
		entries := early
		if n.flag(choiceLoadedLate, n.random.coin) {
			entries = read()
		}
		n.receive(func() { n.full.Loaded(load.To, entries) })
	})
}

// hostDelay returns the duration of an operation: usually short, sometimes up to
// maxTicks.
func (n *node) hostDelay(p choicePoint, maxTicks int) Time {
	return n.time(p, oneTick/20, func() Time {
		if maxTicks > 0 && n.random.IntN(6) == 0 {
			return n.random.between(0, ticks(maxTicks))
		}
		return n.random.between(oneTick/50, oneTick/10)
	})
}

// apply applies committed entries, in parts. The process may crash before and after each
// part.
func (n *node) apply(a raft.Apply) {
	n.applying = true
	n.later(n.hostDelay(choiceApply, n.w.faults.applyTicks), func() {
		if n.crashPoint(crashBeforeApply) {
			return
		}
		batch, rest := n.partOf(a)
		if !n.up {
			return
		}
		for _, e := range batch {
			reply := n.machine.apply(e)
			n.w.oracle.checkApplied(n, e)
			n.resolve(e, reply)
		}
		inMemory := func() bool {
			every := n.w.faults.flushEvery
			return every > 0 && n.random.IntN(every) >= len(batch)
		}
		if n.w.hand == nil && !n.flag(choiceUnflushed, inMemory) {
			n.machine.flush()
			n.w.stats.Flushes++
		}
		if n.crashPoint(crashApplied) {
			return
		}
		last := n.machine.applied.Index
		n.applying = rest.First <= rest.Last
		n.receive(func() { n.core.Applied(last) })
		if rest.First <= rest.Last {
			n.apply(rest)
		}
	})
}

// partOf returns the next entries to apply, and the rest. It reads them from the disk if
// the core no longer had them in memory.
func (n *node) partOf(a raft.Apply) ([]raft.Entry, raft.Apply) {
	entries := a.Entries
	if entries == nil && n.detectDamage(a.First, a.Last) {
		return nil, raft.Apply{}
	}
	if entries == nil {
		n.w.stats.ApplyLoads++
		bytes := n.number(choiceBytes, 0, 1000, 1000, func() int { return n.random.IntN(1000) })
		entries = n.disk.log.Read(a.First, a.Last, bytes)
	}
	if len(entries) == 0 || entries[0].Index != a.First {
		n.refuse("Storage", "wants to apply entry %d, but its disk holds %d..%d", a.First, n.disk.log.Start.Index+1, n.disk.log.Last())
		return nil, raft.Apply{}
	}
	count := n.number(choiceEntries, 1, len(entries), len(entries), func() int { return 1 + n.random.IntN(len(entries)) })
	rest := raft.Apply{First: a.First + raft.Index(count), Last: a.Last}
	if a.Entries != nil {
		rest.Entries = entries[count:]
	}
	return entries[:count], rest
}
