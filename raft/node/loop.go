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
		quiet, due := clock.passed()
		for range quiet { // they only count, so that the inputs find the right time
			l.tick()
		}
		l.handleInputs(in)
		l.afterInputs(quiet, due)
		if l.diverged != nil {
			l.node.stop(l.diverged) // before the callers are released: their Stop would hide the error
			return nil
		}
		l.publish()
		l.carryOut(l.core.TakeOutput())
		l.settleChanges()
		l.settleTransfers()
		clock.set(1 + l.quietTicks())
	}
}

// handleInputs passes the inputs of one turn to the core. A write needs four kinds: written, applied,
// messages and proposals. The first two come first, because they can free capacity for the others.
func (l *loop) handleInputs(in inputs) {
	if in.room != nil { // it decides whether the core accepts new entries
		l.room = *in.room
		l.core.SetRoom(l.room)
	}

	if in.written != 0 {
		l.core.Written(in.written)
	}
	if in.applied != 0 {
		l.core.Applied(in.applied)
		l.reads.finishReads(in.applied)
	}
	for _, m := range in.messages {
		l.receive(m)
	}
	l.propose(in.proposals)

	l.handleRareInputs(in)
	l.reads.request(l.core, in.reads)
}

// receive passes a message to the core.
func (l *loop) receive(m raft.Message) {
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

// carryOut starts the work that the core has requested. Other goroutines do that work, so it does not block.
func (l *loop) carryOut(out raft.Output) {
	l.reportApplied(out.Send)
	l.reportApplied(out.SendAfterWrite)
	if len(out.Send) > 0 {
		l.node.cfg.Transport.Send(out.Send)
	}
	if out.Write != nil || len(out.SendAfterWrite) > 0 {
		l.node.logWriter.add(writeJob{write: out.Write, after: out.SendAfterWrite})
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
	l.reads.noteReadIndexes(out.Reads)
	l.install(out.Install)
	l.sendSnapshots(out.SendSnapshot)
}

// handleRareInputs passes the inputs to the core that an ordinary write or read does not need.
func (l *loop) handleRareInputs(in inputs) {
	if in.installed {
		l.snapshotInstalled()
	}
	for _, loaded := range in.loaded {
		l.core.Loaded(loaded.to, loaded.entries)
	}
	if in.stored != nil {
		l.compare(*in.stored)
	}
	for _, id := range in.receiving {
		l.core.Receiving(id)
	}
	for _, id := range in.lost { // after the messages, which may have arrived on that connection
		l.core.ConnectionLost(id)
	}
	l.snapshotsReceived(in.received)
	l.snapshotsEnded(in.ended)
	if in.compact != (compaction{}) {
		l.compact(in.compact)
	}
	l.changeMembers(in.changes)
	l.transferLeadership(in.transfers) // after the changes: a transfer makes the core reject new requests
	for _, reply := range in.statuses {
		reply <- l.core.Status()
	}
}

// afterInputs passes the tick to the core if one is due, and does the periodic work.
func (l *loop) afterInputs(quiet int, due bool) {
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
