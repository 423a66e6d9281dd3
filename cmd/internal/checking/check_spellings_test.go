package checking

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// jepsen returns a history of requests that follow each other. Each is "function call -> response",
// and "-" leaves out a value.
func jepsen(requests ...string) string {
	var b strings.Builder
	for _, request := range requests {
		f, rest, _ := strings.Cut(request, " ")
		call, response, answered := strings.Cut(rest, " -> ")
		if !answered {
			response = call
		}
		fmt.Fprintf(&b, "{:process 0 :type :invoke :f :%s :value %s}\n{:process 0 :type :ok :f :%[1]s :value %[3]s}\n", f, call, response)
	}
	return strings.ReplaceAll(b.String(), " :value -}", "}")
}

// own is the same for balsa's format. Each request is "kind more input -> output", on the key k.
func own(model string, requests ...string) string {
	file := fmt.Sprintf(`{"format":"balsa-history","version":3,"model":%q}`, model)
	for i, request := range requests {
		input, output, _ := strings.Cut(request, " -> ")
		kind, input, _ := strings.Cut(input, " ")
		if !strings.Contains(output, "outcome") {
			output += `,"outcome":"ok"`
		}
		line := fmt.Sprintf(`{"op":{"client":1,"call":%d,"return":%d,"input":{%s,"kind":%q,"key":"k"},"output":{%s}}}`, 2*i+1, 2*i+2, input, kind, output)
		file += "\n" + strings.ReplaceAll(line, "{,", "{")
	}
	return file
}

func wantResult(t *testing.T, file string, code int, text string, flags ...string) {
	t.Helper()
	got, shown := runCheck(t.Context(), outputText, strings.NewReader(file), io.Discard, append(flags, "-")...)
	if got != code || !regexp.MustCompile("(?s)"+text).MatchString(shown) {
		t.Errorf("exit code %d, want %d and %s:\n%s\n%s", got, code, text, file, shown)
	}
}

// Each file reads nothing, writes, and reads the write. If the last read finds nothing, too, the
// write is lost.
func TestNothingHasManySpellings(t *testing.T) {
	try := func(file func(...string) string, nothing, read, write, written string) {
		t.Helper()
		empty := strings.ReplaceAll(read, "@", nothing)
		wantResult(t, file(empty, write, strings.ReplaceAll(read, "@", written)), 0, "")
		wantResult(t, file(empty, write, empty), 1, "cannot be explained")
	}
	for _, nothing := range []string{"nil", "[]", "()", "#{}", "{}", `""`, "null", "None", ":not-found"} {
		try(jepsen, nothing, "read nil -> @", "write 5", "5")
		try(jepsen, nothing, "read [1 nil] -> [1 @]", "write [1 5]", "5")
		try(jepsen, nothing, "read - -> @", "add 5 -> -", "#{5}")
		try(jepsen, nothing, "read nil -> @", "add 5", "5")
		try(jepsen, nothing, "get nil -> @", `put "a"`, `"a"`)
		try(jepsen, nothing, "read nil -> @", "cas ["+nothing+" 5]", "5")
		try(jepsen, nothing, "txn [[:r 1 nil]] -> [[:r 1 @]]", "txn [[:w 1 5]]", "5")
		try(jepsen, nothing, "txn [[:r 1]] -> [[:r 1 @]]", "txn [[:append 1 5]] -> -", "[5]")
		wantResult(t, jepsen("read nil -> nil", "write 5", "delete nil", "read nil -> "+nothing), 0, "")
		wantResult(t, jepsen(`append "a"`, "delete nil", "get nil -> "+nothing), 0, "")
		wantResult(t, jepsen("read nil -> "+nothing, "transfer {:from 0 :to 1 :amount 5}", "read nil -> {0 -5, 1 5}"), 0, "")
		wantResult(t, jepsen("read nil -> {0 5, 1 "+nothing+"}", "transfer {:from 0 :to 1 :amount 5}", "read nil -> {0 "+nothing+", 1 5}"), 0, "")
	}
	model := func(name string) func(...string) string {
		return func(requests ...string) string { return own(name, requests...) }
	}
	for _, nothing := range []string{"null", "[]", "{}", `""`} {
		try(model("values"), nothing, `get -> "value":@`, `put "value":5`, "5")
		try(model("transactions"), nothing, `txn "steps":[["read","x"]] -> "values":[@]`, `txn "steps":[["append","x",5]]`, "[5]")
		try(model("transactions"), nothing, `txn "steps":[["write","y",1],["read","x",null]] -> "values":[@]`, `txn "steps":[["write","x",5]]`, "5")
	}
	for _, nothing := range []string{`"found":false`, `"value":null`, `"values":null`, `"values":[]`} {
		try(model("counters"), nothing, `get -> @`, `add "value":5`, `"value":5`)
		try(model("sets"), nothing, `get -> @`, `add "value":5`, `"values":[5]`)
		try(model("lists"), nothing, `get -> @`, `append "value":5`, `"values":[5]`)
		try(model("values"), nothing, `get -> @`, `compare-and-set "value":5`, `"value":5`)
	}
	try(model("bank"), "null", `txn "steps":[["read","x"]] -> "values":[@]`, `txn "steps":[["add","x",5]]`, "5")
}

