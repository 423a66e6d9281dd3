package history

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"balsa/raft/platform/texttest"
)

const valuesHeader = `{"format":"balsa-history","version":3,"model":"values"}` + "\n"

// resultOf returns the result of a file, or the reason why it has none.
func resultOf(t *testing.T, file string) string {
	h, err := ReadAny(strings.NewReader(file))
	if err != nil {
		if !errors.Is(err, ErrFormat) {
			t.Errorf("%v is no ErrFormat", err)
		}
		return err.Error()
	}
	if err := Write(io.Discard, h); err != nil {
		t.Errorf("%s cannot be written: %v", file, err)
	}
	return Check(t.Context(), h, 0).String()
}

func TestTimesKeepTheirOrder(t *testing.T) {
	for _, times := range [][4]string{
		{"0", "1e-9", "2e-9", "0.5"},
		{"1", "2.0", "2.25", "3"},
		{"1767607201.2500001", "1767607201.2500002", "1767607201.2500004", "1767607202"},
		{"1767607201250.25", "1767607201250.5", "1767607201250.75", "1767607301250"},
		{"1767607201250000001", "1767607201250000002", "1767607201250000003", "1767607201250000004"},
		{`"91"`, `"92"`, `"93"`, `"100"`},
		{"0.5", "1", "2", "4000000000000000000"},
		{`"2026-01-05T10:00:01Z"`, `"2026-01-05T12:00:01.5+02:00"`, `"2026-01-05 10:00:01.6+0000"`, `"2026-01-05T10:00:02Z"`},
		{`"2026-01-05 10:00:01"`, `"2026-01-05 10:00:01.000001"`, `"2026-01-05T10:00:01.000002"`, `"2026-01-06 00:00:00"`},
	} {
		for _, c := range []struct{ call, want string }{{times[2], "^not linearizable"}, {times[1], "^linearizable"}} {
			file := valuesHeader + fmt.Sprintf(`{"op":{"client":"a","call":%s,"return":%s,"input":{"kind":"put","key":1,"value":1},"output":{"outcome":"ok"}}}
				{"op":{"client":0,"call":%s,"return":%s,"input":{"kind":"get","key":1},"output":{"outcome":"ok"}}}`, times[0], times[1], c.call, times[3])
			if got := resultOf(t, file); !matches(t, c.want, got) {
				t.Errorf("%v, with the read at %s: %s", times, c.call, got)
			}
		}
	}
}

func TestValuesAreAnyJSON(t *testing.T) {
	for pair, areEqual := range map[[2]string]bool{
		{`1`, `1.0`}: true, {`1`, `"1"`}: true, {`1e3`, `1000`}: true, {`true`, `true`}: true, {`{"base64":"YQ=="}`, `"\u0061"`}: true,
		{`{"a":1,"b":[2.0]}`, `{"b": [2], "a": 1}`}: true, {`0`, `0`}: true, {`false`, `false`}: true,
		{`1`, `1.5`}: false, {`9007199254740993`, `9007199254740992`}: false, {`[9007199254740993]`, `[9007199254740992]`}: false,
		{`[1,2]`, `[2,1]`}: false, {`0`, `null`}: false, {`""`, `null`}: false,
	} {
		file := valuesHeader + fmt.Sprintf(`{"op":{"call":1,"return":2,"input":{"kind":"put","key":"a","value":%s},"output":{"outcome":"ok"}}}
			{"op":{"call":3,"return":4,"input":{"kind":"get","key":"a","value":null},"output":{"outcome":"ok","value":%s}}}`, pair[0], pair[1])
		if got := resultOf(t, file); !strings.HasPrefix(got, map[bool]string{true: "linearizable", false: "not linearizable"}[areEqual]) {
			t.Errorf("%v: %s", pair, got)
		}
	}
}

func TestRefusalNamesLineAndCause(t *testing.T) {
	const good = `{"op":{"client":1,"call":5,"return":6,"input":{"kind":"put","key":"a","value":"x"},"output":{"outcome":"ok"}}}` + "\n"
	with := func(old, replacement string) string { return strings.Replace(good, old, replacement, 1) }
	for line, want := range map[string]string{
		with(`"call":5,`, ""):                       `no "call"`,
		with(`"return":6`, `"return":null`):         `no "return"`,
		with(`6`, `4.5`):                            `"return" is before "call"`,
		with(`5`, `"noon"`):                         `"call" is "noon": want a number`,
		with(`5`, `"2026-01-05T10:00:01Z"`):         `another form`,
		with(`6`, `Infinity`):                       `neither NaN nor Infinity`,
		with(`1`, `-1`):                             `"client" is -1: want a whole number`,
		with(`"x"`, `null`):                         `a put of null`,
		with(`"put"`, `"set"`):                      `unknown kind "set".*"put"`,
		with(`"ok"`, `"timeout"`):                   `unknown outcome "timeout".*"unknown"`,
		with(`"ok"`, `"ok","found":1`):              `"found" is 1: want true or false`,
		with(`"key"`, `"value":"y","key"`):          `"value" appears twice`,
		with(`"key"`, `"ttl":1,"key"`):              `unknown field "ttl".* kind, key`,
		with(`{"outcome":"ok"}`, `"ok"`):            `"output" is "ok": want an object`,
		strings.ReplaceAll(good, `"`, `'`):          `json.dumps`,
		good[:30] + "\n":                            `truncated`,
		valuesHeader:                                `a second history`,
		"Traceback (most recent call last):\n":      `want a JSON object, not "Traceback`,
		`{"event":{"source":"n1","text":"killed"}}`: `needs the time "start"`,
	} {
		if got := resultOf(t, valuesHeader+good+"\n"+line+good); !matches(t, "^history: line 4: .*"+want, got) {
			t.Errorf("%s: %s, want %s", line, got, want)
		}
	}
}

