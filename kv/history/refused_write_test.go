package history

import (
	"strings"
	"testing"
	"time"
)

func TestExplanationNamesRefusedWriteThatWasRead(t *testing.T) {
	op := func(kind Kind, from, value Text, outcome Outcome) Operation {
		return Operation{Input: Input{Kind: kind, Key: "a", From: from, Value: value}, Output: Output{Outcome: outcome}}
	}
	read := func(value Text) Operation {
		return Operation{Input: Input{Kind: Get, Key: "a"}, Output: Output{Outcome: OK, Found: true, Value: value}}
	}
	const named = `client 1 wrote "2", but its outcome was recorded as `
	first, failed := op(Put, "", "1", OK), op(Put, "", "2", Failed)
	for name, c := range map[string]struct {
		operations []Operation
		want       string
	}{
		"read":                  {[]Operation{first, failed, read("2")}, named + "failed"},
		"compared":              {[]Operation{first, failed, op(CompareAndSet, "2", "3", OK)}, named + "failed"},
		"read after a conflict": {[]Operation{first, failed, op(CompareAndSet, "1", "3", Conflict), read("2")}, named + "failed"},
		"written again later":   {[]Operation{first, failed, read("2"), op(Put, "", "2", OK)}, named + "failed"},
		"answered as conflict":  {[]Operation{first, op(Create, "", "2", Conflict), read("2")}, named + "conflict"},
		"sent after the read":   {[]Operation{first, read("2"), failed}, ""},
		"initial value":         {[]Operation{op(CompareAndSet, "1", "2", Conflict), read("2")}, ""},
		"another value":         {[]Operation{first, failed, read("3")}, ""},
		"stale read of a retry": {[]Operation{failed, op(Put, "", "2", OK), first, read("2")}, ""},
	} {
		for i := range c.operations {
			c.operations[i].Client, c.operations[i].Call, c.operations[i].Return = i, int64(2*i+1), int64(2*i+2)
		}
		found, ok := Check(t.Context(), History{Model: Values, Operations: c.operations}, 0).Contradiction(time.Minute)
		if text := found.Describe(nil); !ok || !strings.Contains(text, c.want) || c.want == "" && strings.Contains(text, "recorded as") {
			t.Errorf("%s: want %q:%s", name, c.want, text)
		}
	}
}
