package dump

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"balsa/api/client"
	"balsa/kv"
	"balsa/linearizability_test/level"
	"balsa/raft"
)

// readAll returns the keys and values in a file, as key=value.
func readAll(text string, options Options) (pairs []string, summary Summary, err error) {
	if options.Format == "" {
		options.Format = Auto
	}
	summary, err = Read(iotest.HalfReader(strings.NewReader(text)), options, func(item client.Item) error {
		pair := string(item.Key) + "=" + string(item.Value)
		if item.TTL != 0 {
			pair += " for " + item.TTL.String()
		}
		pairs = append(pairs, pair)
		return nil
	})
	return pairs, summary, err
}

// The files were written by Consul 1.7.3 and etcd 3.4.16.
func TestExportsOfOtherStoresAreRead(t *testing.T) {
	common := []string{"app/binary=\x00\xff\xfe", "app/empty=", `app/greeting=hello, "world" <&>`, "app/utf8=żółw 🐢"}
	for file, want := range map[string][]string{
		"etcdctl-get.json":      append([]string{"a b/c?d=e#f=x", "\xff\x01key=a key that is not UTF-8"}, common...),
		"consul-kv-export.json": append([]string{"a b/c=x", "app/flags=x", "app/folder/="}, common...),
	} {
		content, err := os.ReadFile("testdata/" + file)
		if err != nil {
			t.Fatal(err)
		}
		text := strings.TrimSpace(string(content))
		got, _, err := readAll(text, Options{IncludeExpiring: true})
		slices.Sort(got)
		slices.Sort(want)
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: %q, %v; want %q", file, got, err, want)
		}
		for end := 1; end < len(text); end++ {
			if _, _, err := readAll(text[:end], Options{}); !errors.Is(err, errIncomplete) {
				t.Errorf("the first %d bytes of %s: %v", end, file, err)
			}
		}
	}
}

// Each of these has the key a or b with the value "prod", which is also valid Base64.
const (
	ownA    = `{"key":"a","value":"prod"}`
	ownB    = `{"key":"b","value":"prod"}`
	consulA = `{"key":"a","flags":0,"value":"cHJvZA=="}`
	consulB = `{"key":"b","flags":0,"value":"cHJvZA=="}`
	etcdA   = `{"key":"YQ==","create_revision":2,"mod_revision":2,"version":1,"value":"cHJvZA=="}`
	etcdB   = `{"key":"Yg==","create_revision":3,"mod_revision":3,"version":1,"value":"cHJvZA=="}`
)

func response(keys, rest string) string {
	return `{"header":{"revision":7},"kvs":[` + keys + `]` + rest + "}\n"
}

func TestEmptyFileHasNoKeys(t *testing.T) {
	for _, text := range []string{"", "\n"} {
		if got, _, err := readAll(text, Options{}); err != nil || len(got) > 0 {
			t.Errorf("%q: %q, %v", text, got, err)
		}
	}
}