func TestNamesRoundTrip(t *testing.T) {
	r := NewRecorder()
	p := r.Begin(3, 0, get("k"))
	p.AnsweredBy("n2")
	p.End(absent)
	want := r.History()
	want.Operations[0].ClientName = "worker: 1"
	var file bytes.Buffer
	if err := Write(&file, want); err != nil {
		t.Fatal(err)
	}
	indented := "[" + strings.NewReplacer("}\n", "},\n", `{"`, "{\n  \"").Replace(file.String()) + "]"
	for _, text := range []string{file.String(), indented} {
		got, err := ReadAny(strings.NewReader(text))
		if err != nil || !reflect.DeepEqual(got, want) || got.Operations[0].String() != `client worker:1 on node n2: get("k") -> absent` {
			t.Errorf("%s came back as %v, %v", text, got, err)
		}
	}
}

func TestJepsenResponsesAreKept(t *testing.T) {
	const written = "{:process 0 :type :invoke :f :write :value 1 :time 10}{:process 0 :type :ok :f :write :value 1 :time 20}\n"
	fails := func(call, failure string) string {
		return written + fmt.Sprintf("{:process 1 :type :invoke %s}{:process 1 :type :fail %[1]s :error %s}", call, failure)
	}
	const text = "0\t:invoke\t:write\ta b\n0\t:ok\t:write\ta b\nlast.one\t:invoke\t:read\tnil\nlast.one\t"
	const maps = `{"process":0,"type":"invoke","f":"txn","value":[["w","x",1]]}` + "\n"
	for file, want := range map[string]string{
		fails(":f :read", `[20 "no"]`):                                 "^not linearizable",
		fails(":f :read", `:key-does-not-exist`):                       "^not linearizable",
		fails(":f :read", `[:unknown "key-does-not-exist"]`):           "^linearizable",
		fails(":f :read", `20`):                                        "^not linearizable",
		fails(":f :read", `{:code 20, :text "no"}`):                    "^not linearizable",
		fails(":f :read", `"20 retries"`):                              "^linearizable",
		fails(":f :read", `["20.0.0.1" :refused]`):                     "^linearizable",
		fails(":f :cas :value [1 3]", `"22:05 no leader"`):             "^linearizable",
		fails(":f :read", `[200 "no"]`):                                "^linearizable",
		fails(":f :cas :value [2 3]", `[:key-does-not-exist ""]`):      "^not linearizable",
		fails(":f :cas :value [1 3]", `[:precondition-failed ""]`):     "^not linearizable",
		fails(":f :cas :value [2 3]", `[:precondition-failed ""]`):     "^linearizable",
		fails(":f :cas :value [1 3]", `[:temporarily-unavailable ""]`): "^linearizable",

		text + ":fail\t:read\tnil\t[:key-does-not-exist no such key]": "^not linearizable",
		text + ":ok\t:read\ta c": "^not linearizable",
		text + ":ok\t:read\ta b": "^linearizable: 2",

		written + "{:process 1 :type :invoke :f :read :time 19}{:process 1 :type :ok :f :read :value 1 :time 30}": "^linearizable",
		written + "{:process 1 :type :invoke :f :read :time 1}{:process 1 :type :ok :f :read :time 2}":            "line 2: .*:time goes back",
		written + "{:process 1 :type :invoke :f :read}{:process 1 :type :ok :f :write :value 1}":                  "line 2: .*was a :read",
		written + "{:process :chaos :type :info :f :kill}":                                                        "^linearizable: 1",
		written + "{:process :last :type :ok :f :scan}":                                                           "line 2: .*:scan.*name it :nemesis",

		"{:process 0 :type :invoke :f :put :key 1 :value 5}{:process 0 :type :ok :f :put :key 1}" +
			"{:process 0 :type :invoke :f :get :key 1}{:process 0 :type :ok :f :get :key 1 :value 5}": "^linearizable",

		maps + `{"process":0,"type":"ok","f":"txn","value":[["w","x",2]]}`: "line 2: .*but the request had",
		maps + `{"type":"ok","f":"txn"}`:                                   `line 2: .*no "process"`,
		"[" + maps + "]\n[" + maps + "]":                                   "line 3: .*extra data",
	} {
		if got := resultOf(t, file); !matches(t, want, got) {
			t.Errorf("%s:\n%s, want %s", file, got, want)
		}
	}
}

