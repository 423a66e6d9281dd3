package history

import (
	"cmp"
	"context"
	"slices"
	"sort"
	"time"
)

// Contradiction is a small set of operations that proves that a history is not
// linearizable.
type Contradiction struct {
	// Operations are in the order of their calls. They contradict each other, whatever
	// else happened.
	Operations []Operation `json:"operations"`
	// Core contains the same operations, for a history of their own. If one is included only
	// because its effect was observed, its expectation is omitted: a compare-and-set becomes a
	// put. Otherwise, the value that it expected would have to be explained, too.
	Core []Operation `json:"-"`
	// Last is the operation whose response made the history impossible. All earlier
	// responses are linearizable.
	Last Operation `json:"last"`
	// PossibleReads are results of Last that would have been linearizable. There may be
	// others. It is empty if none was found, if Last is not a read, or if it has a wrong type.
	PossibleReads []Output `json:"valid_outputs,omitempty"`
	// Reason explains what is wrong with Last if it is a stale read or the release of a lock, has a
	// wrong element or type, or has seen a write that was recorded as failed or that took effect twice.
	Reason string `json:"reason,omitempty"`
	// Minimal reports that none of the operations can be left out. It is false if the
	// time was not sufficient to prove that. The first operations may then stand for all
	// earlier ones, by showing the state that those have left.
	Minimal bool `json:"minimal"`

	times fileTimes
}

// Contradiction finds a small part of the history that explains why it is not
// linearizable. It takes about the given time at most. It returns false if the result
// of the check is not NotLinearizable, or if the time was too short to find the wrong response.
//
// An operation can be left out if the rest is still wrong for the same reason. Take
// these operations on one key, one after another:
//
//	client 1: put("a") -> done at 1
//	client 1: put("b") -> done at 2
//	client 2: get      -> "b" at 2
//	client 2: get      -> "a" at 1
//
// The last response is wrong, because b had replaced a. Without the first put, the
// history would be wrong for another, misleading reason: a value was read that was
// never written. So operations are weakened instead of deleted. A read that is left out
// may have returned anything. A write that is left out may have taken effect at any
// time after its call, or never: it becomes a write of unknown outcome, and stays in
// the history as long as a remaining operation may have observed it. Any linearization
// of the whole history is also one of the weakened history. So if the remaining
// responses contradict each other, they also do in the whole history.
//
// In the example, the get of b can be left out. So can the response to the first put:
// it is enough that a was written at some time. This remains:
//
//	client 1: put("a") -> unknown
//	client 1: put("b") -> done at 2
//	client 2: get      -> "a" at 1
func (v Verdict) Contradiction(timeout time.Duration) (Contradiction, bool) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return v.ContradictionContext(ctx)
}

// ContradictionContext is like [Verdict.Contradiction], but searches until the context ends.
func (v Verdict) ContradictionContext(ctx context.Context) (Contradiction, bool) {
	c, found := v.contradiction(ctx)
	c.times = v.times
	if found {
		c.nameCause(v)
		c.addReason(v.assumption)
	}
	return c, found
}

// nameCause completes c.Reason with what only the whole history shows.
func (c *Contradiction) nameCause(v Verdict) {
	if !v.onlyStale {
		c.nameRefusedWrite(v)
		c.nameRepeatedWrite(v)
		c.nameOtherType(v)
	} else if i := slices.IndexFunc(v.Stale, func(b BrokenRead) bool { return b.Operation == c.Last }); i >= 0 && c.Reason == neverWritten {
		c.Reason = v.Stale[i].Reason
	}
}

func (c *Contradiction) addReason(reason string) {
	if c.Reason != "" && reason != "" {
		c.Reason += "; "
	}
	c.Reason += reason
}

