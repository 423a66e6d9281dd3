package history

import (
	"slices"
	"strconv"
)

// keyState is what the operations so far reveal about a key. It assumes that they are
// linearizable, which the search must confirm.
type keyState struct {
	value    *Text  // of a register; nil if it does not exist
	revision uint64 // of a register, or the fencing token of a lock
	number   int64  // of a counter or account, or the holder of a lock
	elements []any  // of a set or list

	// isKnown reports that every linearization ends in this state.
	isKnown bool
	// isFree reports that the key may have started with any number, and that no read has shown it.
	isFree bool
	// isOpen reports that a write of unknown outcome may change the key at any time.
	isOpen bool
	// isRegister and isList say how transactions use the key.
	isRegister, isList bool

	by     *Operation // the last operation that has set or shown the whole state
	writes lastReturn // all writes with a response
	shown  lastReturn // the reads from which the state was learned

	current *Operation // the one that is being added
	isAlone bool       // all earlier writes precede it
	uses    int        // the number of steps of transactions that are still to come
}

// knownStates follows the keys of an object through its operations, in the order of their calls.
// An object without transactions has one key, "".
type knownStates struct {
	store    store
	keys     map[Text]*keyState
	doubtful map[*keyState]bool // those that are open or not known, and will be used again
	start    map[Text]keyState  // the keys that the current segment uses, as they were before it

	returns lastReturn // of all operations with a response
	last    *Operation // of these, if all others precede it
}

func newKnownStates(s store, operations []*Operation) *knownStates {
	t := &knownStates{store: s, keys: map[Text]*keyState{}, doubtful: map[*keyState]bool{}, start: map[Text]keyState{}}
	for _, op := range operations {
		for _, step := range op.Input.Steps.elements() {
			_, key := partsOf(step)
			t.key(key).uses++
		}
	}
	return t
}

func (t *knownStates) key(name Text) *keyState {
	k := t.keys[name]
	if k == nil {
		s := t.store
		k = &keyState{value: s.initial, isFree: s.startsAnywhere, isKnown: s.model != Revisions || s.initial == nil}
		if s.initial != nil {
			k.number, k.isRegister = numberOf(*s.initial), true
		}
		t.keys[name] = k
	}
	return k
}

// numberOf returns a number that has been validated.
func numberOf(t Text) int64 {
	n, _ := strconv.ParseInt(string(t), 10, 64)
	return n
}

// precede reports whether the operations with a response precede all the rest.
func (t *knownStates) precede(rest []*Operation) bool {
	for _, op := range rest {
		if t.returns.op == nil || t.returns.op.Return < op.Call {
			break
		}
		if !t.returns.precedes(op, t.store.concurrent) {
			return false
		}
	}
	return true
}

// areKnown reports whether the state after the last operation with a response is known. An open
// key is known only if this operation has set or shown it.
func (t *knownStates) areKnown() bool {
	for k := range t.doubtful {
		if !k.isKnown || t.last == nil || k.by != t.last {
			return false
		}
	}
	return true
}

// restart ends a segment, and returns the states at its start.
func (t *knownStates) restart() map[Text]keyState {
	start := t.start
	t.start = map[Text]keyState{}
	return start
}

func (t *knownStates) add(op *Operation) {
	if op.Output.Outcome != Unknown {
		t.last = nil
		if t.returns.precedes(op, t.store.concurrent) {
			t.last = op
		}
		t.returns.add(op)
	}
	if op.Input.Kind != Transaction {
		t.use("", op, func(k *keyState) { t.apply(k, op) })
		return
	}
	results := op.Output.Values.elements()
	for i, step := range op.Input.Steps.elements() {
		function, key := partsOf(step)
		t.keys[key].uses--
		if function == "read" && op.Output.Outcome == Unknown {
			t.review(t.keys[key], op)
			continue
		}
		t.use(key, op, func(k *keyState) { t.applyStep(k, step.([]any), results[i]) })
	}
}

// use applies what an operation does to a key, if its outcome is known.
func (t *knownStates) use(name Text, op *Operation, apply func(*keyState)) {
	k := t.key(name)
	if _, ok := t.start[name]; !ok {
		t.start[name] = *k
	}
	if op.Output.Outcome == Unknown {
		k.isOpen = true
	} else {
		if k.current != op {
			k.current, k.isAlone = op, k.writes.precedes(op, t.store.concurrent)
			k.isKnown = k.isKnown && !k.isOpen
		}
		apply(k)
	}
	t.review(k, op)
}

func (t *knownStates) review(k *keyState, op *Operation) {
	k.isKnown = k.isKnown && !(k.isRegister && k.isList)
	if isDone := op.Input.Kind == Transaction && k.uses == 0; isDone || (k.isKnown && !k.isOpen) {
		delete(t.doubtful, k)
	} else {
		t.doubtful[k] = true
	}
}

