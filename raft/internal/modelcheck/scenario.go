package modelcheck

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"balsa/raft"
)

// A counterexample can be converted to a scenario of package sim: a cluster moved by
// hand, in which the same happens to the same servers. The simulator has its own host and
// checks more guarantees, so it confirms the result independently.

// move is an event at a server during an action that the scenario has to reproduce or to
// know about.
type move struct {
	kind    moveKind
	count   int          // of ticks
	message raft.Message // that was sent
}

type moveKind uint8

const (
	moveTick    moveKind = iota
	moveDraw             // a random number was drawn
	moveSent             // a message was sent
	moveWritten          // a write became durable
	moveCrash
)

// errNoScenario means that a counterexample cannot be expressed as a scenario.
var errNoScenario = errors.New("modelcheck: the counterexample cannot be expressed as a scenario")

// scenario returns the counterexample as the text of a scenario. The scope must be the
// one in which it was found. scenario returns errNoScenario if the scope has learners or
// batches, or if the counterexample includes a snapshot, which the simulator sends in
// chunks.
func (x *counterexample) scenario(scope scope) (string, error) {
	if scope.learners > 0 {
		return "", fmt.Errorf("%w: the scope has learners", errNoScenario)
	}
	if scope.batches {
		return "", fmt.Errorf("%w: in a scenario that is moved by hand, leaders send at once", errNoScenario)
	}
	scope.unreduced.deadMessages = true // so that no trials are recorded
	c, err := newChecker(scope)
	if err != nil {
		return "", err
	}
	s, err := newSearch(c)
	if err != nil {
		return "", err
	}
	h := &scenarioWriter{scope: &scope}
	for i := range scope.servers() {
		h.line("next n%d draw 1", i+1)
		if i >= scope.voters {
			h.line("start n%d", i+1)
		}
		h.line("slow-disk n%d", i+1)
	}
	c.onStep = func(what choice, o *outcome) { h.record(c.action(what), o) }
	for i, a := range x.actions {
		if !s.follow(a) {
			return "", fmt.Errorf("modelcheck: action %d is not possible: %s", i+1, a)
		}
	}
	if h.err != nil {
		return "", h.err
	}
	text := fmt.Sprintf("balsa scenario 1\n# %s\nworld nodes=%d max-nodes=%d ticks=%d keys=1 by-hand\n",
		x.violation.rule, scope.voters, scope.servers(), h.time+2)
	text += fmt.Sprintf("core election-ticks=%d heartbeat-ticks=%d max-message-bytes=1 max-window-messages=%d\n",
		electionTicks, heartbeatTicks, scope.window)
	return text + h.text.String(), nil
}

// scenarioWriter writes the lines of a scenario.
type scenarioWriter struct {
	scope *scope
	text  strings.Builder
	// time is the time of the next line, in ticks.
	time int
	// waiting are the messages in flight, oldest first.
	waiting []raft.Message
	err     error
}

func (h *scenarioWriter) line(format string, args ...any) {
	fmt.Fprintf(&h.text, "%d.000 "+format+"\n", append([]any{h.time}, args...)...)
}

// record writes the lines for a step of a core.
func (h *scenarioWriter) record(a action, o *outcome) {
	if !o.possible {
		return
	}
	h.time++
	for _, m := range o.moves {
		if m.kind == moveDraw {
			h.line("next %s draw 1", a.server)
		}
	}
	if a.kind != actionTimeout && a.kind != actionStepDown && a.kind != actionHeartbeat && len(o.moves) > 0 && o.moves[0].kind == moveTick {
		h.line("tick %s times=%d", a.server, o.moves[0].count)
	}
	h.act(a, o)
	written := 0
	for _, m := range o.moves {
		switch m.kind {
		case moveSent:
			h.waiting = append(h.waiting, m.message)
		case moveWritten:
			written++
			if a.kind == actionFinishWrite && written == 1 {
				continue // that is the action itself
			}
			if a.crash == crashAfterWrite && written == 1 {
				h.line("next %s survive 1", a.server)
				continue
			}
			h.time++
			h.line("written %s", a.server)
		case moveCrash:
			h.time++
			h.line("crash %s", a.server)
			h.line("start %s", a.server)
		}
	}
}

// act writes the line for the action itself.
func (h *scenarioWriter) act(a action, o *outcome) {
	switch a.kind {
	case actionDeliver, actionDeliverCopy:
		h.deliver(a)
	case actionTimeout, actionHeartbeat:
		h.line("tick %s times=%d", a.server, ticksOf(o))
	case actionStepDown:
		// In the simulator, the leader sends heartbeats until it steps down. They are
		// never delivered.
		h.line("tick %s times=%d", a.server, ticksOf(o))
		for range ticksOf(o) - 1 {
			for i := range h.scope.servers() {
				h.waiting = append(h.waiting, raft.Message{From: a.server, To: raft.NodeID(i + 1), Body: &raft.AppendEntries{}})
			}
		}
	case actionPropose:
		h.line("put %s", a.server)
	case actionReadIndex:
		h.line("read %s", a.server)
	case actionChangeMembers:
		h.line("change %s %s", a.server, h.change(a))
	case actionTransfer:
		h.line("transfer %s to=%s", a.server, a.peer)
	case actionCompact:
		h.line("compact-all %s", a.server)
	case actionLose:
		h.line("crash %s", a.server)
		h.line("lose-writes %s entries=%d", a.server, a.argument)
		h.line("start %s", a.server)
	case actionFinishWrite:
		if a.crash == noCrash {
			h.line("written %s", a.server)
		}
	}
}

func ticksOf(o *outcome) int {
	ticks := 0
	for _, m := range o.moves {
		ticks += m.count
	}
	return ticks
}

func (h *scenarioWriter) change(a action) string {
	switch a.change {
	case changePromote:
		return fmt.Sprintf("set=%s:voter", a.peer)
	case changeDemote, changeAdd:
		return fmt.Sprintf("set=%s", a.peer)
	case changeRemove:
		return fmt.Sprintf("remove=%s", a.peer)
	}
	var others []string
	for i := range h.scope.servers() {
		if id := raft.NodeID(i + 1); id != a.peer {
			others = append(others, id.String())
		}
	}
	return "remove=" + strings.Join(others, ",")
}

// deliver writes the line for the delivery of a message. It skips earlier messages of the
// same kind on the same link.
func (h *scenarioWriter) deliver(a action) {
	kind := kindOf(a.message)
	if _, snapshot := a.message.Body.(*raft.InstallSnapshot); snapshot {
		h.err = fmt.Errorf("%w: it includes a snapshot", errNoScenario)
		return
	}
	before, encoded := 0, a.message.AppendTo(nil)
	for i, m := range h.waiting {
		if m.From != a.message.From || m.To != a.message.To || kindOf(m) != kind {
			continue
		}
		if !bytes.Equal(m.AppendTo(nil), encoded) {
			before++
			continue
		}
		verb := "deliver"
		h.waiting = slices.Delete(h.waiting, i, i+1)
		if a.kind == actionDeliverCopy {
			verb = "copy"
			h.waiting = append(h.waiting, m)
		}
		skip := ""
		if before > 0 {
			skip = fmt.Sprintf(" skip=%d", before)
		}
		h.line("%s %s>%s %s%s", verb, m.From, m.To, kind, skip)
		return
	}
	h.err = fmt.Errorf("%w: %s was never sent", errNoScenario, a.message)
}

// kindOf returns the name of a kind of message in traces and scenarios.
func kindOf(m raft.Message) string {
	name, _, _ := strings.Cut(m.Body.String(), " ")
	return name
}
