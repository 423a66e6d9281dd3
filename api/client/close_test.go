package client_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"balsa/api/client"
	"balsa/api/internal/apitest"
	"balsa/api/wire"
)

// A test in virtual time fails if a goroutine remains at its end, so these also find leaks.

// wantClosed checks that Close has caused an error, which matches only the given kind.
func wantClosed(t *testing.T, what string, err, kind error) {
	t.Helper()
	if !errors.Is(err, client.ErrClosed) {
		t.Errorf("%s: %v, want %v", what, err, client.ErrClosed)
	}
	for _, other := range []error{client.ErrUnavailable, client.ErrOutcomeUnknown, client.ErrSessionEnded} {
		if errors.Is(err, other) != (other == kind) {
			t.Errorf("%s: %v, want only the kind %v", what, err, kind)
		}
	}
}

func errorOf[T any](_ T, err error) error { return err }

func lastError[T any](all func(func(T, error) bool)) (err error) {
	for _, err = range all {
	}
	return err
}

func TestCloseEndsEverythingInProgress(t *testing.T) {
	unknown := func(w http.ResponseWriter, r *http.Request) {
		answerProblem(map[bool]string{true: wire.NoQuorum, false: wire.OutcomeUnknown}[r.Method == http.MethodGet])(w, r)
	}
	for name, fault := range map[string]http.HandlerFunc{"frozen": neverAnswer, "between retries": unknown} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				store := apitest.NewStore(t)
				store.RaiseVersion(t)
				var failing atomic.Bool
				var requests atomic.Int64
				serve := serveStore(store)
				node := func(w http.ResponseWriter, r *http.Request) {
					if requests.Add(1); !failing.Load() {
						serve(w, r)
						return
					}
					_, _ = io.Copy(io.Discard, r.Body)
					fault(w, r)
				}
				c := pipedClient(t, client.Config{Timeout: time.Hour}, node, node)
				ctx, key := t.Context(), []byte("k")
				holder, waiter, closed := openSession(t, c, time.Minute), openSession(t, c, time.Minute), openSession(t, c, time.Minute)
				held := lock(t, holder)
				held.Context()
				if _, err := c.Put(ctx, key, nil); err != nil { // leaves a session for the next write
					t.Fatal(err)
				}
				var running sync.WaitGroup
				start := func(what string, kind error, operation func() error) {
					running.Go(func() { wantClosed(t, what, operation(), kind) })
					synctest.Wait()
				}
				start("waiter", client.ErrSessionEnded, func() error { return errorOf(waiter.Lock(ctx, lockKey, nil)) })
				start("watch", client.ErrUnavailable, func() error { return lastError(c.Watch(ctx, nil, 0)) })
				start("follow", client.ErrUnavailable, func() error { return lastError(c.Follow(ctx, nil)) })
				failing.Store(true)
				start("write", client.ErrOutcomeUnknown, func() error { return errorOf(c.Put(ctx, key, nil)) })
				start("write that needs a session", client.ErrUnavailable, func() error { return errorOf(c.Put(ctx, key, nil)) })
				start("closing a session", client.ErrOutcomeUnknown, func() error { return closed.Close(ctx) })
				start("read", client.ErrUnavailable, func() error { return errorOf(c.Get(ctx, key)) })
				start("list", client.ErrUnavailable, func() error { return lastError(c.All(ctx, nil, client.ListOptions{})) })
				if name == "frozen" { // these do not retry
					start("transfer", client.ErrOutcomeUnknown, func() error { return errorOf(c.TransferLeadership(ctx, 0)) })
					start("backup", client.ErrUnavailable, func() error { return c.Backup(ctx, nil) })
				}
				time.Sleep(25 * time.Second) // renewals are in progress, too

				began := time.Now()
				running.Go(c.Close)
				synctest.Wait()
				wantClosed(t, "session", context.Cause(holder.Context()), client.ErrSessionEnded)
				wantClosed(t, "lock", context.Cause(held.Context()), client.ErrSessionEnded)
				running.Wait()
				if took := time.Since(began); took > 500*time.Millisecond {
					t.Errorf("everything has ended after %v", took)
				}
				synctest.Wait()
				before := requests.Load()
				if time.Sleep(time.Hour); requests.Load() != before {
					t.Errorf("%d requests after Close", requests.Load()-before)
				}
			})
		})
	}
}

func TestCallsAfterCloseFailAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, c := startThree(t, client.Config{})
		s := openSession(t, c, time.Minute)
		held := lock(t, s)
		c.Close()
		ctx, key, began, calls := t.Context(), []byte("k"), time.Now(), n.store.Calls()
		for what, err := range map[string]error{
			"read":          errorOf(c.Get(ctx, key)),
			"write":         errorOf(c.Put(ctx, key, nil)),
			"fenced write":  errorOf(held.Put(held.Context(), key, nil)),
			"status":        errorOf(c.Status(ctx)),
			"open session":  errorOf(c.OpenSession(ctx, time.Minute)),
			"unlock":        held.Unlock(ctx),
			"close session": s.Close(ctx),
			"list":          lastError(c.All(ctx, nil, client.ListOptions{})),
			"watch":         lastError(c.Watch(ctx, nil, 0)),
			"backup":        c.Backup(ctx, nil),
		} {
			wantClosed(t, what, err, client.ErrUnavailable)
		}
		wantClosed(t, "lock", errorOf(s.Lock(ctx, key, nil)), client.ErrSessionEnded)
		wantClosed(t, "try lock", errorOf(s.TryLock(ctx, key, nil)), client.ErrSessionEnded)
		c.Close()
		if time.Since(began) != 0 || n.store.Calls() != calls {
			t.Errorf("the calls took %v, and %d have reached a node", time.Since(began), n.store.Calls()-calls)
		}
	})
}

func TestCloseLetsLocksAndKeysExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, c := startThree(t, client.Config{})
		n.store.RunClock(t)
		s := openSession(t, c, 10*time.Second)
		lock(t, s)
		err := errors.Join(errorOf(s.Put(t.Context(), []byte("owned"), nil)), errorOf(c.PutExpiring(t.Context(), []byte("ttl"), nil, time.Hour)))
		if err != nil {
			t.Fatal(err)
		}
		c.Close()
		for _, want := range []string{"lock owned ttl", "ttl"} {
			time.Sleep(9 * time.Second)
			var left []string
			for _, key := range []string{"lock", "owned", "ttl"} {
				if _, found, _ := n.store.Get([]byte(key)); found {
					left = append(left, key)
				}
			}
			if got := strings.Join(left, " "); got != want {
				t.Errorf("the keys are %q, want %q", got, want)
			}
		}
	})
}

func TestCloseInWatchEndsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, c := startThree(t, client.Config{})
		after := n.store.Applied()
		for range 3 {
			put(t, n.store, "k", "v")
		}
		var errs []error
		for _, err := range c.Watch(t.Context(), nil, after) {
			errs = append(errs, err)
			c.Close()
		}
		if len(errs) != 2 {
			t.Fatalf("the results are %v, want one update and one error", errs)
		}
		wantClosed(t, "watch", errs[1], client.ErrUnavailable)
	})
}

func TestCloseDuringWriteOfLockReportsUnknownOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := apitest.NewStore(t)
		store.RaiseVersion(t)
		serve := serveStore(store)
		c := pipedClient(t, client.Config{}, func(w http.ResponseWriter, r *http.Request) {
			if serve(w, r); r.URL.Path == "/api/txn" {
				neverAnswer(w, r) // the response is still in a buffer
			}
		})
		s := openSession(t, c, time.Minute)
		time.AfterFunc(time.Second, c.Close)
		wantClosed(t, "lock", errorOf(s.Lock(t.Context(), lockKey, nil)), client.ErrOutcomeUnknown)
	})
}
