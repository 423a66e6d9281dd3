package torture

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"balsa/kv/history"
)

// read and set return operations of a client that has no other operation at the same
// time.
func read(call, end int64, value history.Text) history.Operation {
	return history.Operation{
		Call: call, Return: end, Input: history.Input{Kind: history.Get},
		Output: history.Output{Outcome: history.OK, Found: value != "", Value: value},
	}
}

func set(call, end int64, value history.Text, outcome history.Outcome) history.Operation {
	return history.Operation{
		Call: call, Return: end, Input: history.Input{Kind: history.CompareAndSet, Value: value},
		Output: history.Output{Outcome: outcome},
	}
}

// of returns operations on a key.
func of(key history.Text, operations ...history.Operation) []history.Operation {
	for i := range operations {
		operations[i].Input.Key = key
	}
	return operations
}

// list returns the operations of a client that reads several keys at once.
func list(values ...history.Text) []history.Operation {
	var reads []history.Operation
	for _, value := range values {
		reads = append(reads, read(1, 2, value))
	}
	return reads
}

func TestFinalValueChecks(t *testing.T) {
	const ok, conflict, unknown = history.OK, history.Conflict, history.Unknown
	for name, c := range map[string]struct {
		check      func([]history.Operation, history.Text) []string
		operations []history.Operation
		last       history.Text
		want       string // part of the violation; empty if there is none
	}{
		"a sum": {checkCounter, []history.Operation{
			set(1, 2, "1 #1", ok), set(3, 4, "2 #2", conflict), read(5, 6, "1 #1"), set(7, 8, "2 #2", ok),
		}, "2 #2", ""},
		"an unknown increment may count": {checkCounter, []history.Operation{set(1, 2, "1 #1", ok), set(3, 0, "2 #2", unknown)}, "2 #2", ""},
		"or not":                         {checkCounter, []history.Operation{set(1, 2, "1 #1", ok), set(3, 0, "2 #2", unknown)}, "1 #1", ""},
		"a lost increment":               {checkCounter, []history.Operation{set(1, 2, "1 #1", ok), set(1, 2, "1 #2", ok)}, "1 #2", "2 increments were acknowledged"},
		"one too many":                   {checkCounter, []history.Operation{set(1, 2, "1 #1", conflict), set(3, 4, "2 #1", ok)}, "2 #1", "but the sum is 2"},
		"a sum that shrinks":             {checkCounter, []history.Operation{set(1, 2, "1 #1", ok), read(3, 4, "")}, "1 #1", "reached size 0"},
		"no number":                      {checkCounter, []history.Operation{read(1, 2, "?")}, "?", "is not a number"},

		"a lock is not a number":                   {checkLocks, slices.Concat(of("x/lock", read(1, 2, "a")), of("x", set(1, 2, "1 #1", ok))), "1 #1", ""},
		"a write by the previous holder of a lock": {checkLocks, of("x", set(1, 2, "1 #1", ok), set(3, 4, "2 #2", ok), set(5, 6, "1 #3", ok)), "1 #3", "3 increments were acknowledged"},

		"a list": {checkList, []history.Operation{
			set(1, 2, "a", ok), set(3, 4, "b", conflict), set(5, 6, "a b", ok), read(6, 7, "a"), read(8, 9, "a b"), set(10, 0, "a b c", unknown),
		}, "a b", ""},
		"an element that was rejected once": {checkList, []history.Operation{set(1, 2, "a", conflict), set(3, 4, "a", ok)}, "a", ""},
		"a lost element":                    {checkList, []history.Operation{set(1, 2, "a", ok), set(3, 4, "b", ok)}, "b", "element a was acknowledged"},
		"an element twice":                  {checkList, []history.Operation{set(1, 2, "a", conflict), set(3, 4, "a a", ok)}, "a a", "a is in the list twice"},
		"a rejected element":                {checkList, []history.Operation{set(1, 2, "a", conflict)}, "a", "although the cluster rejected it"},
		"an element from nowhere":           {checkList, []history.Operation{set(1, 2, "a", ok)}, "a b", "element b is in the list, but no client wrote it"},
		"a read of another list":            {checkList, []history.Operation{set(1, 2, "a", ok), set(3, 4, "a bc", ok), read(1, 9, "a b")}, "a bc", "is not a prefix"},
		"an order that contradicts time":    {checkList, []history.Operation{set(1, 2, "b a", ok), set(3, 4, "b", ok)}, "b a", "reached size 1"},
		"a read of the past":                {checkList, []history.Operation{set(1, 2, "a", ok), read(3, 4, "")}, "a", "reached size 0"},

		"transfers":                       {checkTransfers, slices.Concat(list("", "", "", "", ""), list("3 #1", "", "-5 #2", "2 #1", "")), "", ""},
		"a transfer that is done in part": {checkTransfers, slices.Concat(list("", "", "", "", ""), list("3 #1", "", "-5 #2", "", "")), "", "have the sum -2"},
	} {
		t.Run(name, func(t *testing.T) {
			wrong := strings.Join(c.check(c.operations, c.last), "; ")
			if (wrong == "") != (c.want == "") || !strings.Contains(wrong, c.want) {
				t.Errorf("%q, want %q", wrong, c.want)
			}
		})
	}
}

// The report has a limited number of violations. The many consequences of one lost list must not
// displace the other findings.
func TestLostListLeavesRoomForVerdict(t *testing.T) {
	k := &key{
		name: "a", workload: workload{name: "lists", check: checkList}, recorder: history.NewRecorder(),
		last: history.Output{Outcome: history.OK}, wrong: []string{"a watch has missed a change"},
	}
	get := history.Input{Kind: history.Get, Key: k.name}
	var elements []string
	for i := range 2 * maxFindings {
		elements = append(elements, strconv.Itoa(i))
		value := history.Text(strings.Join(elements, " "))
		k.recorder.Begin(0, 0, history.Input{Kind: history.Put, Key: k.name, Value: value}).End(history.Output{Outcome: history.OK})
		k.recorder.Begin(0, 0, get).End(history.Output{Outcome: history.OK, Found: true, Value: value})
	}
	k.recorder.Begin(0, 0, get).End(k.last)

	c := startChecker(Config{}, history.Values)
	c.keys <- k
	report := c.stop(nil).String()
	for _, want := range []string{"not a prefix", "was acknowledged, but is missing", "not linearizable", k.wrong[0]} {
		if !strings.Contains(report, want) {
			t.Errorf("the report lacks %q:\n%s", want, report)
		}
	}
}