func (v Verdict) contradiction(ctx context.Context) (Contradiction, bool) {
	if v.Result != NotLinearizable || ctx.Err() != nil {
		return Contradiction{}, false
	}
	s := newContradictionSearch(v.store, v.operations)
	s.stale = v.onlyStale
	r := v.refutation
	if r == nil {
		return s.contradiction(ctx)
	}
	// The whole history shows where a wrong value came from, but that is hard if it was written
	// many times. The wrong segment then explains itself, given the state at its start.
	if !s.anyWrite {
		s.suspects = map[*Operation]bool{}
		for _, op := range slices.Concat(r.earlier, r.operations) {
			s.suspects[op] = true
		}
		limit := 5 * quickTime(len(v.operations)/10)
		if deadline, ok := ctx.Deadline(); ok {
			limit = min(limit, time.Until(deadline)/2)
		}
		limited, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		if c, _ := s.contradiction(limited); c.Minimal {
			return c, true
		}
	}
	c, found := newContradictionSearch(r.store, r.operations).contradiction(ctx)
	if found {
		c.addEarlierCause(r.store, v.operations)
	}
	return c, found
}

// byCall returns the operations in the order of their calls.
func byCall(operations []Operation) []Operation {
	return slices.SortedStableFunc(slices.Values(operations), func(a, b Operation) int { return inCallOrder(&a, &b) })
}

// contradictionSearch searches for a contradiction between the operations on one key,
// which are in the order of their calls.
type contradictionSearch struct {
	store      store
	operations []*Operation
	sets       []uint64 // the revisions that writes of values returned, ascending
	anyWrite   bool     // see [observations]
	// stale is set if the violation is in a read of kind [StaleGet]. Such reads need not be
	// linearizable, so the search tests operations with [StaleReads] instead of Porcupine.
	stale bool
	// suspects are the operations around the wrong response, or nil if it can be anywhere.
	suspects map[*Operation]bool
	// relevant are the indexes of the operations that weaken must consider, or nil for all.
	relevant []int
	// originals has the recorded operation for each write whose response was left out by recent.
	originals map[*Operation]*Operation
}

func (s *contradictionSearch) isSuspect(i int) bool {
	op := s.operations[i]
	return s.suspects == nil || (s.suspects[op] && op.Output.Outcome != Unknown)
}

// During returns the events that overlap with the operations of the contradiction, in
// the order of their start.
func (c Contradiction) During(events []Event) []Event {
	from, to := c.Operations[0].Call, c.Last.Return
	during := slices.DeleteFunc(slices.Clone(events), func(e Event) bool { return e.End < from || e.Start > to })
	slices.SortStableFunc(during, func(a, b Event) int { return cmp.Compare(a.Start, b.Start) })
	return during
}

func newContradictionSearch(of store, operations []*Operation) *contradictionSearch {
	s := &contradictionSearch{store: of, operations: operations, anyWrite: of.model.canStartAnywhere()}
	for _, op := range operations {
		s.anyWrite = s.anyWrite || (of.model == Values && op.Input.Kind == AppendValue)
		if op.Input.Kind.sets() && op.Output.Outcome == OK {
			s.sets = append(s.sets, op.Output.Revision)
		}
	}
	slices.Sort(s.sets)
	return s
}

func (s *contradictionSearch) contradiction(ctx context.Context) (Contradiction, bool) {
	if s.store.model.canStartAnywhere() {
		s = s.recent(ctx)
	}
	needed, minimal := s.needed(ctx)
	if len(needed) == 0 {
		return Contradiction{}, false
	}
	c := Contradiction{Last: *s.operations[needed[0]], Minimal: minimal}
	if s.stale {
		for _, broken := range StaleReads(s.history(s.weaken(needed))) {
			c.Last, c.Reason = broken.Operation, broken.Reason
		}
	}
	last := needed[0]
	slices.Sort(needed)
	for _, i := range needed {
		c.Operations = append(c.Operations, *s.operations[i])
	}
	if s.store.start != nil {
		c.Operations, c.Minimal = append(c.Operations, s.store.startedBy(c.Operations)...), false
	}
	c.Core = slices.Clone(c.Operations)
	if s.isRegister() {
		for _, i := range s.sources(ctx, needed) {
			c.Operations = append(c.Operations, *s.operations[i])
			c.Core = append(c.Core, withoutExpectation(*s.operations[i]))
		}
	} else if !s.stale {
		for _, i := range s.causes(ctx, needed) {
			op := *cmp.Or(s.originals[s.operations[i]], s.operations[i])
			c.Operations, c.Core = append(c.Operations, op), append(c.Core, forget(op))
		}
		c.Reason = s.wrongElement(c)
		if c.Last.Input.Kind == Release {
			c.Reason = "this client did not hold the lock, and only the client that has acquired a lock may release it"
		}
	}
	c.Operations, c.Core = byCall(c.Operations), byCall(c.Core)
	if !s.stale {
		c.PossibleReads = s.possibleReads(ctx, last, s.informative())
	}
	return c, true
}

