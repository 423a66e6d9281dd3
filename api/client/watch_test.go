package client_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"balsa/api"
	"balsa/api/client"
	"balsa/api/internal/apitest"
	"balsa/api/wire"
	"balsa/kv"
)

func put(t *testing.T, store *apitest.Store, key, value string) {
	t.Helper()
	if _, err := store.Write(t.Context(), kv.Write{Key: []byte(key), Value: []byte(value)}); err != nil {
		t.Error(err)
	}
}

// follower is a node with a leader.
func follower(t *testing.T, store api.Store) *httptest.Server {
	t.Helper()
	server := httptest.NewServer(api.New(api.Config{
		Store: apitest.Always(store), Cluster: &apitest.Cluster{}, NodeID: 1, Leader: func() uint64 { return 2 },
	}))
	t.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
	})
	return server
}

// Both nodes have the same state. The client must get every change once, although its node
// fails again and again.
func TestWatchContinuesOnAnotherNode(t *testing.T) {
	store := apitest.NewStore(t)
	nodes := []*httptest.Server{follower(t, store), follower(t, store)}
	put(t, store, "a", "0")
	want := 1
	for update, err := range newClient(t, nodes[0].URL, nodes[1].URL).Watch(t.Context(), []byte("a"), 0) {
		if err != nil {
			t.Fatal(err)
		}
		for _, change := range update.Changes {
			if string(change.Value) != fmt.Sprint(want) || change.Revision != update.Revision {
				t.Fatalf("got %s at revision %d, want %d", change.Value, change.Revision, want)
			}
			want++
		}
		if want > 50 {
			return
		}
		if len(update.Changes) > 0 || want == 1 {
			nodes[want%2].CloseClientConnections() // perhaps the other one
			put(t, store, "a", fmt.Sprint(want))
		}
	}
}

// A node that sends nothing after the first mark is suspended, or has disappeared.
func TestWatchLeavesSilentNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := apitest.NewStore(t)
		put(t, store, "a", "1")
		silent := func(w http.ResponseWriter, r *http.Request) {
			fmt.Fprint(w, "event: mark\ndata: {\"revision\":0}\n\n")
			_ = http.NewResponseController(w).Flush()
			neverAnswer(w, r)
		}
		for update, err := range pipedClient(t, client.Config{}, silent, serveStore(store)).Watch(t.Context(), nil, 0) {
			if err != nil {
				t.Fatal(err)
			}
			if update.Revision == 1 {
				return // the other node
			}
		}
	})
}

// After 30 seconds, the node closes the connection of a client that does not read.
func TestSlowCallerDoesNotEndWatch(t *testing.T) {
	for _, busy := range []time.Duration{11 * time.Second, time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			store := apitest.NewStore(t)
			put(t, store, "a", "1")
			want := 1
			for update, err := range pipedClient(t, client.Config{}, serveStore(store)).Follow(t.Context(), nil) {
				if err != nil {
					t.Fatalf("with %v for each update: %v", busy, err)
				}
				for _, change := range update.Changes {
					if string(change.Value) != fmt.Sprint(want) {
						t.Fatalf("got %s, want %d", change.Value, want)
					}
					want++
					put(t, store, "a", fmt.Sprint(want))
				}
				if want > 4 {
					return
				}
				time.Sleep(busy) // in virtual time
			}
		})
	}
}

func TestWatchReportsCompactionOnlyIfAllNodesDo(t *testing.T) {
	restarted := startScripted(t, answerProblem(wire.Compacted))
	store := apitest.NewStore(t)
	put(t, store, "a", "1")
	put(t, store, "a", "2")
	for update, err := range newClient(t, restarted.URL, follower(t, store).URL).Watch(t.Context(), nil, 1) {
		if err != nil || update.Revision != 2 || string(update.Changes[0].Value) != "2" {
			t.Errorf("got %+v, %v; want the second change", update, err)
		}
		break
	}
	put(t, store, "a", strings.Repeat("x", apitest.HistoryBytes))
	for update, err := range newClient(t, restarted.URL, follower(t, store).URL, deadAddress(t)).Watch(t.Context(), nil, 1) {
		if !errors.Is(err, client.ErrCompacted) {
			t.Errorf("got %+v, %v; want ErrCompacted", update, err)
		}
	}
}

func TestWatchEndsIfNoNodeServesIt(t *testing.T) {
	c := openClient(t, client.Config{Addresses: []string{deadAddress(t), startScripted(t, answerProblem(wire.NotAMember)).URL}, Timeout: 1})
	for update, err := range c.Watch(t.Context(), nil, 0) {
		if !errors.Is(err, client.ErrUnavailable) {
			t.Errorf("got %+v, %v; want ErrUnavailable", update, err)
		}
	}
}

