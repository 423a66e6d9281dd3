package judge

import (
	"math"
	"slices"

	"github.com/anishathalye/porcupine"

	"balsa/raft/course"
	"balsa/raft/sim"
)

// The rules compare each answer with the committed log, to point at the step that is wrong.
// Porcupine judges only what the clients have seen, so it does not depend on those rules.

// keyModel is one key on a single machine. The input is a command, or nil for a read. The output
// is the value before it, or nil if that is unknown.
var keyModel = porcupine.Model{
	Init: func() any { return "" },
	Step: func(value, input, output any) (bool, any) {
		legal := output == nil || output == value
		if command, writes := input.(course.Command); writes {
			return legal, execute(command, value.(string))
		}
		return legal, value
	},
}

func (c *cluster) isLinearizable() bool {
	for key := range storeKeys {
		if !porcupine.CheckOperations(keyModel, slices.Concat(c.store.writesOf(storeKeys[key]), c.readsOf(key))) {
			return false
		}
	}
	return true
}

// operation returns one that lasts from the beginning of a step to the end of another.
func operation(input, output any, first, last int) porcupine.Operation {
	return porcupine.Operation{Input: input, Output: output, Call: 2 * int64(first), Return: 2*int64(last) + 1}
}

// writesOf returns one operation for each write of a key, with all its retries.
func (r *storeRun) writesOf(key string) (history []porcupine.Operation) {
	for _, w := range r.writes {
		first, open := w.attempts[0].step, slices.ContainsFunc(w.attempts, func(a *attempt) bool { return a.failed == nil })
		switch {
		case w.Key != key:
		case len(w.answers) > 0:
			// The client has retried because the earlier replies were lost.
			last := w.answers[len(w.answers)-1]
			history = append(history, operation(w.Command, last.result, first, last.step))
		case open && w.executed.Index > 0: // the others cannot explain anything, and make the search slow
			history = append(history, operation(w.Command, nil, first, math.MaxInt32))
		}
	}
	return history
}

func (c *cluster) readsOf(key int) (history []porcupine.Operation) {
	for _, r := range c.hand.Requests() {
		if r.Kind == sim.Get && r.Outcome == sim.Done && c.moves[r.Began-1].number == key {
			history = append(history, operation(nil, r.Text, r.Began, r.Ended))
		}
	}
	return history
}
