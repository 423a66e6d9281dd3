package history

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
)

// specifications is the table of the models: what each operation does to the cells of an
// object.
var specifications = map[Model]map[Kind]func(*object, *Operation){
	Revisions: {
		Get:              func(o *object, op *Operation) { o.getRevision(op.Output) },
		Put:              func(o *object, op *Operation) { o.putRevision(op) },
		Delete:           func(o *object, op *Operation) { o.deleteRevision(op) },
		CompareAndSet:    func(o *object, op *Operation) { o.compareRevision(op, o.putRevision) },
		CompareAndDelete: func(o *object, op *Operation) { o.compareRevision(op, o.deleteRevision) },
	},
	Values: {
		Get:              func(o *object, op *Operation) { o.read(0, o.found(op.Output)) },
		Put:              func(o *object, op *Operation) { o.write(0, o.value(0, op.Input.Value)) },
		AppendValue:      func(o *object, op *Operation) { o.appendText(op.Input.Value) },
		Delete:           func(o *object, _ *Operation) { o.write(0, nil) },
		Create:           func(o *object, op *Operation) { o.compare(op, nil, o.value(0, op.Input.Value)) },
		CompareAndSet:    func(o *object, op *Operation) { o.compare(op, o.value(0, op.Input.From), o.value(0, op.Input.Value)) },
		CompareAndDelete: func(o *object, op *Operation) { o.compare(op, o.value(0, op.Input.From), nil) },
	},
	Counters: {
		Get: func(o *object, op *Operation) { o.readNumber(0, orZero(op.Output.Value)) },
		Add: func(o *object, op *Operation) { o.addNumber(0, op.Input.Value) },
	},
	Sets: {
		Get: func(o *object, op *Operation) { o.readSet(op.Output.Values) },
		Add: func(o *object, op *Operation) { o.insert(op.Input.Value) },
	},
	Lists: {
		Get:         func(o *object, op *Operation) { o.readList(0, op.Output.Values) },
		AppendValue: func(o *object, op *Operation) { o.appendElement(0, op.Input.Value) },
	},
	Locks: {
		Acquire: func(o *object, op *Operation) { o.acquire(op) },
		Release: func(o *object, op *Operation) { o.release(op) },
	},
	Transactions: {Transaction: func(o *object, op *Operation) { o.transaction(op, transactionSteps) }},
	Bank:         {Transaction: func(o *object, op *Operation) { o.transaction(op, bankSteps) }},
}

// Numbers. If the number at the start is not known, the first read shows it.

const unknownNumber = -1 // in the field more of a cell

func (o *object) addNumber(i int, text Text) {
	n := o.number(text)
	o.do(i, func(c cell) (cell, bool) {
		c.number += n
		return c, true
	})
}

func (o *object) readNumber(i int, text Text) {
	n := o.number(text)
	o.do(i, func(c cell) (cell, bool) { return cell{number: n}, c.number == n || c.more == unknownNumber })
}

// orZero returns the result of a read. A counter or account that does not exist is 0.
func orZero(result any) Text {
	if result == nil || result == Text("") {
		return "0"
	}
	if text, ok := result.(Text); ok {
		return text
	}
	return Text(ListOf(result).inner()[1:]) // no number
}

func (o *object) number(t Text) int64 {
	n, err := strconv.ParseInt(string(t), 10, 64)
	if err != nil {
		o.fail(fmt.Errorf("%s is not a number", t.quoted()))
	}
	return n
}

// Sets. They only grow, so a set that a response shows contains all smaller ones. A cell
// contains the number of elements, except for those that have a cell of their own.

// separateTiedElements gives a cell to each element that is added several times, if one of these
// requests is ordered only by its client. Which of them comes first must then be searched for.
func (o *object) separateTiedElements(operations []*Operation) {
	adds, tied, last := map[Text]int{}, map[*Operation]bool{}, map[int]*Operation{}
	for _, op := range operations {
		if op.Input.Kind == Add {
			adds[op.Input.Value]++
		}
		if op.Output.Outcome == Unknown {
			continue
		}
		if before := last[op.Client]; before != nil && before.Return == op.Call {
			tied[before], tied[op] = true, true
		}
		last[op.Client] = op
	}
	for _, op := range operations {
		if element := op.Input.Value; op.Input.Kind == Add && tied[op] && adds[element] > 1 {
			adds[element] = 0
			o.value(0, element).ownCell = len(o.cells)
			o.separate = append(o.separate, o.value(0, element))
			o.addCell()
		}
	}
}

func (o *object) insert(element Text) {
	v := o.value(0, element)
	if v.ownCell > 0 {
		o.writes(v)
		o.do(v.ownCell, func(cell) (cell, bool) { return cell{value: v}, true })
		return
	}
	if v.writes > 0 {
		// Only the first one has an effect, and it comes before the first return.
		first := &o.requests[v.added]
		first.ret = min(first.ret, o.current.ret)
		return
	}
	v.added = o.current.number
	o.writes(v)
	o.do(0, func(c cell) (cell, bool) { return cell{number: c.number + 1}, c.number == int64(v.place) })
}

func (o *object) readSet(elements List) {
	var shown []*value
	for _, e := range elements.elements() {
		if v := o.value(0, o.text(e)); v.lastShown != o.current {
			v.lastShown = o.current
			o.shows(v)
			if v.ownCell == 0 {
				shown = append(shown, v)
			}
		}
	}
	for _, v := range o.separate {
		isShown := v.lastShown == o.current
		o.do(v.ownCell, func(c cell) (cell, bool) { return c, (c.value != nil) == isShown })
	}
	o.sets = append(o.sets, shown)
	o.do(0, func(c cell) (cell, bool) { return c, c.number == int64(len(shown)) && !o.forked })
}

