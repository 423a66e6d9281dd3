package main

import (
	"bytes"
	"errors"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"balsa/api/client"
)

// readAll returns the keys and values in a file, and the error that ended it.
func readAll(text []byte) (pairs [][2]string, err error) {
	for item, err := range readExport(bytes.NewReader(text)) {
		if err != nil {
			return pairs, err
		}
		pairs = append(pairs, [2]string{string(item.Key), string(item.Value)})
	}
	return pairs, nil
}

// The files were written by Consul 1.7.3 and etcd 3.4.16.
func TestExportsOfOtherStoresAreRead(t *testing.T) {
	common := [][2]string{{"app/binary", "\x00\xff\xfe"}, {"app/empty", ""}, {"app/greeting", `hello, "world" <&>`}, {"app/utf8", "żółw 🐢"}}
	for file, want := range map[string][][2]string{
		"etcdctl-get.json":      append([][2]string{{"a b/c?d=e#f", "x"}, {"\xff\x01key", "a key that is not UTF-8"}}, common...),
		"consul-kv-export.json": append([][2]string{{"a b/c", "x"}, {"app/flags", "x"}, {"app/folder/", ""}}, common...),
	} {
		text, err := os.ReadFile("testdata/import/" + file)
		if err != nil {
			t.Fatal(err)
		}
		got, err := readAll(text)
		compare := func(a, b [2]string) int { return strings.Compare(a[0], b[0]) }
		slices.SortFunc(got, compare)
		slices.SortFunc(want, compare)
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %q, %v; want %q", file, got, err, want)
		}
		// A file that was cut off inside of a key, or before the last one, is an error.
		keys := bytes.LastIndexByte(text, ']')
		for end := bytes.IndexByte(text, '[') + 1; end <= keys; end++ {
			if got, err := readAll(text[:end]); err == nil {
				t.Errorf("the first %d bytes of %s have %d keys and no error", end, file, len(got))
			}
		}
	}
}

func TestReadExportReportsInvalidFiles(t *testing.T) {
	for text, want := range map[string]string{
		``:                                   "",
		"\n":                                 "",
		`[]`:                                 "",
		`{"header":{"revision":7}}`:          "", // etcd without keys
		`{"key":"a","value":"b"}`:            "",
		`{"key":"a","value":"b","more":[1]}`: "",
		`{"key":"a","value":"b"}` + "\n" + `{"key":"b"}`: "key 2 in the file: its value is missing",
		`{"value":"b"}`:                           "key 1 in the file: it is missing",
		`{"key":"a","value":1}`:                   "key 1 in the file: json: ",
		`{"key":"a","value_base64":"?"}`:          "key 1 in the file: illegal base64",
		`{"key":"a","value":"b`:                   "key 1 in the file: unexpected EOF",
		`key=value`:                               "key 1 in the file: invalid character",
		`[{"key":"a","value":"eA=="} {"key":"b"}`: "key 2 in the file: ",
		`[{"Value":"eA=="}]`:                      "key 1 in the file: it is missing",
	} {
		_, err := readAll([]byte(text))
		if (err == nil) != (want == "") || err != nil && !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%s: error %v, want %q", text, err, want)
		}
	}
}

// awkwardKeys contains every byte, and keys that are special in paths, in JSON or in the output.
func awkwardKeys() []string {
	keys := []string{".", "..", "/", "a/../b", `"quoted"`, "tab\tand\nline", "%2F", "a b", "?x=1&y=2#z", "żółw 🐢", "\ufffd", strings.Repeat("\xff", 4096)}
	for b := range 256 {
		keys = append(keys, string([]byte{byte(b)}), string([]byte{'p', byte(b), 0xff}))
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

func TestEveryKeySurvivesExportAndImport(t *testing.T) {
	t.Parallel()
	n := aloneNode(t)
	c, err := client.New(client.Config{Addresses: []string{n.api}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	keys := awkwardKeys()
	for _, key := range keys {
		if _, err := c.Put(t.Context(), []byte(key), []byte("value of "+key)); err != nil {
			t.Fatalf("%.20q: %v", key, err)
		}
	}
	balsa := func(stdin string, args ...string) string {
		t.Helper()
		out, errs, code := n.balsa(t, stdin, args...)
		if code != exitOK || errs != "" {
			t.Fatalf("%q: exit code %d, %s", args, code, errs)
		}
		return out
	}
	exported := balsa("", "export")
	if lines := strings.Count(balsa("", "list"), "\n"); lines != len(keys) {
		t.Errorf("the list has %d lines, want %d", lines, len(keys))
	}
	if got := balsa("", "del", "--prefix", "p"); got != "keys deleted: 257\n" {
		t.Errorf("del --prefix p: %s", got)
	}
	balsa("", "del", strings.Repeat("\xff", 4096))
	for _, key := range keys {
		if _, err := c.Delete(t.Context(), []byte(key)); err != nil && !errors.Is(err, client.ErrNotFound) {
			t.Errorf("deleting %.20q: %v", key, err)
		}
	}
	if left := balsa("", "list"); left != "" {
		t.Errorf("after all keys were deleted: %s", left)
	}
	balsa(exported, "import", "-")
	if again := balsa("", "export"); again != exported {
		t.Error("after an import, the export differs")
	}
	for item, err := range c.All(t.Context(), nil, client.ListOptions{}) {
		if err != nil || string(item.Value) != "value of "+string(item.Key) {
			t.Errorf("%.20q is %.40q, %v", item.Key, item.Value, err)
		}
	}
}

func TestListPrintsOneLinePerKey(t *testing.T) {
	t.Parallel()
	n := aloneNode(t)
	for key, value := range map[string]string{"app/a": "1", "app/b": "two\nlines", "app/c": "", "other": "x"} {
		n.write(t, "", "put", key, value)
	}
	for _, test := range []struct {
		args []string
		out  string
	}{
		{[]string{"list", "app/"}, "app/a 1\napp/b \"two\\nlines\"\napp/c \"\"\n"},
		{[]string{"list", "--keys-only", "--limit", "2"}, "app/a\napp/b\n"},
		{[]string{"list", "app/", "--stale", "--limit", "1"}, "app/a 1\n"},
		{[]string{"list", "nothing"}, ""},
		{[]string{"export", "--exact", "o"}, `{"key":"other","value":"x"}` + "\n"},
		{[]string{"del", "--prefix", "nothing"}, "keys deleted: 0\n"},
		{[]string{"del", "app/", "--prefix", "--output", "json"}, "{\n  \"deleted\": 3\n}\n"},
	} {
		if out, errs, code := n.balsa(t, "", test.args...); out != test.out || code != exitOK {
			t.Errorf("%q: exit code %d, %q, %s; want %q", test.args, code, out, errs, test.out)
		}
	}
	out, errs, code := n.balsa(t, `{"key":"a","value":"1"}`+"\n"+`{"key":"`+strings.Repeat("k", 5000)+`","value":"2"}`, "import", "-")
	if code != exitError || out != "" || !strings.Contains(errs, "Too large") || !strings.HasPrefix(errs, "balsa: stopped after ") {
		t.Errorf("a key that is too long: exit code %d, %q, %s", code, out, errs)
	}
}
