package history

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

func readFile(t testing.TB, path string) History {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	h, err := ReadAny(f)
	if err != nil {
		t.Fatal(err)
	}
	return h
}

func TestJepsenHistoriesAreChecked(t *testing.T) {
	for file, want := range map[string]Result{
		"lin-kv.edn": Linearizable, "lin-kv-stale.edn": NotLinearizable, "register.edn": Linearizable,
	} {
		h := readFile(t, "testdata/"+file)
		if v := Check(t.Context(), h, time.Minute); v.Result != want {
			t.Errorf("%s: %s, want %s", file, v, want)
		}
		if err := Write(&bytes.Buffer{}, h); err != nil {
			t.Errorf("%s cannot be written in our own format: %v", file, err)
		}
	}
}

func TestJepsenHistoryIsTranslated(t *testing.T) {
	h := readFile(t, "testdata/lin-kv.edn")
	created := Operation{Client: 0, Call: 12881930, Return: 15120044, Input: get("0"), Output: absent}
	swapped := Operation{Client: 3, Call: 21904410, Return: 25660127,
		Input: Input{Kind: CompareAndSet, Key: "0", From: "3", Value: "1"}, Output: Output{Outcome: OK}}
	lost := Operation{Client: 0, Call: 31877204, Input: put("0", "4"), Output: unknown}
	for _, want := range []Operation{created, swapped, lost} {
		if !slices.Contains(h.Operations, want) {
			t.Errorf("%+v is not among the operations", want)
		}
	}
	if len(h.Events) != 2 || h.Events[0] != (Event{Source: "nemesis", Start: 30000110, End: 1040190277, Text: "start-partition :majority"}) {
		t.Errorf("events are %+v", h.Events)
	}
}

func TestInvalidJepsenHistoryNamesLine(t *testing.T) {
	const call = "{:type :invoke, :f :read, :value nil, :process 0}\n"
	for name, c := range map[string]struct{ text, want string }{
		"another function":  {call + "{:type :invoke, :f :txn, :value [[:r 1 nil]], :process 1}", "line 2: .*:txn does not fit the :read of earlier lines; these can be .*:cas :delete :read :write"},
		"a second call":     {call + call, "line 2: .*process 0 begins an operation"},
		"an answer to none": {"\n{:type :ok, :f :read, :value 1, :process 0}", "line 2: .*has not begun"},
		"another key":       {"{:type :invoke, :f :read, :value [1 nil], :process 0}\n{:type :ok, :f :read, :value [2 3], :process 0}", "line 2: .*for key 2"},
		"no map":            {call + "17", "line 2: .*want a map"},
		"cut short":         {call + "{:type :ok, :f", "line 2: .*truncated"},
		"an open vector":    {"[" + call, "truncated"},
		"a stray bracket":   {call + "]", `line 2: .*unexpected`},
		"more behind":       {"[" + call + "] 1", "line 2: .*extra data"},
		"a key without":     {"{:type}", "a key without a value"},
		"a cas of one":      {"{:type :invoke, :f :cas, :value 3, :process 0}", `needs the value \[old new\]`},
		"an open string":    {call + "\"abc\n\n", "line 2: .*a string is not closed"},
		"no process":        {"{:type :invoke, :f :read}", "no :process"},
		"only the nemesis":  {"{:type :info, :f :kill, :process :nemesis}", "no client operations"},
		"too deep":          {strings.Repeat("[", 200), "levels deep"},
		"an unknown type":   {call + "{:type :okay, :f :read, :value 1, :process 0}", "line 2: .*:okay"},
		"a versioned register": {
			"{:type :invoke, :f :write, :value [0 [nil 3]], :process 0}\n{:type :ok, :f :write, :value [0 [1 3]], :process 0}",
			`line 2: .*:write of \[nil 3\] returned \[1 3\]; registers with versions are not supported`,
		},
		"a NUL in the middle": {call + "\x00" + call, "line 2"},
	} {
		_, err := ReadJepsen(strings.NewReader(c.text))
		if !errors.Is(err, ErrFormat) || !matches(t, c.want, err.Error()) {
			t.Errorf("%s: error is %v, want one like %q", name, err, c.want)
		}
	}
}

