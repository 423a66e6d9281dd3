package history

import (
	"context"

	"github.com/anishathalye/porcupine"
)

// store is what the check knows about a store, apart from its responses.
type store struct {
	model   Model
	initial *Text
	// startsAnywhere reports that the objects may begin in any state.
	startsAnywhere bool
	// start replaces the state at the start for a segment of a history, see [split].
	start map[Text]keyState
	// concurrent are the clients that had several requests at a time.
	concurrent map[int]bool
}

func (h History) store() store {
	return store{model: h.Model, initial: h.Initial, startsAnywhere: h.startsAnywhere(), concurrent: concurrentClients(h.Operations)}
}

func (h History) startsAnywhere() bool { return h.Model == Bank && h.Initial == nil }

// search is a search for a linearization of the operations on one key, which are in the order
// of their calls.
type search struct {
	store      store
	operations []*Operation
	memory     int64 // the budget for its sets, in bytes; [heapGuard] may stop it sooner
	// dropsOverwritten finds a linearization sooner, see [progress.step].
	dropsOverwritten bool
	// slow is called once if the search takes long, unless it is nil.
	slow func()
}

// maxMemory is the approximate memory limit of all concurrent searches, in bytes.
// Porcupine stores every set of operations that it has tried, with one bit for each
// operation on the key. For 10,000 operations, that is some 15 MB if the first order
// fits, and without limit if none does.
var maxMemory int64 = 4 << 30 // tests lower it

// slowSets is the number of sets after which a search counts as slow. It takes less than a
// second. A search through few operations counts as slow sooner.
const (
	slowSets             = 300_000
	slowSetsPerOperation = 50
)

// bytesPerSet returns the approximate memory that Porcupine needs for one set.
func bytesPerSet(operations int) int64 { return int64(operations)/8 + 300 }

// run returns the verdict of Porcupine. It is undecided if the context ends, or if the memory
// is not sufficient.
func (s search) run(ctx context.Context) Result {
	result, _ := s.find(ctx)
	return result
}

// find is like run. It also returns the writes of unknown outcome that take effect in the
// linearization.
func (s search) find(ctx context.Context) (_ Result, used []*Operation) {
	if ctx.Err() != nil {
		return Undecided, nil
	}
	var complete *usedWrite // of a state that has reached the end mark
	model, prepared := s.prepare()
	each, sets, stopped := bytesPerSet(len(prepared)), int64(0), false
	slow := min(slowSets, slowSetsPerOperation*int64(len(prepared)+100))
	step, equal := model.Step, model.Equal
	steps := 0
	defer func() {
		if steps >= stepsPerMeasurement {
			guard.release(&s)
		}
	}()
	// Every possible step adds a set. To end the search, reject all steps.
	model.Step = func(state, input, output any) (bool, any) {
		if stopped = stopped || ctx.Err() != nil; stopped {
			return false, nil
		}
		steps++
		stopped = steps%stepsPerMeasurement == 0 && !guard.allows(&s, sets*each)
		possible, next := step(state, input, output)
		if possible {
			if input.(*request).endMark {
				complete = state.(*progress).used
			}
			sets++
			stopped = stopped || sets*each > s.memory
		}
		if s.slow != nil && (stopped || sets > slow) {
			s.slow()
			s.slow = nil
		}
		return possible, next
	}
	// Porcupine compares states to detect sets that it has seen before. Those need no
	// memory.
	model.Equal = func(a, b any) bool {
		isKnown := equal(a, b)
		if isKnown {
			sets--
		}
		return isKnown
	}
	switch {
	case porcupine.CheckOperations(model, prepared):
		for w := complete; w != nil; w = w.before {
			used = append(used, w.Operation)
		}
		return Linearizable, used
	case stopped:
		return Undecided, nil
	}
	return NotLinearizable, nil
}
