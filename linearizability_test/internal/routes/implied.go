package routes

import (
	"slices"

	"balsa/kv/history"
)

// WithoutImpliedReads removes each read whose interval contains another read with the same result. This is safe, because
// the longer read can take effect at the same point as the shorter one. A node that was cut off answers dozens of reads
// at once, and Porcupine would otherwise try all their subsets.
func WithoutImpliedReads(h history.History) history.History {
	type result struct {
		key history.Text
		history.Output
	}
	// Operations are in the order of their calls, so going backwards, these are the reads that began later.
	earliestReturn := map[result]history.Operation{}
	var kept []history.Operation
	for _, op := range slices.Backward(h.Operations) {
		if op.Input.Kind == history.Get && op.Output.Outcome == history.OK {
			r := result{op.Input.Key, op.Output}
			later, exists := earliestReturn[r]
			if exists && later.Call > op.Call && later.Return <= op.Return {
				continue
			}
			if !exists || op.Return < later.Return {
				earliestReturn[r] = op
			}
		}
		kept = append(kept, op)
	}
	slices.Reverse(kept)
	h.Operations = kept
	return h
}
