package history

import (
	"fmt"
	"slices"
)

// nameRefusedWrite looks for a write that took effect although it was recorded as failed or as a conflict, and names it
// in c.Reason. The contradiction alone would only show a value that nobody seems to have written.
func (c *Contradiction) nameRefusedWrite(v Verdict) {
	unwritten := c.unwrittenValues(v)
	var write *Operation
	for i := range v.recorded {
		op := &v.recorded[i]
		isCandidate := op.isRefused() && op.Input.Kind.sets() && op.Input.Key == c.Last.Input.Key && op.Call <= c.Last.Return
		if isCandidate && unwritten[op.Input.Value] && (write == nil || op.isLikelierThan(write)) {
			write = op
		}
	}
	// Before the key's first successful write, an unexplained value is more likely the key's initial value than the effect
	// of a write that reported a conflict. An initial value has no revision.
	isWritten := slices.ContainsFunc(v.operations, func(op *Operation) bool {
		return !op.Input.Kind.reads() && op.Output.Outcome == OK && op.Return < c.Last.Call
	})
	if write == nil || write.Output.Outcome == Conflict && !isWritten && write.Output.Revision == 0 {
		return
	}
	c.addReason(write.explainRefusal())
}

// explainRefusal describes a refused write that took effect.
func (o *Operation) explainRefusal() string {
	cause := "The store or its client reported that nothing was done, while the outcome was still unknown"
	if o.Output.Outcome == Conflict {
		cause = "The store or its client may have repeated the write after it had taken effect"
	}
	return fmt.Sprintf("%s wrote %s, but its outcome was recorded as %s. %s", o.client(), o.Input.Value.quoted(), o.Output.Outcome, cause)
}

func (o *Operation) isRefused() bool {
	return o.Output.Outcome == Failed || o.Output.Outcome == Conflict
}

// isLikelierThan prefers a failure, which is often only a timeout, to a conflict, and then the later write.
func (o *Operation) isLikelierThan(other *Operation) bool {
	if o.Output.Outcome != other.Output.Outcome {
		return o.Output.Outcome == Failed
	}
	return o.Call > other.Call
}

// unwrittenValues returns the values that Last may have seen, and that no accepted write explains.
// A conflict does not show the value that it has seen, but other reads may.
func (c *Contradiction) unwrittenValues(v Verdict) map[Text]bool {
	if value, ok := c.ReadOfUnwritten(); ok {
		return map[Text]bool{value: true}
	}
	values := map[Text]bool{}
	for _, op := range v.operations {
		if op.Input.Kind.reads() && op.Output.Found && (*op == c.Last || !c.Last.Input.Kind.reads()) {
			values[op.Output.Value] = true
		}
	}
	for _, op := range v.operations {
		switch kind := op.Input.Kind; {
		case op.isRefused() || kind.reads() || kind.deletes():
		case kind.sets():
			delete(values, op.Input.Value)
		default:
			return nil // an append, for example, leaves a value that no request contains
		}
	}
	if v.store.initial != nil {
		delete(values, *v.store.initial)
	}
	return values
}
