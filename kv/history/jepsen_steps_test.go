package history

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// Jepsen's tests use any :f for a transaction, so the reader must recognize a transaction by its steps.
func TestTransactionsUnderAnyName(t *testing.T) {
	op := func(f, call, response string) string {
		return fmt.Sprintf("0 :invoke %s %s\n0 :ok %s %s\n", f, call, f, response)
	}
	write := func(f, value string) string { return op(f, value, value) }
	writes := write(":write", "[[:w 1 1]]") + write(":write", "[[:w 2 1]]")
	for name, c := range map[string]struct{ file, want string }{
		"two reads":          {writes + op(":read", "[[:r 1 nil] [:r 2 nil]]", "[[:r 1 1] [:r 2 1]]"), `^transactions linearizable`},
		"a stale read":       {writes + op(":read", "[[:r 1 nil] [:r 2 nil]]", "[[:r 1 1] [:r 2 nil]]"), `^transactions not linearizable`},
		"two writes":         {write(":write", "[[:w 1 1] [:w 2 2]]") + op(":read", "[[:r 2 nil]]", "[[:r 2 2]]"), `^transactions linearizable`},
		"beside :txn":        {writes + op(":txn", "[[:r 1 nil]]", "[[:r 1 1]]"), `^transactions linearizable`},
		"other names":        {write(":append", "[[:append 1 1]]") + op(":final-read", "[[:r 1 nil]]", "[[:r 1 [1]]]"), `^transactions linearizable`},
		"a named process":    {writes + ":final :invoke :check [[:r 1 nil]]\n:final :ok :check [[:r 1 1]]\n", `^transactions linearizable`},
		"several databases":  {write(":write", "[:a [[:w 1 1]]]") + op(":read", "[:b [[:r 1 nil]]]", "[:b [[:r 1 nil]]]") + op(":read", "[:a [[:r 1 nil]]]", "[:a [[:r 1 1]]]"), `^transactions linearizable`},
		"steps as a value":   {write(":write", "[[:r 1 1]]") + op(":read", "nil", "[[:r 1 1]]"), `^values linearizable`},
		"call without steps": {writes + op(":read", "nil", "[[:r 1 1]]"), `line 6: .*give every call its steps`},
		"plain write":        {op(":read", "[[:r 1 nil]]", "[[:r 1 nil]]") + write(":write", "5"), `line 3: .*does not fit the :read of earlier lines`},
		"after a register":   {write(":write", "5") + write(":cas", "[5 6]") + write(":txn", "[[:w 1 1]]"), `line 5: .*the function :f :txn does not fit the :write and :cas of earlier lines`},
		"unknown function":   {writes + write(":enqueue", "5"), `line 5: .*unsupported function :f :enqueue`},
	} {
		h, err := ReadJepsen(strings.NewReader(c.file))
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(h.Model, " ", Check(t.Context(), h, 0))
		}
		if !regexp.MustCompile(c.want).MatchString(got) {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}