func TestJepsenLogsAreRead(t *testing.T) {
	const lost = "@0\t:invoke\t:write\t1\n@0\t:ok\t:write\t1\n@1\t:invoke\t:read\tnil\n@1\t:ok\t:read\tnil\n"
	for _, form := range []string{
		"2026-01-05 10:00:01,250{GMT}\tINFO\t[jepsen worker 0] jepsen.%s: ", // jepsen.log
		"INFO [2026-01-05 10:00:01,250] jepsen worker 0 - jepsen.%s ",       // the console
	} {
		for _, logger := range []string{"util", "print"} {
			core := fmt.Sprintf(form, "core")
			run := core + "Relative time begins now\n" + strings.ReplaceAll(lost, "@", fmt.Sprintf(form, logger))
			longSetup := core + "Running test\n" + strings.Repeat("installing\n", 7000)
			for file, want := range map[string]string{run: "^not linearizable", longSetup + run: "^not linearizable", run + run: "line 6: .*second test"} {
				if got := resultOf(t, file); !matches(t, want, got) {
					t.Errorf("%.300s:\n%s, want %s", file, got, want)
				}
			}
		}
	}
}

func TestErrorInHistoryTxtHasSeveralLines(t *testing.T) {
	const start, read = "0\t:invoke\t:write\t1\n0\t:info\t:write\t1", "1\t:invoke\t:read\tnil\n1\t:ok\t:read\t1\n"
	for file, want := range map[string]string{
		start + "\tERROR: restart\n  Hint: try again\n" + read: "^linearizable: 2",
		start + "\n  Hint: try again\n" + read:                 "line 3: .*want a line",
		start + "\tERROR: restart\n1\t:inv":                    "line 3: .*want a line",
	} {
		if got := resultOf(t, file); !matches(t, want, got) {
			t.Errorf("%s:\n%s, want %s", file, got, want)
		}
	}
}

// The store is correct: each read returns the value of a write that is still waiting.
func TestLinesWrittenAfterResponseAreRefused(t *testing.T) {
	for _, c := range []struct{ pairs, distance int }{{1, 100}, {20, 1e9}} {
		file := "{:process 0 :type :invoke :f :read :time 0}{:process 0 :type :ok :f :read :time 1}"
		for i := range c.pairs {
			at := 10 + i*c.distance
			file += fmt.Sprintf(`{:process 1 :type :invoke :f :read :time %[3]d}{:process 1 :type :ok :f :read :value %[1]d :time %[4]d}
				{:process 0 :type :invoke :f :write :value %[1]d :time %[2]d}{:process 0 :type :ok :f :write :value %[1]d :time %[5]d}`, i, at, at+10, at+20, at+30)
		}
		if got := resultOf(t, file); !strings.Contains(got, "sort the lines") {
			t.Errorf("%d pairs: %s", c.pairs, got)
		}
	}
}

func TestBankCannotLoseAccount(t *testing.T) {
	const start = `{:process 0 :type :invoke :f :read}{:process 0 :type :ok :f :read :value {0 5, 1 5}}
		{:process 0 :type :invoke :f :transfer :value {:from 0 :to 1 :amount 5}}{:process 0 :type :ok :f :transfer}
		{:process 0 :type :invoke :f :read}{:process 0 :type :ok :f :read :value `
	for balances, want := range map[string]string{"{1 10}": "^linearizable", "{0 0}": "^not linearizable", "{}": "^not linearizable"} {
		if got := resultOf(t, start+balances+"}"); !matches(t, want, got) {
			t.Errorf("%s: %s, want %s", balances, got, want)
		}
	}
}

func TestRefusalNamesKindOfFile(t *testing.T) {
	var zipped bytes.Buffer
	z := gzip.NewWriter(&zipped)
	if _, err := io.WriteString(z, valuesHeader); err != nil || z.Close() != nil {
		t.Fatal("cannot compress", err)
	}
	for file, want := range map[string]string{
		zipped.String()[:5]:  "compressed file is truncated",
		zipped.String()[:30]: "compressed file is truncated",
		"(\xb5/\xfd\x04X":    "line 1",
		"BZh91AY&SY":         "want a file that begins with",
		"history.txt\x00\x00\n0 :invoke :read nil\n0 :ok :read nil\n": "unpack it",
		"{\x00\"\x00":            "save it as UTF-8",
		"JEPSEN\x00\x00\x00\x01": "history.edn beside it",
	} {
		if got := resultOf(t, file); !strings.Contains(got, want) {
			t.Errorf("%q: %s, want %s", file, got, want)
		}
	}
}

