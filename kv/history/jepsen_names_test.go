package history

import (
	"fmt"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"
)

// A name in an unusual place must not make a legal history look like an unexplained violation.
func TestNamesOutsideOfPairs(t *testing.T) {
	writes := []string{`0 :invoke :write [:a 1]`, `0 :ok :write [:a 1]`, `0 :invoke :write [:b 2]`, `0 :ok :write [:b 2]`, `1 :invoke :read :a`}
	transfer := func(from, to string) []string {
		value := fmt.Sprintf(":transfer {:from %s, :to %s, :amount 1}", from, to)
		return []string{`0 :invoke :read nil`, `0 :ok :read [5 5]`, `0 :invoke ` + value, `0 :ok ` + value, `0 :invoke :read nil`, `0 :ok :read [4 6]`}
	}
	acquire := func(first, second string) []string {
		return []string{`0 :invoke :acquire ` + first, `0 :ok :acquire ` + first, `1 :invoke :acquire ` + second, `1 :ok :acquire ` + second}
	}
	for _, c := range []struct {
		lines []string
		want  string
	}{
		{append(writes, `1 :ok :read [:a 1]`), `^linearizable`},
		{append(writes, `1 :ok :read [:a 2]`), `^not linearizable`},
		{append(writes, `1 :ok :read 1`), `each :value is \[key value\]`},
		{transfer(":rent", ":food"), `return \{account balance`},
		{transfer("0", "1"), `^linearizable`},
		{acquire(":a", ":b"), `^not linearizable.*write \[name nil\]`},
		{acquire(":a", ":a"), `^not linearizable[^[]*$`},
		{acquire("[:a nil]", "[:b nil]"), `^linearizable`},
	} {
		file := strings.Join(c.lines, "\n") + "\n"
		h, err := ReadJepsen(strings.NewReader(file))
		if again, _ := ReadJepsen(strings.NewReader(file)); !reflect.DeepEqual(h, again) {
			t.Errorf("two readings differ:\n%s", file)
		}
		got := fmt.Sprint(err)
		if err == nil {
			verdict := Check(t.Context(), h, 0)
			contradiction, _ := verdict.Contradiction(time.Minute)
			got = verdict.String() + " " + contradiction.Reason
		}
		if !regexp.MustCompile(c.want).MatchString(got) {
			t.Errorf("%s%s, want %s", file, got, c.want)
		}
	}
}
