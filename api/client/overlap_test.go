package client_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"balsa/api/client"
)

func TestOnlySlowRequestsOverlap(t *testing.T) {
	for roundTrip, want := range map[time.Duration]struct {
		roundTrips float64
		requests   int64
	}{2 * time.Millisecond: {2, 2}, 160 * time.Millisecond: {1.1, 17}} {
		var requests atomic.Int64
		n := &network{roundTrip: roundTrip, addresses: 1, config: client.Config{WithoutSessions: true}}
		serve := sync.OnceValue(func() http.HandlerFunc { return serveStore(n.store) })
		n.handler = func(w http.ResponseWriter, r *http.Request) {
			requests.Add(1)
			serve()(w, r)
		}
		n.run(t, roundTrip.String(), func(t *testing.T, c *client.Client) {
			var took [40]time.Duration
			for range 6 { // the first rounds measure the latency, and open the connections
				requests.Store(0)
				var all sync.WaitGroup
				for i := range took {
					all.Go(func() {
						began := time.Now()
						if _, err := c.Put(t.Context(), []byte("k"), nil); err != nil {
							t.Error(err)
						}
						took[i] = time.Since(began)
					})
					time.Sleep(roundTrip / 50)
				}
				all.Wait()
			}
			if slowest := float64(slices.Max(took[:])) / float64(roundTrip); slowest > want.roundTrips || requests.Load() > want.requests {
				t.Errorf("a write took %.2f round trips, and all took %d requests; want at most %+v", slowest, requests.Load(), want)
			}
		})
	}
}

// becomeOverlapping sends enough slow writes that the next ones overlap.
func becomeOverlapping(t *testing.T, c *client.Client) {
	for range 6 {
		burst(t, 4, func() error { return errorOf(c.Put(t.Context(), []byte("k"), nil)) })
	}
}

func TestSlowWritesOverlapAfterFastRead(t *testing.T) {
	n := &network{commit: 160 * time.Millisecond, addresses: 1}
	n.run(t, "put", func(t *testing.T, c *client.Client) {
		becomeOverlapping(t, c)
		_, _ = c.Get(t.Context(), []byte("k"))
		var first sync.WaitGroup
		defer first.Wait()
		first.Go(func() { _, _ = c.Put(t.Context(), []byte("k"), nil) })
		synctest.Wait()
		began := time.Now()
		if _, err := c.Put(t.Context(), []byte("k"), nil); err != nil || time.Since(began) > n.commit*11/10 {
			t.Errorf("%v after %v", err, time.Since(began))
		}
	})
}

func TestOverlappingBatchesApplyEachWriteOnce(t *testing.T) {
	const writers, writes = 20, 15
	var batches, inFlight, overlapped atomic.Int64
	n := &network{roundTrip: 160 * time.Millisecond, config: client.Config{StallTimeout: time.Hour}}
	serve := sync.OnceValue(func() http.HandlerFunc { return serveStore(n.store) })
	n.handler = func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/api/batch" {
			serve()(w, r)
			return
		}
		if inFlight.Add(1) > 1 {
			overlapped.Add(1)
		}
		time.Sleep(n.roundTrip / 2)
		inFlight.Add(-1)
		switch batches.Add(1) % 10 {
		case 1: // the request is lost
		case 3: // the response is lost
			serve()(httptest.NewRecorder(), r)
			time.Sleep(time.Second)
		case 5: // the response is incomplete
			response := httptest.NewRecorder()
			serve()(response, r)
			_, _ = w.Write(response.Body.Next(response.Body.Len() / 2))
			_ = http.NewResponseController(w).Flush()
		case 7: // the request arrives after its retry
			body, _ := io.ReadAll(r.Body)
			late := r.Clone(context.Background())
			late.Body = io.NopCloser(bytes.NewReader(body))
			time.AfterFunc(time.Second, func() { serve()(httptest.NewRecorder(), late) })
		case 9: // later batches overtake it
			time.Sleep(n.roundTrip)
			fallthrough
		default:
			serve()(w, r)
			return
		}
		panic(http.ErrAbortHandler) // breaks the connection
	}
	n.run(t, "puts", func(t *testing.T, c *client.Client) {
		becomeOverlapping(t, c)
		before := n.store.Applied()
		var revisions sync.Map // by key
		var all sync.WaitGroup
		for writer := range writers {
			all.Go(func() {
				for i := range writes {
					key := fmt.Sprint(writer, "/", i)
					revision, err := c.Put(t.Context(), []byte(key), []byte(key))
					if err != nil {
						t.Error(err)
					}
					revisions.Store(key, revision)
				}
			})
			time.Sleep(n.roundTrip / 40)
		}
		all.Wait()
		time.Sleep(2 * time.Second) // for the late requests
		if batches.Load() < 20 || overlapped.Load() == 0 {
			t.Errorf("only %d batches, of which %d overlapped", batches.Load(), overlapped.Load())
		}

		last := n.store.Applied()
		for update, err := range c.Watch(t.Context(), nil, before) {
			if err != nil {
				t.Fatal(err)
			}
			for _, change := range update.Changes {
				if got, _ := revisions.LoadAndDelete(string(change.Key)); got != change.Revision || !bytes.Equal(change.Key, change.Value) {
					t.Errorf("%s became %q at revision %d, but its caller got revision %v", change.Key, change.Value, change.Revision, got)
				}
			}
			if update.Revision >= last {
				break
			}
		}
		for key := range revisions.Range {
			t.Errorf("%s was not written", key)
		}
	})
}

// A lost batch stays in flight until the latest deadline among its callers. A write with an earlier deadline must time
// out of the batch by itself, and retry.
func TestWriteLeavesLostBatchWhileLaterOnesAreServed(t *testing.T) {
	var loseBatch atomic.Bool
	n := &network{roundTrip: 160 * time.Millisecond}
	serve := sync.OnceValue(func() http.HandlerFunc { return serveStore(n.store) })
	n.handler = func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/api/batch" && loseBatch.Swap(false) {
			_, _ = io.Copy(io.Discard, r.Body)
			neverAnswer(w, r)
			return
		}
		serve()(w, r)
	}
	n.run(t, "put", func(t *testing.T, c *client.Client) {
		becomeOverlapping(t, c)
		loseBatch.Store(true)
		var others sync.WaitGroup
		defer others.Wait()
		patient, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		others.Go(func() {
			for patient.Err() == nil {
				_, _ = c.Put(patient, []byte("steady"), nil)
			}
		})
		synctest.Wait() // the next two writes wait behind this one, and form a batch
		others.Go(func() { _, _ = c.Put(patient, []byte("patient"), nil) })
		began := time.Now()
		if _, err := c.Put(t.Context(), []byte("k"), nil); err != nil || time.Since(began) > 10*time.Second || loseBatch.Load() {
			t.Errorf("%v after %v; a batch was lost: %t", err, time.Since(began), !loseBatch.Load())
		}
	})
}
