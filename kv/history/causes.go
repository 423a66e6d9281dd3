package history

import (
	"context"
	"fmt"
	"slices"
)

// causes returns the indexes of the writes that a contradiction depends on, although their
// responses do not matter. It is for objects in which a response shows several writes at once.
//
// For a sum, these are all writes: the reads 10 and 20 contradict each other if 10 and 20 were added,
// but not if 10 was added twice. Elsewhere, they are the writes of which more matters than that they
// exist: when they were called, or that their steps are atomic.
func (s *contradictionSearch) causes(ctx context.Context, needed []int) (found []int) {
	relevant, kept := s.relevantTo(needed)
	rest := slices.DeleteFunc(relevant, func(i int) bool { return kept[i] })
	switch s.store.model {
	case Counters, Bank:
		return rest
	case Locks:
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, quickTime(len(rest))) // the reader can do without them
	defer cancel()
	slices.Reverse(rest)
	all := rest
	contradict := func(exact []int) bool {
		isExact := map[int]bool{}
		for _, i := range exact {
			isExact[i] = true
		}
		var operations []Operation
		for _, i := range needed {
			operations = append(operations, *s.operations[i])
		}
		for _, i := range all {
			if write := forget(*s.operations[i]); isExact[i] {
				operations = append(operations, write)
			} else {
				operations = append(operations, atAnyTime(write)...)
			}
		}
		return s.search(ctx, operations, slowSets*bytesPerSet(len(operations))) == NotLinearizable
	}
	// As in shrink, the last write of the shortest contradictory prefix is needed.
	for len(rest) > 0 && !contradict(found) {
		last := shortest(len(rest), func(n int) bool { return contradict(slices.Concat(found, rest[:n])) }) - 1
		if ctx.Err() != nil {
			break
		}
		found, rest = append(found, rest[last]), rest[:last]
	}
	return found
}

// atAnyTime returns the steps of a write of unknown outcome as separate writes, called at the start.
func atAnyTime(write Operation) (parts []Operation) {
	write.Call = 0
	if write.Input.Kind != Transaction {
		return []Operation{write}
	}
	for _, step := range write.Input.Steps.elements() {
		if function, _ := partsOf(step); function != "read" {
			write.Input.Steps = ListOf(step)
			parts = append(parts, write)
		}
	}
	return parts
}

// wrongElement names an element or value that makes the last response wrong, or returns "". The
// reader could not find it in a long list, of which only the ends are shown.
func (s *contradictionSearch) wrongElement(c Contradiction) string {
	if m := s.store.model; m != Sets && m != Lists && m != Transactions {
		return ""
	}
	shown, times := c.Last.shownValues(), map[keyValue]int{}
	for _, v := range shown {
		times[v]++
	}
	if s.store.start == nil && s.store.initial == nil { // otherwise not all writes are known
		writes := map[keyValue]int{}
		for _, op := range s.operations {
			for _, v := range op.writtenValues() {
				if op.Call <= c.Last.Return {
					writes[v]++
				}
			}
		}
		for _, v := range shown {
			if writes[v] == 0 {
				return fmt.Sprintf("no request had written %s to %s, or only one that was recorded as failed", v.value.quoted(), v.key.quotedKey())
			} else if s.store.model != Sets && times[v] > writes[v] && c.Last.readsOnlyList(v.key) {
				return fmt.Sprintf("it has %s %d times, but %s had appended it", v.value.quoted(), times[v], counted(writes[v], "request"))
			}
		}
	}
	if len(c.Last.Output.Values) > 2*maxShownText {
		lost := c.lostElement()
		for i := range c.Operations {
			if reason := lost(&c.Operations[i]); reason != "" {
				return reason
			}
		}
	}
	return ""
}

// lostElement returns a function that names an element that an earlier operation has written or
// shown, and that the last response lacks. Without one, the function returns "".
func (c Contradiction) lostElement() func(earlier *Operation) string {
	isShown, isList := map[keyValue]bool{}, map[Text]bool{}
	for _, v := range c.Last.shownValues() {
		isShown[v] = true
	}
	c.Last.eachRead(func(key Text, result any) {
		_, isRegister := result.(Text)
		isList[key] = !isRegister
	})
	return func(op *Operation) string {
		if op.Output.Outcome != OK || op.Return >= c.Last.Call {
			return ""
		}
		for _, v := range slices.Concat(op.writtenValues(), op.shownValues()) {
			if isList[v.key] && !isShown[v] {
				return fmt.Sprintf("it lacks %s, which was written to %s before", v.value.quoted(), v.key.quotedKey())
			}
		}
		return ""
	}
}

// addEarlierCause completes a contradiction that depends on the state at the start of a segment, which
// no single operation has determined. Operations are all those of the object.
func (c *Contradiction) addEarlierCause(segment store, operations []*Operation) {
	if c.Minimal || segment.start == nil {
		return
	}
	switch segment.model {
	case Counters:
		c.Reason = fmt.Sprintf("earlier additions that are not shown have left the sum %d", segment.start[""].number)
	case Bank:
		c.Reason = "the balances also depend on earlier transfers that are not shown"
	case Sets, Lists, Transactions:
		lost := c.lostElement()
		for i := range c.Operations {
			if lost(&c.Operations[i]) != "" {
				return
			}
		}
		for _, op := range operations {
			if reason := lost(op); reason != "" {
				c.Operations, c.Core, c.Reason = byCall(append(c.Operations, *op)), byCall(append(c.Core, *op)), reason
				return
			}
		}
	}
}

// writtenValues returns the elements and values that an operation on a set, a list or several keys writes.
func (o *Operation) writtenValues() (written []keyValue) {
	if o.Input.Kind == Add || o.Input.Kind == AppendValue {
		return []keyValue{{o.Input.Key, o.Input.Value}}
	}
	for _, step := range o.Input.Steps.elements() {
		if function, key := partsOf(step); function != "read" {
			written = append(written, keyValue{key, argumentOf(step)})
		}
	}
	return written
}

// shownValues returns those that its response shows.
func (o *Operation) shownValues() (shown []keyValue) {
	o.eachRead(func(key Text, result any) {
		for _, t := range ListOf(result).texts() {
			shown = append(shown, keyValue{key, t})
		}
	})
	return shown
}

// readsOnlyList reports whether the response has one result for the key, which is a set or list.
func (o *Operation) readsOnlyList(of Text) bool {
	reads, isList := 0, false
	o.eachRead(func(key Text, result any) {
		if key == of {
			_, isList = result.([]any)
			reads++
		}
	})
	return reads == 1 && isList
}

// eachRead calls visit with the result of each read of a set, a list or a key of a transaction.
func (o *Operation) eachRead(visit func(key Text, result any)) {
	results := o.Output.Values.elements()
	if o.Input.Kind == Get {
		visit(o.Input.Key, results)
	}
	for i, step := range o.Input.Steps.elements() {
		if function, key := partsOf(step); function == "read" && i < len(results) {
			visit(key, results[i])
		}
	}
}
