package history

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"math"
	"regexp"
	"slices"
	"strings"
)

// MaxJepsen is the size of the largest file that [ReadJepsen] accepts, in bytes.
const MaxJepsen = 1 << 30

// ReadJepsen reads the history of a Jepsen or Maelstrom test from its file history.edn.
// It contains a map for each call and each return, in the order in which they happened,
// one after the other or in a vector:
//
//	{:type :invoke, :f :write, :value [3 1], :process 0, :time 17200}
//	{:type :ok,     :f :write, :value [3 1], :process 0, :time 39100}
//
// The maps may also be JSON, {"type": "invoke", "f": "write", ...}. And it reads the
// lines of history.txt and of Jepsen's log, "0 :invoke :write [3 1]".
//
// It supports these tests. The :value of a call is in parentheses:
//
//	registers     :read, :write (value), :cas ([old new]), :delete
//	sets          :read, :add (element)
//	counters      :read, :add (number)
//	locks         :acquire, which may return a fencing token, and :release
//	bank          :read, :transfer ({:from 1, :to 2, :amount 5})
//	texts         :get, :put, :append and :delete, with a :key and a :value
//	transactions  :txn ([[:r 1 nil] [:w 2 7] [:append 3 8]]), on registers and lists
//
// If the value of every call is a list of such steps, :f may be any name, as in Jepsen's long-fork test.
//
// It rejects registers that return versions, as those of jepsen.etcd do.
//
// If there are several objects (jepsen.independent), all values are [key value]. A read of
// nil means that the key did not exist; Knossos would accept it at any time. So does an
// empty string or collection that nothing has written. The actions of
// the nemesis become events. Keys and values are texts in EDN: 1 for a number, "1" for a
// string.
//
// A :read of a bank returns all accounts. One that it lacks has the balance 0, as in Jepsen's sum.
// Accounts are plain names: :rent and "rent" are the same one.
//
// Only the holder may release a lock. After an :info, Jepsen continues a client under a new
// number, which still holds its lock.
//
// A :fail says nothing about the store, unless its :error is one of Maelstrom's responses: that
// the key does not exist, or that a :cas has found another value.
//
// As in Jepsen's own checkers, the order of the lines counts, and the times may be missing. If
// they show that the lines are not in order, as in logs that were joined, the file is rejected.
func ReadJepsen(r io.Reader) (History, error) { return readJepsen(decodeText(r), 0, nil) }

// readJepsen reads a file of about this size.
func readJepsen(r io.Reader, size int64, initial *Text) (History, error) {
	var text jepsenText
	text.Grow(int(size))
	if _, err := io.Copy(&text, io.LimitReader(r, MaxJepsen+1)); err != nil {
		return History{}, fmt.Errorf("history: %w", err)
	}
	if text.Len() > MaxJepsen {
		return History{}, fmt.Errorf("history: %w: %w", ErrFormat, errTooLarge)
	}
	s := survey{possible: slices.Clone(workloads), functions: map[Text]Text{}, written: map[Text]bool{}, readByName: map[Text]bool{}}
	if err := eachEntry(text.String(), s.add); err != nil {
		return History{}, err
	}
	j := jepsen{workload: s.workload(), hasKeys: s.hasKeys(), namesAccounts: s.namesAccounts, clock: s.clock, pending: map[int]pendingCall{}, begun: map[string]int{}, processes: map[int]*process{}}
	j.history = History{Model: j.workload.model, Initial: j.workload.initial, Operations: make([]Operation, 0, s.operations)}
	if err := eachEntry(text.String(), j.add); err != nil {
		return History{}, err
	}
	if len(j.history.Operations) == 0 {
		return History{}, fmt.Errorf("history: %w: the history contains no client operations", ErrFormat)
	}
	if err := j.checkOverlaps(); err != nil {
		return History{}, fmt.Errorf("history: %w: %w", ErrFormat, err)
	}
	if j.history.Model == Bank {
		readAllAccounts(j.history.Operations)
	}
	if j.history.Model == Locks {
		j.passOnLocks()
	}
	j.history.fileTimes = j.moved.shownTimes(j.clock, j.history.Operations)
	j.names.number(j.history.Operations)
	j.history.resolveNothings(j.unclear, initial)
	return j.history, nil
}