// Two different values must never count as equal, and equal ones always must.
func TestJepsenValuesKeepTheirDifferences(t *testing.T) {
	different := []string{
		`{"x" 1}`, `{"x" 2}`, `{:x 1}`, `{1 1}`, `{[1 2] 1}`, `{}`, `["a b" "c"]`, `["a" "b c"]`, `"a"`, `a`, `:a`, `1`, `"1"`,
		`1.0`, `[]`, `#{}`, `[1 2]`, `#{1 2}`, `[[1] 2]`, `[1 [2]]`, `[nil]`, `"nil"`, `true`, `"true"`, `#inst "2026"`, `"2026"`,
		`[\a]`, `["a"]`, `[\( 1]`, `"[1 2]"`, `"\n"`, `"\\n"`,
	}
	history := func(written, read string) string {
		return fmt.Sprintf(`{:type :invoke, :f :write, :value %s, :process 0} {:type :ok, :f :write, :value %[1]s, :process 0}
			{:type :invoke, :f :read, :value nil, :process 1} {:type :ok, :f :read, :value %s, :process 1}`, written, read)
	}
	check := func(written, read string, want Result) {
		h, err := ReadJepsen(strings.NewReader(history(written, read)))
		if err != nil {
			t.Fatalf("%s, %s: %v", written, read, err)
		}
		if v := Check(t.Context(), h, time.Minute); v.Result != want {
			t.Errorf("a read of %s after a write of %s is %s, want %s", read, written, v.Result, want)
		}
	}
	for i, written := range different {
		for j, read := range different {
			check(written, read, map[bool]Result{true: Linearizable, false: NotLinearizable}[i == j])
		}
	}
	for written, read := range map[string]string{
		`{:a 1, :b #{1 2}}`: `{:b #{2 1} :a 1}`, `[1 2]`: `(1, 2)`, `7`: `7N`, `"é"`: `"\u00e9"`,
	} {
		check(written, read, Linearizable)
	}
}

// Each test of Jepsen has a history that is linearizable, and one more response that is wrong.
func TestJepsenWorkloadsAreChecked(t *testing.T) {
	for model, c := range map[Model]struct{ calls, wrong string }{
		Counters: {`:add 3, :add -1, :read 2`, `:read 3`},
		Sets:     {`:add 1, :add "a b", :read #{"a b" 1}, :read [1 "a b"]`, `:read #{1}`},
		Locks:    {`:acquire 4, :release nil, :acquire {:fence 7}, :release nil`, `:acquire 6`},
		Bank: {
			`:read {0 10, 1 5}, :transfer {:from 0 :to 1 :amount 3}, :read {0 7, 1 8}, :read [7 8]`, `:read {0 10, 1 8}`,
		},
		Transactions: {
			`:txn [[:w 1 5] [:append 2 a] [:append 2 b]], :txn [[:r 1 5] [:r 2 [a b]] [:r 3 nil]], :txn [[:read 1 5] [:write 1 6]]`,
			`:txn [[:r 1 6] [:r 2 [b a]]]`,
		},
		Values: {`:write {0 10}, :read {0 10}`, `:read {0 11}`},
	} {
		file := func(calls string) string {
			edn, text := ednReader{text: calls}, ""
			for edn.peek() != 0 {
				f, err := edn.value(0)
				if err != nil {
					t.Fatal(err)
				}
				v, err := edn.value(0)
				if err != nil {
					t.Fatal(err)
				}
				called := v
				if f == ednSymbol(":read") || f == ednSymbol(":acquire") {
					called = nil
				}
				text += fmt.Sprintf("{:type :invoke, :f %s, :value %s, :process 1}{:type :ok, :f %[1]s, :value %[3]s, :process 1}",
					f, ednText(called), ednText(v))
			}
			return text
		}
		for calls, want := range map[string]Result{c.calls: Linearizable, c.calls + " " + c.wrong: NotLinearizable} {
			h, err := ReadJepsen(strings.NewReader(file(calls)))
			if err != nil || h.Model != model {
				t.Errorf("%s: model %q, %v", model, h.Model, err)
				continue
			}
			v := Check(t.Context(), h, time.Minute)
			if v.Result != want {
				t.Errorf("%s: %s, want %s", calls, v, want)
			}
			if c, ok := v.Contradiction(time.Minute); ok && (c.Last != h.Operations[len(h.Operations)-1] || !c.Minimal) {
				t.Errorf("%s: the contradiction is %+v", calls, c)
			}
			if err := Write(io.Discard, h); err != nil {
				t.Errorf("%s: %v", calls, err)
			}
		}
	}
}

