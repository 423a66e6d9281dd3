package client_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"balsa/api/client"
	"balsa/api/wire"
)

const burstSize = 1500

func TestBurstSharesConnectionsAndSessions(t *testing.T) {
	key := []byte("k")
	for name, operation := range map[string]func(context.Context, *client.Client) error{
		"put":        func(ctx context.Context, c *client.Client) error { return errorOf(c.Put(ctx, key, nil)) },
		"stale read": func(ctx context.Context, c *client.Client) error { return errorOf(c.GetStale(ctx, key)) },
		"transaction": func(ctx context.Context, c *client.Client) error {
			return errorOf(c.Txn(ctx, client.Txn{Then: []client.Op{client.PutOp(key, nil)}}))
		},
	} {
		for roundTrip, most := range map[time.Duration]int64{time.Millisecond: 70, 600 * time.Millisecond: burstSize / 2} {
			// The distant burst takes longer than the timeout.
			n := &network{roundTrip: roundTrip, addresses: 1, config: client.Config{StallTimeout: 2 * time.Second}}
			n.run(t, fmt.Sprint(name, " ", roundTrip), func(t *testing.T, c *client.Client) {
				for range 2 {
					burst(t, burstSize, func() error { return operation(t.Context(), c) })
					if dials, sessions := n.dials.Swap(0), n.store.Sessions(t); dials > most || sessions > burstSize*2/3 {
						t.Errorf("%d connections and %d sessions", dials, sessions)
					}
					time.Sleep(5 * time.Minute) // closes the connections
				}
			})
		}
	}
}

func TestProxyWithoutKeepAliveIsNotPaced(t *testing.T) {
	n := &network{roundTrip: 100 * time.Microsecond, addresses: 1, handler: func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Connection", "close")
	}}
	n.run(t, "reads", func(t *testing.T, c *client.Client) {
		began := time.Now()
		burst(t, 500, func() error { return errorOf(c.Metrics(t.Context())) })
		if took := time.Since(began); took > 50*time.Millisecond {
			t.Errorf("the burst took %v", took)
		}
	})
}

func TestBurstLeavesUnreachableNodeTogether(t *testing.T) {
	n := &network{roundTrip: time.Millisecond, refused: "127.0.0.1:1"}
	n.run(t, "reads", func(t *testing.T, c *client.Client) {
		burst(t, burstSize, func() error { return errorOf(c.GetStale(t.Context(), []byte("k"))) })
		if dials := n.dials.Load(); dials > 200 {
			t.Errorf("%d dials", dials)
		}
	})
}

func TestBurstLeavesSilentNodeTogether(t *testing.T) {
	n := &network{silent: "127.0.0.1:1", addresses: 2, handler: func(w http.ResponseWriter, _ *http.Request) {
		status, _ := json.Marshal(wire.ClusterStatus{NodeID: 2, LeaderID: 2, Term: 2})
		_, _ = w.Write(status)
	}}
	n.run(t, "reads", func(t *testing.T, c *client.Client) {
		began := time.Now()
		burst(t, burstSize, func() error { return errorOf(c.Metrics(t.Context())) })
		if took := time.Since(began); took > time.Second {
			t.Errorf("the burst took %v", took)
		}
	})
}

func TestBurstWithoutLeaderFailsInTimeWithReason(t *testing.T) {
	n := &network{roundTrip: time.Millisecond, handler: func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			answerProblem(wire.NoLeader)(w, r)
		}
	}}
	n.run(t, "writes", func(t *testing.T, c *client.Client) {
		var reading sync.WaitGroup
		defer reading.Wait()
		reading.Go(func() { // successful reads must not postpone the writes' deadlines
			for range 20 {
				if _, err := c.Metrics(t.Context()); err != nil {
					t.Error(err)
				}
				time.Sleep(time.Second)
			}
		})
		began := time.Now()
		burst(t, 300, func() error {
			_, err := c.Put(t.Context(), []byte("k"), nil)
			if e, ok := errors.AsType[*client.Error](err); !ok || e.Kind != client.ErrUnavailable || e.Problem == nil || time.Since(began) > 11*time.Second {
				return fmt.Errorf("%v after %v", err, time.Since(began))
			}
			return nil
		})
	})
}

func TestWatchesDelayNoOtherRequest(t *testing.T) {
	n := &network{roundTrip: time.Second, addresses: 1, config: client.Config{StallTimeout: 3 * time.Second}}
	n.run(t, "read", func(t *testing.T, c *client.Client) {
		var watching sync.WaitGroup
		defer watching.Wait()
		watching.Go(func() {
			burst(t, 500, func() (err error) {
				for _, err = range c.Watch(t.Context(), nil, 0) {
					break
				}
				return err
			})
		})
		synctest.Wait()
		began := time.Now()
		if _, err := c.GetStale(t.Context(), []byte("k")); err != nil || time.Since(began) > 2*n.roundTrip {
			t.Errorf("%v after %v", err, time.Since(began))
		}
	})
}

func TestBurstCostsNoSession(t *testing.T) {
	n := &network{roundTrip: 300 * time.Millisecond, addresses: 1}
	n.run(t, "reads", func(t *testing.T, c *client.Client) {
		s := openSession(t, c, 2*time.Second)
		burst(t, burstSize, func() error { return errorOf(c.GetStale(t.Context(), []byte("k"))) })
		if err := context.Cause(s.Context()); err != nil {
			t.Error(err)
		}
	})
}