// jepsen converts a history, one entry after another.
type jepsen struct {
	workload      workload
	hasKeys       bool // the values are [key value]
	namesAccounts bool // see survey
	history       History
	names         clientNames
	unclear       []int               // see [History.resolveNothings]
	pending       map[int]pendingCall // of each process
	begun         map[string]int      // the current event of each function of the nemesis

	firstLockValue Text // the first name given as the :value of an :acquire; it may name the lock or its holder

	processes map[int]*process // those that have had a call
	crashed   []int            // those that have crashed, and have no successor yet

	clock  clock
	moved  movedEntries
	now    int64 // it grows with each line
	latest int64 // the highest time of a client so far

	lastResponse int64 // the highest time of a response so far
	overlapping  int   // the number of calls whose lines come while another one waits
	// late is the number of calls whose lines follow a response with a later time, and delay the
	// greatest such difference.
	late  int
	delay int64
}

type pendingCall struct {
	index int // of the operation
	f     Text
	key   Text // empty if the call names none
}

// add processes a call or a return.
func (j *jepsen) add(e jepsenEntry) error {
	time := int64(0)
	if e.time.notation != noTime {
		time = j.clock.convert(e.time)
	}
	j.now = max(j.now+1, time)
	j.moved.add(e, time, j.now)
	if !e.isClient() {
		j.addFault(e)
		return nil
	}
	op := Operation{Call: j.now, Output: Output{Outcome: Unknown}}
	if process, isNumber := e.process.(int64); !isNumber {
		op.ClientName = cmp.Or(e.name(), `""`)
		op.Client = j.names.placeholder(op.ClientName)
	} else if op.Client = int(process); process < 0 || process > math.MaxInt {
		return fmt.Errorf("invalid :process %d; if it injects faults, name it :nemesis", process)
	}
	call, waits := j.pending[op.Client]
	if e.f == "nil" && e.kind != ":invoke" {
		e.f = call.f
	}
	if pair := e.pair(); pair != nil && j.hasKeys && e.key == "" {
		e.key, e.value = ednText(pair[0]), pair[1]
	}
	if e.kind == ":invoke" && e.f == ":acquire" && e.isBareName() {
		if j.firstLockValue = cmp.Or(j.firstLockValue, ednText(e.value)); j.firstLockValue != ednText(e.value) {
			j.history.assumption = "all operations count as using one lock. If :value is the lock's name, write [name nil]"
		}
	}
	if err := j.follow(e, &op, time); err != nil {
		return err
	}
	switch {
	case e.kind == ":invoke" && waits:
		return fmt.Errorf("process %s begins an operation before its previous one has ended", shownName(e.name()))
	case e.kind == ":invoke":
		return j.call(op, e)
	case !slices.Contains([]Text{":ok", ":fail", ":info"}, e.kind):
		return fmt.Errorf("unknown :type %s, want :invoke, :ok, :fail or :info", shortened(e.kind))
	case !waits:
		return fmt.Errorf("process %s ends an operation that it has not begun; each needs a line with :type :invoke before its request is sent", shownName(e.name()))
	case e.f != call.f:
		return fmt.Errorf("the response is for a %s, but the request of process %s was a %s", e.f, shownName(e.name()), call.f)
	}
	delete(j.pending, op.Client)
	return j.answer(call, e)
}

func (j *jepsen) call(op Operation, e jepsenEntry) (err error) {
	if len(j.pending) > 0 {
		j.overlapping++
	}
	if op.Input, err = j.workload.call(e.f, e.value); err != nil {
		return err
	}
	op.Input.Key = cmp.Or(e.key, j.workload.object)
	j.pending[op.Client] = pendingCall{index: len(j.history.Operations), f: e.f, key: e.key}
	j.history.Operations = append(j.history.Operations, op)
	return j.validate(op)
}

func (j *jepsen) validate(op Operation) error {
	op.Client = 0 // it may be a placeholder
	return op.validate(j.history.Model)
}

