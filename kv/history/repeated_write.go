package history

import (
	"fmt"
	"maps"
	"slices"
)

// writesByValue helps to explain a revision that no write has returned. A store seldom invents a value: it has more
// likely executed a write twice, or one that it has refused.
type writesByValue map[keyValue]*valueWrites

// valueWrites are the requests that set a key to one value, and the revisions at which the key had that value.
type valueWrites struct {
	requests  int
	refused   *Operation // the likeliest to have taken effect, or nil
	revisions map[uint64]bool
}

func writesByValueOf(operations []Operation) writesByValue {
	all := writesByValue{}
	for i := range operations {
		op := &operations[i]
		if !op.Input.Kind.sets() {
			continue
		}
		v := keyValue{op.Input.Key, op.Input.Value}
		if all[v] == nil {
			all[v] = &valueWrites{revisions: map[uint64]bool{}}
		}
		w := all[v]
		if w.requests++; op.isRefused() && (w.refused == nil || op.isLikelierThan(w.refused)) {
			w.refused = op
		}
	}
	for _, op := range operations {
		if op.Input.Kind.sets() && op.Output.Outcome == OK {
			all.addRevision(keyValue{op.Input.Key, op.Input.Value}, op.Output.Revision)
		} else if op.Input.Kind.reads() && op.Output.Found {
			all.addRevision(keyValue{op.Input.Key, op.Output.Value}, op.Output.Revision)
		}
	}
	return all
}

func (all writesByValue) addRevision(v keyValue, revision uint64) {
	if w := all[v]; w != nil && revision != 0 {
		w.revisions[revision] = true
	}
}

func (w *valueWrites) isRepeated() bool { return len(w.revisions) > w.requests }

// explain names the repeated or refused write that has left a value by the given time, or returns "".
func (all writesByValue) explain(v keyValue, by int64) string {
	switch w := all[v]; {
	case w == nil:
	case w.isRepeated():
		return fmt.Sprintf("a write of %s seems to have taken effect twice: %s had this value, but it appears at %d revisions",
			v.value.quoted(), counted(w.requests, "request"), len(w.revisions))
	case w.refused != nil && w.refused.Call <= by:
		return w.refused.explainRefusal()
	}
	return ""
}

// nameRepeatedWrite adds to c.Reason if a revision in the contradiction belongs to a write that took effect twice.
func (c *Contradiction) nameRepeatedWrite(v Verdict) {
	if v.store.model != Revisions {
		return
	}
	var ofKey []Operation
	for _, op := range v.recorded {
		if op.Input.Key == c.Last.Input.Key {
			ofKey = append(ofKey, op)
		}
	}
	repeated := writesByValueOf(ofKey)
	maps.DeleteFunc(repeated, func(_ keyValue, w *valueWrites) bool { return !w.isRepeated() })
	for _, op := range slices.Backward(c.Operations) {
		for value, w := range repeated {
			if w.revisions[op.Output.Revision] {
				c.addReason(repeated.explain(value, maxTime))
				return
			}
		}
	}
}
