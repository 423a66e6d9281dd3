package history

import (
	"cmp"
	"slices"
	"strings"
)

// nothings are the values, besides nil and null, that programs record for a key that does not exist.
// They are texts of both formats, so the empty string appears twice.
var nothings = []Text{
	"", `""`, "[]", "#{}", "{}", "null", "None", "undefined",
	":none", ":absent", ":missing", ":not-found", ":key-not-found", ":key-does-not-exist",
}

// keyValue is a value of one key.
type keyValue struct{ key, value Text }

// firstWrites has the time of the first call that writes each value.
type firstWrites map[keyValue]int64

func (w firstWrites) add(op *Operation, key, value Text) {
	if op.Output.Outcome != OK && op.Output.Outcome != Unknown {
		return // it has written nothing
	}
	if first, ok := w[keyValue{key, value}]; !ok || op.Call < first {
		w[keyValue{key, value}] = op.Call
	}
}

// precede reports whether an operation can have observed a write of this value.
func (w firstWrites) precede(op *Operation, key, value Text) bool {
	call, ok := w[keyValue{key, value}]
	return ok && (call <= op.Return || op.Output.Outcome == Unknown)
}

// resolveNothings decides whether the nothings in a file are values, or stand for a missing key.
// They are values only if they were written, or are the initial value. Unclear are the indexes of
// the reads that have returned a nothing, without saying whether they have found the key.
func (h *History) resolveNothings(unclear []int, initial *Text) {
	h.Initial = cmp.Or(initial, h.Initial)
	switch h.Model {
	case Values:
		h.resolveInRegisters(unclear)
	case Transactions:
		h.resolveInTransactions()
	}
}

func (h *History) isInitial(value Text) bool { return h.Initial != nil && *h.Initial == value }

func (h *History) resolveInRegisters(unclear []int) {
	written := firstWrites{}
	for i := range h.Operations {
		if op := &h.Operations[i]; (op.Input.Kind.sets() || op.Input.Kind == AppendValue) && slices.Contains(nothings, op.Input.Value) {
			written.add(op, op.Input.Key, op.Input.Value)
		}
	}
	isValue := func(op *Operation, t Text) bool { return h.isInitial(t) || written.precede(op, op.Input.Key, t) }
	// Only a response shows that a file uses a nothing in this way. A comparison with a value that
	// does not exist may be meant to fail.
	used := map[Text]bool{}
	var reads, comparisons []*Operation
	for _, i := range unclear {
		if op := &h.Operations[i]; isValue(op, op.Output.Value) {
			op.Output.Found = true
		} else if op.Output.Found {
			reads, used[op.Output.Value] = append(reads, op), true
		}
	}
	for i := range h.Operations {
		if op := &h.Operations[i]; op.Input.Kind == CompareAndSet && slices.Contains(nothings, op.Input.From) && !isValue(op, op.Input.From) {
			if comparisons = append(comparisons, op); op.Output.Outcome == OK {
				used[op.Input.From] = true
			}
		}
	}
	// If it makes no difference, the nothing becomes the initial value, which a caller may also set.
	if len(used) == 1 && h.Initial == nil && !slices.ContainsFunc(h.Operations, involvesMissingKey) {
		for nothing := range used {
			h.Initial = &nothing
		}
		return
	}
	for _, op := range reads {
		op.Output.Found, op.Output.Value = false, ""
	}
	for _, op := range comparisons {
		if used[op.Input.From] {
			op.Input.Kind, op.Input.From = Create, ""
		}
	}
}

func involvesMissingKey(op Operation) bool {
	kind := op.Input.Kind
	return kind.deletes() || kind == Create || kind == AppendValue || (kind.reads() && op.Output.Outcome == OK && !op.Output.Found)
}

// resolveInTransactions also finds the registers whose values are vectors, which look like lists.
func (h *History) resolveInTransactions() {
	written := firstWrites{}
	for i := range h.Operations {
		op := &h.Operations[i]
		for _, step := range op.Input.Steps.elements() {
			function, key := partsOf(step)
			if value := argumentOf(step); function == "write" && (slices.Contains(nothings, value) || strings.HasPrefix(string(value), "[")) {
				written.add(op, key, value)
			}
		}
	}
	var encoded []string
	for _, nothing := range nothings {
		encoded = append(encoded, ListOf(nothing).inner()[1:])
	}
	for i := range h.Operations {
		op := &h.Operations[i]
		hasNothing := slices.ContainsFunc(encoded, func(s string) bool { return strings.Contains(string(op.Output.Values), s) })
		if op.Output.Values == "" || (!hasNothing && len(written) == 0) {
			continue // long lists take long to parse
		}
		steps, results := op.Input.Steps.elements(), op.Output.Values.elements()
		for n, result := range results {
			_, key := partsOf(steps[n])
			switch result := result.(type) {
			case Text:
				if slices.Contains(nothings, result) && !h.isInitial(result) && !written.precede(op, key, result) {
					results[n] = nil
				}
			case []any:
				if vector := vectorOf(result); written.precede(op, key, vector) {
					results[n] = vector
				}
			}
		}
		op.Output.Values = ListOf(results...)
	}
}

// vectorOf returns a vector in EDN, whose elements are in EDN already.
func vectorOf(elements []any) Text {
	parts := make([]string, len(elements))
	for i, e := range elements {
		text, _ := e.(Text)
		parts[i] = string(text)
	}
	return Text("[" + strings.Join(parts, " ") + "]")
}

// withAllResults returns a result for each step of a transaction, if only the reads have one.
func withAllResults(steps, results List) List {
	all, given := steps.elements(), results.elements()
	if len(given) >= len(all) {
		return results
	}
	for i, step := range all {
		all[i] = nil
		if function, _ := partsOf(step); function != "read" {
			continue
		}
		if len(given) == 0 {
			return results
		}
		all[i], given = given[0], given[1:]
	}
	if len(given) > 0 {
		return results
	}
	return ListOf(all...)
}