func TestHistoriesAreReadInAllNotations(t *testing.T) {
	const edn = `{:type :invoke, :f :write, :value 3, :process 0}
{:type :ok, :f :write, :value 3, :process 0}
{:type :invoke, :f :read, :value nil, :process 1}
{:type :ok, :f :read, :value 3, :process 1}
`
	const text = "0\t:invoke\t:write\t3\n0\t:ok\t:write\t3\n1\t:invoke\t:read\tnil\n1\t:ok\t:read\t3\n"
	const maps = `{"type": "invoke", "f": "write", "value": 3, "process": 0}
{"type": "ok", "f": "write", "value": 3, "process": 0}
{"process": 1, "type": ":invoke", "f": ":read", "value": null}
{"process": 1, "type": ":ok", "f": ":read", "value": 3}
`
	want, err := ReadAny(strings.NewReader(edn))
	if err != nil {
		t.Fatal(err)
	}
	var zipped, own bytes.Buffer
	z := gzip.NewWriter(&zipped)
	if _, err := z.Write([]byte(edn)); err != nil || z.Close() != nil {
		t.Fatal("cannot compress", err)
	}
	if err := Write(&own, want); err != nil {
		t.Fatal(err)
	}
	for name, file := range map[string]string{
		"records":                    strings.ReplaceAll(edn, "{:type", "#jepsen.history.Op{:type"),
		"tabs":                       "\t" + strings.ReplaceAll(edn, " ", "\t"),
		"CRLF":                       "\r\n" + strings.ReplaceAll(edn, "\n", "\r\n"),
		"a byte order mark":          "\uFEFF" + edn,
		"gzip":                       zipped.String(),
		"history.txt":                text,
		"a log":                      "INFO  jepsen.core - Ready\nINFO  jepsen.util - " + strings.ReplaceAll(strings.TrimSpace(text), "\n", "\nINFO  jepsen.util - "),
		"maps in JSON":               maps,
		"an array of maps in JSON":   "[" + strings.ReplaceAll(strings.TrimSpace(maps), "\n", ",\n") + "]",
		"our format":                 own.String(),
		"our format, CRLF":           strings.ReplaceAll(own.String(), "\n", "\r\n"),
		"our format, from an editor": "\uFEFF" + own.String() + "\n\n",
	} {
		got, err := ReadAny(strings.NewReader(file))
		if err != nil || !reflect.DeepEqual(got.Operations, want.Operations) {
			t.Errorf("%s: %+v, %v", name, got, err)
		}
	}
}

func FuzzReadJepsen(f *testing.F) {
	for _, file := range []string{"lin-kv.edn", "register.edn"} {
		text, err := os.ReadFile("testdata/" + file)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(string(text))
	}
	f.Add(`({:type :invoke :f :cas :value ["a" [nil #{1 "\u00e9"}]] :process 7N} #_ x #inst "2026" ; end`)
	// Found by the fuzzer:
	f.Add(string("[{:process 0 :type :invoke :f :read}{:process :}]"))
	f.Fuzz(func(t *testing.T, text string) {
		h, err := ReadJepsen(strings.NewReader(text))
		if err != nil {
			return
		}
		var file bytes.Buffer
		if err := Write(&file, h); err != nil {
			t.Fatalf("accepted by ReadJepsen, but not by Write: %v", err)
		}
	})
}

// The package comment has an example for users of other stores. It must work.
func TestDocumentedForeignHistoryIsChecked(t *testing.T) {
	doc, err := os.ReadFile("doc.go")
	if err != nil {
		t.Fatal(err)
	}
	_, example, _ := strings.Cut(string(doc), `"model":"values"}`)
	example, _, _ = strings.Cut(example, "//\n")
	file := `{"format":"balsa-history","version":3,"model":"values"}` + strings.ReplaceAll(example, "//\t", "")
	h, err := ReadAny(strings.NewReader(file))
	if err != nil || len(h.Operations) != 4 {
		t.Fatalf("%d operations, error %v", len(h.Operations), err)
	}
	c := contradiction(t, h)
	if c.Last != h.Operations[2] || !slices.Contains(c.PossibleReads, Output{Outcome: OK, Found: true, Value: "y"}) {
		t.Errorf("the contradiction is %+v", c)
	}
}