// orderElements gives each element its place in the order in which they are added: those of a
// smaller set come first. Elements that appear in the same sets can be added in the order of
// the calls.
func (o *object) orderElements() {
	slices.SortFunc(o.sets, func(a, b []*value) int { return len(a) - len(b) })
	const notShown = math.MaxInt
	elements := slices.DeleteFunc(slices.Collect(maps.Values(o.cells[0].values)), func(v *value) bool { return v.ownCell > 0 })
	for _, v := range elements {
		v.place = notShown
	}
	size := 0
	for _, set := range o.sets {
		for _, v := range set {
			if v.place == notShown {
				v.place = len(set)
				size++
			}
		}
		o.forked = o.forked || size != len(set)
	}
	last := func(v *value) int { // those that may be missing
		if o.requests[v.added].ret == never {
			return 1
		}
		return 0
	}
	slices.SortFunc(elements, func(a, b *value) int {
		return cmp.Or(cmp.Compare(a.place, b.place), cmp.Compare(last(a), last(b)), cmp.Compare(a.added, b.added))
	})
	for i, v := range elements {
		v.place = i
	}
}

// Lists. They only grow, so each list that a response shows is the beginning of the longest
// one. A cell contains the length of this beginning, as text.

func (o *object) appendElement(i int, element Text) {
	o.writes(o.value(i, element))
	text, facts := ListOf(element).inner(), o.cells[i]
	o.do(i, func(c cell) (cell, bool) {
		end := int64(len(facts.longest))
		rest, isNext := strings.CutPrefix(facts.longest[min(c.number, end):], text)
		if isNext {
			return cell{number: end - int64(len(rest))}, true
		}
		return cell{number: end + 1}, rest == "" // no response shows it
	})
}

func (o *object) readList(i int, elements List) {
	for _, e := range elements.elements() {
		o.shows(o.value(i, o.text(e)))
	}
	text := elements.inner()
	o.showsList(i, text)
	o.do(i, func(c cell) (cell, bool) { return c, c.number == int64(len(text)) && !o.forked })
}

// showsList records that the cell has contained a list, given as text.
func (o *object) showsList(i int, text string) {
	switch facts := o.cells[i]; {
	case strings.HasPrefix(text, facts.longest):
		facts.longest = text
	case !strings.HasPrefix(facts.longest, text):
		o.forked = true
	}
}

// Locks. A cell contains the holder and the last fencing token.

const anyHolder = -1

func (o *object) acquire(op *Operation) {
	token, holder := int64(op.Output.Revision), int64(op.Client)+1
	o.do(0, func(c cell) (cell, bool) {
		isFree := c.number == 0 || c.number == anyHolder
		switch {
		case token != 0:
			return cell{number: holder, more: token}, isFree && token > c.more
		case op.Output.Outcome == Unknown:
			c.more++
		}
		return cell{number: holder, more: c.more}, isFree
	})
}

func (o *object) release(op *Operation) {
	holder := int64(op.Client) + 1
	o.do(0, func(c cell) (cell, bool) { return cell{more: c.more}, c.number == holder || c.number == anyHolder })
}

// A transaction is a list of steps of the form [function, key, value]. Its result lists what
// each of them returned: null for a write, and for a key that does not exist. A list
// without elements does not exist.

var (
	transactionSteps = map[Text]func(o *object, cell int, argument, result any){
		"read": func(o *object, i int, _, result any) {
			list, _ := result.([]any)
			if text, isText := result.(Text); isText {
				o.read(i, o.value(i, text))
			} else if len(list) > 0 {
				o.readList(i, ListOf(list...))
			} else {
				o.do(i, func(c cell) (cell, bool) { return c, c == cell{} })
			}
		},
		"write":  func(o *object, i int, argument, _ any) { o.write(i, o.value(i, o.text(argument))) },
		"append": func(o *object, i int, argument, _ any) { o.appendElement(i, o.text(argument)) },
	}
	bankSteps = map[Text]func(o *object, cell int, argument, result any){
		"read": func(o *object, i int, _, result any) { o.readNumber(i, orZero(result)) },
		"add":  func(o *object, i int, argument, _ any) { o.addNumber(i, o.text(argument)) },
	}
)

func (o *object) transaction(op *Operation, functions map[Text]func(*object, int, any, any)) {
	steps, results := op.Input.Steps.elements(), op.Output.Values.elements()
	known := op.Output.Outcome == OK
	if known && len(results) != len(steps) {
		o.fail(fmt.Errorf("a transaction with %d steps and %d results", len(steps), len(results)))
		return
	}
	for i, s := range steps {
		parts, _ := s.([]any)
		if len(parts) < 2 || len(parts) > 3 {
			o.fail(errors.New(`a step of a transaction needs a function, a key and perhaps a value, such as ["read", "x"]`))
			return
		}
		function := functions[o.text(parts[0])]
		if function == nil {
			o.fail(fmt.Errorf("unknown step %q in a transaction, want one of %q", fmt.Sprint(parts[0]), slices.Sorted(maps.Keys(functions))))
			return
		}
		var argument, result any
		if len(parts) == 3 {
			argument = parts[2]
		}
		if known {
			result = results[i]
		} else if parts[0] == Text("read") {
			continue
		}
		function(o, o.cell(o.text(parts[1])), argument, result)
	}
}

func (o *object) text(v any) Text {
	t, ok := v.(Text)
	if !ok {
		o.fail(fmt.Errorf("want a text or a number, not %s", strings.TrimPrefix(ListOf(v).inner(), ",")))
	}
	return t
}
