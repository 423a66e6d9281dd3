package client_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"balsa/api/client"
	"balsa/api/internal/apitest"
	"balsa/linearizability_test/level"
)

// waiters returns the keys of all waiters, once there are that many.
func waiters(t *testing.T, c *client.Client, want int) []client.Item {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
		page, err := c.List(t.Context(), []byte(".balsa/waiters/"), client.ListOptions{})
		if err != nil || time.Now().After(deadline) {
			t.Fatalf("%d waiters, want %d; error %v", len(page.Items), want, err)
		}
		if len(page.Items) == want {
			return page.Items
		}
	}
}

// lockResult is what a call of Lock has returned.
type lockResult struct {
	*client.Lock
	err error
}

// enqueue starts a call of Lock, and returns when it has the given place in the queue.
func enqueue(ctx context.Context, t *testing.T, c *client.Client, s *client.Session, place int) <-chan lockResult {
	t.Helper()
	result := make(chan lockResult, 1)
	go func() {
		l, err := s.Lock(ctx, lockKey, []byte("waiter"))
		result <- lockResult{l, err}
	}()
	waiters(t, c, place)
	return result
}

func unlock(t *testing.T, l *client.Lock) {
	t.Helper()
	if err := l.Unlock(t.Context()); err != nil {
		t.Error(err)
	}
}

// Each waiter does what balsa lock does, with a client of its own.
func TestWaitersAreServedInOrderWithFewEntries(t *testing.T) {
	const count = 30
	store := apitest.NewStore(t)
	store.RaiseVersion(t)
	address := follower(t, store).URL
	c := newClient(t, address)
	holder := lock(t, openLockSession(t, c, time.Hour))
	before := store.Applied()
	tokens := make([]uint64, count)
	var all sync.WaitGroup
	for i := range count {
		own := newClient(t, address)
		s := openLockSession(t, own, time.Hour)
		if _, err := s.TryLock(t.Context(), lockKey, nil); !errors.Is(err, client.ErrConflict) {
			t.Fatalf("TryLock: %v, want ErrConflict", err)
		}
		turn := enqueue(t.Context(), t, c, s, i+1)
		all.Go(func() {
			got := <-turn
			item, err := own.Get(t.Context(), lockKey)
			if err := errors.Join(got.err, err); err != nil || item.Revision != got.Token() {
				t.Errorf("waiter %d: the key has revision %d, which must be the token; error %v", i, item.Revision, err)
				return
			}
			tokens[i] = got.Token()
			if err := errors.Join(got.Unlock(t.Context()), s.Close(t.Context())); err != nil {
				t.Error(err)
			}
			own.Close()
		})
	}
	if page, err := c.List(t.Context(), lockKey[:1], client.ListOptions{}); err != nil || len(page.Items) != 1 {
		t.Errorf("%d keys begin like the lock, want only the lock; error %v", len(page.Items), err)
	}
	unlock(t, holder)
	all.Wait()
	if !slices.IsSorted(tokens) {
		t.Errorf("the tokens in the order of arrival: %v", tokens)
	}
	if entries := store.Applied() - before - 1; entries > 5*count {
		t.Errorf("%d entries for %d handovers", entries, count)
	}
	waiters(t, c, 0)
}

