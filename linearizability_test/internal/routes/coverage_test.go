package routes

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"balsa/api/wire"
	"balsa/kv/history"
)

func TestCoverageNamesWhatIsNotChecked(t *testing.T) {
	s := newFakeStore()
	s.Post("/api/increment/*", s.modify(increment))
	s.Post("/api/busy/*", func(w http.ResponseWriter, _ *http.Request) { sendProblem(w, wire.OutcomeUnknown) })
	s.Patch("/api/kv/*", http.NotFound)
	s.Get("/hidden", http.NotFound)
	s.Get("/undocumented", http.NotFound)
	s.Get("/ui/page", http.NotFound)
	s.Get("/spec", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `{"paths": {"/documented": {"post": {}},
			"/api/busy/{key}": {"post": {"parameters": [{"name": "ttl", "in": "query"}]}},
			"/api/kv/{key}": {"get": {"parameters": [
			{"name": "key", "in": "path"}, {"name": "consistency", "in": "query"}, {"name": "cached", "in": "query"}]}}}}`)
	})
	replace(t, &Exceptions, map[string][]string{
		"a reason":          {"GET /spec", "GET /ui/*", "GET /gone", "PUT /api/kv/{key}"},
		"its route is busy": {"POST /api/busy/{key}?ttl"},
	})
	replace(t, &All, []Route{
		{Name: "GET /api/kv/{key}?consistency=stale", kinds: reads, send: readStale},
		{Name: "PUT /api/kv/{key}", kinds: puts, send: writeBytes},
		{Name: "PATCH /api/kv/{key}", kinds: puts, send: writeBytes},
		{Name: "GET /hidden", kinds: reads, send: func(ctx context.Context, c call) (history.Output, error) {
			_, _ = c.node.Send(ctx, Request{Path: "/hidden"})
			return noInformation, nil
		}},
	})
	replace(t, &Updates, []Update{
		{Name: "POST /api/increment/{key}", Steps: []Step{Add(1), Read}, Result: "new"},
		{Name: "POST /api/increment/{key}?typo", Steps: []Step{Add(1), Read}, Result: "knew"},
		{Name: "POST /api/increment/constant", Steps: []Step{Add(1)}},
		{Name: "POST /api/busy/{key}", Steps: []Step{Add(1)}},
	})
	c, err := FindCoverage(t.Context(), Node{URL: "http://localhost", Transport: s}, s)
	if err != nil {
		t.Fatal(err)
	}
	unchecked := []string{"GET /api/kv/{key}?cached", "GET /undocumented", "POST /documented"}
	if !slices.Equal(c.Unchecked, unchecked) {
		t.Errorf("unchecked: %q, want %q", c.Unchecked, unchecked)
	}
	if want := []string{"GET /gone", "PUT /api/kv/{key}"}; !slices.Equal(c.Stale, want) {
		t.Errorf("stale: %q, want %q", c.Stale, want)
	}
	broken := []string{
		`"PATCH /api/kv/{key}" does not use the route`, `"GET /hidden" does not succeed: it records no get`,
		`typo" does not succeed: even with a single client`, `constant" does not succeed: even with a single client`,
		`"POST /api/busy/{key}" does not succeed`,
	}
	if !slices.EqualFunc(c.Broken, broken, func(err error, want string) bool { return strings.Contains(err.Error(), want) }) {
		t.Errorf("broken:\n%v\nwant %q", errors.Join(c.Broken...), broken)
	}
}