// The stream began with status 200, long before the token was revoked.
func TestWatchReportsTheStatusThatEndedIt(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, "event: end\ndata: {\"type\":%q,\"status\":401}\n\n", wire.Unauthenticated)
	}))
	defer server.Close()
	for update, err := range newClient(t, server.URL).Watch(t.Context(), nil, 0) {
		if e, ok := errors.AsType[*client.Error](err); !ok || e.Problem == nil || e.Problem.Status != http.StatusUnauthorized {
			t.Errorf("got %+v, %v; want status 401", update, err)
		}
	}
}

// The client reads a key that has not changed for long, and follows it from there.
func TestFollowStartsAgainIfItIsTooLate(t *testing.T) {
	store := apitest.NewStore(t)
	put(t, store, "app/quiet", "1")
	for range 3 {
		put(t, store, "busy", strings.Repeat("x", apitest.HistoryBytes))
	}
	server := follower(t, store)
	got := map[string]string{}
	full := 0
	for update, err := range newClient(t, server.URL).Follow(t.Context(), []byte("app/")) {
		if err != nil {
			t.Fatal(err)
		}
		if update.Full {
			clear(got)
			full++
		}
		for _, change := range update.Changes {
			if got[string(change.Key)] = string(change.Value); change.Deleted {
				delete(got, string(change.Key))
			}
		}
		switch {
		case full == 1 && len(update.Changes) > 0 && got["app/new"] == "":
			put(t, store, "app/new", "2")
		case full == 1 && len(update.Changes) > 0:
			// The client misses some changes.
			server.CloseClientConnections()
			for range 3 {
				put(t, store, "app/new", strings.Repeat("x", apitest.HistoryBytes))
			}
			put(t, store, "app/new", "3")
		case full == 2 || got["app/new"] == "3":
			if want := map[string]string{"app/quiet": "1", "app/new": "3"}; !maps.Equal(got, want) {
				t.Errorf("got %v, want %v", got, want)
			}
			return
		}
	}
}

// Keys change between any two requests of the list. The result must be a state that existed.
func TestExactListIsStateAtOneRevision(t *testing.T) {
	store := apitest.NewStore(t)
	states := map[uint64]map[string]uint64{} // the revisions of all keys, at each revision
	state, revision := map[string]uint64{}, uint64(0)
	change := func(key string) {
		revision++
		if state[key] != 0 && revision%3 == 0 {
			_, err := store.Write(t.Context(), kv.Write{Key: []byte(key), Delete: true})
			if err != nil {
				t.Error(err)
			}
			delete(state, key)
		} else {
			put(t, store, key, fmt.Sprint(revision))
			state[key] = revision
		}
		states[revision] = maps.Clone(state)
	}
	for i := range 20 {
		change(fmt.Sprintf("k%02d", i))
	}
	handler := api.New(api.Config{Store: apitest.Always(store), Cluster: &apitest.Cluster{}})
	requests := 0
	var mu sync.Mutex // the watch runs beside the pages
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		requests++
		for i := range 7 {
			change(fmt.Sprintf("k%02d", (requests*5+i*3)%25))
		}
		mu.Unlock()
		handler.ServeHTTP(w, r)
	}))
	defer server.Close()
	for limit := 1; limit < 30; limit++ {
		got, applied := map[string]uint64{}, uint64(0)
		for item, err := range newClient(t, server.URL).All(context.Background(), []byte("k"), client.ListOptions{Limit: limit}) {
			if err != nil {
				t.Fatal(err)
			}
			got[string(item.Key)], applied = item.Revision, item.Applied
			if string(item.Value) != fmt.Sprint(item.Revision) {
				t.Errorf("%s has value %s and revision %d", item.Key, item.Value, item.Revision)
			}
		}
		mu.Lock()
		want := states[applied]
		mu.Unlock()
		if !maps.Equal(got, want) {
			t.Errorf("pages of %d keys: got\n%v\nwant the state at revision %d\n%v", limit, got, applied, want)
		}
	}
}

func TestWatchAfterMissingKeyMissesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := newNamed(t, "cluster")
		c := pipedClient(t, client.Config{}, store.ServeHTTP)
		key := []byte("awaited")
		var reads [20]client.Item // most of them in a batch
		var reading sync.WaitGroup
		for i := range reads {
			reading.Go(func() {
				read := c.Get
				if i == 0 {
					read = c.GetStale
				}
				var err error
				reads[i], err = read(t.Context(), key)
				if !errors.Is(err, client.ErrNotFound) || reads[i].Applied != store.Applied() {
					t.Errorf("read %d: %+v, %v; want ErrNotFound at index %d", i, reads[i], err, store.Applied())
				}
			})
		}
		reading.Wait()
		put(t, store.Store, "awaited", "now")
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for update, err := range c.Watch(ctx, key, reads[1].Applied) {
			if err != nil {
				t.Fatal(err)
			}
			if len(update.Changes) > 0 {
				return
			}
		}
	})
}