func TestOrdinaryFilesGiveTheSameKeys(t *testing.T) {
	for name, test := range map[string]struct{ text, format, warning string }{
		"lines":              {text: ownA + "\n" + ownB + "\n"},
		"Windows, joined":    {text: "\ufeff" + ownA + "\r\n\r\n\ufeff" + ownB},
		"list":               {text: `{"key_base64":"YQ==","value":"prod","revision":4}{"key":"b","value_base64":"cHJvZA==","revision":5}`},
		"array":              {text: "[" + ownA + "," + ownB + "]", format: Balsa},
		"Consul, joined":     {text: "[" + consulA + "]\n[]\n[" + consulB + "]"},
		"Consul, lines":      {text: consulA + "\n" + consulB},
		"Consul, API":        {text: `[{"LockIndex":0,"Key":"a","Flags":0,"Value":"cHJvZA==","CreateIndex":5,"ModifyIndex":5},` + consulB + "]"},
		"Consul, reduced":    {text: `[{"key":"a","value":"cHJvZA=="},` + consulB + "]", format: Consul},
		"etcd, joined":       {text: response(etcdA, `,"count":1`) + `{"header":{}}` + response(etcdB, `,"count":1`)},
		"etcd, in an array":  {text: "[" + response(etcdA, "") + "," + response(etcdB, "") + "]"},
		"etcd, sorted":       {text: `{"count":"2","header":{},"kvs":[` + etcdA + "," + etcdB + `],"more":false}`},
		"etcd, only kvs":     {text: "[" + etcdA + "," + etcdB + "]"},
		"etcd, lines":        {text: etcdA + "\n" + etcdB},
		"etcd, selected":     {text: response(etcdA+","+etcdB, `,"count":3`), warning: "2 of 3 keys"},
		"mixed":              {text: ownA + response(etcdB, "")},
		"unknown field":      {text: ownA + `{"key":"b","value":"prod","tags":[30]}`, warning: `"tags" is ignored`},
		"flags":              {text: consulA + strings.Replace(consulB, ":0", ":42", 1), warning: "flags"},
		"the magic of a tar": {text: ownA + strings.Repeat(" ", 255-len(ownA)) + `{"ustar":0,"key":"b","value":"prod"}`, warning: "ustar\" is ignored"},
	} {
		got, summary, err := readAll(test.text, Options{Format: test.format})
		warnings := strings.Join(summary.Warnings, "\n")
		if err != nil || !slices.Equal(got, []string{"a=prod", "b=prod"}) || summary.Keys != 2 ||
			!strings.Contains(warnings, test.warning) || (warnings == "") != (test.warning == "") {
			t.Errorf("%s: %q, %+v, %v", name, got, summary, err)
		}
	}
}

func TestErrorsNameTheCause(t *testing.T) {
	for text, want := range map[string]string{
		ownA + "\n\n" + `{"key":"b"}`:                 `line 3, key 2: the value of "b" is missing`,
		ownA + "\n{\"key\":\"b\",\"value\":\"\xfc\"}": "line 2: the text is not valid UTF-8",
		ownA + "\n" + ownB + ",\n" + ownA:             "line 2: invalid JSON",
		ownA + "\nError: timeout\n":                   "line 2: invalid JSON",
		ownA + "\n{" + ownB:                           "line 2: invalid JSON",
		"[" + ownA + "]":                              "--format",
		"[" + consulA + " " + consulB + "]":           "invalid JSON",
		`[["a","b"]]`:                                 "want an object",
		`{"a":"b"}`:                                   `"key" is missing`,
		`{"key":"","value":"b"}`:                      "the key is empty",
		`{"key":"a","value":1}`:                       "in quotes",
		`{"key":"a","value":null}`:                    "is missing",
		`{"key":"a","flags":0}`:                       "is missing",
		`{"key":"a","value":"\ud800 and more"}`:       "surrogate",
		`{"key":"a","value_base64":"?"}`:              "Base64",
		`{"key":"a","value":"","value_base64":""}`:    "both given",
		`{"key":"a","value":"1","value":"2"}`:         "twice",
		`{"key":"a","value":"1","Value":"2"}`:         "twice",
		"app/a\n1\n":                                  "-w json",
		"{\x00\"\x00":                                 "save it as UTF-8",
		"balsa backup 1\n":                            "balsa restore",
		"PK\x03\x04\x14\x00":                          "unpack it",
		string(make([]byte, 16)) + "\xed\xda\x0c\xed": "snapshot of etcd",
	} {
		if _, _, err := readAll(text, Options{AllowIncomplete: true}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: error %v, want %q", text, err, want)
		}
	}
}

// repeated is an endless text, and counts the bytes that were read.
type repeated struct {
	text string
	read int
}

func (r *repeated) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = r.text[(r.read+i)%len(r.text)]
	}
	r.read += len(p)
	return len(p), nil
}

