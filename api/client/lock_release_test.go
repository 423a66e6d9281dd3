package client_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"balsa/api/client"
	"balsa/api/internal/apitest"
	"balsa/api/wire"
)

// txnFault is what happens to each transaction. Renewals keep working, so no lock expires.
type txnFault string

const (
	noFault      txnFault = "no fault"
	noLeader     txnFault = "no leader"
	disksFull    txnFault = "disks full"
	responseLost txnFault = "response lost"
	requestLate  txnFault = "request late" // it arrives after 30 s
	forgotten    txnFault = "forgotten"
	noBackend    txnFault = "no backend" // a gateway answers all requests with 404
)

// faultyLocks is a node in virtual time, with a client and a session.
type faultyLocks struct {
	*testing.T
	c     *client.Client
	s     *client.Session
	fault atomic.Value
	txns  atomic.Int64
	// readsFail makes a gateway answer reads with 404.
	readsFail atomic.Bool
}

func withFaultyLocks(t *testing.T, name string, config client.Config, test func(*faultyLocks)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			store := apitest.NewStore(t)
			store.RaiseVersion(t)
			f, serve := &faultyLocks{T: t}, serveStore(store)
			f.fault.Store(noFault)
			f.c = pipedClient(t, config, func(w http.ResponseWriter, r *http.Request) {
				if f.fault.Load() == noBackend || f.readsFail.Load() && r.Method == http.MethodGet {
					http.NotFound(w, r)
					return
				}
				if r.URL.Path != "/api/txn" {
					serve(w, r)
					return
				}
				f.txns.Add(1)
				body, _ := io.ReadAll(r.Body)
				detached := r.WithContext(context.Background())
				detached.Body = io.NopCloser(bytes.NewReader(body))
				switch f.fault.Load() {
				case noFault:
					time.Sleep(10 * time.Millisecond)
					serve(w, detached)
				case noLeader:
					answerProblem(wire.NoLeader)(w, r)
				case disksFull:
					answerProblem(wire.InsufficientStorage)(w, r)
				case forgotten:
					answerProblem(wire.SessionNotFound)(w, r)
				case responseLost:
					serve(httptest.NewRecorder(), detached)
					neverAnswer(w, r)
				case requestLate:
					time.Sleep(30 * time.Second)
					serve(w, detached)
				}
			})
			f.s = openSession(t, f.c, time.Hour)
			defer time.Sleep(time.Minute) // for late requests
			test(f)
		})
	})
}

// healAndExpect ends the fault. The session must then live on, stop writing, and own the given number of keys.
func (f *faultyLocks) healAndExpect(keys int) {
	f.Helper()
	f.fault.Store(noFault)
	time.Sleep(time.Minute)
	before := f.txns.Load()
	time.Sleep(time.Minute)
	page, err := f.c.List(f.Context(), nil, client.ListOptions{})
	if err := errors.Join(err, context.Cause(f.s.Context())); err != nil || len(page.Items) != keys || f.txns.Load() != before {
		f.Errorf("%d keys, want %d; %d further writes; error %v", len(page.Items), keys, f.txns.Load()-before, err)
	}
}

// rejectForAWhile rejects retries in ways that reveal nothing about the first attempt.
func (f *faultyLocks) rejectForAWhile() {
	for _, fault := range []txnFault{noLeader, disksFull, noBackend} {
		f.fault.Store(fault)
		time.Sleep(21 * time.Second)
	}
}

func (f *faultyLocks) within(timeout time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(f.Context(), timeout)
	f.Cleanup(cancel)
	return ctx
}

var waysToLock = map[string]func(*client.Session, context.Context, []byte, []byte) (*client.Lock, error){
	"Lock": (*client.Session).Lock, "TryLock": (*client.Session).TryLock,
}

func TestEndedContextLeavesNoLock(t *testing.T) {
	for name, take := range waysToLock {
		withFaultyLocks(t, name, client.Config{}, func(f *faultyLocks) {
			for _, ended := range []func(*client.Lock) context.Context{
				(*client.Lock).Context, func(*client.Lock) context.Context { return f.within(-time.Hour) },
			} {
				l, err := take(f.s, f.within(time.Millisecond), lockKey, nil) // ends during the write
				if err == nil {
					err = l.Unlock(ended(l))
				}
				if err != nil {
					f.Fatal(err)
				}
			}
			if f.healAndExpect(0); f.txns.Load() != 4 {
				f.Errorf("%d writes for two locks", f.txns.Load())
			}
		})
	}
}

