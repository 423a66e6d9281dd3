package sim

import (
	"balsa/raft"
	"balsa/raft/internal/check"
)

// choicePoint is a point where the simulation can proceed in more than one way without
// any action from outside: how long a message takes, how many writes survive a crash,
// which election timeout a server draws. Each point has a default. A random run draws a
// value at each visit; a scenario lists the overrides of the defaults.
type choicePoint uint8

// All choice points: first crashes, last the fate of messages.
const (
	crashBeforeOutput choicePoint = iota
	crashSent
	crashWritten
	crashPartlyReported
	crashBeforeLateMessage
	crashBeforeApply
	crashApplied
	crashBeforeSnapshot
	crashBeforeInstall
	crashInstalled
	crashLogNotCut
	writeFails

	choiceDraw
	choicePhase
	choiceClock
	choiceSurvive
	choiceReception
	choiceMarkerLate
	choiceWake
	choiceWrite
	choiceMessagesFirst
	choiceReportLate
	choiceLoad
	choiceLoadedLate
	choiceApply
	choiceEntries
	choiceBytes
	choiceUnflushed
	choiceSnapshot
	choiceChunks
	choiceTimeout
	choiceReport
	choiceReject
	choiceArrive
	choiceArriveAgain
	choiceInstall
	choiceReplyLost
	choiceNode

	choiceLost
	choiceDelay
	choiceDuplicate
)

// unit is the type of a point's value.
type unit uint8

const (
	isFlag   unit = iota // true or false
	isTime               // a time, in thousandths of a tick
	isNumber             // a number
	isServer             // a node
)

