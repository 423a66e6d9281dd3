package history

import (
	"fmt"
	"slices"
	"strings"
)

// nameOtherType looks for a value that Last has observed and nobody has written, but that was written with another
// type: 1 instead of "1", for example. The types of the keys may differ, too.
func (c *Contradiction) nameOtherType(v Verdict) {
	observed := c.Last.observedValues()
	similar := map[keyValue][]keyValue{} // the written spellings of each observed value
	for _, seen := range observed {
		similar[seen.untyped()] = nil
	}
	for i := range v.recorded {
		op := &v.recorded[i]
		if len(observed) == 0 || !changes(op) || op.Call > c.Last.Return {
			continue
		}
		written := op.writtenValues()
		if op.Input.Kind.sets() {
			written = []keyValue{{op.Input.Key, op.Input.Value}}
		}
		for _, w := range written {
			if spellings, isObserved := similar[w.untyped()]; isObserved && !slices.Contains(spellings, w) {
				similar[w.untyped()] = append(spellings, w)
			}
		}
	}
	for _, seen := range observed {
		spellings := similar[seen.untyped()]
		isInitial := v.store.initial != nil && *v.store.initial == seen.value
		if len(spellings) > 0 && !slices.Contains(spellings, seen) && !isInitial {
			c.addReason(explainTypes(spellings[0], seen))
			c.PossibleReads = nil // they are printed in quotes, so the number 1 would look like the wrong "1"
			return
		}
	}
}

func explainTypes(written, seen keyValue) string {
	const format = "the types differ: the %s was written as %s, but this operation has %s. " +
		"If the store may convert it, record both with the same type"
	if written.value == seen.value {
		return Printable(fmt.Sprintf(format, "key", shortened(written.key), shortened(seen.key)))
	}
	return Printable(fmt.Sprintf(format, "value", shortened(written.value), shortened(seen.value)))
}

// observedValues returns the values that an operation has read, or has compared successfully.
func (o *Operation) observedValues() []keyValue {
	switch {
	case o.Output.Outcome != OK:
		return nil
	case o.comparesValue():
		return []keyValue{{o.Input.Key, o.Input.From}}
	case o.Input.Kind == Get && o.Output.Found:
		return []keyValue{{o.Input.Key, o.Output.Value}}
	}
	return o.shownValues()
}

func (v keyValue) untyped() keyValue { return keyValue{v.key.untyped(), v.value.untyped()} }

// typeMarks removes the quotes of strings, even if they are escaped or in a collection.
var typeMarks = strings.NewReplacer(`\"`, "", `"`, "")

// untyped returns the same text for 1, 1.0 and "1", for :a and "a", and for [1] and ["1"].
func (t Text) untyped() Text {
	plain := strings.TrimPrefix(typeMarks.Replace(string(t)), ":")
	if whole, isWhole := strings.CutSuffix(plain, ".0"); isWhole && strings.Trim(whole, "-0123456789") == "" {
		return Text(whole)
	}
	return Text(plain)
}
