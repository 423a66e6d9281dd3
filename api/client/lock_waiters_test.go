package client_test

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"balsa/api"
	"balsa/api/client"
	"balsa/api/internal/apitest"
	"balsa/api/wire"
)

// A new waiter must watch the one that arrived last, whatever has happened since.
func TestWaiterFindsItsPredecessorWithoutListingQueue(t *testing.T) {
	store := apitest.NewStore(t)
	store.RaiseVersion(t)
	node := follower(t, store)
	var listings, rejections atomic.Int32
	var beforeArrival atomic.Pointer[func()]
	watched := make(chan string, 100)
	// Record only the newest waiter's requests. Older waiters restart their watches if large writes push their
	// revisions out of the history.
	var newest atomic.Pointer[string]
	front := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch query := r.URL.Query(); {
		case r.Host != *newest.Load():
		case r.URL.Path == "/api/kv" && !query.Has("limit"):
			listings.Add(1)
		case r.URL.Path == "/api/watch" && !query.Has("wait"):
			watched <- query.Get("prefix")
		case r.URL.Path == "/api/watch" && rejections.Swap(0) > 0:
			w.Header().Set("Content-Type", "application/problem+json")
			w.WriteHeader(http.StatusTooManyRequests)
			fmt.Fprintf(w, `{"type":%q,"status":429}`, wire.Busy)
			return
		case r.URL.Path == "/api/txn":
			if f := beforeArrival.Swap(nil); f != nil {
				(*f)()
			}
		}
		node.Config.Handler.ServeHTTP(w, r)
	})
	c := newClient(t, node.URL)
	lock(t, openLockSession(t, c, time.Hour))
	length := 0
	arrive := func() (watches string) {
		length++
		server := httptest.NewServer(front)
		t.Cleanup(server.Close)
		newest.Store(new(server.Listener.Addr().String()))
		enqueue(t.Context(), t, c, openLockSession(t, newClient(t, server.URL), time.Hour), length)
		return <-watched
	}
	arrive()
	arrive()
	first := waiters(t, c, 2)[0].Key
	prefix := first[:bytes.LastIndexByte(first, '/')+1]
	other := openLockSession(t, c, time.Hour)
	var copies [][]byte
	check := func(_ uint64, err error) {
		if err != nil {
			t.Error(err)
		}
	}
	arriveUnordered := func() []byte {
		key := fmt.Append(slices.Clone(prefix), rand.Text())
		check(other.Create(t.Context(), key, nil))
		return key
	}
	write := func(times, size int) {
		for range times {
			check(c.Put(t.Context(), []byte("other"), make([]byte, size)))
		}
	}
	for _, test := range []struct {
		name string
		// event adds some keys to the queue. It may run between the first request of the waiter and its arrival.
		event          func()
		added          int
		during, listed bool
	}{
		{name: "nothing", event: func() {}},
		{name: "many other writes", event: func() { write(200, 1) }},
		{name: "waiters whose keys are out of order", event: func() { arriveUnordered(); arriveUnordered() }, added: 2},
		{name: "a faster waiter", event: func() { arriveUnordered() }, added: 1, during: true},
		{name: "a waiter that gives up", event: func() { check(c.Delete(t.Context(), arriveUnordered())) }, during: true},
		{name: "more writes than the history has", event: func() { write(3, apitest.HistoryBytes/2) }, listed: true},
		{name: "a rejection by a busy node", event: func() { rejections.Store(1) }, listed: true},
		{name: "an imported key", added: 1, listed: true, event: func() {
			copies = append(copies, fmt.Append(slices.Clone(prefix), "COPY"))
			check(c.Put(t.Context(), copies[0], nil))
		}},
		{name: "nothing again", event: func() {}},
	} {
		listings.Store(0)
		if length += test.added; test.during {
			beforeArrival.Store(&test.event)
		} else {
			test.event()
		}
		got := arrive()
		queue := slices.DeleteFunc(waiters(t, c, length), func(item client.Item) bool { return len(copies) > 0 && bytes.Equal(item.Key, copies[0]) })
		slices.SortFunc(queue, func(a, b client.Item) int { return cmp.Compare(b.Revision, a.Revision) })
		if want := string(queue[1].Key); got != want || (listings.Load() > 0) != test.listed {
			t.Errorf("after %s: the waiter has listed the queue %d times, and watches\n%s, want\n%s", test.name, listings.Load(), got, want)
		}
	}
}

// The node has no disk, so the work for the queue counts for more than in a cluster.
func BenchmarkLockHandover(b *testing.B) {
	for _, count := range []int{10, 1000} {
		b.Run(fmt.Sprint(count, " waiters"), func(b *testing.B) {
			store := apitest.NewStore(b)
			store.RaiseVersion(b)
			node := httptest.NewServer(api.New(api.Config{Store: apitest.Always(store), Cluster: &apitest.Cluster{}, NodeID: 1}))
			defer node.Close()
			var all sync.WaitGroup
			defer all.Wait()
			ctx, stop := context.WithCancel(b.Context())
			defer stop()
			held := make(chan error)
			for range count {
				all.Go(func() {
					select {
					case held <- takeLockRepeatedly(ctx, node.URL, held):
					case <-ctx.Done():
					}
				})
			}
			handover := func() {
				if err := <-held; err != nil {
					b.Fatal(err)
				}
			}
			for range 100 { // until all are in the queue
				handover()
			}
			for b.Loop() {
				handover()
			}
		})
	}
}

// takeLockRepeatedly sends nil whenever it has the lock.
func takeLockRepeatedly(ctx context.Context, address string, held chan<- error) error {
	c, err := client.New(client.Config{Addresses: []string{address}})
	if err != nil {
		return err
	}
	defer c.Close()
	s, err := c.OpenSession(ctx, time.Hour)
	for err == nil {
		var l *client.Lock
		if l, err = s.Lock(ctx, lockKey, nil); err == nil {
			select {
			case held <- nil:
			case <-ctx.Done():
			}
			err = l.Unlock(ctx)
		}
	}
	return err
}