// startedBy returns the operations that have determined the state in which a segment starts, as
// far as the given ones depend on it.
func (s store) startedBy(operations []Operation) (earlier []Operation) {
	keys := []Text{""}
	for _, op := range operations {
		for _, step := range op.Input.Steps.elements() {
			_, key := partsOf(step)
			keys = append(keys, key)
		}
	}
	for _, key := range keys {
		if by := s.start[key].by; by != nil && !slices.Contains(earlier, *by) {
			earlier = append(earlier, *by)
		}
	}
	return earlier
}

// needed returns the indexes of operations that contradict each other, and whether none of
// them can be left out. The first is the one whose response made the history impossible. It
// returns none if the context ends before that one is found.
func (s *contradictionSearch) needed(ctx context.Context) (needed []int, minimal bool) {
	if part := s.contradictoryWindow(ctx); part != nil {
		return s.shrink(ctx, part)
	}
	if s.suspects != nil && ctx.Err() == nil {
		if part := s.suspectsWithWriters(); s.contradict(ctx, part) {
			return s.shrink(ctx, part)
		}
	}
	return s.shrink(ctx, s.informative())
}

// suspectsWithWriters returns the informative operations that are suspects, or whose effects
// the suspects may have observed.
func (s *contradictionSearch) suspectsWithWriters() []int {
	saw, end := s.newObservations(), int64(0)
	for op := range s.suspects {
		saw.add(op)
		end = max(end, op.Return)
	}
	return slices.DeleteFunc(s.informative(), func(i int) bool {
		op := s.operations[i]
		return !s.suspects[op] && (op.Call > end || !saw.mayExplain(op))
	})
}

func (s *contradictionSearch) isRegister() bool {
	return !s.anyWrite && (s.store.model == Revisions || s.store.model == Values)
}

// informative returns the indexes of the operations that restrict the possible orders,
// sorted by their returns. Writes of unknown outcome are included only if they had an
// expectation: they can only have taken effect if it was met. They come first.
func (s *contradictionSearch) informative() []int {
	var informative []int
	for i, op := range s.operations {
		if op.Output.Outcome != Unknown || op.Input.Kind.canConflict() {
			informative = append(informative, i)
		}
	}
	end := func(i int) int64 {
		if s.operations[i].Output.Outcome == Unknown {
			return 0
		}
		return s.operations[i].Return
	}
	slices.SortStableFunc(informative, func(a, b int) int { return cmp.Compare(end(a), end(b)) })
	return informative
}

// shrink returns a minimal set of operations that contradict each other. rest contains
// the candidates, in the order of their returns. The first operation of the result is
// the one whose return made the history impossible. shrink returns false if there was
// not enough time to make the set minimal.
//
// If some operations are contradictory, so is every larger set. Therefore rest has a
// shortest prefix that is contradictory, and the last operation of this prefix is
// needed. Together with it, there is again a shortest contradictory prefix of the
// operations before it. This repeats until the needed operations contradict each other
// by themselves. None of them can be left out: without it, the others are part of a
// prefix that was too short. After the first round, rest is sorted so that the
// operations that explain most come first, because shrink prefers those.
func (s *contradictionSearch) shrink(ctx context.Context, rest []int) (needed []int, minimal bool) {
	if ctx.Err() != nil {
		return nil, false
	}
	rest = slices.Clone(rest)
	s.relevant, _ = s.relevantTo(rest) // a part of rest has observed no more than all of it
	defer func() { s.relevant = nil }()
	for len(rest) > 0 && !s.contradict(ctx, needed) {
		last := shortest(len(rest), func(n int) bool {
			return s.contradict(ctx, append(slices.Clone(needed), rest[:n]...))
		}) - 1
		if ctx.Err() != nil && len(needed) == 0 {
			return nil, false
		} else if ctx.Err() != nil {
			return append(needed, rest...), false
		}
		needed, rest = append(needed, rest[last]), rest[:last]
		if len(needed) == 1 {
			rest = s.bySearchOrder(rest)
		}
	}
	return needed, ctx.Err() == nil
}

