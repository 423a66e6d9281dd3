package routes

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/go-chi/chi/v5"

	"balsa/api/wire"
)

// replace changes one of the package's tables until the test ends.
func replace[T any](t *testing.T, table *T, with T) {
	old := *table
	t.Cleanup(func() { *table = old })
	*table = with
}

// fakeStore serves GET and PUT for keys, and the routes that a test adds.
type fakeStore struct {
	*chi.Mux
	// losesUpdates lets other requests run between the read and the write of modify.
	losesUpdates bool

	mu        sync.Mutex // held during a request
	values    map[string]string
	revisions map[string]uint64
}

func newFakeStore() *fakeStore {
	s := &fakeStore{Mux: chi.NewRouter(), values: map[string]string{}, revisions: map[string]uint64{}}
	s.Get("/api/kv/*", func(w http.ResponseWriter, r *http.Request) {
		key := r.PathValue("*")
		if s.revisions[key] == 0 {
			sendProblem(w, wire.KeyNotFound)
			return
		}
		w.Header().Set("ETag", tag(s.revisions[key]))
		fmt.Fprint(w, s.values[key])
	})
	s.Put("/api/kv/*", func(w http.ResponseWriter, r *http.Request) {
		key, expected := r.PathValue("*"), r.Header.Get("If-Match")
		if r.Header.Get("If-None-Match") != "" {
			expected = tag(0)
		}
		if expected != "" && expected != tag(s.revisions[key]) {
			sendProblem(w, wire.PreconditionFailed)
			return
		}
		body, _ := io.ReadAll(r.Body)
		s.values[key] = string(body)
		s.revisions[key]++
		fmt.Fprintf(w, `{"revision": %d}`, s.revisions[key])
	})
	return s
}

func (s *fakeStore) RoundTrip(r *http.Request) (*http.Response, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	w := httptest.NewRecorder()
	s.ServeHTTP(w, r)
	return w.Result(), nil
}

// modify returns the handler of a read-modify-write route.
func (s *fakeStore) modify(change func(old, body string) string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		key := r.PathValue("*")
		old := s.values[key]
		if s.losesUpdates {
			s.mu.Unlock()
			time.Sleep(time.Millisecond)
			s.mu.Lock()
		}
		body, _ := io.ReadAll(r.Body)
		s.values[key] = change(old, string(body))
		s.revisions[key]++
		fmt.Fprintf(w, `{"old": %q, "new": %q, "number": %d}`, old, s.values[key], number(s.values[key]))
	}
}

func increment(old, _ string) string { return strconv.Itoa(number(old) + 1) }

func number(value string) int {
	n, _ := strconv.Atoi(value)
	return n
}

func sendProblem(w http.ResponseWriter, problemType string) {
	problem := wire.NewProblem(problemType, "")
	w.WriteHeader(problem.Status)
	_ = json.NewEncoder(w).Encode(problem)
}
