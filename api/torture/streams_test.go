package torture

import (
	"bytes"
	"errors"
	"net/http"
	"strings"
	"testing"

	"balsa/api/client"
	"balsa/kv/history"
	"balsa/linearizability_test/level"
)

// brokenWatch changes some of the events that a node sends.
type brokenWatch struct {
	http.Handler
	change func(event []byte) []byte
}

func (b brokenWatch) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/api/watch" {
		w = &watchWriter{ResponseWriter: w, change: b.change}
	}
	b.Handler.ServeHTTP(w, r)
}

type watchWriter struct {
	http.ResponseWriter
	change func([]byte) []byte
	events int
}

func (w *watchWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w *watchWriter) Write(event []byte) (int, error) {
	if bytes.Contains(event, []byte(`"changes"`)) {
		if w.events++; w.events%20 == 0 {
			_, err := w.ResponseWriter.Write(w.change(event))
			return len(event), err
		}
	}
	return w.ResponseWriter.Write(event)
}

func TestBrokenWatchIsDetected(t *testing.T) {
	level.CI(t)
	for name, c := range map[string]struct {
		change func(event []byte) []byte
		want   string
	}{
		"events are lost":     {func([]byte) []byte { return nil }, "this change was not reported"},
		"events are repeated": {func(event []byte) []byte { return append(bytes.Clone(event), event...) }, "returned revision"},
		"values are wrong":    {func(event []byte) []byte { return bytes.ReplaceAll(event, []byte(`"value":"v`), []byte(`"value":"x`)) }, "but the change has value"},
	} {
		t.Run(name, func(t *testing.T) {
			report := runTorture(t, "watches", brokenWatch{correctNode(t), c.change}, 1500)
			if err := report.Err(); !errors.Is(err, ErrViolated) || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%v, want: %s", err, c.want)
			}
		})
	}
}

func TestListsMustAgreeWithChanges(t *testing.T) {
	item := func(key, value string, revision uint64) client.Item {
		return client.Item{Key: []byte(key), Value: []byte(value), Revision: revision}
	}
	before := client.Page{Revision: 5, Items: []client.Item{item("a", "1", 2), item("b", "1", 4)}}
	changes := []history.Change{
		{Revision: 2, Key: "a", Value: "1"}, {Revision: 4, Key: "b", Value: "1"},
		{Revision: 6, Key: "a", Value: "2"}, {Revision: 7, Key: "b", Deleted: true},
		{Revision: 8, Key: "c", Value: "1"}, {Revision: 10, Key: "c", Value: "2"},
	}
	for name, c := range map[string]struct {
		after client.Page
		want  string
	}{
		"correct":                         {client.Page{Revision: 9, Items: []client.Item{item("a", "2", 6), item("c", "1", 8)}}, ""},
		"correct, but the end is missing": {client.Page{Revision: 9, Items: []client.Item{item("a", "2", 6)}, More: true}, ""},
		"a key is missing":                {client.Page{Revision: 9, Items: []client.Item{item("c", "1", 8)}}, `the change of "a" at revision 6 is missing`},
		"a key was deleted":               {client.Page{Revision: 9, Items: []client.Item{item("b", "1", 4), item("a", "2", 6), item("c", "1", 8)}}, `the change of "b" at revision 4 is new`},
		"a value is old":                  {client.Page{Revision: 9, Items: []client.Item{item("a", "1", 2), item("c", "1", 8)}}, `the change of "a" at revision 2 is new`},
		"a value is early":                {client.Page{Revision: 9, Items: []client.Item{item("a", "2", 6), item("c", "2", 10)}}, `the change of "c" at revision 8 is missing`},
		"the list is old":                 {client.Page{Revision: 4, Items: before.Items}, "and later at 4"},
	} {
		t.Run(name, func(t *testing.T) {
			s := &stream{begin: 1, revision: 10, recent: changes}
			s.comparePages(before, c.after)
			if got := strings.Join(s.wrong, "\n"); (c.want == "") != (got == "") || !strings.Contains(got, c.want) {
				t.Errorf("%q, want %q", got, c.want)
			}
		})
	}
}
