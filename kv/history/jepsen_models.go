package history

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// workload translates the operations of one kind of Jepsen test.
type workload struct {
	model   Model
	initial *Text
	object  Text // the key if there is a single object
	// calls translates the value of a call, for each function :f.
	calls map[Text]func(value any) (Input, error)
	// result adds the value that a successful operation returned.
	result func(op *Operation, value any) error
	// reads reports whether a value can be the result of :read. It distinguishes tests with
	// the same functions.
	reads func(value any) bool
}

var workloads = []workload{
	{
		model: Values, object: "register", result: readValue, reads: func(v any) bool { _, ok := v.(ednMap); return !ok },
		calls: map[Text]func(any) (Input, error){":read": kindOf(Get), ":write": callWrite, ":cas": callCAS, ":delete": kindOf(Delete)},
	}, {
		model: Bank, object: "accounts", result: readBalances,
		calls: map[Text]func(any) (Input, error){":read": kindOf(Transaction), ":transfer": callTransfer},
	}, {
		model: Sets, object: "set", result: readElements, reads: func(v any) bool { _, ok := v.(int64); return !ok },
		calls: map[Text]func(any) (Input, error){":read": kindOf(Get), ":add": callAdd},
	}, {
		model: Counters, object: "counter", result: readSum,
		calls: map[Text]func(any) (Input, error){":read": kindOf(Get), ":add": callAdd},
	}, {
		model: Locks, object: "lock", result: readToken,
		calls: map[Text]func(any) (Input, error){":acquire": kindOf(Acquire), ":release": kindOf(Release)},
	}, {
		model: Values, initial: new(Text), object: "text", result: readText,
		calls: map[Text]func(any) (Input, error){":get": kindOf(Get), ":put": callText(Put), ":append": callText(AppendValue), ":delete": kindOf(Delete)},
	}, {
		model: Transactions, object: "database", result: readResults,
		calls: map[Text]func(any) (Input, error){":txn": callTransaction},
	},
}

// call translates the value of a call of a function that the workload supports.
func (w workload) call(f Text, value any) (Input, error) {
	if w.model == Transactions {
		return callTransaction(value) // under any name
	}
	return w.calls[f](value)
}

func supported() string {
	var tests []string
	for _, w := range workloads {
		functions := slices.Sorted(maps.Keys(w.calls))
		tests = append(tests, strings.Trim(fmt.Sprint(functions), "[]"))
	}
	return "these can be checked together: " + strings.Join(tests, "; ")
}

func kindOf(kind Kind) func(any) (Input, error) {
	return func(any) (Input, error) { return Input{Kind: kind}, nil }
}

func callWrite(v any) (Input, error) {
	if v == nil {
		return Input{}, errors.New("a :write of nil, which means that there is no value")
	}
	return Input{Kind: Put, Value: ednText(v)}, nil
}

func callCAS(v any) (Input, error) {
	pair, ok := v.([]any)
	if !ok || len(pair) != 2 || pair[1] == nil {
		return Input{}, errors.New("a :cas needs the value [old new]")
	}
	if pair[0] == nil {
		return Input{Kind: Create, Value: ednText(pair[1])}, nil
	}
	return Input{Kind: CompareAndSet, From: ednText(pair[0]), Value: ednText(pair[1])}, nil
}

func callAdd(v any) (Input, error) { return Input{Kind: Add, Value: ednText(v)}, nil }

func callText(kind Kind) func(any) (Input, error) {
	return func(v any) (Input, error) {
		if _, ok := v.(string); v == nil || (!ok && kind == AppendValue) {
			return Input{}, fmt.Errorf("a text is needed, not %s", ednText(v))
		}
		return Input{Kind: kind, Value: plainText(v)}, nil
	}
}

// plainText returns a string without quotes, and any other value in EDN.
func plainText(v any) Text {
	if text, ok := v.(string); ok {
		return Text(text)
	}
	return ednText(v)
}

// stepFunction returns the function of a step of a transaction: a keyword, or a string in JSON.
func stepFunction(v any) string {
	f := strings.TrimPrefix(string(plainText(v)), ":")
	return cmp.Or(map[string]string{"r": "read", "w": "write"}[f], f)
}

