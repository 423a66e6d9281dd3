package routes

import (
	"io"
	"math/rand/v2"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"balsa/kv/history"
)

func TestUpdatesPassOnlyIfAtomic(t *testing.T) {
	appendBody := func(old, body string) string { return old + body }
	for name, c := range map[string]struct {
		steps  []Step
		result string
		change func(old, body string) string
	}{
		"increment":         {[]Step{Add(1)}, "", increment},
		"increment and get": {[]Step{Add(1), Read}, "number", increment},
		"get and increment": {[]Step{Read, Add(1)}, "old", increment},
		"append":            {[]Step{Append}, "", appendBody},
		"append and get":    {[]Step{Append, Read}, "new", appendBody},
		"get and set":       {[]Step{Read, Write}, "old", func(_, body string) string { return body }},
		"get and delete":    {[]Step{Read, Delete}, "old", func(_, _ string) string { return "" }},
	} {
		t.Run(name, func(t *testing.T) {
			replace(t, &Updates, []Update{{Name: "POST /api/new/{key}", Body: "{value}", Steps: c.steps, Result: c.result}})
			for losesUpdates, want := range map[bool]history.Result{false: history.Linearizable, true: history.NotLinearizable} {
				s := newFakeStore()
				s.losesUpdates = losesUpdates
				s.Post("/api/new/*", s.modify(c.change))
				if verdict := history.Check(t.Context(), recordUpdates(t, s), 0); verdict.Result != want {
					t.Errorf("%v, want %v", verdict, want)
				}
			}
		})
	}
}

func recordUpdates(t *testing.T, s *fakeStore) (h history.History) {
	synctest.Test(t, func(t *testing.T) {
		clients := NewClients(history.NewRecorder(), func(_ Node, err error) { t.Error(err) })
		var running sync.WaitGroup
		for seed := range uint64(4) {
			rng := rand.New(rand.NewPCG(seed, 0))
			n := Node{URL: "http://localhost", Transport: unreliable{s, rng}}
			running.Go(func() {
				for range 50 {
					clients.Update(t.Context(), n, rng, "")
					clients.PutBetweenUpdates(t.Context(), n, rng)
				}
			})
		}
		running.Wait()
		h = clients.UpdateHistories()[0]
	})
	return h
}

// unreliable delays requests, and loses some requests and some responses.
type unreliable struct {
	next http.RoundTripper
	rng  *rand.Rand
}

func (u unreliable) RoundTrip(r *http.Request) (*http.Response, error) {
	time.Sleep(time.Duration(u.rng.Int64N(int64(time.Millisecond))))
	switch u.rng.IntN(20) {
	case 0:
		return nil, io.EOF
	case 1:
		_, _ = u.next.RoundTrip(r)
		return nil, io.EOF
	}
	return u.next.RoundTrip(r)
}