func (j *jepsen) answer(call pendingCall, e jepsenEntry) error {
	op := &j.history.Operations[call.index]
	if op.Input.Kind == Get && call.key == "" && e.key != "" {
		op.Input.Key = e.key
	}
	if e.kind == ":info" {
		return nil // the outcome stays unknown
	}
	op.Return = j.now
	if e.kind == ":fail" {
		j.fail(op, e)
		return nil
	}
	op.Output.Outcome = OK
	if key := cmp.Or(e.key, op.Input.Key); key != op.Input.Key || (j.hasKeys && e.key == "" && op.Input.Kind == Get && (e.value != nil || call.key == "")) {
		return fmt.Errorf("the response is for key %s, but the request was for %s; with several keys, each :value is [key value]",
			shortened(cmp.Or(e.key, "nil")), shortened(op.Input.Key))
	}
	if list, _ := e.value.([]any); j.namesAccounts && e.f == ":read" && len(list) > 0 {
		return errors.New("a list of balances is for the accounts 0, 1 and so on, but these have names: return {account balance, ...}")
	}
	if err := j.workload.result(op, e.value); err != nil {
		return err
	}
	if op.Output.Found && slices.Contains(nothings, op.Output.Value) {
		j.unclear = append(j.unclear, call.index)
	}
	return j.validate(*op)
}

// The errors that are responses of the store. Maelstrom has a name and a code for each.
var (
	noKeyError   = errorPattern("key-does-not-exist|key-not-found|not-found", "20")
	noMatchError = errorPattern("precondition-failed", "22")
)

// errorPattern matches an error that begins with one of the names, or that has the code. A text
// that only begins with this number, such as "20 retries", does not have it.
func errorPattern(names, code string) *regexp.Regexp {
	return regexp.MustCompile(fmt.Sprintf(`^\W*(code\W*)?(%s)([^\w-]|$)|^\s*%[2]s\s*$|^\s*(\[|\W*code\W*)%[2]s([\s,\]}]|$)`, names, code))
}

func (e jepsenEntry) failsWith(pattern *regexp.Regexp) bool {
	if e.kind != ":fail" || e.failure == nil {
		return false
	}
	text, ok := e.failure.(string)
	if !ok {
		text = string(ednText(e.failure))
	}
	return pattern.MatchString(text)
}

func (e jepsenEntry) findsNoKey() bool { return e.failsWith(noKeyError) }

func (j *jepsen) fail(op *Operation, e jepsenEntry) {
	op.Output.Outcome = Failed
	switch kind := op.Input.Kind; {
	case j.history.Model != Values:
	case kind == Get && e.findsNoKey():
		op.Output.Outcome = OK
	case kind.canConflict() && e.findsNoKey():
		// A conflict would only say that the key had another value.
		read := *op
		read.Input, read.Output = Input{Kind: Get, Key: op.Input.Key}, Output{Outcome: OK}
		j.history.Operations = append(j.history.Operations, read)
	case kind.canConflict() && e.failsWith(noMatchError):
		op.Output.Outcome = Conflict
	}
}

// addFault records an action of the nemesis. Each appears twice, when it begins and
// when it is done. The effect of :start-partition lasts until :stop-partition.
func (j *jepsen) addFault(e jepsenEntry) {
	source := cmp.Or(e.name(), "nemesis")
	name := strings.TrimPrefix(string(e.f), ":")
	if i, ok := j.begun[name]; ok {
		delete(j.begun, name)
		j.history.Events[i].End = j.now
		if what, ok := strings.CutPrefix(name, "stop"); ok {
			j.end("start" + what)
		}
		return
	}
	text := name
	if e.value != nil {
		text += " " + string(ednText(e.value))
	}
	if len(text) > maxShownText {
		text = strings.ToValidUTF8(text[:maxShownText], "") + "..."
	}
	j.begun[name] = len(j.history.Events)
	j.history.Events = append(j.history.Events, Event{Source: source, Start: j.now, End: j.now, Text: text})
}

// end extends the last event with this name until now.
func (j *jepsen) end(name string) {
	for i, e := range slices.Backward(j.history.Events) {
		if first, _, _ := strings.Cut(e.Text, " "); first == name {
			j.history.Events[i].End = j.now
			return
		}
	}
}