func TestEmptyValueIsNotNothing(t *testing.T) {
	for _, value := range []string{"[]", `""`, ":none", "[1 2]"} {
		wantResult(t, jepsen("read nil -> nil", "write "+value, "read nil -> "+value), 0, "")
		wantResult(t, jepsen("write "+value, "read nil -> nil"), 1, "")
		wantResult(t, jepsen("write "+value, "delete nil", "read nil -> "+value), 1, "")
		wantResult(t, jepsen("txn [[:w 1 "+value+"]]", "txn [[:r 1 "+value+"]]"), 0, "")
		wantResult(t, jepsen("txn [[:w 1 "+value+"]]", "txn [[:r 1 nil]]"), 1, "")
		wantResult(t, jepsen("read nil -> "+value, "write 5", "read nil -> 5"), 0, "", "--initial", value)
	}
	wantResult(t, jepsen(`txn [[:r 1 ""]]`, "txn [[:w 1 5]]", "txn [[:r 1 5]]"), 0, "", "--initial", `""`)
	wantResult(t, jepsen("read nil -> []", "write 5", "delete nil", "read nil -> nil"), 0, "", "--initial", "[]")
	wantResult(t, own("values", `put "value":[] -> "outcome":"failed"`, `get -> "value":[]`, `put "value":1`, `get -> "value":1`), 0, "")
	// In balsa's format, the empty string needs "found".
	wantResult(t, own("values", `put "value":""`, `get -> "found":true,"value":""`), 0, "")
	wantResult(t, own("values", `put "value":""`, `get -> "value":""`), 1, "")
	wantResult(t, own("values", `put "value":""`, "delete", `get -> "value":""`), 0, "")
	wantResult(t, own("values", `get -> "found":true,"value":""`, `put "value":1`, `get -> "value":1`), 1, "No operation had written")
	wantResult(t, own("values", `compare-and-set "from":"","value":1 -> "outcome":"conflict"`, `put "value":1`, `get -> "value":1`), 0, "")
}

