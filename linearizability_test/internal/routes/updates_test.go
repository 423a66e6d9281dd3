package routes

import (
	"io"
	"math/rand/v2"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"balsa/api/wire"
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

func TestRefusalOfMissingKeyCountsAsRead(t *testing.T) {
	noRevision := wire.NewProblem(wire.PreconditionFailed, "")
	noRevision.Revision = new(uint64(0))
	for _, refusal := range []*wire.Problem{wire.NewProblem(wire.KeyNotFound, ""), noRevision} {
		for _, steps := range [][]Step{{Read, Delete}, {Delete}, {Read, Write}, {Append}, {Add(1), Read}} {
			for keyExists, want := range map[bool]history.Result{
				false: history.Linearizable,
				true:  history.NotLinearizable,
			} {
				h := recordTake(t, Update{Steps: steps}, keyExists, response{refusal.Status, refusal})
				if verdict := history.Check(t.Context(), h, 0); verdict.Result != want {
					t.Errorf("status %d for %v: %v, want %v", refusal.Status, steps, verdict, want)
				}
			}
		}
	}
}

// A route that ignores the idempotency key deletes the key, and then answers the retry with 404.
func TestRetryThatFindsNoKeyCountsAsRead(t *testing.T) {
	take := Update{
		Steps:         []Step{Delete},
		TakesSessions: true,
	}
	notFound := response{http.StatusNotFound, wire.NewProblem(wire.KeyNotFound, "")}
	h := recordTake(t, take, true, &inTurn{response{http.StatusOK, ""}, notFound})
	if verdict := history.Check(t.Context(), h, 0); verdict.Result != history.NotLinearizable {
		t.Errorf("%v, want %v", verdict, history.NotLinearizable)
	}
}

// recordTake records one update, which the transport answers.
func recordTake(t *testing.T, update Update, keyExists bool, transport http.RoundTripper) (h history.History) {
	update.Name = "POST /api/take/{key}"
	replace(t, &Updates, []Update{update})
	synctest.Test(t, func(t *testing.T) {
		u := NewClients(history.NewRecorder(), func(_ Node, err error) { t.Error(err) }).updaters[0]
		c := u.nextCall(Node{URL: "http://localhost"})
		c.node.Transport = newFakeStore()
		if keyExists {
			if err := u.put(t.Context(), c); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Millisecond) // otherwise, the put and the update count as concurrent
		c.node.Transport = transport
		if update.TakesSessions {
			c.idempotencyKey = "5-1"
		}
		_ = u.update(t.Context(), c) // the history has the outcome
		h = u.history()
	})
	return h
}

// inTurn is a node that sends each of its responses once.
type inTurn []response

func (rest *inTurn) RoundTrip(r *http.Request) (*http.Response, error) {
	next := (*rest)[0]
	*rest = (*rest)[1:]
	return next.RoundTrip(r)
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
