package client_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"balsa/api"
	"balsa/api/client"
	"balsa/api/wire"
)

// largeValue takes 36 s at 0.2 Mbit/s, which exceeds the timeouts of both the client and the server.
var largeValue = strings.Repeat("x", 900_000)

var transfers = map[string]func(context.Context, *client.Client) error{
	"get": func(ctx context.Context, c *client.Client) error { return errorOf(c.Get(ctx, []byte("k"))) },
	"list": func(ctx context.Context, c *client.Client) error {
		return errorOf(c.List(ctx, nil, client.ListOptions{}))
	},
	"put": func(ctx context.Context, c *client.Client) error {
		return errorOf(c.Put(ctx, []byte("k"), []byte(largeValue)))
	},
}

func TestSlowTransferEndsOnlyAtChosenLimit(t *testing.T) {
	const limit = 20 * time.Second
	for name, transfer := range transfers {
		for kind, n := range map[string]*network{
			"no limit": {}, "distant deadline": {}, "deadline": {},
			"timeout": {config: client.Config{Timeout: limit}},
			"server":  {limits: api.Limits{ReadTimeout: limit, WriteTimeout: limit}},
		} {
			n.perByte = 5 * megabit
			n.run(t, name+" with "+kind, func(t *testing.T, c *client.Client) {
				put(t, n.store, "k", largeValue)
				ctx, began := t.Context(), time.Now()
				if timeout, ok := map[string]time.Duration{"deadline": limit, "distant deadline": 2 * limit}[kind]; ok {
					var cancel context.CancelFunc
					ctx, cancel = context.WithTimeout(ctx, timeout)
					defer cancel()
				}
				err := transfer(ctx, c)
				ok := err == nil
				switch kind {
				case "deadline", "timeout":
					ok = errors.Is(err, context.DeadlineExceeded) && time.Since(began) < limit+2*time.Second // slowConn finishes its sleep
				case "server":
					ok = err != nil
				}
				if !ok {
					t.Errorf("%v after %v", err, time.Since(began))
				}
			})
		}
	}
}

func TestWatchReceivesSlowEvent(t *testing.T) {
	n := &network{perByte: 5 * megabit}
	n.run(t, "watch", func(t *testing.T, c *client.Client) {
		before := n.store.Applied()
		put(t, n.store, "k", largeValue)
		for update, err := range c.Watch(t.Context(), nil, before) {
			if err != nil || len(update.Changes) != 1 {
				t.Errorf("%d changes, %v", len(update.Changes), err)
			}
			break
		}
	})
}

func TestOperationsWaitBehindSlowBatches(t *testing.T) {
	n := &network{perByte: 2 * megabit, config: client.Config{WithoutSessions: true}}
	n.run(t, "writes", func(t *testing.T, c *client.Client) {
		burst(t, 80, func() error { return errorOf(c.Put(t.Context(), []byte("k"), []byte(largeValue[:50_000]))) })
	})
}

func TestStalledResponseFails(t *testing.T) {
	n := &network{refused: "127.0.0.1:3", handler: func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, largeValue)
		neverAnswer(w, r)
	}}
	n.run(t, "get", func(t *testing.T, c *client.Client) {
		began := time.Now()
		err := transfers["get"](t.Context(), c)
		if !errors.Is(err, client.ErrUnavailable) || !errors.Is(err, io.ErrUnexpectedEOF) || time.Since(began) > 10*time.Second {
			t.Errorf("%v after %v", err, time.Since(began))
		}
	})
}

func TestBufferedUploadGetsLimitedTime(t *testing.T) {
	for delay, want := range map[time.Duration]error{15 * time.Second: nil, 25 * time.Second: client.ErrOutcomeUnknown} {
		n := &network{config: client.Config{WithoutSessions: true}, handler: func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			time.Sleep(delay)
			_, _ = io.WriteString(w, `{"revision":1}`)
		}}
		n.run(t, delay.String(), func(t *testing.T, c *client.Client) {
			if err := transfers["put"](t.Context(), c); !errors.Is(err, want) {
				t.Errorf("%v, want %v", err, want)
			}
		})
	}
}