// A waiter that does not take its turn keeps its place until its session ends.
func TestFreeLockIsNotTakenBeforeWaiter(t *testing.T) {
	store, c, _ := startForLocks(t)
	holder := lock(t, openLockSession(t, c, time.Hour))
	suspended := openLockSession(t, c, time.Hour)
	ctx, giveUp := context.WithCancel(t.Context())
	result := enqueue(ctx, t, c, suspended, 1)
	key := waiters(t, c, 1)[0].Key
	giveUp()
	if got := <-result; !errors.Is(got.err, context.Canceled) {
		t.Fatalf("Lock: %v, want context.Canceled", got.err)
	}
	if _, err := suspended.Create(t.Context(), key, nil); err != nil { // as if it had never continued
		t.Fatal(err)
	}
	unlock(t, holder)

	late := openLockSession(t, c, time.Hour)
	if _, err := late.TryLock(t.Context(), lockKey, nil); !errors.Is(err, client.ErrConflict) {
		t.Errorf("TryLock: %v, want ErrConflict", err)
	}
	for _, other := range []string{"lock/", "lock2", "loc", strings.Repeat("x", 4096)} {
		if _, err := late.TryLock(t.Context(), []byte(other), nil); err != nil {
			t.Errorf("the lock %.10q: %v", other, err)
		}
	}
	result = enqueue(t.Context(), t, c, late, 2)
	ended := store.Applied()
	if err := store.CloseSession(t.Context(), suspended.ID()); err != nil {
		t.Fatal(err)
	}
	got := <-result
	if got.err != nil || got.Token() <= ended+1 {
		t.Fatalf("Lock: %+v, want a token after the end of the session, at %d", got, ended+1)
	}
	unlock(t, got.Lock)

	// An import has made the key of a waiter permanent.
	if _, err := c.Put(t.Context(), key, nil); err != nil {
		t.Fatal(err)
	}
	unlock(t, lock(t, late))
	if _, err := late.TryLock(t.Context(), lockKey, nil); err != nil {
		t.Error(err)
	}
}

// The session of the waiter lives on, so only the waiter can delete its key.
func TestWaiterThatGivesUpDuringOutageLeavesLater(t *testing.T) {
	level.Alone(t)
	store := apitest.NewStore(t)
	store.RaiseVersion(t)
	node := follower(t, store)
	var down atomic.Bool
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if down.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		node.Config.Handler.ServeHTTP(w, r)
	}))
	t.Cleanup(front.Close)
	c := newClient(t, node.URL)
	holder := lock(t, openLockSession(t, c, time.Hour))
	first := enqueue(t.Context(), t, c, openLockSession(t, c, time.Hour), 1)
	ctx, giveUp := context.WithCancel(t.Context())
	cutOff := openClient(t, client.Config{Addresses: []string{front.URL}, Timeout: 500 * time.Millisecond})
	second := enqueue(ctx, t, c, openLockSession(t, cutOff, time.Hour), 2)
	third := enqueue(t.Context(), t, c, openLockSession(t, c, time.Hour), 3)
	down.Store(true)
	giveUp()
	if got := <-second; got.err == nil {
		t.Fatal("the second waiter has the lock")
	}
	down.Store(false)
	waiters(t, c, 2)
	unlock(t, holder)
	for _, next := range []<-chan lockResult{first, third} {
		got := <-next
		if got.err != nil {
			t.Fatal(got.err)
		}
		unlock(t, got.Lock)
	}
}

// Waiters share sessions and give up at any moment, also while they take the lock. Others do not
// queue, like clients that use plain HTTP.
func TestLockExcludesImpatientAndPlainClients(t *testing.T) {
	store := apitest.NewStore(t)
	store.RaiseVersion(t)
	c := newClient(t, follower(t, store).URL)
	sessions := []*client.Session{openLockSession(t, c, time.Hour), openLockSession(t, c, time.Hour)}
	var holders atomic.Int32
	var all sync.WaitGroup
	for i := range 6 {
		s := sessions[i%2]
		take := func(ctx context.Context) (uint64, error) {
			if i == 0 {
				return s.Create(t.Context(), lockKey, nil)
			}
			l, err := s.Lock(ctx, lockKey, nil)
			if err != nil {
				return 0, err
			}
			return l.Token(), nil
		}
		all.Go(func() {
			for range 20 {
				timeout := rand.N(10 * time.Millisecond)
				patient := i != 0 && rand.N(4) == 0
				if patient {
					timeout = time.Minute
				}
				ctx, cancel := context.WithTimeout(t.Context(), timeout)
				token, err := take(ctx)
				cancel()
				if err != nil {
					if patient {
						t.Errorf("a client that waits does not get the lock: %v", err)
					}
					continue
				}
				if holders.Add(1) != 1 {
					t.Error("two holders")
				}
				_, err = c.Fence(lockKey, token).Put(t.Context(), []byte("k"), nil)
				holders.Add(-1)
				if _, released := c.Fence(lockKey, token).Delete(t.Context(), lockKey); err != nil || released != nil {
					t.Errorf("write: %v; release: %v", err, released)
				}
			}
		})
	}
	all.Wait()
	waiters(t, c, 0)
	if _, err := sessions[0].TryLock(t.Context(), lockKey, nil); err != nil {
		t.Errorf("the lock is not free: %v", err)
	}
}

