package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Result is the result of a check.
type Result int

const (
	// Undecided means that the check ran out of time or memory, or that the history cannot be
	// checked (see [Verdict.Err]). Treat it as a failure.
	Undecided Result = iota
	// Linearizable means that the responses have a linearization, and that all stale
	// reads keep their weaker guarantees.
	Linearizable
	// NotLinearizable means that a response violates these guarantees.
	NotLinearizable
)

func (r Result) String() string {
	switch r {
	case Undecided:
		return "undecided"
	case Linearizable:
		return "linearizable"
	case NotLinearizable:
		return "not linearizable"
	}
	return fmt.Sprintf("result(%d)", int(r))
}

// Verdict is the detailed result of [Check].
type Verdict struct {
	Result Result
	// Key is the key that the result refers to, if it is NotLinearizable or Undecided.
	Key Text
	// Checked is the number of operations that were checked, and AtKey how many of them
	// belong to Key. Stale reads are not counted, nor are failed operations and reads
	// of unknown outcome, which prove nothing.
	Checked, AtKey int
	// Stale lists the stale reads that violate their guarantees. If all other
	// operations are linearizable, Key is the key of the first one.
	Stale []BrokenRead
	// Err is the reason why the history cannot be checked, or nil.
	Err error

	// The rest is for explaining the result.
	times      fileTimes
	assumption string // see History
	onlyStale  bool   // the violation was found by StaleReads, not by Porcupine
	store      store
	operations []*Operation // on the object of Key, in the order of their calls
	refutation *refutation  // nil if the wrong response can be any of them
	recorded   []Operation  // all, including the failed ones
}

func (v Verdict) String() string {
	switch {
	case v.Err != nil:
		return fmt.Sprintf("%s: %v", v.Result, v.Err)
	case v.Result == Linearizable:
		return "linearizable: " + operations(v.Checked)
	}
	text := fmt.Sprintf("%s: %s, with %d of %s", v.Result, describeKeys(v.Key, v.operations), v.AtKey, operations(v.Checked))
	if len(v.Stale) > 0 {
		text += fmt.Sprintf("; bad stale reads: %d, the first: %s", len(v.Stale), v.Stale[0])
	}
	return Printable(text)
}

func operations(n int) string { return counted(n, "operation") }

// ErrNoResponse means that no operation of a history succeeded or conflicted. Such a history
// is linearizable, but proves nothing.
var ErrNoResponse = errors.New("no operation has a response; check that the store was running")

// Check checks whether a history is linearizable, and its stale reads by [StaleReads].
//
// It checks each key separately, which is equivalent: a history is linearizable exactly
// if the operations on every object are (Herlihy and Wing's locality). Keys with few
// operations come first, and as many run in parallel as there are processors. The
// search stops at the first key that is not linearizable, when the context ends, or after
// the timeout. Zero means no timeout.
//
// A history can be linearizable because nothing worked. [Coverage] finds that out.
func Check(ctx context.Context, h History, timeout time.Duration) Verdict {
	if h.hidesModel() {
		h.Model = Values
	}
	if err := h.validate(); err != nil {
		return Verdict{Err: err}
	}
	verdict := Verdict{Result: Linearizable, Stale: StaleReads(h), store: h.store(), times: h.fileTimes, assumption: h.assumption, recorded: h.Operations}
	objects := objectsOf(h)
	for _, o := range objects {
		verdict.Checked += len(o.operations)
	}
	if timeout != 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	if len(verdict.Stale) > 0 {
		// The result is known. A short search may find a worse violation.
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, quickTime(0))
		defer cancel()
	}
	searchAll(ctx, verdict.store, objects)
	first := func(r Result) *objectCheck {
		if i := slices.IndexFunc(objects, func(o *objectCheck) bool { return o.result == r }); i >= 0 {
			return objects[i]
		}
		return nil
	}
	if o := first(NotLinearizable); o != nil {
		verdict.Result, verdict.Key, verdict.AtKey = NotLinearizable, o.key, len(o.operations)
		verdict.operations, verdict.refutation = o.operations, o.refutation
	} else if len(verdict.Stale) > 0 {
		verdict.blameStaleReads(h)
	} else if o := first(Undecided); o != nil {
		verdict.Result, verdict.Key, verdict.AtKey, verdict.operations = Undecided, o.key, len(o.operations), o.operations
		if ctx.Err() == nil {
			verdict.Err = fmt.Errorf("the search through %s on %s needs too much memory; use more keys or fewer clients, so that fewer requests overlap",
				operations(len(o.operations)), describeKeys(o.key, o.operations))
		}
	}
	return verdict
}

// blameStaleReads makes the key of the first broken stale read the result.
func (v *Verdict) blameStaleReads(h History) {
	v.Result, v.Key, v.onlyStale = NotLinearizable, v.Stale[0].Input.Key, true
	for i := range h.Operations {
		if op := &h.Operations[i]; op.Input.Key == v.Key && op.Output.Outcome != Failed {
			v.operations = append(v.operations, op)
			if op.isSearched() {
				v.AtKey++
			}
		}
	}
	sortByCall(v.operations)
}

