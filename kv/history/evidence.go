package history

import "slices"

// evidence finds out whether a response of a history can depend on one of its writes. Without such a
// response, a store that keeps nothing would pass.
type evidence struct {
	history *History
	keys    map[Text]*keyEvidence
	// showsChange reports that a response shows the effect of a write, which may be one of unknown
	// outcome.
	showsChange bool
}

type keyEvidence struct {
	isWritten  bool
	firstWrite int64 // the first call of a write that has left a value
	reads      int   // that have succeeded and must be linearizable
	lastRead   int64 // the last return of these
	balance    *Text // the first one that a read of a bank has returned
}

func (e *evidence) key(name Text) *keyEvidence {
	if e.keys[name] == nil {
		e.keys[name] = &keyEvidence{}
	}
	return e.keys[name]
}

func (k *keyEvidence) addWrite(op *Operation) {
	if op.Output.Outcome == OK && (!k.isWritten || op.Call < k.firstWrite) {
		k.isWritten, k.firstWrite = true, op.Call
	}
}

func (k *keyEvidence) addRead(op *Operation) {
	k.reads, k.lastRead = k.reads+1, max(k.lastRead, op.Return)
}

// add adds an operation, and reports what it does.
func (e *evidence) add(op *Operation) (reads, writes bool) {
	h, in, out := e.history, &op.Input, &op.Output
	if in.Kind == Transaction {
		return e.addSteps(op)
	}
	k, shows := e.key(in.Key), false
	switch {
	case out.Outcome == Conflict:
		shows = h.Initial == nil && (in.Kind == Create || out.Revision != 0)
	case out.Outcome != OK:
	case in.Kind.reads():
		if shows = h.showsChange(*out); in.Kind == Get {
			k.addRead(op)
		}
	case op.comparesValue():
		shows = !h.isInitial(in.From) && (h.Model == Values || in.From != "")
	default:
		shows = h.Initial == nil && (in.Expected != 0 || out.Found)
	}
	if e.showsChange = e.showsChange || shows; !in.Kind.reads() && !in.Kind.deletes() {
		k.addWrite(op)
	}
	return in.Kind.reads(), !in.Kind.reads()
}

func (e *evidence) addSteps(op *Operation) (reads, writes bool) {
	steps, results := op.Input.Steps.elements(), op.Output.Values.elements()
	for i, s := range steps {
		function, key := partsOf(s)
		k := e.key(key)
		if function != "read" {
			writes = true
			k.addWrite(op)
			continue
		}
		if reads = true; i < len(results) {
			k.addRead(op)
			e.showsChange = e.stepShowsChange(k, results[i]) || e.showsChange
		}
	}
	// The steps of a read of all accounts come with its response.
	return reads || (len(steps) == 0 && e.history.Model == Bank), writes
}

func (e *evidence) stepShowsChange(k *keyEvidence, result any) bool {
	if list, isList := result.([]any); isList {
		return len(list) > 0
	}
	text, found := result.(Text)
	if e.history.Model == Bank {
		text, found = orZero(text), true
	}
	if !e.history.startsAnywhere() {
		return e.history.showsChange(Output{Found: found, Value: text})
	}
	if k.balance == nil {
		k.balance = &text
	}
	return text != *k.balance
}

// showsChange reports whether a read returned something else than the state at the start.
func (h *History) showsChange(out Output) bool {
	switch {
	case h.Model == Counters && h.Initial == nil:
		return numberOf(out.Value) != 0
	case h.Model == Counters:
		return numberOf(out.Value) != numberOf(*h.Initial)
	case h.Initial != nil:
		return !out.Found || out.Value != *h.Initial
	}
	return out.Found || len(out.Values) > len("[]")
}

// isFound reports whether a response shows a write, or is that of a read during or after a write.
// Such a read shows nothing if the key was deleted again.
func (e *evidence) isFound() bool {
	neededReads := 1
	if e.history.startsAnywhere() {
		neededReads = 2 // the first one is always right
	}
	// A store that keeps nothing would not return such a value either.
	hasInitial := e.history.Initial != nil && !slices.Contains(nothings, *e.history.Initial)
	for _, k := range e.keys {
		if k.isWritten && k.reads >= neededReads && (k.lastRead >= k.firstWrite || hasInitial) {
			return true
		}
	}
	return e.showsChange || e.history.Model == Locks // a lock has no reads
}