var stepFunctions = []string{"read", "write", "append"}

// areSteps reports whether a value is a list of steps such as [:r key nil], each with one of these functions.
func areSteps(v any, functions ...string) bool {
	steps, _ := v.([]any)
	return len(steps) > 0 && !slices.ContainsFunc(steps, func(s any) bool {
		step, _ := s.([]any)
		return len(step) < 2 || len(step) > 3 || !slices.Contains(functions, stepFunction(step[0])) || len(step) == 2 && stepFunction(step[0]) != "read"
	})
}

// callTransfer translates {:from 1, :to 2, :amount 5}.
func callTransfer(v any) (Input, error) {
	m, _ := v.(ednMap)
	amount, ok := m[":amount"].(int64)
	if !ok || m[":from"] == nil || m[":to"] == nil {
		return Input{}, errors.New("a :transfer needs the value {:from account, :to account, :amount number}")
	}
	return Input{Kind: Transaction, Steps: ListOf(
		[]any{"add", accountName(ednText(m[":from"])), fmt.Sprint(-amount)},
		[]any{"add", accountName(ednText(m[":to"])), fmt.Sprint(amount)},
	)}, nil
}

// accountName returns the same name for :rent and "rent", and for 1 and "1". A transfer has an
// account as a value and a read as the key of a map, and JSON does not keep the type of a key.
func accountName(edn Text) Text { return Text(strings.TrimPrefix(string(edn.unwrapped()), ":")) }

// callTransaction translates steps such as [:r 1 nil], [:w 1 5] and [:append 1 5].
func callTransaction(v any) (Input, error) {
	operations, ok := v.([]any)
	if !ok {
		return Input{}, errSteps
	}
	var steps []any
	for _, o := range operations {
		step, _ := o.([]any)
		if len(step) != 3 && (len(step) != 2 || stepFunction(step[0]) != "read") {
			return Input{}, errSteps
		}
		switch f := stepFunction(step[0]); {
		case f == "read":
			steps = append(steps, []any{f, ednText(step[1])})
		case f != "write" && f != "append":
			return Input{}, fmt.Errorf("unsupported step %s in a :txn, want :r, :w or :append", f)
		case f == "write" && step[2] == nil:
			return Input{}, errors.New("a :w of nil, which means that there is no value")
		default:
			steps = append(steps, []any{f, ednText(step[1]), ednText(step[2])})
		}
	}
	return Input{Kind: Transaction, Steps: ListOf(steps...)}, nil
}

var errSteps = errors.New("a :txn needs steps such as [:r key nil] and [:w key value]")

func readValue(op *Operation, v any) error {
	switch {
	case v == nil:
	case op.Input.Kind == Get:
		op.Output.Found, op.Output.Value = true, ednText(v)
	case op.Input.Kind.canConflict() && v == false:
		return errors.New("a :cas returned false; if it had no effect, its :type is :fail")
	case op.Input.Kind == Put && ednText(v) != op.Input.Value:
		// The registers of jepsen.etcd return [version value].
		return fmt.Errorf("a :write of %s returned %s; registers with versions are not supported, use Jepsen's own checker",
			op.Input.Value, ednText(v))
	}
	return nil
}

// isNothing reports whether a value is nil, or one of the [nothings].
func isNothing(v any) bool {
	switch v := v.(type) {
	case int64:
		return false
	case []any:
		return len(v) == 0
	case ednSet:
		return len(v) == 0
	}
	return v == nil || slices.Contains(nothings, ednText(v))
}

func readSum(op *Operation, v any) error {
	if isNothing(v) {
		return nil
	}
	return readValue(op, v)
}

func readText(op *Operation, v any) error {
	if op.Input.Kind == Get && v != nil {
		op.Output.Found, op.Output.Value = true, plainText(v)
	}
	return nil
}