func TestEndlessObjectIsRefused(t *testing.T) {
	level.CI(t)
	for _, c := range []struct {
		start, rest string
		most        int
	}{
		{`{"key":"k","value":"`, "x", 2 * kv.MaxValue},
		{`{"kvs":[{"key":"`, "eHh4", 2 * kv.MaxValue},
		{`[{"`, "x", 2 * kv.MaxValue},
		{`{"other":[`, `"0123456789",`, 2 * kv.MaxValue},
		{`{"key":"k","value":"v"}`, "       \n", 2 * kv.MaxValue},
		{`{"key":"k","value":"`, `\u0000`, 7 * kv.MaxValue},
	} {
		rest := &repeated{text: c.rest}
		file := io.MultiReader(strings.NewReader(c.start), io.LimitReader(rest, 8*kv.MaxValue))
		_, err := Read(file, Options{Format: Auto}, func(client.Item) error { return nil })
		if !errors.Is(err, raft.ErrTooLarge) || rest.read > c.most {
			t.Errorf("%s%s...: %v, after %d bytes", c.start, c.rest, err, rest.read)
		}
	}
}

func TestLargestValuesAreRead(t *testing.T) {
	level.CI(t)
	var file bytes.Buffer
	w := NewWriter(&file)
	for _, b := range []byte{0, 0xff, 'x'} {
		item := client.Item{Key: bytes.Repeat([]byte{b}, kv.MaxKey), Value: bytes.Repeat([]byte{b}, kv.MaxValue)}
		if err := errors.Join(w.Write(item), w.Finish()); err != nil {
			t.Fatal(err)
		}
	}
	summary, err := Read(&file, Options{Format: Auto}, func(client.Item) error { return nil })
	if err != nil || summary.Keys != 3 {
		t.Errorf("%d keys, %v", summary.Keys, err)
	}
}

func TestIncompleteFilesNeedAFlag(t *testing.T) {
	const keyOnly = `{"key":"Yg==","mod_revision":3}`
	for text, want := range map[string]string{
		ownA + "\n{": "cut off in line 2",
		response(etcdA, `,"more":true,"count":2`):   "--limit",
		response(etcdA, "") + response(keyOnly, ""): "--keys-only",
		ownA + keyOnly:                   "--keys-only",
		ownA + `{"header":{},"count":2}`: "--count-only",
	} {
		if _, _, err := readAll(text, Options{}); !errors.Is(err, errIncomplete) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v, want %q", text, err, want)
		}
		got, summary, err := readAll(text, Options{AllowIncomplete: true})
		if err != nil || got[0] != "a=prod" || !strings.Contains(strings.Join(summary.Warnings, ""), want) {
			t.Errorf("%s, allowed: %q, %+v, %v", text, got, summary, err)
		}
	}
}

func TestExpiringKeysAreOmitted(t *testing.T) {
	for _, expiring := range []string{
		`{"key":"b","value":"prod","session":12}`,
		`{"key":"Yg==","mod_revision":3,"value":"eA==","lease":7587}`,
		`{"key":"Yg==","mod_revision":"3","value":"eA==","lease":"7587"}`,
		`{"Key":"b","Flags":0,"Value":null,"Session":"adf4238a"}`,
		fmt.Sprintf(`{"key":"b","flags":%d,"value":""}`, uint64(consulLock)),
		fmt.Sprintf(`{"key":"b","flags":%d,"value":""}`, uint64(consulSemaphore)),
		`{"key":"b","flags":3304740253564472300,"value":""}`, // consulLock and consulSemaphore, rounded by jq 1.6
		`{"key":"b","flags":16210313421097357000,"value":""}`,
		`{"key":"b","flags":3.3047402535644723e+18,"value":""}`,
	} {
		if got, summary, err := readAll(expiring+ownA, Options{}); err != nil || !slices.Equal(got, []string{"a=prod"}) || summary.Expiring != 1 {
			t.Errorf("%s: %q, %+v, %v", expiring, got, summary, err)
		}
		if got, _, err := readAll(expiring+ownA, Options{IncludeExpiring: true}); err != nil || len(got) != 2 {
			t.Errorf("%s, included: %q, %v", expiring, got, err)
		}
	}
}