func TestFailedUnlockContinuesInBackground(t *testing.T) {
	for fault, want := range map[txnFault]error{noLeader: client.ErrUnavailable, responseLost: client.ErrOutcomeUnknown, requestLate: client.ErrOutcomeUnknown} {
		withFaultyLocks(t, string(fault), client.Config{}, func(f *faultyLocks) {
			l := lock(f.T, f.s)
			f.fault.Store(fault)
			for range 2 {
				began := time.Now()
				if err := l.Unlock(l.Context()); !errors.Is(err, want) || time.Since(began) > time.Second {
					f.Errorf("Unlock: %v after %v, want %v", err, time.Since(began), want)
				}
				time.Sleep(15 * time.Second)
			}
			f.rejectForAWhile()
			f.healAndExpect(0)
			unlock(f.T, l) // confirms the release
			if err := l.Unlock(f.Context()); !errors.Is(err, client.ErrLockLost) {
				f.Errorf("Unlock after a successful one: %v", err)
			}
		})
	}
}

func TestReleaseInBackgroundSparesNextHolderInSameSession(t *testing.T) {
	withFaultyLocks(t, "same value", client.Config{}, func(f *faultyLocks) {
		l := lock(f.T, f.s)
		f.fault.Store(noLeader)
		_ = l.Unlock(f.Context())
		if _, err := f.s.Put(f.Context(), lockKey, []byte("holder")); err != nil {
			f.Fatal(err)
		}
		f.healAndExpect(1)
		if err := l.Unlock(f.Context()); !errors.Is(err, client.ErrLockLost) {
			f.Errorf("Unlock: %v, want ErrLockLost", err)
		}
	})
}

func TestUnlockAfterEndOfSessionReportsLostLock(t *testing.T) {
	withFaultyLocks(t, "unanswered", client.Config{}, func(f *faultyLocks) {
		l := lock(f.T, f.s)
		f.fault.Store(requestLate)
		_ = l.Unlock(f.Context())
		_ = f.s.Close(f.Context())
		before := f.txns.Load() + 1 // one may be on its way
		if time.Sleep(time.Minute); f.txns.Load() > before {
			f.Error("the release continues without its session")
		}
		f.fault.Store(noFault)
		if err := l.Unlock(f.Context()); !errors.Is(err, client.ErrLockLost) {
			f.Errorf("Unlock: %v, want ErrLockLost", err)
		}
	})
}

func TestUnansweredAttemptLeavesNoLock(t *testing.T) {
	for name, take := range waysToLock {
		for _, fault := range []txnFault{responseLost, requestLate} {
			withFaultyLocks(t, name+"/"+string(fault), client.Config{WithoutSessions: true}, func(f *faultyLocks) {
				f.fault.Store(fault)
				for i := range 3 { // all but the first need a session from the pool
					key, began := fmt.Append(nil, i), time.Now()
					_, err := take(f.s, f.within(time.Second), key, nil)
					if !errors.Is(err, client.ErrOutcomeUnknown) || errors.Is(err, context.Canceled) || time.Since(began) > 3*time.Second {
						f.Errorf("%v after %v", err, time.Since(began))
					}
					clear(key) // the caller reuses its buffer
				}
				f.rejectForAWhile()
				f.healAndExpect(0)
			})
		}
	}
}

func TestForgottenOutcomeEndsSessionOnlyIfItHasKey(t *testing.T) {
	withFaultyLocks(t, "lacks the key", client.Config{}, func(f *faultyLocks) {
		f.fault.Store(responseLost)
		_, _ = f.s.TryLock(f.Context(), lockKey, nil)
		if _, err := f.c.Delete(f.Context(), lockKey); err != nil {
			f.Fatal(err)
		}
		f.readsFail.Store(true)
		f.fault.Store(forgotten)
		time.Sleep(time.Minute)
		f.readsFail.Store(false)
		f.healAndExpect(0)
	})
	withFaultyLocks(t, "has the key", client.Config{}, func(f *faultyLocks) {
		f.fault.Store(responseLost)
		_, _ = f.s.TryLock(f.Context(), lockKey, nil)
		f.fault.Store(forgotten)
		if time.Sleep(time.Minute); !errors.Is(context.Cause(f.s.Context()), client.ErrSessionEnded) {
			f.Error("the session keeps renewing the lock")
		}
	})
}

func TestImpatientCallersUnderFaultsLeaveNoLock(t *testing.T) {
	withFaultyLocks(t, "one session", client.Config{}, func(f *faultyLocks) {
		var all sync.WaitGroup
		for _, name := range []string{"Lock", "Lock", "Lock", "TryLock"} {
			all.Go(func() {
				for range 30 {
					f.fault.Store([]txnFault{noFault, noFault, noFault, noLeader, responseLost, requestLate}[rand.N(6)])
					ctx := f.within(rand.N(10 * time.Second))
					l, err := waysToLock[name](f.s, ctx, lockKey, nil)
					time.Sleep(rand.N(5 * time.Second))
					if err == nil && errors.Is(l.Unlock(ctx), client.ErrLockLost) {
						f.Error("another caller has released the lock")
					}
				}
			})
		}
		all.Wait()
		f.healAndExpect(0)
	})
}
