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

// ErrNoScenario means that a counterexample cannot be expressed as a scenario.
var ErrNoScenario = errors.New("modelcheck: the counterexample cannot be expressed as a scenario")

// Scenario returns the counterexample as the text of a scenario. The scope must be the
// one in which it was found. Scenario returns ErrNoScenario if the scope has learners or
// batches, or if the counterexample includes a snapshot, which the simulator sends in
// chunks.
func (x *Counterexample) Scenario(scope Scope) (string, error) {
	if scope.Learners > 0 {
		return "", fmt.Errorf("%w: the scope has learners", ErrNoScenario)
	}
	if scope.Batches {
		return "", fmt.Errorf("%w: in a scenario that is moved by hand, leaders send at once", ErrNoScenario)
	}
	scope.Unreduced.DeadMessages = true // so that no trials are recorded
	c, err := New(scope)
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
		if i >= scope.Voters {
			h.line("start n%d", i+1)
		}
		h.line("slow-disk n%d", i+1)
	}
	c.onStep = func(what choice, o *outcome) { h.record(c.action(what), o) }
	for i, a := range x.Actions {
		if !s.follow(a) {
			return "", fmt.Errorf("modelcheck: action %d is not possible: %s", i+1, a)
		}
	}
	if h.err != nil {
		return "", h.err
	}
	text := fmt.Sprintf("balsa scenario 1\n# %s\nworld nodes=%d max-nodes=%d ticks=%d keys=1 by-hand\n",
		x.Violation.Rule, scope.Voters, scope.servers(), h.time+2)
	text += fmt.Sprintf("core election-ticks=%d heartbeat-ticks=%d max-message-bytes=1 max-window-messages=%d\n",
		electionTicks, heartbeatTicks, scope.Window)
	return text + h.text.String(), nil
}

// scenarioWriter writes the lines of a scenario.
type scenarioWriter struct {
	scope *Scope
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
func (h *scenarioWriter) record(a Action, o *outcome) {
	if !o.possible {
		return
	}
	h.time++
	for _, m := range o.moves {
		if m.kind == moveDraw {
			h.line("next %s draw 1", a.Server)
		}
	}
	if a.Kind != Timeout && a.Kind != StepDown && a.Kind != Heartbeat && len(o.moves) > 0 && o.moves[0].kind == moveTick {
		h.line("tick %s times=%d", a.Server, o.moves[0].count)
	}
	h.act(a, o)
	written := 0
	for _, m := range o.moves {
		switch m.kind {
		case moveSent:
			h.waiting = append(h.waiting, m.message)
		case moveWritten:
			written++
			if a.Kind == FinishWrite && written == 1 {
				continue // that is the action itself
			}
			if a.Crash == CrashAfterWrite && written == 1 {
				h.line("next %s survive 1", a.Server)
				continue
			}
			h.time++
			h.line("written %s", a.Server)
		case moveCrash:
			h.time++
			h.line("crash %s", a.Server)
			h.line("start %s", a.Server)
		}
	}
}

// act writes the line for the action itself.
func (h *scenarioWriter) act(a Action, o *outcome) {
	switch a.Kind {
	case Deliver, DeliverCopy:
		h.deliver(a)
	case Timeout, Heartbeat:
		h.line("tick %s times=%d", a.Server, ticksOf(o))
	case StepDown:
		// In the simulator, the leader sends heartbeats until it steps down. They are
		// never delivered.
		h.line("tick %s times=%d", a.Server, ticksOf(o))
		for range ticksOf(o) - 1 {
			for i := range h.scope.servers() {
				h.waiting = append(h.waiting, raft.Message{From: a.Server, To: raft.NodeID(i + 1), Body: &raft.AppendEntries{}})
			}
		}
	case Propose:
		h.line("put %s", a.Server)
	case ReadIndex:
		h.line("read %s", a.Server)
	case ChangeMembers:
		h.line("change %s %s", a.Server, h.change(a))
	case Transfer:
		h.line("transfer %s to=%s", a.Server, a.Peer)
	case Compact:
		h.line("compact-all %s", a.Server)
	case Lose:
		h.line("crash %s", a.Server)
		h.line("lose-writes %s entries=%d", a.Server, a.Argument)
		h.line("start %s", a.Server)
	case FinishWrite:
		if a.Crash == NoCrash {
			h.line("written %s", a.Server)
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

func (h *scenarioWriter) change(a Action) string {
	switch a.Change {
	case Promote:
		return fmt.Sprintf("set=%s:voter", a.Peer)
	case Demote, Add:
		return fmt.Sprintf("set=%s", a.Peer)
	case Remove:
		return fmt.Sprintf("remove=%s", a.Peer)
	}
	var others []string
	for i := range h.scope.servers() {
		if id := raft.NodeID(i + 1); id != a.Peer {
			others = append(others, id.String())
		}
	}
	return "remove=" + strings.Join(others, ",")
}

// deliver writes the line for the delivery of a message. It skips earlier messages of the
// same kind on the same link.
func (h *scenarioWriter) deliver(a Action) {
	kind := kindOf(a.Message)
	if _, snapshot := a.Message.Body.(*raft.InstallSnapshot); snapshot {
		h.err = fmt.Errorf("%w: it includes a snapshot", ErrNoScenario)
		return
	}
	before, encoded := 0, a.Message.AppendTo(nil)
	for i, m := range h.waiting {
		if m.From != a.Message.From || m.To != a.Message.To || kindOf(m) != kind {
			continue
		}
		if !bytes.Equal(m.AppendTo(nil), encoded) {
			before++
			continue
		}
		verb := "deliver"
		h.waiting = slices.Delete(h.waiting, i, i+1)
		if a.Kind == DeliverCopy {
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
	h.err = fmt.Errorf("%w: %s was never sent", ErrNoScenario, a.Message)
}

// kindOf returns the name of a kind of message in traces and scenarios.
func kindOf(m raft.Message) string {
	name, _, _ := strings.Cut(m.Body.String(), " ")
	return name
}