// choicePoints describes all points. The help texts, which include the defaults in
// brackets, are for authors of scenarios (docs/design/scenarios.md).
var choicePoints = [...]struct {
	name     string
	location location
	unit     unit
	// calmMax is the largest value that is allowed after the end of the faults.
	// mayOutlastFaults marks times that can extend beyond that end.
	calmMax          int64
	mayOutlastFaults bool
	help             string
}{
	crashBeforeOutput:      {"crash.before-output", atNode, isFlag, 0, false, "crash before anything is sent or written"},
	crashSent:              {"crash.sent", atNode, isFlag, 0, false, "crash after messages are sent, before anything is written"},
	crashWritten:           {"crash.written", atNode, isFlag, 0, false, "crash after a write is durable, before it is reported and its messages are sent"},
	crashPartlyReported:    {"crash.half-reported", atNode, isFlag, 0, false, "crash after a write is durable, between its report and the sending of its messages"},
	crashBeforeLateMessage: {"crash.before-late-message", atNode, isFlag, 0, false, "crash before sending one of the messages that waited for a write"},
	crashBeforeApply:       {"crash.before-apply", atNode, isFlag, 0, false, "crash before committed entries are applied"},
	crashApplied:           {"crash.applied", atNode, isFlag, 0, false, "crash after entries are applied, before that is reported"},
	crashBeforeSnapshot:    {"crash.before-snapshot", atNode, isFlag, 0, false, "crash before a snapshot is taken"},
	crashBeforeInstall:     {"crash.before-install", atNode, isFlag, 0, false, "crash before a snapshot is installed"},
	crashInstalled:         {"crash.installed", atNode, isFlag, 0, false, "crash after a snapshot is installed, before that is reported"},
	crashLogNotCut:         {"crash.log-not-cut", atNode, isFlag, 0, false, "crash after a snapshot is installed, before the log is replaced"},
	writeFails:             {"write.fails", atNode, isFlag, 0, false, "a write fails, which stops the process"},
	choiceDraw:             {"draw", atNode, isNumber, maxLimit, false, "the random number for the core's next election timeout"},
	choicePhase:            {"phase", atNode, isTime, int64(2 * oneTick), false, "time from a start to the first tick (1.000)"},
	choiceClock:            {"clock", atNode, isTime, int64(oneTick * 21 / 20), false, "length of a tick of this node's clock, in accurate ticks (1.000)"},
	choiceSurvive:          {"survive", atNode, isNumber, maxLimit, false, "how many unfinished writes survive a crash (0)"},
	choiceReception:        {"chunks-survive", atNode, isNumber, maxLimit, false, "how many received chunks of a snapshot survive a crash (all)"},
	choiceMarkerLate:       {"marker-late", atNode, isFlag, 1, false, "the tail marker does not cover the writes that survive a crash"},
	choiceWake:             {"wake", atNode, isTime, 0, true, "how long the inbox fills before the server processes it (0.000)"},
	choiceWrite:            {"write", atNode, isTime, int64(oneTick / 2), true, "duration of a write (0.050)"},
	choiceMessagesFirst:    {"messages-first", atNode, isFlag, 1, false, "messages that waited for a write are sent before the write is reported to the core"},
	choiceReportLate:       {"second", atNode, isTime, int64(oneTick / 2), true, "time between the report of a write and the sending of its messages (0.000)"},
	choiceLoad:             {"load", atNode, isTime, int64(oneTick / 2), true, "duration of loading old entries (0.050)"},
	choiceLoadedLate:       {"loaded-late", atNode, isFlag, 1, false, "old entries are read at the end of that time, not at its beginning"},
	choiceApply:            {"apply", atNode, isTime, int64(oneTick / 2), true, "duration of applying entries (0.050)"},
	choiceEntries:          {"apply-batch", atNode, isNumber, maxLimit, false, "how many entries are applied at a time (all)"},
	choiceBytes:            {"bytes", atNode, isNumber, maxLimit, false, "how many bytes of entries are read at a time for applying them (1000)"},
	choiceUnflushed:        {"unflushed", atNode, isFlag, 1, false, "the state machine does not write its new state to disk"},
	choiceSnapshot:         {"take-snapshot", atNode, isTime, int64(oneTick / 2), true, "duration of taking a snapshot (0.050)"},
	choiceChunks:           {"chunks", atNode, isNumber, maxLimit, false, "number of chunks of a snapshot (1)"},
	choiceTimeout:          {"snapshot-timeout", atNode, isTime, int64(5 * oneTick), false, "how long the sender of a snapshot waits for a response (3.000)"},
	choiceReport:           {"report", atNode, isTime, int64(oneTick / 2), true, "time until the core learns that a snapshot was sent (0.050)"},
	choiceReject:           {"refuse", atNode, isNumber, 0, false, "whether the receiver rejects a snapshot: 1 yes, 0 no (1 if it does not need it)"},
	choiceArrive:           {"arrive", atNode, isTime, 0, true, "time until the core learns that a snapshot has arrived (0.000)"},
	choiceArriveAgain:      {"arrive-again", atNode, isTime, 0, true, "time from then until it is told again (never)"},
	choiceInstall:          {"install", atNode, isTime, int64(oneTick / 2), true, "duration of installing a snapshot (0.050)"},
	choiceReplyLost:        {"response-lost", atNode, isFlag, 0, false, "the response to a client is lost"},
	choiceNode:             {"choose", anywhere, isNumber, maxLimit, false, "a choice in the recovery check (0)"},
	choiceLost:             {"lost", onLink, isFlag, 0, false, "a message of this kind is lost"},
	choiceDelay:            {"delay", onLink, isTime, int64(oneTick / 2), true, "delay of a message (0.250)"},
	choiceDuplicate:        {"again", onLink, isTime, 0, true, "time until a message is delivered a second time (never)"},
}

// messageKind is a kind of traffic on a link: a Raft message, a part of a snapshot, or
// the response to one.
type messageKind uint8

const (
	noMessage messageKind = iota
	messagePreVote
	messagePreVoteReply
	messageRequestVote
	messageRequestVoteReply
	messageAppendEntries
	messageAppendEntriesReply
	messageReadIndex
	messageReadIndexReply
	messageTimeoutNow
	messageSnapshot
	messageSnapshotAnswer
)

// messageKinds are the names of the kinds in scenarios and traces.
var messageKinds = [...]string{
	messagePreVote: "PreVote", messagePreVoteReply: "PreVoteReply",
	messageRequestVote: "RequestVote", messageRequestVoteReply: "RequestVoteReply",
	messageAppendEntries: "AppendEntries", messageAppendEntriesReply: "AppendEntriesReply",
	messageReadIndex: "ReadIndex", messageReadIndexReply: "ReadIndexReply",
	messageTimeoutNow: "TimeoutNow", messageSnapshot: "Snapshot", messageSnapshotAnswer: "SnapshotAnswer",
}

func messageKindOf(m raft.Message) messageKind {
	switch body := m.Body.(type) {
	case *raft.RequestVote:
		if body.PreVote {
			return messagePreVote
		}
		return messageRequestVote
	case *raft.RequestVoteReply:
		if body.PreVote {
			return messagePreVoteReply
		}
		return messageRequestVoteReply
	case *raft.AppendEntries:
		return messageAppendEntries
	case *raft.AppendEntriesReply:
		return messageAppendEntriesReply
	case *raft.ReadIndex:
		return messageReadIndex
	case *raft.ReadIndexReply:
		return messageReadIndexReply
	case *raft.TimeoutNow:
		return messageTimeoutNow
	}
	return messageSnapshot
}

