package lab

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"balsa/raft"
	"balsa/raft/sim"
	"balsa/raft/sim/probe"
)

// topic is the result of a step that its heading describes.
type topic struct {
	// at is the index of the result among the step's happenings. Only the lines that ran between the arrival of
	// the previous message and that result can have decided it.
	at int
	// causes are those lines, the best explanation first.
	causes []probe.Cause
}

// decide adds the line of code that decided what the heading of the last step says. There is none if no single
// line did, such as after a crash, or if messages arrived at several servers.
func (l *lab) decide(s *Step) {
	var receivers []raft.NodeID
	for _, h := range l.happened {
		if h.Event.Kind == raft.EventReceived && h.Event.Message.From != h.Node {
			receivers = append(receivers, h.Node)
		}
	}
	switch student := probe.Decide(""); {
	case student != nil && len(receivers) <= 1:
		s.Decision = student
	case student == nil && len(slices.Compact(receivers)) <= 1:
		s.Decision, s.Changed = l.decideInCore(s.violates())
	}
	server := actor(s.View.Step.Action, l.happened[:min(l.topic.at+1, len(l.happened))])
	if server != raft.None && cmp.Or(s.Decision, s.Changed) != nil {
		s.Server = server.String()
	}
}

// violates reports whether the step itself violates a guarantee.
func (s *Step) violates() bool {
	return slices.ContainsFunc(s.Violations, func(v Violation) bool { return int64(v.Found) == s.View.Time })
}

// decideInCore returns [Step.Decision] and [Step.Changed].
func (l *lab) decideInCore(violates bool) (decision, changed *probe.Decision) {
	span := l.spanBefore(l.topic.at)
	switch {
	case violates:
		// The violation replaces the heading on the page, and no line of the real core is to blame for it.
		decision = span.Decide(probe.Changed(), probe.InCopy)
	case len(l.topic.causes) > 0:
		decision = cmp.Or(span.Decide(l.topic.causes...), probe.InCopy(span))
	}
	return decision, cmp.Or(span.Decide(probe.Changed()), l.spanBefore(len(l.happened)).Decide(probe.Changed()))
}

// selected returns the line of the last step that a lesson names, and the server on which it ran. The selection is
// a rule or a function, perhaps after a server, as in "n5 vote.uptodate".
func (l *lab) selected(selection string) (*probe.Decision, string) {
	only, name, found := strings.Cut(selection, " ")
	if !found {
		only, name = "", selection
	}
	for end := len(l.happened); ; {
		begin := lastArrival(l.happened[:end])
		server := actor(l.now.Step.Action, l.happened[:end])
		if begin >= 0 {
			server = l.happened[begin].Node
		}
		if d := l.spanBefore(end).Decide(probe.Ran(name)); d != nil && (only == "" || only == server.String()) {
			return d, server.String()
		}
		if end = begin; end < 0 {
			return nil, ""
		}
	}
}

// spanBefore returns the lines that ran before a happening of the last step, since a message has last arrived.
func (l *lab) spanBefore(at int) probe.Span {
	eventsFrom := func(i int) (n int) {
		for _, h := range l.happened[i:] {
			if h.Event.Kind != 0 {
				n++
			}
		}
		return n
	}
	return probe.Between(eventsFrom(lastArrival(l.happened[:at])+1), eventsFrom(at)-1)
}

// lastArrival returns the index of the last happening that is the arrival of a message, or -1.
func lastArrival(happened []sim.Happening) int {
	return lastIndex(happened, func(h sim.Happening) bool { return h.Event.Kind == raft.EventReceived })
}

func lastIndex(happened []sim.Happening, matches func(sim.Happening) bool) int {
	for i, h := range slices.Backward(happened) {
		if matches(h) {
			return i
		}
	}
	return -1
}

// actor returns the server that has acted last in a step. A tick may have no result, so it can also be the server
// that the action names.
func actor(action string, happened []sim.Happening) raft.NodeID {
	if i := lastIndex(happened, func(h sim.Happening) bool { return h.Node != raft.None }); i >= 0 {
		return happened[i].Node
	}
	var id raft.NodeID
	_, arguments, _ := strings.Cut(action[strings.LastIndex(action, "\n")+1:], " ")
	_, _ = fmt.Sscanf(arguments, "n%d", &id) // some actions name no server
	return id
}