func readElements(op *Operation, v any) error {
	if op.Input.Kind != Get || isNothing(v) {
		return nil
	}
	elements, ok := v.([]any)
	if set, isSet := v.(ednSet); isSet {
		elements, ok = set, true
	}
	if !ok {
		return fmt.Errorf("a :read of a set returned %s", ednText(v))
	}
	op.Output.Values = ListOf(ednTexts(elements)...)
	return nil
}

func ednTexts(elements []any) []any {
	all := make([]any, len(elements))
	for i, e := range elements {
		all[i] = ednText(e)
	}
	return all
}

// readBalances translates {account balance, ...} or the balances of the accounts 0, 1, ...
func readBalances(op *Operation, v any) error {
	if op.Input.Steps != "" {
		op.Output.Values = ListOf(nil, nil) // a transfer
		return nil
	}
	balances, ok := v.(ednMap)
	if list, isList := v.([]any); isList {
		balances, ok = ednMap{}, true
		for account, balance := range list {
			balances[ednText(int64(account))] = balance
		}
	}
	if !ok && !isNothing(v) {
		return fmt.Errorf("a :read of accounts returned %s", ednText(v))
	}
	var steps, results []any
	isRead := map[Text]bool{}
	for _, account := range slices.Sorted(maps.Keys(balances)) {
		name := accountName(account)
		if isRead[name] {
			return fmt.Errorf("a :read returned the account %s twice; give the accounts different names", name.quoted())
		}
		isRead[name] = true
		if isNothing(balances[account]) {
			balances[account] = int64(0)
		}
		steps, results = append(steps, []any{"read", name}), append(results, ednText(balances[account]))
	}
	op.Input.Steps, op.Output.Values = ListOf(steps...), ListOf(results...)
	return nil
}

// readAllAccounts adds to each read of a bank the accounts that only other operations have, with
// the balance 0. Otherwise a store could lose an account unnoticed.
func readAllAccounts(operations []Operation) {
	accounts := map[Text]map[Text]bool{} // of each bank
	var reads []*Operation
	for i := range operations {
		op := &operations[i]
		if op.Output.Outcome != OK {
			continue
		}
		if accounts[op.Input.Key] == nil {
			accounts[op.Input.Key] = map[Text]bool{}
		}
		isRead := true
		for _, step := range op.Input.Steps.elements() {
			function, account := partsOf(step)
			accounts[op.Input.Key][account], isRead = true, function == "read"
		}
		if isRead {
			reads = append(reads, op)
		}
	}
	for _, op := range reads {
		steps, results := op.Input.Steps.elements(), op.Output.Values.elements()
		missing := maps.Clone(accounts[op.Input.Key])
		for _, step := range steps {
			_, account := partsOf(step)
			delete(missing, account)
		}
		for _, account := range slices.Sorted(maps.Keys(missing)) {
			steps, results = append(steps, []any{"read", account}), append(results, Text("0"))
		}
		op.Input.Steps, op.Output.Values = ListOf(steps...), ListOf(results...)
	}
}

// readToken translates a fencing token, or a map that contains it as :fence.
func readToken(op *Operation, v any) error {
	if m, ok := v.(ednMap); ok {
		v = m[":fence"]
	}
	if token, ok := v.(int64); ok && token > 0 && op.Input.Kind == Acquire {
		op.Output.Revision = uint64(token)
	}
	return nil
}

func readResults(op *Operation, v any) error {
	if isNothing(v) {
		op.Output.Values = withAllResults(op.Input.Steps, "")
		if op.Output.Values == "" && op.Input.Steps != "[]" {
			return errors.New("the response to a :txn lacks the results of its reads")
		}
		return nil
	}
	if done, err := callTransaction(v); err != nil {
		return err
	} else if done.Steps != op.Input.Steps {
		return fmt.Errorf("the response has the steps %s, but the request had %s", done.Steps.short(), op.Input.Steps.short())
	}
	var results []any
	for _, s := range v.([]any) {
		var result any
		if step := s.([]any); stepFunction(step[0]) == "read" && len(step) == 3 {
			switch value := step[2].(type) {
			case nil:
			case []any:
				result = ednTexts(value)
			default:
				result = ednText(value)
			}
		}
		results = append(results, result)
	}
	op.Output.Values = ListOf(results...)
	return nil
}