func TestWaiterDoesNotPassOthersWhenItsPredecessorGivesUp(t *testing.T) {
	store, c, _ := startForLocks(t)
	holder := lock(t, openLockSession(t, c, time.Hour))
	suspended := openLockSession(t, c, time.Hour)
	ctx, giveUp := context.WithCancel(t.Context())
	second := enqueue(ctx, t, c, openLockSession(t, c, time.Hour), 1)
	queue := waiters(t, c, 1)[0].Key
	giveUp()
	<-second
	if _, err := suspended.Create(t.Context(), queue, nil); err != nil { // the first waiter never takes its turn
		t.Fatal(err)
	}
	ctx, giveUp = context.WithCancel(t.Context())
	second = enqueue(ctx, t, c, openLockSession(t, c, time.Hour), 2)
	counted, requests := countingClient(t, follower(t, store))
	third := enqueue(t.Context(), t, c, openLockSession(t, counted, time.Hour), 3)
	requests.await("/api/watch", 1)
	giveUp()
	<-second
	unlock(t, holder)
	requests.await("/api/watch", 3) // the second waiter, the lock, and the first waiter
	ended := store.Applied()
	if err := suspended.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := <-third; got.err != nil || got.Token() <= ended {
		t.Errorf("Lock: %+v, want a token after %d", got, ended)
	}
}

func TestWaiterReadsQueueOnlyWhenItArrives(t *testing.T) {
	store, c, _ := startForLocks(t)
	holder := lock(t, openLockSession(t, c, time.Hour))
	first := enqueue(t.Context(), t, c, openLockSession(t, c, time.Hour), 1)
	counted, requests := countingClient(t, follower(t, store))
	second := enqueue(t.Context(), t, c, openLockSession(t, counted, time.Hour), 2)
	requests.await("/api/watch", 1)
	lists := requests.count("/api/kv")
	unlock(t, holder)
	for _, next := range []<-chan lockResult{first, second} {
		got := <-next
		if got.err != nil {
			t.Fatal(got.err)
		}
		unlock(t, got.Lock)
	}
	if n := requests.count("/api/kv") - lists; n != 0 {
		t.Errorf("the waiter has read the queue %d more times", n)
	}
}

// requestLog has the paths of requests.
type requestLog struct {
	mu    sync.Mutex
	paths []string
}

func (l *requestLog) count(path string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(slices.DeleteFunc(slices.Clone(l.paths), func(p string) bool { return p != path }))
}

// await returns when there were n requests for a path, or after a long time.
func (l *requestLog) await(path string, n int) {
	for deadline := time.Now().Add(20 * time.Second); l.count(path) < n && time.Now().Before(deadline); {
		time.Sleep(time.Millisecond)
	}
}

func countingClient(t *testing.T, node *httptest.Server) (*client.Client, *requestLog) {
	log := new(requestLog)
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		log.mu.Lock()
		log.paths = append(log.paths, r.URL.Path)
		log.mu.Unlock()
		node.Config.Handler.ServeHTTP(w, r)
	}))
	t.Cleanup(front.Close)
	return newClient(t, front.URL), log
}
