package client_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"balsa/api/client"
	"balsa/api/internal/apitest"
	"balsa/linearizability_test/level"
)

var lockKey = []byte("lock")

// startForLocks starts a node whose state allows locks. The channel gets a value when a client
// has begun a watch.
func startForLocks(t *testing.T) (*apitest.Store, *client.Client, <-chan struct{}) {
	t.Helper()
	store := apitest.NewStore(t)
	store.RaiseVersion(t)
	node := follower(t, store)
	watched := make(chan struct{}, 100)
	handler := node.Config.Handler
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/api/watch" {
			watched <- struct{}{}
		}
		handler.ServeHTTP(w, r)
	}))
	t.Cleanup(func() {
		front.CloseClientConnections()
		front.Close()
	})
	return store, newClient(t, front.URL), watched
}

func openLockSession(t *testing.T, c *client.Client, ttl time.Duration) *client.Session {
	t.Helper()
	s, err := c.OpenSession(t.Context(), ttl)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close(context.Background()) }) // some tests have closed it
	return s
}

func lock(t *testing.T, s *client.Session) *client.Lock {
	t.Helper()
	l, err := s.Lock(t.Context(), lockKey, []byte("holder"))
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func TestOnlyHolderOfLockWrites(t *testing.T) {
	_, c, _ := startForLocks(t)
	s := openLockSession(t, c, time.Minute)
	first := lock(t, s)
	if _, err := first.Put(t.Context(), []byte("k"), []byte("first")); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(t.Context()); err != nil { // the first holder does not know: this is like a long pause
		t.Fatal(err)
	}
	second := lock(t, openLockSession(t, c, time.Minute))
	if second.Token() <= first.Token() {
		t.Errorf("the second token is %d, the first was %d; want a higher one", second.Token(), first.Token())
	}
	for name, err := range map[string]error{
		"put":    func() error { _, err := first.Put(t.Context(), []byte("k"), []byte("late")); return err }(),
		"delete": func() error { _, err := first.Delete(t.Context(), []byte("k")); return err }(),
		"unlock": first.Unlock(t.Context()),
	} {
		if !errors.Is(err, client.ErrLockLost) || errors.Is(err, client.ErrConflict) {
			t.Errorf("%s by the first holder: %v, want ErrLockLost", name, err)
		}
	}
	if item, err := c.Get(t.Context(), []byte("k")); err != nil || string(item.Value) != "first" {
		t.Errorf("k is %q, %v; want the value that was written under the lock", item.Value, err)
	}

	// The conditions and operations of the caller apply in addition to the lock.
	txn := client.Txn{If: []client.Condition{{Key: []byte("k")}}}
	if _, err := second.Txn(t.Context(), txn); !errors.Is(err, client.ErrConflict) {
		t.Errorf("a failed comparison of another key: %v, want ErrConflict", err)
	}
	txn.Else = []client.Op{client.DeleteOp([]byte("k"))}
	if _, err := second.Txn(t.Context(), txn); !errors.Is(err, client.ErrRejected) {
		t.Errorf("a transaction with Else: %v, want ErrRejected", err)
	}
	if err := second.Unlock(t.Context()); err != nil {
		t.Error(err)
	}
}

// onceWatched calls f as soon as a client has begun a watch. The end of the test waits for it.
func onceWatched(t *testing.T, watched <-chan struct{}, f func()) {
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		select {
		case <-watched:
			f()
		case <-t.Context().Done():
		}
	})
}

func TestLockIsPassedOnWhenReleased(t *testing.T) {
	_, c, watched := startForLocks(t)
	holder := lock(t, openLockSession(t, c, time.Minute))
	waiter := openLockSession(t, c, time.Minute)
	if _, err := waiter.TryLock(t.Context(), lockKey, nil); !errors.Is(err, client.ErrConflict) {
		t.Errorf("TryLock: %v, want ErrConflict", err)
	}
	onceWatched(t, watched, func() {
		if err := holder.Unlock(context.Background()); err != nil {
			t.Error(err)
		}
	})
	if next := lock(t, waiter); next.Token() <= holder.Token() {
		t.Errorf("token %d after %d", next.Token(), holder.Token())
	}
}

func TestWaiterWithoutSessionDoesNotGetLock(t *testing.T) {
	level.Alone(t)
	store, c, watched := startForLocks(t)
	holder := lock(t, openLockSession(t, c, time.Minute))
	waiter := openLockSession(t, c, 2*time.Second)
	onceWatched(t, watched, func() {
		if err := store.CloseSession(context.Background(), waiter.ID()); err != nil {
			t.Error(err)
		}
	})
	if _, err := waiter.Lock(t.Context(), lockKey, nil); !errors.Is(err, client.ErrSessionEnded) {
		t.Errorf("Lock: %v, want ErrSessionEnded", err)
	}
	if err := holder.Unlock(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := waiter.TryLock(t.Context(), lockKey, nil); !errors.Is(err, client.ErrSessionEnded) {
		t.Errorf("TryLock: %v, want ErrSessionEnded", err)
	}
	if item, err := c.Get(t.Context(), lockKey); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("the lock exists: %+v, %v", item, err)
	}
}

func TestHolderNoticesDeletedLock(t *testing.T) {
	_, c, watched := startForLocks(t)
	l := lock(t, openLockSession(t, c, time.Minute))
	ctx := l.Context()
	<-watched
	if _, err := c.Delete(t.Context(), lockKey); err != nil {
		t.Fatal(err)
	}
	<-ctx.Done()
	if err := context.Cause(ctx); !errors.Is(err, client.ErrLockLost) {
		t.Errorf("the context ended with %v, want ErrLockLost", err)
	}
}

func TestHolderCannotDetachItsLock(t *testing.T) {
	_, c, _ := startForLocks(t)
	ctx, s := t.Context(), openLockSession(t, c, time.Hour)
	l := lock(t, s)
	if _, err := l.Put(ctx, lockKey, []byte("new")); !errors.Is(err, client.ErrRejected) {
		t.Errorf("Put of the lock's key: %v", err)
	}
	inSession := []client.Op{client.PutOp([]byte("other"), nil), {Key: lockKey, Session: s.ID()}}
	if _, err := l.Txn(ctx, client.Txn{Then: inSession}); !errors.Is(err, client.ErrRejected) {
		t.Errorf("a transaction that sets the lock's key: %v", err)
	}
	if item, err := c.Get(ctx, lockKey); err != nil || item.Session != s.ID() || item.Revision != l.Token() {
		t.Errorf("the lock is %+v, %v", item, err)
	}
	if _, err := l.Delete(ctx, lockKey); err != nil {
		t.Errorf("Delete of the lock's key: %v", err)
	}
}
