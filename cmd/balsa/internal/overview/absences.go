package overview

import (
	"cmp"
	"slices"

	"balsa/api/wire"
)

// Absence is a time in which a member did not respond to the node that reports it.
type Absence struct {
	ID    uint64 `json:"id"`
	Since int64  `json:"since"`
	// Until is when the member responded again if Ended is set, and otherwise when it was last missed.
	Until int64 `json:"until"`
	Ended bool  `json:"ended,omitempty"`
}

// sharedAbsence is an absence with all nodes that have reported it.
type sharedAbsence struct {
	Absence
	witnesses []uint64
}

// absenceEvents returns an event for each time that a member stopped responding, and for its return.
func (c *cluster) absenceEvents() []wire.Event {
	var events []wire.Event
	absences := c.absences()
	for _, a := range absences {
		// A node that was cut off has missed the others, too. The larger side tells what happened.
		against := a.reverseWitnesses(absences)
		if against > len(a.witnesses) {
			continue
		}
		whom := ""
		if against == len(a.witnesses) && against > 0 {
			var witnesses []string
			for _, id := range a.witnesses {
				witnesses = append(witnesses, name(id))
			}
			whom = " to " + join(witnesses, "and")
		}
		add := func(time int64, text string) {
			events = append(events, wire.Event{Time: time, Node: a.ID, Text: Sentence(name(a.ID) + text)})
		}
		add(a.Since, " stopped responding"+whom)
		if a.Ended {
			add(a.Until, " responded"+whom+" again")
		}
	}
	return events
}

// absences combines the reports of each absence.
func (c *cluster) absences() []sharedAbsence {
	var reported, combined []sharedAbsence
	for _, r := range c.allReports() {
		for _, a := range r.Absences {
			reported = append(reported, sharedAbsence{a, []uint64{r.NodeID}})
		}
	}
	slices.SortStableFunc(reported, func(a, b sharedAbsence) int {
		return cmp.Or(cmp.Compare(a.ID, b.ID), cmp.Compare(a.Since, b.Since))
	})
	for _, a := range reported {
		if len(combined) == 0 || !combined[len(combined)-1].includes(a.ID, a.Since) {
			combined = append(combined, a)
			continue
		}
		last := &combined[len(combined)-1]
		if a.Until >= last.Until {
			last.Until, last.Ended = a.Until, a.Ended
		}
		last.witnesses = slices.Compact(slices.Sorted(slices.Values(append(last.witnesses, a.witnesses...))))
	}
	// The nodes that respond may have started after the absence began.
	for _, n := range c.nodes {
		known := slices.ContainsFunc(combined, func(a sharedAbsence) bool {
			return a.ID == n.ID && a.Until > n.since && !a.Ended
		})
		if n.condition == unreachable && n.isMember() && n.since != 0 && !known {
			combined = append(combined, sharedAbsence{ID: n.ID, Since: n.since, Until: c.now})
		}
	}
	return combined
}

// includes reports whether another absence, which began no earlier, is part of this one. If the end is unknown, the
// witness may have lost its leadership, and the next leader needs a moment to miss the member.
func (a Absence) includes(id uint64, since int64) bool {
	return id == a.ID && (since <= a.Until || !a.Ended && since < a.Until+sameEvent)
}

// reverseWitnesses returns the size of the other side if the absent node has missed all witnesses at the same time:
// the lowest number of nodes that have missed one of them. Otherwise, it returns 0.
func (a sharedAbsence) reverseWitnesses(all []sharedAbsence) int {
	var counts []int
	for _, witness := range a.witnesses {
		i := slices.IndexFunc(all, func(b sharedAbsence) bool {
			return b.ID == witness && slices.Contains(b.witnesses, a.ID) && b.Since <= a.Until && a.Since <= b.Until
		})
		if i < 0 {
			return 0
		}
		counts = append(counts, len(all[i].witnesses))
	}
	if len(counts) == 0 {
		return 0
	}
	return slices.Min(counts)
}
