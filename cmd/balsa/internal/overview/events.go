package overview

import (
	"cmp"
	"fmt"
	"slices"

	"balsa/api/wire"
)

// maxEvents is the number of events in an overview.
const maxEvents = 50

// sameEvent is the time within which equal events on different nodes are one event.
const sameEvent = 10_000 // milliseconds

// events returns the events of all nodes, newest first.
func (c *cluster) events() []wire.Event {
	var events []wire.Event
	for _, r := range c.allReports() {
		ofOthers := events // equal events on one node, such as two starts, are separate
		for _, e := range r.Events {
			repeated := slices.ContainsFunc(ofOthers, func(other wire.Event) bool {
				return other.Text == e.Text && max(e.Time-other.Time, other.Time-e.Time) < sameEvent
			})
			if !repeated {
				events = append(events, e)
			}
		}
	}
	events = slices.Concat(events, c.elections(), c.absenceEvents())
	slices.SortStableFunc(events, func(a, b wire.Event) int { return cmp.Compare(a.Time, b.Time) })
	slices.Reverse(events)
	return events[:min(len(events), maxEvents)]
}

// election is a change of leader, as one node has seen it.
type election struct {
	leader, term uint64
	// previousTerm is that of the node's previous leader, or 0 if it has had none since its start.
	previousTerm uint64
	// lost is when the node lost the previous leader, or 0, and won when it followed the new one.
	lost, won int64
}

// elections returns an event for each change of leader. Several nodes have seen it, and the first
// one, usually the new leader, knows best how long there was none, unless it has just started.
func (c *cluster) elections() []wire.Event {
	var seen []election
	for _, r := range c.allReports() {
		seen = append(seen, r.elections()...)
	}
	slices.SortFunc(seen, func(a, b election) int {
		return cmp.Or(cmp.Compare(a.term, b.term), cmp.Compare(a.won, b.won))
	})
	var events []wire.Event
	for i, e := range seen {
		if i > 0 && seen[i-1].term == e.term {
			continue
		}
		witness := slices.IndexFunc(seen, func(w election) bool { return w.term == e.term && w.previousTerm != 0 })
		// A node that was cut off may have missed a whole term with a leader.
		if witness >= 0 && (i == 0 || seen[witness].previousTerm >= seen[i-1].term) {
			e.lost = seen[witness].lost
		}
		text := fmt.Sprintf("%s became the leader of term %d", name(e.leader), e.term)
		if gap := e.won - e.lost; e.lost != 0 && gap >= 100 {
			text += fmt.Sprintf(", after %.1f s without a leader", float64(gap)/1000)
		}
		events = append(events, wire.Event{Time: e.won, Node: e.leader, Text: Sentence(text)})
	}
	return events
}

func (r *Report) elections() []election {
	var all []election
	var last Period // in which there was a leader
	var lost int64  // when it ended
	for _, p := range r.Past {
		switch {
		case p.Leader == 0 && last.Leader != 0 && lost == 0:
			lost = p.Since
		case p.Leader == 0 || p.Leader == last.Leader && p.Term == last.Term:
		case last.Leader != 0 || p.Role == wire.RoleLeader: // a node that starts may follow an old leader
			all = append(all, election{leader: p.Leader, term: p.Term, previousTerm: last.Term, lost: lost, won: p.Since})
		}
		if p.Leader != 0 {
			last, lost = p, 0
		}
	}
	return all
}