// hidesModel reports whether the model is missing: writes succeeded, but there are no
// revisions at all.
func (h *History) hidesModel() bool {
	const revisions = fieldRevision | fieldExpected | fieldMinRevision | fieldApplied
	succeeded := false
	for i := range h.Operations {
		op := &h.Operations[i]
		if h.Model != Revisions || op.fields()&revisions != 0 {
			return false
		}
		succeeded = succeeded || (op.Output.Outcome == OK && (op.Output.Found || !op.Input.Kind.reads()))
	}
	return succeeded
}

// validate returns an error if [Write] would reject the history, or if it has no response.
func (h *History) validate() error {
	if err := h.validateHeader(); err != nil {
		return err
	}
	responses := 0
	for i := range h.Operations {
		if err := h.Operations[i].validate(h.Model); err != nil {
			return fmt.Errorf("operation %d: %w", i, err)
		}
		if outcome := h.Operations[i].Output.Outcome; outcome == OK || outcome == Conflict {
			responses++
		}
	}
	if responses == 0 {
		return ErrNoResponse
	}
	return nil
}

// objectCheck is the check of one key, or of keys that transactions join.
type objectCheck struct {
	key        Text
	operations []*Operation

	result     Result
	refutation *refutation
	isDone     bool // more time would not change the result
}

// objectsOf returns the objects of a history, those with few operations first.
func objectsOf(h History) []*objectCheck {
	var objects []*objectCheck
	for key, operations := range perKey(h.Operations) {
		groups := [][]*Operation{operations}
		if h.Model == Transactions || h.Model == Bank {
			groups = joined(operations)
		}
		for _, group := range groups {
			objects = append(objects, &objectCheck{key: key, operations: group})
		}
	}
	slices.SortStableFunc(objects, func(a, b *objectCheck) int {
		return cmp.Or(cmp.Compare(len(a.operations), len(b.operations)), cmp.Compare(a.key, b.key))
	})
	return objects
}

func (o *objectCheck) run(ctx context.Context, s store, memory int64) {
	if len(o.operations) > maxUnsplit {
		o.result, o.refutation = checkSegments(ctx, s, o.operations, minSegment, memory)
	} else {
		o.result, _ = checkKey(ctx, s, o.operations, memory)
	}
	o.isDone = o.result != Undecided || ctx.Err() == nil
}

// quickTime is more than a search through this number of operations takes, unless it is hard.
func quickTime(operations int) time.Duration {
	return 2*time.Second + time.Duration(operations)*50*time.Microsecond
}

// searchAll checks the objects until one is not linearizable. Those that it does not reach stay
// undecided. Hard searches are put off, so that they do not hide an obvious violation elsewhere.
func searchAll(ctx context.Context, s store, objects []*objectCheck) {
	workers := min(runtime.GOMAXPROCS(0), len(objects))
	isRefuted := len(objects) > workers && searchEach(ctx, objects, workers, func(ctx context.Context, o *objectCheck) {
		ctx, cancel := context.WithTimeout(ctx, quickTime(len(o.operations)))
		defer cancel()
		o.run(ctx, s, maxMemory/int64(workers))
	})
	if !isRefuted {
		searchEach(ctx, objects, workers, func(ctx context.Context, o *objectCheck) { o.run(ctx, s, maxMemory/int64(workers)) })
	}
}

// searchEach runs the searches that are not done, in their order and several in parallel. It
// reports whether it has found a violation. The searches that have begun by then get a little
// more time, so that the first wrong object is the same in every run, unless one is hard.
func searchEach(ctx context.Context, objects []*objectCheck, workers int, run func(context.Context, *objectCheck)) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var (
		next    atomic.Int64
		refuted atomic.Bool
		grace   *time.Timer
		all     sync.WaitGroup
	)
	for range workers {
		all.Go(func() {
			for !refuted.Load() && ctx.Err() == nil {
				i := int(next.Add(1)) - 1
				if i >= len(objects) {
					return
				}
				if !objects[i].isDone {
					run(ctx, objects[i])
				}
				if objects[i].result == NotLinearizable && !refuted.Swap(true) {
					grace = time.AfterFunc(quickTime(0), cancel)
				}
			}
		})
	}
	all.Wait()
	if grace != nil {
		grace.Stop()
	}
	return refuted.Load()
}

// isSearched reports whether a linearization must place the operation. The others prove
// nothing, or are stale reads.
func (o *Operation) isSearched() bool {
	provesNothing := o.Output.Outcome == Failed || (o.Output.Outcome == Unknown && o.Input.Kind == Get)
	return !provesNothing && o.Input.Kind != StaleGet
}

// perKey groups the operations that are searched by key, in the order of their calls.
func perKey(operations []Operation) map[Text][]*Operation {
	keys := map[Text][]*Operation{}
	for i := range operations {
		if op := &operations[i]; op.isSearched() {
			keys[op.Input.Key] = append(keys[op.Input.Key], op)
		}
	}
	for _, ofKey := range keys {
		sortByCall(ofKey)
	}
	return keys
}