// place identifies where a point is visited: at a server, or on a link for one kind of
// message. The recovery check uses the zero server.
type place struct {
	point  choicePoint
	kind   messageKind
	at, to raft.NodeID
}

// choiceLog records the actions of a run and its overrides of defaults, or supplies the
// overrides during a replay.
type choiceLog struct {
	// recording is true while a run is recorded.
	recording bool
	actions   []Action
	// overrides are the pending overrides of each place, in order.
	overrides map[place][]Action
	// visited counts the visits of each place at the time of the latest one.
	visited map[place]visit
}

type visit struct {
	at    Time
	count int
}

// expect adds an override to be used during a replay.
func (t *choiceLog) expect(a Action) {
	p := place{a.point, a.kind, a.node, a.peer}
	t.overrides[p] = append(t.overrides[p], a)
}

// visit counts a visit of a place. It returns the number of earlier visits at the same
// time.
func (t *choiceLog) visit(p place, now Time) int {
	count := 0
	if last, known := t.visited[p]; known && last.at == now {
		count = last.count
	}
	t.visited[p] = visit{now, count + 1}
	return count
}

// decide returns the value for a visit of a place. A random run draws it. A replay uses
// the default, unless the next override of this place is due: an override applies to the
// first visit at or after its own time.
func (w *world) decide(p place, usual int64, draw func() int64) int64 {
	t := w.choices
	switch {
	case t == nil:
		return draw()
	case t.recording:
		before, drawn := t.visit(p, w.now), draw()
		if drawn != usual {
			t.actions = append(t.actions, Action{
				at: w.now, Verb: Next, skip: before,
				point: p.point, kind: p.kind, node: p.at, peer: p.to, value: drawn,
			})
		}
		return drawn
	}
	ahead := t.overrides[p]
	for !w.faultsActive && len(ahead) > 0 && ahead[0].at <= ticks(w.options.Ticks) {
		ahead = ahead[1:] // due before the faults ended
	}
	t.overrides[p] = ahead
	if len(ahead) == 0 {
		return usual
	}
	before := t.visit(p, w.now)
	if first := ahead[0]; first.at > w.now || first.at == w.now && first.skip > before {
		return usual
	}
	t.overrides[p] = ahead[1:]
	value, calm := ahead[0].value, choicePoints[p.point].calmMax
	if !w.faultsActive && (value > calm || p.point == choiceClock && value < int64(2*oneTick)-calm) {
		return usual
	}
	return value
}

// flag decides whether something happens.
func (w *world) flag(p place, draw func() bool) bool {
	return w.decide(p, 0, func() int64 { return int64(count(draw())) }) != 0
}

// The same for a node.

func (n *node) flag(p choicePoint, draw func() bool) bool {
	return n.w.flag(place{point: p, at: n.id}, draw)
}

func (n *node) time(p choicePoint, usual Time, draw func() Time) Time {
	if n.w.hand != nil && choicePoints[p].mayOutlastFaults {
		usual = 0 // operations take no time
	}
	return Time(n.w.decide(place{point: p, at: n.id}, int64(usual), func() int64 { return int64(draw()) }))
}

// number decides on a number from lo to hi.
func (n *node) number(p choicePoint, lo, hi, usual int, draw func() int) int {
	decided := n.w.decide(place{point: p, at: n.id}, int64(usual), func() int64 { return int64(draw()) })
	return int(min(max(decided, int64(lo)), int64(hi)))
}

// choose makes a choice in the recovery check, from 0 to n-1.
func (w *world) choose(n int) int {
	decided := w.decide(place{point: choiceNode}, 0, func() int64 { return int64(w.faultRandom.IntN(n)) })
	return int(decided % int64(n))
}

// draw is the core's source of random numbers. Its defaults give different servers
// different election timeouts.
func (n *node) draw(limit int) int {
	n.draws++
	usual := int64(check.Mix(check.Mix(0, uint64(n.id)), n.draws) % uint64(limit))
	if n.w.hand != nil {
		usual = int64(n.id) % int64(limit)
	}
	decided := n.w.decide(place{point: choiceDraw, at: n.id}, usual, func() int64 { return int64(n.random.IntN(limit)) })
	return int(decided % int64(limit))
}
