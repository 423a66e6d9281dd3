package sim

import (
	"errors"
	"slices"
	"strings"

	"balsa/raft"
)

// In the lab (package cmd/internal/lab), a reader moves a cluster by hand. ByHand finds a run for
// the lab that shows the violation of a random run: it records what happens to the servers
// of the random run, and does the same to the servers of a [Hand].
//
// The imitation is not exact. For example, a busy server handles several messages at once
// and replies to the last one, while a Hand delivers one message at a time. So an imitation
// counts only if it violates the same rule, and shows the harm if the random run does.

// moved records something that happens to a server, if the run is to be imitated. It is an
// action of a Hand, except that the Text of Deliver describes the message.
func (w *world) moved(a Action) {
	if w.moves != nil {
		a.at = ticks(len(*w.moves))
		*w.moves = append(*w.moves, a)
	}
}

// ErrNotByHand means that [ByHand] has found no run.
var ErrNotByHand = errors.New("sim: found no short run by hand that violates the same rule")

// maxByHand is the largest number of actions that a reader may want to follow.
const maxByHand = 500

// ByHand returns a run that is moved by hand, and whose last action violates the same rule
// as a timed scenario. It returns [ErrNotByHand] if it finds none before stop returns true.
func ByHand(s Scenario, stop func() bool) (Scenario, error) {
	const maxReplays = 20_000
	for replays := 30; replays < maxReplays && !stop(); replays *= 2 {
		moves, want := s.moves()
		if want.Rule == liveness {
			break // a cluster that is moved by hand need not recover
		}
		for _, slowDisks := range []bool{false, true} {
			model := s
			model.ByHand, model.Actions = true, withDisks(moves, slowDisks, s.Servers)
			model, err := shrink(model, maxReplays, stop, func(s Scenario) (Result, error) {
				_, err := s.imitate(want)
				return Result{}, err
			})
			if run, _ := model.imitate(want); err == nil && len(run.Actions) <= maxByHand {
				return run, nil
			}
		}
		// The shorter the timed scenario is, the more exact is the imitation.
		var err error
		if s, err = Shrink(s, replays, stop); err != nil {
			return Scenario{}, err
		}
	}
	return Scenario{}, ErrNotByHand
}

// moves returns everything that happens to the servers of a timed scenario, and its
// violation.
func (s Scenario) moves() (moves []Action, v Violation) {
	w := s.world(nil)
	w.moves = &moves
	if _, err := w.result(); err != nil {
		v = *w.failure
	}
	return moves, v
}

// withDisks returns the moves for slow disks, whose writes take time, so that a crash can
// prevent them; or else for disks that finish each write at once.
func withDisks(moves []Action, slow bool, servers int) []Action {
	if !slow {
		return slices.DeleteFunc(slices.Clone(moves), func(a Action) bool { return a.Verb == Written })
	}
	var all []Action
	for id := range servers {
		all = append(all, Action{Verb: SlowDisk, node: raft.NodeID(id + 1)})
	}
	return append(all, moves...)
}

// imitator does to the servers of a Hand what has happened to others.
type imitator struct {
	hand *Hand
	want Violation
	// actions are those of the Hand, up to the violation of the rule.
	actions   []Action
	violation *Violation
	// ticks counts the ticks that each server has yet to receive.
	ticks map[raft.NodeID]int
	// texts describe the messages in flight, by ID.
	texts map[int]string
}

// imitate does by hand what the actions of the scenario describe. It returns the actions of
// the Hand up to the violation of the rule, and the violation, with the time of the action
// that has led to it.
func (s Scenario) imitate(want Violation) (Scenario, error) {
	moves := s.Actions
	s.Actions, s.Ending, s.Ticks, s.Settle = nil, nil, maxScenarioTicks, 0
	hand, err := Explore(s)
	if err != nil {
		return s, err
	}
	i := &imitator{hand: hand, want: want, ticks: map[raft.NodeID]int{}, texts: map[int]string{}}
	type message struct {
		from, to raft.NodeID
		text     string
	}
	arrivals := map[message]int{} // from now on
	for _, a := range moves {
		arrivals[message{a.node, a.peer, a.text}]++
	}
	for _, a := range moves {
		m := message{a.node, a.peer, a.text}
		arrivals[m]--
		switch a.Verb {
		case Ticks:
			i.ticks[a.node] += a.count
		case Deliver:
			i.deliver(a, arrivals[m] > 0)
		case Timeout:
			i.ticks[a.node] = 0
			i.do(a)
		case Compact, CompactAll: // only what has been flushed can be compacted
			i.do(Action{Verb: Flush, node: a.node})
			fallthrough
		default:
			i.passTime(a.node)
			i.do(a)
		}
		if i.violation != nil {
			i.violation.At = a.at
			s.Actions = i.actions
			return s, i.violation
		}
	}
	return s, nil
}

func (i *imitator) do(a Action) {
	if i.violation != nil {
		return
	}
	a.at = i.hand.w.now + oneTick
	if _, err := i.hand.Do(a.Line()); err != nil {
		return
	}
	i.actions = append(i.actions, a)
	for _, v := range i.hand.w.violations {
		if v.repeats(&i.want) {
			i.violation = &v
		}
	}
}

// passTime gives a server the ticks that it has yet to receive. A follower receives fewer if
// it would start an election, because that is a move of its own.
func (i *imitator) passTime(id raft.NodeID) {
	n, count := i.hand.w.node(id), i.ticks[id]
	i.ticks[id] = 0
	if n.up && n.core.Role() != raft.Leader {
		elapsed, timeout := n.core.ElectionTicks()
		count = min(count, timeout-elapsed-1)
	}
	if n.up && count > 0 {
		i.do(Action{Verb: Ticks, node: id, count: count})
	}
}

// deliver delivers the message in flight that is most similar to the described one. If that
// arrives again later, a copy stays in flight.
func (i *imitator) deliver(a Action, again bool) {
	i.passTime(a.node)
	i.passTime(a.peer)
	best, similarity := 0, 0
	for _, m := range i.hand.waiting {
		if !a.matches(m) {
			continue
		}
		if i.texts[m.ID] == "" {
			i.texts[m.ID] = describeMessage(m.Message)
		}
		if n := commonPrefix(i.texts[m.ID], a.text); n > similarity {
			best, similarity = m.ID, n
		}
	}
	if best == 0 {
		return
	}
	found, _ := parseAction(strings.Fields(i.hand.Delivery(best))) // a valid line
	if again {
		found.Verb = Copy
	}
	i.do(found)
}

// describeMessage describes a message without its sender and receiver.
func describeMessage(m raft.Message) string {
	_, text, _ := strings.Cut(m.String(), " ")
	return text
}

func commonPrefix(a, b string) int {
	n := 0
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return n
}
