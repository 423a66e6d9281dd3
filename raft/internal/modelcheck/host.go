package modelcheck

import (
	"fmt"

	"balsa/raft"
	"balsa/raft/internal/check"
)

// host performs the duties of a core's host: see raft.Output. The explorer controls its
// state machine and its timers; nothing is random.
type host struct {
	checker *checker
	scope   *scope
	s       *server // the server that is being changed
	crash   crashPoint

	sent  []message
	facts []fact
	// crashed is true once the crash point was reached.
	crashed   bool
	violation *violation

	// ledTerm is the term in which the server led at the beginning, or zero. commit is
	// its commitIndex. campaigns counts its elections during the action.
	ledTerm   raft.Term
	commit    raft.Index
	campaigns int

	// moves are the actions that reproduce this one in the simulator: see scenario.go.
	moves []move
}

// crashPoint is a point during an action at which the server crashes.
type crashPoint uint8

// A crash happens before or after the first write of the action.
const (
	noCrash crashPoint = iota
	// crashBeforeWrite: messages that need not wait for the disk have been sent.
	crashBeforeWrite
	// crashAfterWrite: the write is durable as well, but not reported to the core.
	crashAfterWrite
)

func (c crashPoint) String() string {
	return [...]string{"", "crashes before its write is durable", "crashes right after its write is durable"}[c]
}

// Times, in ticks. An election timeout is longer than all heartbeats of a scope together.
// So heartbeats alone never make a leader time out: it steps down only because of a
// actionStepDown action.
const (
	heartbeatTicks = 1
	electionTicks  = 2 * maxBudget
)

// coreConfig returns the configuration of a core. The random part of an election timeout
// is always one tick. So there is a time at which a server no longer ignores other
// candidates because of its leader, but has not yet started an election itself, and it is
// the same for all servers.
func (c *checker) coreConfig(id raft.NodeID) raft.Config {
	return raft.Config{
		ID: id, ElectionTicks: electionTicks, HeartbeatTicks: heartbeatTicks,
		Random: func(n int) int {
			c.host.moves = append(c.host.moves, move{kind: moveDraw})
			return min(1, n-1)
		},
		MaxMessageBytes:   1, // one entry per message
		MaxWindowMessages: c.scope.window,
		SendAtOnce:        !c.scope.batches,
		Trace:             func(e raft.Event) { c.host.onEvent(e) },
	}
}

func (h *host) violated(rule, format string, args ...any) {
	if h.violation == nil {
		h.violation = &violation{rule: rule, what: fmt.Sprintf(format, args...)}
	}
}

// settle processes the core's output until the core requests nothing more.
func (h *host) settle() {
	for h.violation == nil {
		if h.crashed && h.crash != noCrash {
			h.moves = append(h.moves, move{kind: moveCrash})
			h.crash = noCrash // crash only once
			h.restart()
			continue
		}
		out := h.s.core.TakeOutput()
		if isEmpty(out) {
			break
		}
		h.carryOut(out)
	}
	h.attachLogs()
	if err := h.s.core.CheckInvariants(); err != nil {
		h.violated("Core", "%v", err)
	}
}

func isEmpty(out raft.Output) bool {
	return out.Write == nil && len(out.Send)+len(out.SendAfterWrite)+len(out.Reads)+len(out.Load)+len(out.SendSnapshot) == 0 &&
		out.Apply.First == 0 && out.Install == nil
}

func (h *host) carryOut(out raft.Output) {
	if out.Write != nil {
		h.trackWrite(out.Write)
	}
	h.attachLogs()
	for _, m := range out.Send {
		h.send(m)
	}
	h.write(out.Write, out.SendAfterWrite)
	if h.stopped() {
		return
	}
	for _, r := range out.Reads {
		h.facts = append(h.facts, fact{kind: factAnswered, read: r})
	}
	for _, load := range out.Load {
		h.s.core.Loaded(load.To, h.s.disk.log.Read(load.First, load.Last, load.MaxBytes))
	}
	if out.Apply.First != 0 {
		h.apply(out.Apply)
	}
	for _, to := range out.SendSnapshot {
		h.sendSnapshot(to)
	}
	if out.Install != nil {
		h.install(*out.Install)
	}
}

// write begins a write. The messages in release are sent once it and all earlier writes
// are durable.
func (h *host) write(w *raft.Write, release []raft.Message) {
	d := &h.s.disk
	if w == nil {
		if n := len(d.unfinished); n > 0 && len(release) > 0 {
			unfinished := append([]pendingWrite(nil), d.unfinished...)
			last := &unfinished[n-1]
			last.release = append(append([]raft.Message(nil), last.release...), release...)
			d.unfinished = unfinished
			return
		}
		h.release(release)
		return
	}
	if h.crash == crashBeforeWrite {
		h.crashed = true
		return
	}
	d.unfinished = append(d.unfinished[:len(d.unfinished):len(d.unfinished)], pendingWrite{w, release})
	for len(d.unfinished) > h.scope.writes && !h.stopped() {
		h.finishWrite()
	}
}

