package history

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
)

// Read reads a history. It rejects everything that the format does not allow, and names
// the line. Its memory use is a small multiple of the size of the file.
func Read(r io.Reader) (History, error) { return read(decodeText(r), 0, nil, false) }

// read reads a history with about this number of operations. keepsNotation makes the result remember how the file writes
// its times. Without that, the result is deeply equal to the history that was written.
func read(r io.Reader, operations int, initial *Text, keepsNotation bool) (History, error) {
	f := fileReader{expected: operations}
	if err := eachObject(r, f.add); err != nil {
		return History{}, err
	}
	if !f.hasHeader {
		return History{}, fmt.Errorf("history: %w: the file is empty", ErrFormat)
	}
	f.convertTimes()
	if keepsNotation {
		f.history.fileTimes = f.shownTimes()
	}
	f.names.number(f.history.Operations)
	f.history.resolveNothings(f.unclear, initial)
	return f.history, nil
}

// fileReader collects the lines of a file.
type fileReader struct {
	parser    lineParser
	history   History
	expected  int
	hasHeader bool
	names     clientNames
	unclear   []int // see [History.resolveNothings]

	// Until the end of the file, the history has only the whole numbers of the times.
	clock      clock
	fractions  [][2]int32 // of the calls and returns
	eventTimes [][2]instant
}

var errNoHeader = fmt.Errorf(`want a first line such as {"format":%q,"version":%d,"model":"values"}, and then lines such as %s`,
	formatName, formatVersion, exampleLine)

const exampleLine = `{"op":{"client":1,"call":100,"return":180,"input":{"kind":"put","key":"a","value":"x"},"output":{"outcome":"ok"}}}`

func (f *fileReader) add(number int, object []byte) error {
	if number > MaxLines || len(f.history.Operations)+len(f.history.Events) >= MaxLines {
		return errTooManyLines
	}
	if !f.hasHeader {
		f.hasHeader = true
		return f.parser.header(object, &f.history)
	}
	l, err := f.parser.line(object, f.history.Model)
	if !l.isEvent && l.op.Output.Outcome == Unknown && l.to == (instant{notation: asNumber}) {
		l.to = instant{} // a return at 0 means that there was none
	}
	if err == nil {
		err = cmp.Or(f.clock.observe(l.from), f.clock.observe(l.to))
	}
	switch {
	case err != nil:
		return err
	case l.isEvent:
		return f.addEvent(l)
	}
	return f.addOperation(l)
}

func (f *fileReader) addEvent(l *parsedLine) error {
	switch {
	case l.from.notation == noTime:
		return errors.New(`an event needs the time "start"`)
	case l.to.notation == noTime:
		l.to = l.from
	case l.to.before(l.from):
		return errors.New(`the "end" of the event is before its "start"`)
	}
	f.history.Events, f.eventTimes = append(f.history.Events, l.event), append(f.eventTimes, [2]instant{l.from, l.to})
	return l.event.validate()
}

func (f *fileReader) addOperation(l *parsedLine) error {
	op := &l.op
	switch {
	case l.foundNull && op.Input.Kind.reads():
		return errors.New(`"found" is true, but the "value" is null, which stands for no value`)
	case l.from.notation == noTime:
		return errors.New(`no "call": the check needs the time before each request was sent, and as "return" the time after its response arrived`)
	case l.to.notation == noTime && (op.Output.Outcome == Failed || l.from == instant{notation: asNumber}): // Write omits a return at 0
		l.to = l.from
	case l.to.notation == noTime && (op.Output.Outcome == OK || op.Output.Outcome == Conflict):
		return errors.New(`no "return": the check needs the time after the response arrived; without a response, the outcome is "unknown"`)
	case l.to.notation != noTime && l.to.before(l.from):
		return errors.New(`"return" is before "call"; take all times from one monotonic clock`)
	}
	op.Call, op.Return = l.from.whole, l.to.whole
	if op.Input.Kind == Transaction && op.Output.Outcome == OK {
		op.Output.Values = withAllResults(op.Input.Steps, op.Output.Values)
	}
	if err := op.validate(f.history.Model); err != nil {
		return err
	}
	f.fractions = append(f.fractions, [2]int32{l.from.billionths, l.to.billionths})
	if !l.hasNumber {
		op.Client = f.names.placeholder(op.ClientName)
	}
	// Without "found", the empty string is never unclear: this format has always defined it as a missing key.
	if l.hasValue && !l.hasFound && op.Output.Found && op.Input.Kind.reads() && op.Output.Outcome == OK && slices.Contains(nothings, op.Output.Value) {
		f.unclear = append(f.unclear, len(f.history.Operations))
	}
	if f.history.Operations == nil {
		f.history.Operations = make([]Operation, 0, f.expected)
	}
	f.history.Operations = append(f.history.Operations, *op)
	return nil
}

func (f *fileReader) convertTimes() {
	for i := range f.history.Operations {
		op, fractions := &f.history.Operations[i], f.fractions[i]
		op.Call = f.clock.convert(instant{whole: op.Call, billionths: fractions[0]})
		if op.Return != 0 || fractions[1] != 0 {
			op.Return = f.clock.convert(instant{whole: op.Return, billionths: fractions[1]})
		}
	}
	for i, times := range f.eventTimes {
		f.history.Events[i].Start, f.history.Events[i].End = f.clock.convert(times[0]), f.clock.convert(times[1])
	}
}

// clientNames gives numbers to the clients that a file knows by name.
type clientNames map[string]int

// placeholder returns a negative number for a name: which numbers are free is known only at the end.
func (names *clientNames) placeholder(name string) int {
	if *names == nil {
		*names = clientNames{}
	}
	if (*names)[name] == 0 {
		(*names)[name] = -1 - len(*names)
	}
	return (*names)[name]
}

// number replaces the placeholders by the lowest numbers that no client has.
func (names clientNames) number(operations []Operation) {
	if len(names) == 0 {
		return
	}
	isTaken := map[int]bool{}
	for i := range operations {
		isTaken[operations[i].Client] = true
	}
	var free []int
	for n := 0; len(free) < len(names); n++ {
		if !isTaken[n] {
			free = append(free, n)
		}
	}
	for i := range operations {
		if op := &operations[i]; op.Client < 0 {
			op.Client = free[-1-op.Client]
		}
	}
}