// apply applies an operation that is no transaction.
func (t *knownStates) apply(k *keyState, op *Operation) {
	in, out := &op.Input, &op.Output
	var written *Text
	if in.Kind.sets() {
		written = &in.Value
	}
	switch model := t.store.model; {
	case out.Outcome == Conflict:
	case model == Revisions && op.deletesNothing() && out.Revision == 0:
	case in.Kind == Get:
		// The revision of a deletion matters, but a read does not show it.
		if (model != Revisions || out.Found) && k.learns() {
			k.value, k.number, k.revision, k.elements = nil, numberOf(out.Value), out.Revision, out.Values.elements()
			if out.Found {
				k.value = &out.Value
			}
		}
	case model == Revisions:
		// The revisions order the writes, even if they overlap.
		k.set()
		k.isKnown = true
		if out.Revision > k.revision {
			k.value, k.revision = written, out.Revision
		}
	case model == Locks:
		k.set()
		k.number, k.revision = 0, max(k.revision, out.Revision)
		if in.Kind == Acquire {
			k.number = int64(op.Client) + 1
		}
		if out.Revision == 0 {
			k.by = nil // it does not show the token, which an open acquire may have raised
		}
	case model == Counters:
		t.change(k, true)
		k.number += numberOf(in.Value)
	case model == Sets || model == Lists:
		t.change(k, model == Sets)
		k.elements = append(k.elements, in.Value)
	case in.Kind == AppendValue:
		t.change(k, false)
		k.isKnown = false // until a read shows the text
	default:
		k.set()
		k.value = written
	}
}

// applyStep applies a step of a transaction.
func (t *knownStates) applyStep(k *keyState, step []any, result any) {
	function, _ := partsOf(step)
	argument, _ := step[len(step)-1].(Text)
	switch function {
	case "read":
		elements, _ := result.([]any)
		text, isText := result.(Text)
		k.isList, k.isRegister = k.isList || len(elements) > 0, k.isRegister || isText
		if k.learns() {
			k.value, k.number, k.elements = nil, numberOf(text), elements
			if isText {
				k.value = &text
			}
		}
	case "write":
		k.set()
		k.value, k.isRegister = &argument, true
	case "append":
		t.change(k, false)
		k.elements, k.isList = append(k.elements, argument), true
	case "add":
		t.change(k, true)
		k.number += numberOf(argument)
	}
}

// learns is called for a read, and reports whether its result is the new knowledge.
func (k *keyState) learns() bool {
	if k.isKnown && !k.isFree {
		return false
	}
	if k.isKnown, k.isFree = k.isAlone, false; k.isKnown {
		k.by = k.current
		k.shown.add(k.current)
	}
	return k.isKnown
}

// set is called for a write that replaces the state.
func (k *keyState) set() {
	k.isKnown, k.by = k.isAlone, k.current
	k.writes.add(k.current)
}

// change is called for a write whose result depends on the state. A concurrent read may already
// have shown its effect.
func (t *knownStates) change(k *keyState, commutes bool) {
	isAfterRead := k.by == k.current || k.shown.precedes(k.current, t.store.concurrent)
	k.isKnown = k.isKnown && isAfterRead && (commutes || k.isAlone)
	k.writes.add(k.current)
}

// startFrom returns the content of a cell at the start of a segment.
func (o *object) startFrom(m Model, i int, k keyState) cell {
	switch {
	case k.isFree:
		return cell{more: unknownNumber}
	case m == Counters || m == Bank || m == Locks:
		return cell{number: k.number, more: int64(k.revision)}
	case m == Sets && i > 0:
		if v := o.separate[i-1]; slices.Contains(k.elements, any(v.text)) {
			return cell{value: v}
		}
		return cell{}
	case m == Sets:
		return o.startSet(k.elements)
	case len(k.elements) > 0:
		return o.startList(i, k.elements)
	case k.value == nil:
		return cell{more: int64(k.revision)}
	}
	v := o.value(i, *k.value)
	v.writes++
	if m != Revisions {
		return o.content(v)
	}
	r := o.revision(int64(k.revision))
	r.isWritten = true
	return cell{value: v, number: r.seen, more: int64(k.revision)}
}

func (o *object) startSet(elements []any) cell {
	if len(o.sets) == 0 {
		return cell{} // no response depends on them
	}
	var set []*value
	start := &request{}
	for _, e := range elements {
		v := o.value(0, o.text(e))
		if v.ownCell > 0 {
			continue
		}
		if v.lastShown != start {
			v.lastShown, set = start, append(set, v)
		}
		if v.writes > 0 {
			o.requests[v.added].steps = nil // it is already there
		}
	}
	o.sets = append(o.sets, set)
	return cell{number: int64(len(set))}
}

func (o *object) startList(i int, elements []any) cell {
	if o.cells[i].longest == "" {
		return cell{number: 1} // no response shows it
	}
	for _, e := range elements {
		o.value(i, o.text(e)).writes++
	}
	text := ListOf(elements...).inner()
	o.showsList(i, text)
	return cell{number: int64(len(text))}
}
