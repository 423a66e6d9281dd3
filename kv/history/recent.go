package history

import "context"

// canStartAnywhere reports whether the first responses reveal the state of an object.
func (m Model) canStartAnywhere() bool { return m == Counters || m == Bank || m == Locks }

// recent returns a search that knows only what happened shortly before the first wrong
// response, and in which the object begins in any state. A wrong sum depends on all numbers
// that were added before, but the reader needs only those since the last correct response. If
// the state at the start matters, recent returns s.
func (s *contradictionSearch) recent(ctx context.Context) *contradictionSearch {
	known := s.informative()
	known = known[:shortest(len(known), func(n int) bool { return s.contradict(ctx, known[:n]) })]
	wrong := s.operations[known[len(known)-1]]
	// last returns a search that knows the last n responses.
	last := func(n int) *contradictionSearch {
		from := wrong.Call
		for _, i := range known[len(known)-n:] {
			from = min(from, s.operations[i].Call)
		}
		var operations []*Operation
		originals := map[*Operation]*Operation{}
		for _, op := range s.operations {
			isPending := op.Output.Outcome == Unknown || op.Return > wrong.Return
			switch {
			case op.Call > wrong.Return || (!isPending && op.Return < from):
			case op.Call >= from && !isPending:
				operations = append(operations, op)
			case changes(op):
				pending := new(forget(*op))
				operations, originals[pending] = append(operations, pending), op
			}
		}
		of := s.store
		of.startsAnywhere, of.start = true, nil
		recent := newContradictionSearch(of, operations)
		recent.originals = originals
		return recent
	}
	isEnough := func(n int) bool {
		recent := last(n)
		memory := min(maxMemory, slowSets*bytesPerSet(len(recent.operations)))
		return search{store: recent.store, operations: recent.operations, memory: memory}.run(ctx) == NotLinearizable
	}
	if !isEnough(len(known)) {
		return s
	}
	return last(shortest(len(known), isEnough))
}