func TestHistoryMayHaveAnyEncoding(t *testing.T) {
	// The padding keeps the value out of the beginning, from which ReadAny recognizes the format.
	padding := strings.Repeat(" ", 100_000)
	own := valuesHeader + padding + strings.Replace(exampleLine, `"x"`, `"ż?"`, 1)
	edn := `{:process 0 :type :invoke :f :read}` + padding + "\n" + `{:process 0 :type :ok :f :read :value "ż?"}`
	for _, test := range []struct {
		read func(io.Reader) (History, error)
		text string
	}{{Read, own}, {ReadAny, own}, {ReadJepsen, edn}, {ReadAny, edn}} {
		want, err := test.read(strings.NewReader(test.text))
		if err != nil {
			t.Fatal(err)
		}
		for name, text := range texttest.Encodings(test.text) {
			if got, err := test.read(strings.NewReader(text)); err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("%.20s in %s: %+v, %v", test.text, name, got, err)
			}
		}
	}
}

func TestLongObjectNeedsFewReads(t *testing.T) {
	buffer := make([]byte, 1<<20)
	if n, err := decodeText(bytes.NewReader(make([]byte, 2<<20))).Read(buffer); n != len(buffer) || err != nil {
		t.Errorf("read %d of %d bytes: %v", n, len(buffer), err)
	}
}

func TestFileAboveLimitIsNotParsed(t *testing.T) {
	// The second line of each file is wrong, so a reader that got there would have another error.
	file, err := os.Create(filepath.Join(t.TempDir(), "history.edn"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if _, err := file.WriteAt([]byte("{:process 0}\n}"), 0); err != nil || file.Truncate(MaxJepsen+1) != nil {
		t.Skip("cannot create a sparse file")
	}
	if _, err := ReadAny(file); !errors.Is(err, errTooLarge) {
		t.Errorf("Jepsen: %v", err)
	}
	lines := []byte(valuesHeader + "wrong" + strings.Repeat("\n", MaxLines))
	var zipped bytes.Buffer
	z := gzip.NewWriter(&zipped)
	if _, err := z.Write(lines); err != nil || z.Close() != nil {
		t.Fatal("cannot compress", err)
	}
	for _, b := range [][]byte{lines, zipped.Bytes()} {
		if _, err := ReadAny(bytes.NewReader(b)); !errors.Is(err, errTooManyLines) {
			t.Errorf("%d bytes: %v", len(b), err)
		}
	}
}

func TestCoverageNeedsSuccess(t *testing.T) {
	txn := func(steps ...any) Input { return Input{Kind: Transaction, Steps: ListOf(steps...)} }
	read, add := txn([]any{"read", "a"}), txn([]any{"add", "a", "1"})
	balance := func(n string) Output { return Output{Outcome: OK, Values: ListOf(n)} }
	for name, c := range map[string]struct {
		model  Model
		a, b   Operation
		proves bool
	}{
		"only writes":            {Values, op(0, 1, 2, put("k", "1"), absent), op(0, 3, 4, put("k", "2"), failed), false},
		"only conflicts":         {Revisions, op(0, 1, 2, cas("k", 1, "1"), conflict(0)), op(0, 3, 4, get("k"), absent), false},
		"unknown, and not seen":  {Values, op(0, 1, 2, put("k", "1"), unknown), op(0, 3, 4, get("k"), absent), false},
		"unknown, but seen":      {Values, op(0, 1, 2, put("k", "1"), unknown), op(0, 3, 4, get("k"), found("1", 0)), true},
		"a counter stays 0":      {Counters, op(0, 1, 2, Input{Kind: Add, Key: "k", Value: "1"}, unknown), op(0, 3, 4, get("k"), found("0", 0)), false},
		"a balance is no change": {Bank, op(0, 1, 2, add, unknown), op(0, 3, 4, read, balance("5")), false},
		"only stale reads":       {Values, op(0, 1, 2, get("k"), failed), op(0, 3, 4, Input{Kind: StaleGet, Key: "k"}, absent), false},
		"no transaction reads":   {Bank, op(0, 1, 2, add, Output{Outcome: OK, Values: ListOf(nil)}), op(0, 3, 4, read, failed), false},
	} {
		var coverage Coverage
		coverage.Add(History{Model: c.model, Operations: []Operation{c.a, c.b}})
		if err := coverage.Err(); errors.Is(err, ErrNoProof) == c.proves {
			t.Errorf("%s: %v: %v", name, coverage, err)
		}
	}
}