// bySearchOrder takes operations in the order of their returns, and returns them with
// the latest first. Successful puts come before all others, because they need no
// explanation themselves.
func (s *contradictionSearch) bySearchOrder(numbers []int) []int {
	var writes, others []int
	for _, i := range slices.Backward(numbers) {
		if op := s.operations[i]; op.Input.Kind == Put && op.Output.Outcome == OK {
			writes = append(writes, i)
		} else {
			others = append(others, i)
		}
	}
	return append(writes, others...)
}

// shortest returns the smallest n from 1 to all for which enough(n) is true. If it is
// true for n, it must be true for every larger number, and it must be true for all.
// shortest calls enough with small numbers first, because those are cheaper.
func shortest(all int, enough func(n int) bool) int {
	from, to := 1, 1
	for to < all && !enough(to) {
		from, to = to+1, 2*to
	}
	to = min(to, all)
	return from + sort.Search(to-from, func(i int) bool { return enough(from + i) })
}

// contradict reports whether the given operations contradict each other, whatever the
// others did.
func (s *contradictionSearch) contradict(ctx context.Context, kept []int) bool {
	if len(kept) == 0 || ctx.Err() != nil {
		return false
	}
	operations := s.weaken(kept)
	if s.stale {
		return len(StaleReads(s.history(operations))) > 0
	}
	if s.anyWrite {
		return s.search(ctx, operations, slowSets*bytesPerSet(len(operations))) == NotLinearizable
	}
	return s.search(ctx, operations, maxMemory) == NotLinearizable
}

// weaken returns the operations with these indexes unchanged. Of the others, it returns
// only writes whose effects they may have observed, as writes of unknown outcome. It
// omits everything that was called after the last return of the unchanged operations.
func (s *contradictionSearch) weaken(numbers []int) []Operation {
	relevant, kept := s.relevantTo(numbers)
	operations := make([]Operation, len(relevant))
	for n, i := range relevant {
		if operations[n] = *s.operations[i]; !kept[i] {
			operations[n] = forget(operations[n])
		}
	}
	return operations
}

// relevantTo returns the indexes of the operations that weaken returns, and which are unchanged.
func (s *contradictionSearch) relevantTo(numbers []int) (relevant []int, kept []bool) {
	kept = make([]bool, len(s.operations))
	end := int64(0)
	saw := s.newObservations()
	for _, i := range numbers {
		kept[i] = true
		if s.operations[i].Output.Outcome != Unknown {
			end = max(end, s.operations[i].Return)
		}
		saw.add(s.operations[i])
	}
	consider := func(i int) {
		if op := s.operations[i]; op.Call <= end && (kept[i] || saw.mayExplain(op)) {
			relevant = append(relevant, i)
		}
	}
	for _, i := range s.relevant {
		consider(i)
	}
	for i := 0; s.relevant == nil && i < len(s.operations) && s.operations[i].Call <= end; i++ {
		consider(i)
	}
	return relevant, kept
}

// forget returns a write of which only the call is known, and the revision with which
// it took effect, if it did. It also drops the expectation of the write, which would
// need an explanation of its own.
func forget(op Operation) Operation {
	switch {
	case op.Input.Kind.sets():
		op.Input = Input{Kind: Put, Key: op.Input.Key, Value: op.Input.Value}
	case op.Input.Kind.deletes():
		op.Input = Input{Kind: Delete, Key: op.Input.Key}
	}
	op.Output, op.Return = Output{Outcome: Unknown, Revision: op.Output.Revision}, 0
	return op
}

func (s *contradictionSearch) search(ctx context.Context, operations []Operation, memory int64) Result {
	return search{store: s.store, operations: perKey(operations)[s.operations[0].Input.Key], memory: min(memory, maxMemory)}.run(ctx)
}

func (s *contradictionSearch) history(operations []Operation) History {
	return History{Model: s.store.model, Initial: s.store.initial, Operations: operations}
}

// withoutExpectation returns a write that has the same effect, whatever the key contained.
func withoutExpectation(op Operation) Operation {
	if op.Input.Kind == Put {
		return op
	}
	return forget(op)
}
