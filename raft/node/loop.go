package node

import "balsa/raft"

// loop owns the core.
//
// Pitfall 6 cannot happen here: no other goroutine reads or writes the core's state;
// other goroutines pass their data through the inbox.
type loop struct {
	node    *Node
	core    *raft.Core
	guard   *raft.Guard
	refused refusedMessages
	waiters waiters
	reads   reads

	now       int64 // in ticks
	room      raft.Room
	machine   machineCheck
	followers followers
	// nextFullDiskCheck is a tick: see checkFullDisk.
	nextFullDiskCheck int64
	slowest           slowestMember

	comparison comparison
	diverged   *raft.DivergedError // ends the loop before the output of this turn

	changes    []*pendingChange
	transfers  []pendingTransfer
	installing *incomingSnapshot // the snapshot being installed, or nil

	commands [][]byte // reused in every turn
}

func newLoop(n *Node, core *raft.Core) *loop {
	guard := raft.NewGuard(core)
	guard.WasApplied(n.cfg.WasApplied)
	return &loop{
		node:    n,
		core:    core,
		guard:   guard,
		waiters: waiters{max: n.cfg.MaxWaiting},
		reads:   newReads(n.cfg.MaxWaiting, core.Status().LastApplied),
		slowest: slowestMember{stored: core.Status().LastIndex},
	}
}

// run is the event loop. Each turn waits for an input or a tick, passes all inputs that
// have arrived to the core, and distributes the core's output.
func (l *loop) run() error {
	clock := newClock(l.node.cfg.Tick)
	defer clock.timer.Stop()
	// The callers of proposals and reads wait for nothing but their outcomes.
	defer l.waiters.stop()
	defer l.reads.stop()
	var in inputs
	for {
		select {
		case <-l.node.stopping:
			return nil
		case <-clock.timer.C:
		case <-l.node.inbox.wake:
		}
		l.letRequestsArrive()
		in = l.node.inbox.take(in.cleared())
		l.advance(clock, in)
		if l.diverged != nil {
			l.node.stop(l.diverged) // before the callers are released: their Stop would hide the error
			return nil
		}
		l.publish()
		l.processOutput(l.core.TakeOutput())
		l.settleChanges()
		l.settleTransfers()
		clock.set(1 + l.quietTicks())
	}
}

// advance passes the inputs to the core, and the ticks that are due.
func (l *loop) advance(clock *clock, in inputs) {
	quiet, due := clock.passed()
	for range quiet { // they only count, so that the inputs find the right time
		l.tick()
	}
	l.deliver(in)
	if due {
		// Tick after the messages: if this process was paused, the leader's
		// heartbeat may be among them, and must reset the election timer first.
		l.tick()
	}
	if due || quiet > 0 {
		l.afterTicks()
	}
	l.node.abandoned.prune(raft.Index(l.node.appliedIndex.Load()), l.core.Role() == raft.Leader)
}

// deliver passes the inputs of one turn to the core. Completed writes and applied
// entries come first, because they can free capacity for the rest.
func (l *loop) deliver(in inputs) {
	if in.room != nil {
		l.room = *in.room
		l.core.SetRoom(l.room)
	}
	if in.written != 0 {
		l.core.Written(in.written)
	}
	if in.applied != 0 {
		l.core.Applied(in.applied)
		l.reads.applied(in.applied)
	}
	if in.installed {
		l.snapshotInstalled()
	}
	for _, loaded := range in.loaded {
		l.core.Loaded(loaded.to, loaded.entries)
	}
	if in.stored != nil {
		l.compare(*in.stored)
	}
	for _, m := range in.messages {
		l.step(m)
	}
	for _, id := range in.receiving {
		l.core.Receiving(id)
	}
	for _, id := range in.lost {
		l.core.ConnectionLost(id)
	}
	l.snapshotsReceived(in.received)
	l.snapshotsEnded(in.ended)
	if in.compact != (compaction{}) {
		l.compact(in.compact)
	}
	l.propose(in.proposals)
	l.changeMembers(in.changes)
	l.transferLeadership(in.transfers) // after the changes: a transfer makes the core reject new requests
	l.reads.request(l.core, in.reads)
	for _, reply := range in.statuses {
		reply <- l.core.Status()
	}
}

// step passes a message to the core.
func (l *loop) step(m raft.Message) {
	if l.mayStep(m) {
		l.core.Step(m)
		l.noteApplied(m)
	}
}

// propose appends all proposals of this turn to the log, in one batch.
func (l *loop) propose(proposals []*proposal) {
	proposals = l.acceptable(proposals)
	if len(proposals) == 0 {
		return
	}
	l.commands = l.commands[:0]
	for _, p := range proposals {
		l.commands = append(l.commands, p.command)
	}
	first, err := l.core.Propose(l.commands...)
	clear(l.commands)
	if err != nil {
		o := Outcome{Err: err}
		for _, p := range proposals {
			p.finish(o)
		}
		return
	}
	l.waiters.add(first, proposals)
}

// processOutput distributes the core's output to the goroutines that carry it out. It
// does not block.
func (l *loop) processOutput(out raft.Output) {
	l.reportApplied(out.Send)
	l.reportApplied(out.SendAfterWrite)
	if len(out.Send) > 0 {
		l.node.cfg.Transport.Send(out.Send)
	}
	if out.Write != nil || len(out.SendAfterWrite) > 0 {
		l.node.writer.add(writeJob{write: out.Write, after: out.SendAfterWrite})
	}
	l.waiters.drop(l.core)
	if out.Apply.First != 0 {
		l.waiters.apply(out.Apply.Last)
		l.node.apply.add(applyJob{apply: out.Apply})
		l.watchApplier(out.Apply.Last)
	}
	for _, load := range out.Load {
		l.node.load.add(load)
	}
	l.reads.results(out.Reads)
	l.install(out.Install)
	l.sendSnapshots(out.SendSnapshot)
}
