package client_test

import (
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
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