func TestDifferentTypesAreNamed(t *testing.T) {
	// Nothing follows the reason, in particular no advice to use --initial.
	const differ = `the types differ: the %s was written as %s, but this operation has %s\.[^\n]*\nError`
	want := func(file, what, written, seen string) {
		t.Helper()
		wantResult(t, file, 1, fmt.Sprintf(differ, what, regexp.QuoteMeta(written), regexp.QuoteMeta(seen)))
	}
	for _, pair := range [][2]string{{"1", `"1"`}, {"true", `"true"`}, {":a", `"a"`}, {"1", "1.0"}} {
		for _, types := range [][2]string{pair, {pair[1], pair[0]}} {
			a, b := types[0], types[1]
			want(jepsen("write "+a, "read nil -> "+b), "value", a, b)
			want(jepsen("write "+a, "cas ["+b+" 7]"), "value", a, b)
			want(jepsen("write 7", "cas [7 "+a+"]", "read nil -> "+b), "value", a, b)
			want(jepsen("txn [[:w 5 "+a+"]]", "txn [[:r 5 "+b+"]]"), "value", a, b)
			want(jepsen("txn [[:append 5 "+a+"]]", "txn [[:r 5 ["+b+"]]]"), "value", a, b)
			want(jepsen("add "+a, "read nil -> #{"+b+"}"), "value", a, b)
			want(jepsen("write ["+a+" 7]", "read ["+b+" nil] -> ["+b+" 7]"), "key", a, b)
		}
	}
	// balsa's format has types only within a collection, or in a string that was encoded twice.
	wantResult(t, own("values", `put "value":1`, `get -> "value":"1"`), 0, "")
	want(own("values", `put "value":[1]`, `get -> "value":["1"]`), "value", "[1]", `["1"]`)
	want(own("values", `put "value":"\"1\""`, `get -> "value":1`), "value", `"1"`, "1")

	// A later write cannot be the source, and a stale read has a type that was written.
	wantResult(t, jepsen(`read nil -> "1"`, "write 1"), 1, "use: --initial")
	wantResult(t, jepsen(`write "1"`, "write 1", `read nil -> "1"`), 1, `cannot be explained\.`)
}

func TestOptionalPartsCanBeLeftOut(t *testing.T) {
	// Only the response names the key.
	wantResult(t, jepsen("write [1 5]", "read nil -> [2 nil]", "write [2 6]", "read nil -> [1 5]"), 0, "on 2 keys")
	wantResult(t, jepsen("write [1 5]", "read nil -> [1 nil]"), 1, "")
	wantResult(t, jepsen("read [1 nil] -> nil", "write [1 5] -> -", "read [1 nil] -> [1 5]"), 0, "")
	withoutF := func(file string) string {
		return regexp.MustCompile(`:ok :f :\w+`).ReplaceAllString(strings.ReplaceAll(file, " :f :txn", ""), ":ok")
	}
	wantResult(t, withoutF(jepsen("add 1", "add 1", "read nil -> 2")), 0, "")
	wantResult(t, withoutF(jepsen("get nil -> nil", `put "a"`, `get nil -> "a"`)), 0, "")
	wantResult(t, withoutF(jepsen("txn []", "txn [[:w 1 5]]", "txn [[:r 1] [:r 2]] -> [[:r 1 5] [:r 2]]")), 0, "")
	wantResult(t, jepsen("txn [[:w 1 5]]", "txn [[:r 1 nil]] -> -"), 2, "lacks the results")
	wantResult(t, "0 :invoke :write 1\n0 :ok :write\n0 :invoke :read\n0 :ok :read 1\n", 0, "")
	wantResult(t, own("transactions", `txn "steps":[["write","x",5]]`, `txn "steps":[["read","x"]]`), 2, "0 results")
	wantResult(t, own("", `put "value":1 -> "revision":1`, `get -> "value":1`), 2, `no "revision"`)
	wantResult(t, own("", `put "value":1 -> "revision":1`, `delete -> "revision":2`), 1, `without "found"`)
}

