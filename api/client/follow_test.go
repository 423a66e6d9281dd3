package client_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"balsa/api/client"
	"balsa/api/internal/apitest"
	"balsa/api/wire"
	"balsa/kv"
	"balsa/linearizability_test/level"
)

const (
	// linkRate is the capacity of a busyNode's link, in bytes per second.
	linkRate = 500_000
	// historyTime is about how long a busyNode keeps a change.
	historyTime = 5 * time.Second
)

// busyNode is a node in virtual time whose responses share one link fairly. Writes keep its history short.
type busyNode struct {
	store *apitest.Store
	api   http.HandlerFunc
	link  slowQueue
}

// startBusyNode stores keys with a total of about size bytes under "app/".
func startBusyNode(t *testing.T, keys, size int) *busyNode {
	n := &busyNode{store: storeWith(t, "")}
	n.api = serveStore(n.store)
	for i := range keys {
		const overhead = 45 // of a key in a page
		put(t, n.store, fmt.Sprintf("app/%04d", i), strings.Repeat("v", size/keys-overhead))
	}
	return n
}

// write changes a key under "app/" once a second until the test ends, so that a watch needs rate bytes per second.
func (n *busyNode) write(t *testing.T, rate int) {
	const overhead = 120 // of the event, and of the marks
	live := bytes.Repeat([]byte("v"), rate-overhead)
	other := make([]byte, apitest.HistoryBytes/int(historyTime.Seconds()))
	ctx, store := t.Context(), n.store
	var writing sync.WaitGroup
	t.Cleanup(writing.Wait)
	writing.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(time.Second) {
			err := errors.Join(errorOf(store.Write(ctx, kv.Write{Key: []byte("other"), Value: other})),
				errorOf(store.Write(ctx, kv.Write{Key: []byte("app/live"), Value: live})))
			if err != nil && ctx.Err() == nil {
				t.Error(err)
			}
		}
	})
}

func (n *busyNode) serve(w http.ResponseWriter, r *http.Request) {
	n.api(linkWriter{w, r.Context(), &n.link}, r)
}

type linkWriter struct {
	http.ResponseWriter
	ctx  context.Context
	link *slowQueue
}

func (w linkWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w linkWriter) Write(p []byte) (int, error) {
	for packet := range slices.Chunk(p, 4096) {
		if !w.link.pass(w.ctx, time.Duration(len(packet))*time.Second/linkRate) {
			return 0, w.ctx.Err()
		}
		if _, err := w.ResponseWriter.Write(packet); err != nil {
			return 0, err
		}
	}
	return len(p), nil
}

// follow calls Follow with a new client until the test ends. It returns the revision of the watch's last update.
func (n *busyNode) follow(t *testing.T) *atomic.Uint64 {
	c, revision := pipedClient(t, client.Config{}, n.serve), new(atomic.Uint64)
	var following sync.WaitGroup
	t.Cleanup(following.Wait)
	following.Go(func() {
		for update, err := range c.Follow(t.Context(), []byte("app/")) {
			if err != nil && t.Context().Err() == nil {
				t.Errorf("Follow has ended: %v", err)
			} else if !update.Full {
				revision.Store(update.Revision)
			}
		}
	})
	return revision
}

// settle waits until all callers have kept up with the changes for three times historyTime.
func (n *busyNode) settle(t *testing.T, callers []*atomic.Uint64) {
	t.Helper()
	began := time.Now()
	for calm := began; time.Since(calm) < 3*historyTime; {
		revision, behind := n.store.Applied(), 0
		time.Sleep(2 * time.Second)
		for _, c := range callers {
			if c.Load() < revision {
				behind++
				calm = time.Now()
			}
		}
		if time.Since(began) > 20*time.Minute {
			t.Fatalf("%d of %d callers are still behind", behind, len(callers))
		}
	}
}

// After the outage, all callers list at once, so each list outlasts the history.
func TestCallersOfFollowSettleAfterOutage(t *testing.T) {
	const callers = 20
	// percent is the share of the link that all watches need.
	type load struct{ keys, size, percent int }
	loads := []load{
		{100, 500_000, 75}, {1100, 500_000, 75}, // one page, and two
		{100, 1_500_000, 50}, {1100, 1_500_000, 50}, // the first page outlasts the history even if the lists take turns
		{100, 1_000_000, 85}, {2500, 1_000_000, 85},
	}
	for _, load := range loads[:level.Pick(2, 4, len(loads))] {
		t.Run(fmt.Sprintf("%+v", load), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := startBusyNode(t, load.keys, load.size)
				var all []*atomic.Uint64
				for range callers {
					all = append(all, n.follow(t))
					time.Sleep(historyTime) // each first list has the link to itself
				}
				n.write(t, linkRate*load.percent/100/callers)
				n.settle(t, all)
				n.link.add(10 * time.Second)
				n.settle(t, all)
			})
		})
	}
}

