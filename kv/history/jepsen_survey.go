package history

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// survey finds out what kind of test a history is from. It sees all entries before the first is
// translated.
type survey struct {
	possible []workload // those that support all entries so far
	called   []Text     // the functions of these entries
	clock    clock
	// functions has the last :f of each process, which a response may leave out.
	functions map[Text]Text
	// operations is the highest number of operations that the entries can result in.
	operations int
	// hasSingle reports that a call has a value that is not [key value], so there is one object.
	hasSingle bool
	// hasBareRead reports the same of a :read, whose call needs no value. findsNoValue reports that a
	// :read has returned [key nil], so there are several objects nonetheless.
	hasBareRead, findsNoValue bool
	// written contains the key of each [key value] in calls other than :read. readByName contains the names that calls of
	// :read have in place of [key nil].
	written, readByName map[Text]bool
	// firstRead is the first result of a :read: if there is one object, and if there are several.
	firstRead [2]any
	// getsNil reports that a :get has returned a nothing other than "", or could do so after a :delete.
	getsNil bool
	// namesAccounts reports that a :transfer has an account that is not a number.
	namesAccounts bool
	// storesSteps reports that a :write has had a value that looks like the reads of a transaction.
	storesSteps bool
}

// isClient reports whether an entry belongs to a client. In Jepsen, clients have numbers. Other
// programs name them, so a name is that of a nemesis only if it says so, or does nothing that a
// client does.
func (e jepsenEntry) isClient() bool {
	if _, isNumber := e.process.(int64); isNumber {
		return true
	}
	if strings.Contains(strings.ToLower(e.name()), "nemesis") {
		return false
	}
	return e.kind == ":ok" || e.kind == ":fail" || e.hasSteps(stepFunctions...) ||
		slices.ContainsFunc(workloads, func(w workload) bool { return w.calls[e.f] != nil })
}

// name returns the name of the process.
func (e jepsenEntry) name() string {
	name, ok := e.process.(string)
	if !ok {
		name = strings.TrimPrefix(string(ednText(e.process)), ":")
	}
	return validName(name)
}

// pair returns the entry's value if it can be read as [key value], or else nil. The [old new] of a :cas and a
// transaction with two steps do not count.
func (e jepsenEntry) pair() []any {
	pair, _ := e.value.([]any)
	if len(pair) != 2 {
		return nil
	}
	_, listAsKey := pair[0].([]any)
	_, listAsValue := pair[1].([]any)
	if (e.f == ":cas" && !listAsValue) || (e.f == ":txn" && listAsKey) || areSteps(pair, stepFunctions...) {
		return nil
	}
	return pair
}

// hasSteps reports whether the value, with or without a key, consists of steps with these functions.
func (e jepsenEntry) hasSteps(functions ...string) bool {
	if pair := e.pair(); pair != nil {
		return areSteps(pair[1], functions...)
	}
	return areSteps(e.value, functions...)
}

// maxSurveyedKeys limits the memory of a survey. The first keys show how a file is written.
const maxSurveyedKeys = 1000

// isBareName reports whether the value is a single word, and the entry has no other key.
func (e jepsenEntry) isBareName() bool {
	switch e.value.(type) {
	case string, ednSymbol:
		return e.key == "" && !isNothing(e.value)
	}
	return false
}