// finishWrite makes the oldest write durable, tells the core, and sends the messages that
// waited for it.
func (h *host) finishWrite() {
	d := &h.s.disk
	done := d.unfinished[0]
	d.unfinished = d.unfinished[1:]
	h.moves = append(h.moves, move{kind: moveWritten})
	check.Written(h.violated, h.s.id, d.hardState, done.write.HardState)
	d.hardState, d.marker = done.write.HardState, done.write.Marker
	h.writeTo(&d.log, done.write)
	if h.crash == crashAfterWrite {
		h.crashed = true
		return
	}
	h.s.core.Written(done.write.ID)
	h.release(done.release)
}

func (h *host) release(messages []raft.Message) {
	for _, m := range messages {
		if h.stopped() {
			return
		}
		h.send(m)
	}
}

// stopped reports whether the process that began this action has crashed.
func (h *host) stopped() bool { return h.crashed && h.crash != noCrash }

// send puts a message on the network, unless the scope excludes it. A message to the
// server itself arrives at once.
func (h *host) send(m raft.Message) {
	h.checkSent(m)
	if m.To == h.s.id {
		h.s.core.Step(m)
		return
	}
	lost := false
	switch body := m.Body.(type) {
	case *raft.RequestVoteReply:
		lost = !body.Granted && !h.scope.refusals
	case *raft.AppendEntriesReply:
		lost = *body == (raft.AppendEntriesReply{}) && !h.scope.staleAnswers
	case *raft.AppendEntries:
		if !h.scope.needsRounds() {
			// Rounds do not matter in this scope, so use the same number in all messages.
			// (This is like sending the message in an earlier round.)
			same := *body
			same.Round = 1
			m.Body = &same
		}
	}
	h.moves = append(h.moves, move{kind: moveSent, message: m})
	if !lost {
		h.sent = append(h.sent, message{Message: m})
	}
}

// apply applies committed entries and tells the core at once.
func (h *host) apply(a raft.Apply) {
	check.Applies(h.violated, h.s.id, a, h.s.machine.applied.Index, h.s.core.CommitIndex(), h.s.disk.log.Last())
	if a.First <= h.s.disk.log.Start.Index {
		h.violated("Durability", "%s wants to apply %d..%d, but its log begins after %s", h.s.id, a.First, a.Last, h.s.disk.log.Start)
	}
	for i := a.First; i <= a.Last && h.violation == nil; i++ {
		h.s.machine.apply(h.s.disk.log.At(i))
	}
	h.facts = append(h.facts, fact{kind: factApplied, index: a.Last, chain: h.s.machine.chain()})
	h.s.core.Applied(a.Last)
}

// compact flushes the state machine and compacts the log up to there.
func (h *host) compact() {
	h.s.machine.flushed = h.s.machine.state
	to := h.s.core.Compact(h.s.machine.applied.Index)
	h.s.log.Compact(to)
	h.s.disk.log.Compact(to)
	h.facts = append(h.facts, fact{kind: factCompacted, index: to.Index, term: to.Term, chain: h.s.machine.chain()})
}

// sendSnapshot sends a copy of the state machine in a single message.
func (h *host) sendSnapshot(to raft.NodeID) {
	m := &h.s.machine
	h.facts = append(h.facts, fact{kind: factSnapshot, index: m.applied.Index, term: m.applied.Term, chain: m.chain()})
	snapshot := m.state
	h.sent = append(h.sent, message{
		From: h.s.id, To: to, Term: h.s.core.Term(), Body: &raft.InstallSnapshot{Snapshot: m.snapshot()},
		snapshot: &snapshot,
	})
	h.s.core.SnapshotSent(to)
}

// install replaces the state machine by the received snapshot.
func (h *host) install(s raft.Snapshot) {
	m, arrived := &h.s.machine, h.s.receiving
	switch {
	case arrived == nil || arrived.applied != s.Last:
		h.violated("Snapshots", "%s wants to install %s, which has not arrived", h.s.id, s)
		return
	case s.Last.Index <= m.applied.Index:
		h.violated("Snapshots", "%s wants to install %s, but has already applied %s", h.s.id, s, m.applied)
	}
	m.state = *arrived
	m.installed = true
	m.flushed = m.state
	h.s.core.Installed()
}

// lose crashes the server, and its disk loses the last entries of the log. The tail
// marker is not affected, so it reveals the loss.
func (h *host) lose(entries int) {
	log := &h.s.disk.log
	log.Truncate(log.Last() - raft.Index(entries))
	h.restart()
}

// restart restarts the server with the data on its disk.
func (h *host) restart() {
	s := h.s
	s.machine.state = s.machine.flushed
	s.disk.unfinished, s.receiving = nil, nil
	s.log = s.durable().Clone()
	stored := s.disk.log.State()
	stored.Marker = s.disk.marker
	core, err := raft.New(h.checker.coreConfig(s.id), raft.InitialState{
		HardState: s.disk.hardState, Log: stored,
		State: s.machine.snapshot(), Installed: s.machine.installed,
	})
	if err != nil {
		h.violated("Restart", "%s cannot start: %v", s.id, err)
		return
	}
	s.core, h.ledTerm, h.commit = core, 0, core.CommitIndex()
}