// checkedOutput fails if the output could be taken for a complete export after a write.
type checkedOutput struct {
	bytes.Buffer
	t *testing.T
}

func (o *checkedOutput) Write(p []byte) (int, error) {
	if last := p[len(p)-1]; last == '\n' || last == '}' {
		o.t.Errorf("the output ends with a whole line after %d bytes", o.Len()+len(p))
	}
	return o.Buffer.Write(p)
}

func TestUnfinishedExportIsIncomplete(t *testing.T) {
	for _, length := range []int{0, 9, 218, 5000} { // lines of 32 and 241 bytes end at 4096 and 4097
		for _, keys := range []int{0, 300} {
			out := &checkedOutput{t: t}
			w := NewWriter(out)
			for range keys {
				if err := w.Write(client.Item{Key: []byte("a"), Value: bytes.Repeat([]byte("v"), length)}); err != nil {
					t.Fatal(err)
				}
			}
			w.Abort()
			if got, _, err := readAll(out.String(), Options{}); !errors.Is(err, errIncomplete) || len(got) != keys {
				t.Errorf("%d keys of %d bytes: read %d, %v", keys, length, len(got), err)
			}
		}
	}
}

func TestBegunExportIsIncompleteUntilItHasAKey(t *testing.T) {
	var out strings.Builder
	w := NewWriter(&out)
	if err := w.Begin(); err != nil {
		t.Fatal(err)
	}
	if _, _, err := readAll(out.String(), Options{}); !errors.Is(err, errIncomplete) || w.Finish() == nil {
		t.Errorf("%q counts as complete: %v", out.String(), err)
	}
	item := client.Item{Key: []byte("a"), Value: []byte("b"), Session: 7, TTL: time.Minute}
	err := errors.Join(w.Write(item), w.Finish())
	if want := `{"key":"a","value":"b","ttl":"1m0s","session":7}` + "\n"; out.String() != want || err != nil {
		t.Errorf("got %q, %v; want %q", out.String(), err, want)
	}
}

func TestTTLIsRead(t *testing.T) {
	for ttl, want := range map[string]string{
		`"1m0.5s","session":7`: "a=b for 1m0.5s", `"720h"`: "a=b for 720h0m0s", `"1ms"`: "a=b for 2s", `null`: "a=b",
		`"720h1ms"`: "", `"0s"`: "", `"-1s"`: "", `""`: "", `30`: "", `0`: "", `[30]`: "",
	} {
		for _, include := range []bool{false, true} {
			got, _, err := readAll(`{"key":"a","value":"b","ttl":`+ttl+"}", Options{IncludeExpiring: include})
			if strings.Join(got, "") != want || (err != nil) != (want == "") {
				t.Errorf("%s: got %q, %v; want %q", ttl, got, err, want)
			}
		}
	}
}

func FuzzRoundTrip(f *testing.F) {
	f.Add([]byte("\ufeffkey"), []byte("two\n\ufefflines"))
	f.Add([]byte("\xff"), []byte(response(etcdA, "")))
	f.Fuzz(func(t *testing.T, key, value []byte) {
		_, _, _ = readAll(string(value), Options{}) // must not panic
		if len(key) == 0 {
			return
		}
		var out strings.Builder
		w := NewWriter(&out)
		item := client.Item{Key: key, Value: append([]byte{}, value...)}
		if err := errors.Join(w.Write(item), w.Finish()); err != nil {
			t.Fatal(err)
		}
		if got, _, err := readAll(out.String(), Options{}); err != nil || !slices.Equal(got, []string{string(key) + "=" + string(value)}) {
			t.Errorf("%s is read as %q, %v", out.String(), got, err)
		}
	})
}