func TestPassNeedsResponseThatDependsOnWrite(t *testing.T) {
	const transfer = "transfer {:from 0 :to 1 :amount 5}"
	for _, file := range []string{
		jepsen("write 1", "write 2"),
		jepsen("read nil"),
		jepsen("read nil", "write 1"),
		jepsen("delete nil", "read nil"),
		jepsen("write [1 5]", "read [2 nil]"),
		jepsen("add [1 5]", "read [2 nil] -> [2 0]"),
		jepsen("read nil -> #{}", "add 1"),
		jepsen("txn [[:append 1 5] [:r 2 nil]]", "txn [[:r 3 []]]"),
		jepsen(transfer, "read nil -> {0 7, 1 7}"),
		jepsen("txn []"),
		own("values", `put "value":1`, "stale-get"),
		own("", `compare-and-set "value":1 -> "revision":1`),
	} {
		wantResult(t, file, 2, "proves nothing")
	}
	for _, file := range []string{
		jepsen("write 1", "cas [1 2]"),
		"0 :invoke :write 1\n1 :invoke :read nil\n1 :ok :read nil\n0 :ok :write 1\n",
		jepsen("write 1", "delete nil", "read nil"),
		jepsen("add 1", "add -1", "read nil -> 0"),
		jepsen("acquire nil", "release nil"),
		jepsen("read nil -> {0 7, 1 7}", transfer, "read nil -> {0 2, 1 12}"),
		own("values", `create "value":1`, `create "value":2 -> "outcome":"conflict"`),
		own("", `put "value":1 -> "revision":1`, `compare-and-set "expected":1,"value":2 -> "revision":2`),
		own("", `put "value":1 -> "revision":1`, `delete -> "found":true,"revision":2`),
	} {
		wantResult(t, file, 0, "^linearizable")
	}
}

func TestExplanationShowsWhatMakesTheContradiction(t *testing.T) {
	var adds, elements []string
	for i := range 100 {
		if adds = append(adds, fmt.Sprint("add ", i)); i != 50 {
			elements = append(elements, fmt.Sprint(i))
		}
	}
	for file, text := range map[string]string{
		jepsen("add 1", "add 2", "read nil -> 7"): `"1"\) -> done.*"2"\) -> done.*-> "7"`,
		jepsen("read nil -> [5 5]") + "{:process 1 :type :invoke :f :transfer :value {:from 0 :to 1 :amount 3}}" +
			jepsen("read nil -> [3 7]"): `"-3".* -> unknown`,
		// Half of a transaction is visible.
		"{:process 1 :type :invoke :value [[:w 1 5] [:w 2 6]]}" + jepsen("txn [[:r 1 5] [:r 2 nil]]"):               `"write","2","6"`,
		jepsen("txn [[:append 1 5]]", "txn [[:append 1 6]]", "txn [[:r 1 [6 5]]]"):                                  `"append","1","5".*"append","1","6"`,
		"1 :invoke :read nil\n0 :invoke :add 1\n0 :ok :add 1\n0 :invoke :add 2\n0 :ok :add 2\n1 :ok :read #{2}\n":   `"1"\) -> done.*"2"\) -> done`,
		jepsen(`append "a"`, `append "b"`, `get nil -> "ba"`):                                                       `"a"\) -> done.*"b"\) -> done`,
		jepsen("txn [[:append 1 5]]", "txn [[:r 1 [5 5]]]"):                                                         `"5" 2 times, but 1 request`,
		jepsen("add 1", "read nil -> #{1 7}"):                                                                       `no request had written "7"`,
		jepsen(append(adds, "read nil -> ["+strings.Join(elements, " ")+"]")...):                                    `lacks "50"`,
		jepsen("txn [[:w 1 1] [:w 2 1] [:w 3 1] [:w 4 1] [:w 5 1] [:w 6 1] [:w 7 1] [:w 8 1]]", "txn [[:r 4 nil]]"): `"write","4","1"`,
	} {
		wantResult(t, file, 1, "contradict each other.*"+text)
	}
}

// A long history is checked in segments, and the cause is in an earlier one.
func TestExplanationReachesBackInLongHistory(t *testing.T) {
	var adds, elements []string
	for i := range 1100 {
		if adds = append(adds, fmt.Sprint("add ", i)); i != 50 {
			elements = append(elements, fmt.Sprint(i))
		}
	}
	wantResult(t, jepsen(append(adds, "read nil -> #{"+strings.Join(elements, " ")+"}")...), 1, `"50"\) -> done.*lacks "50"`)
	wantResult(t, jepsen(append(slices.Repeat([]string{"add 1"}, 1100), "read nil -> -1")...), 1, `earlier additions that are not shown have left the sum \d`)
}