func TestDistantNodeReportsReasonInTime(t *testing.T) {
	n := &network{roundTrip: 600 * time.Millisecond, config: client.Config{WithoutSessions: true, Timeout: 5 * time.Second}}
	n.handler = func(w http.ResponseWriter, r *http.Request) {
		wait, _ := time.ParseDuration(r.Header.Get(wire.HeaderTimeout) + "ms")
		time.Sleep(wait)
		answerProblem(wire.NoLeader)(w, r)
	}
	n.run(t, "put", func(t *testing.T, c *client.Client) {
		if _, err := c.Put(t.Context(), []byte("k"), nil); !errors.Is(err, client.ErrUnavailable) {
			t.Error(err)
		}
	})
	n.run(t, "put with refreshed token", func(t *testing.T, c *client.Client) {
		c.RefreshCredentials(func() (*tls.Config, string) { return nil, "token" })
		if _, err := c.Put(t.Context(), []byte("k"), nil); !errors.Is(err, client.ErrUnavailable) {
			t.Error(err)
		}
	})
}

func TestDistantNodeIsNotTakenForSilent(t *testing.T) {
	var questions atomic.Int64
	n := &network{roundTrip: 600 * time.Millisecond, handler: func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/api/cluster" {
			questions.Add(1)
		}
	}}
	n.run(t, "metrics", func(t *testing.T, c *client.Client) {
		for range 10 {
			if _, err := c.Metrics(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if questions.Load() > 2 || n.dials.Load() > 3 { // the first request does not know the round trip
			t.Errorf("%d questions and %d connections", questions.Load(), n.dials.Load())
		}
	})
}

func TestDistantWaiterThatGivesUpLearnsOutcome(t *testing.T) {
	const delay = 1200 * time.Millisecond
	for name, n := range map[string]*network{"distant node": {roundTrip: delay, addresses: 1}, "slow commit": {commit: delay, addresses: 1}} {
		n.run(t, name, func(t *testing.T, c *client.Client) {
			s := openSession(t, c, time.Minute)
			ctx, cancel := context.WithTimeout(t.Context(), n.roundTrip+time.Millisecond) // just after the write is sent
			defer cancel()
			if _, err := s.Lock(ctx, []byte("lock"), nil); err != nil {
				t.Error(err)
			}
		})
	}
}

// The kernel accepts all bodies at once. Together, they then need 12 s on a link of 8 Mbit/s.
func TestBufferedUploadsShareLink(t *testing.T) {
	const puts, size, packet = 60, 200_000, 10_000
	var link chan struct{}
	var uploads atomic.Int64
	n := &network{config: client.Config{WithoutSessions: true, StallTimeout: 5 * time.Second}}
	n.handler = func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		if uploads.Add(1) > puts {
			neverAnswer(w, r)
			return
		}
		for range size / packet {
			link <- struct{}{}
			time.Sleep(packet * megabit / 8)
			<-link
		}
		_, _ = io.WriteString(w, `{"revision":1}`)
	}
	n.run(t, "puts", func(t *testing.T, c *client.Client) {
		link = make(chan struct{}, 1)
		upload := func() error { return errorOf(c.Put(t.Context(), []byte("k"), make([]byte, size))) }
		burst(t, puts, upload)
		began := time.Now()
		if err := upload(); !errors.Is(err, client.ErrOutcomeUnknown) || time.Since(began) > 8*time.Second {
			t.Errorf("a later upload that gets no response: %v after %v", err, time.Since(began))
		}
	})
}

// The node still leads, so only a timeout makes the client leave it.
func TestUploadsLeaveSilentNodeInTime(t *testing.T) {
	const limit = 10 * time.Second
	for _, kind := range []string{"deadline", "timeout", "default"} {
		for _, c := range []struct{ puts, size int }{{1, 250 << 10}, {8, 100 << 10}, {1, 900 << 10}, {100, 10 << 10}} {
			var silent atomic.Bool
			n := &network{}
			if kind == "timeout" {
				n.config.Timeout = limit
			}
			serve := sync.OnceValue(func() http.HandlerFunc { return serveStore(n.store) })
			n.handler = func(w http.ResponseWriter, r *http.Request) {
				if silent.Load() && r.Host == "127.0.0.1:1" {
					_, _ = io.Copy(io.Discard, r.Body)
					neverAnswer(w, r)
					return
				}
				serve()(w, r)
			}
			n.run(t, fmt.Sprint(kind, c), func(t *testing.T, cl *client.Client) {
				burst(t, c.puts, func() error { return errorOf(cl.Put(t.Context(), []byte("k"), nil)) }) // opens the sessions
				silent.Store(true)
				ctx := t.Context()
				if kind == "deadline" {
					var cancel context.CancelFunc
					ctx, cancel = context.WithTimeout(ctx, limit)
					defer cancel()
				}
				burst(t, c.puts, func() error { return errorOf(cl.Put(ctx, []byte("k"), make([]byte, c.size))) })
			})
		}
	}
}