// The other writes outrun a watch that starts only after the first page.
func TestFirstPageOutlastsHistory(t *testing.T) {
	for _, keys := range []int{100, 1100} {
		synctest.Test(t, func(t *testing.T) {
			n := startBusyNode(t, keys, 7*linkRate)
			n.write(t, 1000)
			c, count := pipedClient(t, client.Config{}, n.serve), 0
			for _, err := range c.All(t.Context(), []byte("app/"), client.ListOptions{}) {
				if count++; err != nil {
					t.Fatal(err)
				}
			}
			if count < keys {
				t.Errorf("got %d of %d keys", count, keys)
			}
			n.settle(t, []*atomic.Uint64{n.follow(t)})
		})
	}
}

// outrun makes the store forget the changes of "app/" that a watch has not read yet.
func (n *busyNode) outrun(t *testing.T) {
	for range 3 {
		put(t, n.store, "app/live", "v")
		put(t, n.store, "other", strings.Repeat("x", apitest.HistoryBytes))
	}
}

func TestFollowListsAtOnceAfterSlowCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const listTime = time.Second
		n := startBusyNode(t, 100, linkRate)
		lists, asked := 0, time.Now()
		for update, err := range pipedClient(t, client.Config{}, n.serve).Follow(t.Context(), []byte("app/")) {
			if took := time.Since(asked); err != nil || !update.Full || took > listTime*11/10 {
				t.Fatalf("list %d: full is %t after %v of virtual time; %v", lists, update.Full, took, err)
			}
			if lists++; lists == 5 {
				return
			}
			n.outrun(t)
			time.Sleep(3 * listTime)
			asked = time.Now()
		}
	})
}

// A node that has too little memory for all pages cuts some off. Follow must end only if the node is away.
func TestFollowOutlastsPagesThatAreCutOff(t *testing.T) {
	for _, away := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			n := startBusyNode(t, 1, 100)
			var failing atomic.Bool
			var cut atomic.Int64
			c := pipedClient(t, client.Config{}, func(w http.ResponseWriter, r *http.Request) {
				if failing.Load() && isPage(r) && cut.Add(1) < 100 || away && cut.Load() > 0 {
					panic(http.ErrAbortHandler)
				}
				n.serve(w, r)
			})
			for update, err := range c.Follow(t.Context(), []byte("app/")) {
				if !failing.Swap(true) {
					n.outrun(t)
					continue
				}
				if update.Full == away || errors.Is(err, client.ErrUnavailable) != away {
					t.Errorf("away is %t: got %+v, %v", away, update, err)
				}
				return
			}
		})
	}
}

func TestPauseOfFollowEnds(t *testing.T) {
	for _, want := range []error{context.Canceled, client.ErrClosed} {
		synctest.Test(t, func(t *testing.T) {
			n := startBusyNode(t, 100, linkRate)
			c := pipedClient(t, client.Config{}, n.serve)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			stop := map[error]func(){context.Canceled: cancel, client.ErrClosed: c.Close}[want]
			var stopped time.Time
			var last error
			for _, last = range c.Follow(ctx, []byte("app/")) {
				if stopped.IsZero() {
					const refusal = 10 * time.Millisecond // enough for the 410, and a small part of the likely pause
					n.outrun(t)
					stopped = time.Now().Add(refusal)
					time.AfterFunc(refusal, stop)
				}
			}
			if late := time.Since(stopped); !errors.Is(last, want) || late > 0 {
				t.Errorf("got %v after %v of virtual time, want %v at once", last, late, want)
			}
		})
	}
}

// The retry's watch begins at one node. Its page may come from another one, which must not be further behind.
func TestStaleRetryIsNotOlderThanItsWatch(t *testing.T) {
	store := storeWith(t, "v", "k1", "k2")
	var attempts atomic.Int32
	c := intercepted(t, store, func(w http.ResponseWriter, r *http.Request) bool {
		switch least := r.URL.Query().Get("min_revision"); {
		case !isPage(r) && attempts.Load() == 1 && r.URL.Query().Has("after"):
			answerProblem(wire.Compacted)(w, r)
			return true
		case isLaterPage(r) && attempts.Load() == 1:
			put(t, store, "k1", "new")
		case isPage(r) && !isLaterPage(r) && attempts.Add(1) == 2 && least != fmt.Sprint(store.Applied()):
			t.Errorf("min_revision is %s, want %d", least, store.Applied())
		}
		return false
	})
	wantList(t, c, client.ListOptions{Limit: 1, Stale: true}, "k1=new k2=v")
}

// In a group of goroutines, the error of another watch can be the cause.
func TestFollowEndsWithItsContextWhateverTheCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancelCause(t.Context())
		defer cancel(nil)
		var last error
		for _, last = range pipedClient(t, client.Config{}, serveStore(storeWith(t, "v", "k"))).Follow(ctx, nil) {
			cancel(client.ErrCompacted)
		}
		if !errors.Is(last, context.Canceled) {
			t.Errorf("got %v, want the context's error", last)
		}
	})
}
