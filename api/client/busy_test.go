package client_test

import (
	"context"
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"balsa/api/client"
	"balsa/api/internal/apitest"
	"balsa/api/wire"
)

// busyCluster has a leader, node 1, that responds with 429 while busy is set. Its followers are frozen at first.
type busyCluster struct {
	busy, recovered atomic.Bool
	// atFollowers counts the requests that the followers get, except the queries for the leader.
	atFollowers atomic.Int64
}

// startBusy returns a client whose requests to the followers have gone unanswered.
func startBusy(t *testing.T, followers int) (*busyCluster, *client.Client) {
	t.Helper()
	b, store := new(busyCluster), apitest.NewStore(t)
	store.RaiseVersion(t)
	put(t, store, "k", "v")
	serve := serveStore(store)
	var nodes []http.HandlerFunc
	for id := 1; id <= 1+followers; id++ {
		nodes = append(nodes, func(w http.ResponseWriter, r *http.Request) {
			isQuery := r.URL.Path == "/api/cluster"
			if id > 1 && !isQuery {
				b.atFollowers.Add(1)
			}
			switch {
			case id > 1 && !b.recovered.Load():
				freeze(w, r)
			case isQuery:
				fmt.Fprintf(w, `{"node_id":%d,"leader_id":1,"term":1}`, id)
			case id == 1 && b.busy.Load():
				answerProblem(wire.Busy)(w, r)
			default:
				serve(w, r)
			}
		})
	}
	c := pipedClient(t, client.Config{}, nodes...)
	b.busy.Store(true)
	for range followers {
		_, _ = c.Get(t.Context(), []byte("k"))
	}
	b.busy.Store(false)
	timedPut(t, c)
	b.atFollowers.Store(0)
	return b, c
}

// afterBusy lists the users of the rule. Each returns nil once a node has served it.
var afterBusy = map[string]func(*testing.T, *client.Client, *client.Session) error{
	"put": func(t *testing.T, c *client.Client, _ *client.Session) error {
		return errorOf(c.Put(t.Context(), []byte("k"), nil))
	},
	"watch": func(t *testing.T, c *client.Client, _ *client.Session) (err error) {
		for _, err = range c.Watch(t.Context(), nil, 0) {
			break
		}
		return err
	},
	"renewal": func(_ *testing.T, _ *client.Client, s *client.Session) error {
		for opened := s.Renewed(); s.Renewed().Equal(opened) && s.Context().Err() == nil; {
			time.Sleep(100 * time.Millisecond)
		}
		return context.Cause(s.Context())
	},
}

func TestBusyNodeIsNotLeftForSilentOne(t *testing.T) {
	for name, operation := range afterBusy {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b, c := startBusy(t, 2)
				s := openSession(t, c, time.Minute) // long enough that no renewal needs a second copy
				if name == "renewal" {
					time.Sleep(s.TTL()/3 - time.Millisecond)
				}
				b.busy.Store(true)
				time.AfterFunc(3*time.Second, func() { b.busy.Store(false) })
				if err := operation(t, c, s); err != nil || b.atFollowers.Load() > 0 {
					t.Errorf("%v, after %d requests to frozen nodes", err, b.atFollowers.Load())
				}
			})
		})
	}
}

func TestBusyNodeIsLeftForRecoveredOne(t *testing.T) {
	for name, operation := range afterBusy {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b, c := startBusy(t, 1)
				s := openSession(t, c, time.Minute)
				b.busy.Store(true)
				time.AfterFunc(2*time.Second, func() { b.recovered.Store(true) })
				if err := operation(t, c, s); err != nil {
					t.Error(err)
				}
			})
		})
	}
}