func (s *survey) add(e jepsenEntry) error {
	switch {
	case e.process == nil:
		return errors.New("no :process, which is the number or name of the client")
	case e.time.whole > maxTime/2:
		return fmt.Errorf("invalid :time %d", e.time.whole)
	}
	if err := s.clock.observe(e.time); err != nil || !e.isClient() {
		return err
	}
	if process := ednText(e.process); e.kind == ":invoke" {
		s.functions[process] = e.f
	} else if e.f == "nil" {
		if e.f = s.functions[process]; e.f == "" {
			return nil // it has no call, which is reported later
		}
	}
	if err := s.narrow(e); err != nil {
		return err
	}
	values := [2]any{e.value, e.value}
	if pair := e.pair(); pair != nil && e.key == "" {
		values[1] = pair[1]
		if e.f != ":read" && len(s.written) < maxSurveyedKeys {
			s.written[ednText(pair[0])] = true
		}
		s.findsNoValue = s.findsNoValue || (e.f == ":read" && e.kind == ":ok" && pair[0] != nil && pair[1] == nil)
	} else if pair == nil && e.kind == ":invoke" && e.f == ":read" {
		s.hasBareRead = true
		if e.isBareName() && len(s.readByName) < maxSurveyedKeys {
			s.readByName[ednText(e.value)] = true
		}
	} else if pair == nil && e.kind == ":invoke" {
		s.hasSingle = true
	}
	for i, v := range values {
		if e.f == ":read" && e.kind == ":ok" && s.firstRead[i] == nil && !isNothing(v) {
			s.firstRead[i] = v
		}
	}
	if transfer, ok := values[1].(ednMap); ok && e.f == ":transfer" && transfer[":from"] != nil {
		_, err := strconv.Atoi(string(accountName(ednText(transfer[":from"]))))
		s.namesAccounts = s.namesAccounts || err != nil
	}
	s.getsNil = s.getsNil || e.f == ":delete" || (e.f == ":get" && (e.kind == ":ok" && isNothing(values[1]) && values[1] != "" || e.findsNoKey()))
	if e.kind == ":invoke" || e.findsNoKey() {
		s.operations++
	}
	return nil
}

// narrow keeps the workloads that support the entry.
func (s *survey) narrow(e jepsenEntry) error {
	readsSteps := e.hasSteps("read")
	s.storesSteps = s.storesSteps || (readsSteps && e.f == ":write")
	s.possible = slices.DeleteFunc(s.possible, func(w workload) bool {
		if w.model == Transactions { // each test has its own names for transactions
			return e.kind == ":invoke" && e.f != ":txn" && !e.hasSteps(stepFunctions...)
		}
		return w.calls[e.f] == nil || (readsSteps && e.f == ":read" && !s.storesSteps)
	})
	if len(s.possible) == 0 {
		return s.unsupported(e)
	}
	if len(s.called) < maxNamedFunctions && !slices.Contains(s.called, e.f) {
		s.called = append(s.called, e.f)
	}
	return nil
}

// maxNamedFunctions limits the length of an error.
const maxNamedFunctions = 5

// unsupported explains why no workload supports both the entry and those before it.
func (s *survey) unsupported(e jepsenEntry) error {
	switch {
	case e.f == "nil":
		return fmt.Errorf("no function :f; %s", supported())
	case slices.Contains(s.called, e.f) || e.f != ":txn" && e.hasSteps(stepFunctions...):
		return errors.New("transactions cannot be checked together with other operations; give every call its steps, such as [[:r key nil]]")
	case slices.ContainsFunc(workloads, func(w workload) bool { return w.calls[e.f] != nil }):
		var earlier []string
		for _, f := range s.called {
			earlier = append(earlier, shortened(f))
		}
		return fmt.Errorf("the function :f %s does not fit the %s of earlier lines; %s", e.f, strings.Join(earlier, " and "), supported())
	}
	err := fmt.Errorf("unsupported function :f %s; %s", shortened(e.f), supported())
	if _, isNumber := e.process.(int64); !isNumber {
		err = fmt.Errorf("%w; if the process injects faults, name it :nemesis", err)
	}
	return err
}

// hasKeys reports whether the values are [key value].
func (s *survey) hasKeys() bool {
	return !s.hasSingle && (!s.hasBareRead || s.findsNoValue || s.readsByName())
}

// readsByName reports whether the call of a :read has only the key, instead of [key nil].
func (s *survey) readsByName() bool {
	for key := range s.readByName {
		if s.written[key] {
			return true
		}
	}
	return false
}

// workload returns the first workload that supports all operations. It prefers transactions, because the other workloads
// would mistake a list of steps for a plain value.
func (s *survey) workload() workload {
	if i := slices.IndexFunc(s.possible, func(w workload) bool { return w.model == Transactions }); i >= 0 {
		return s.possible[i]
	}
	read := s.firstRead[1]
	if !s.hasKeys() {
		read = s.firstRead[0]
	}
	i := slices.IndexFunc(s.possible, func(w workload) bool { return w.reads == nil || read == nil || w.reads(read) })
	w := s.possible[max(i, 0)]
	if s.getsNil {
		w.initial = nil
	}
	return w
}
