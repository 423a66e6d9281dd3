package client_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"sync"
	"testing"
	"time"

	"balsa/api/client"
	"balsa/api/internal/apitest"
	"balsa/raft"
)

func TestListReturnsPages(t *testing.T) {
	ctx := t.Context()
	c := plainClient(t, startNode(t, apitest.NewStore(t), &apitest.Cluster{}).Listener.Addr().String())
	for _, key := range []string{"a/1", "a/2", "a/3", "b"} {
		if _, err := c.Put(ctx, []byte(key), []byte("v")); err != nil {
			t.Fatal(err)
		}
	}
	item := func(key, value string, revision uint64) client.Item {
		item := client.Item{Key: []byte(key), Revision: revision, Applied: 4}
		if value != "" {
			item.Value = []byte(value)
		}
		return item
	}
	for name, test := range map[string]struct {
		options client.ListOptions
		want    client.Page
	}{
		"default":   {client.ListOptions{}, client.Page{Items: []client.Item{item("a/1", "v", 1), item("a/2", "v", 2), item("a/3", "v", 3)}, Revision: 4}},
		"limit":     {client.ListOptions{Limit: 1}, client.Page{Items: []client.Item{item("a/1", "v", 1)}, Revision: 4, More: true}},
		"after":     {client.ListOptions{After: []byte("a/2")}, client.Page{Items: []client.Item{item("a/3", "v", 3)}, Revision: 4}},
		"keys only": {client.ListOptions{After: []byte("a/2"), KeysOnly: true}, client.Page{Items: []client.Item{item("a/3", "", 3)}, Revision: 4}},
		"stale":     {client.ListOptions{After: []byte("a/2"), Stale: true, MinRevision: 3}, client.Page{Items: []client.Item{item("a/3", "v", 3)}, Revision: 4}},
	} {
		if page, err := c.List(ctx, []byte("a/"), test.options); err != nil || !reflect.DeepEqual(page, test.want) {
			t.Errorf("%s: %+v, %v; want %+v", name, page, err, test.want)
		}
	}
	if _, err := c.List(ctx, nil, client.ListOptions{Limit: 10_001}); !errors.Is(err, client.ErrRejected) {
		t.Errorf("a limit that is too high: %v", err)
	}
}

// A node fails in the middle of the list, and another one continues it.
func TestAllContinuesOnAnotherNode(t *testing.T) {
	ctx, store := t.Context(), apitest.NewStore(t)
	first, second := startNode(t, store, &apitest.Cluster{}), startNode(t, store, &apitest.Cluster{})
	c := plainClient(t, first.URL, second.URL)
	var want []string
	for i := range 256 {
		key := string([]byte{byte(i), '/', byte(255 - i)})
		want = append(want, key)
		if _, err := c.Put(ctx, []byte(key), []byte("value of "+key)); err != nil {
			t.Fatal(err)
		}
	}
	for _, stale := range []bool{false, true} {
		var got []string
		for item, err := range c.All(ctx, nil, client.ListOptions{Limit: 10, Stale: stale, Inexact: true}) {
			if err != nil {
				t.Fatal(err)
			}
			if string(item.Value) != "value of "+string(item.Key) {
				t.Errorf("%q has the value %q", item.Key, item.Value)
			}
			if got = append(got, string(item.Key)); len(got) == 15 {
				first.Close()
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("stale %v: got %d keys: %q", stale, len(got), got)
		}
	}
}

func TestAllEndsWithError(t *testing.T) {
	ctx, store := t.Context(), apitest.NewStore(t)
	c := plainClient(t, startNode(t, store, &apitest.Cluster{}).URL)
	for i := range 3 {
		if _, err := c.Put(ctx, fmt.Append(nil, i), nil); err != nil {
			t.Fatal(err)
		}
	}
	var keys []string
	var last error
	for item, err := range c.All(ctx, nil, client.ListOptions{Limit: 2, Inexact: true}) {
		store.FailWith(func(context.Context) error { return raft.ErrTooLarge })
		if last = err; err == nil {
			keys = append(keys, string(item.Key))
		}
	}
	if !slices.Equal(keys, []string{"0", "1"}) || !errors.Is(last, client.ErrTooLarge) {
		t.Errorf("got %q, then %v; want two keys, then the error", keys, last)
	}
}

func TestAllReadsLongListsAhead(t *testing.T) {
	ctx := t.Context()
	c, requests := countingClient(t, startNode(t, apitest.NewStore(t), &apitest.Cluster{}))
	for i := range 5 {
		if _, err := c.Put(ctx, fmt.Append(nil, "\xff &", i), nil); err != nil {
			t.Fatal(err)
		}
	}
	for _, stale := range []bool{false, true} {
		before := requests.count("/api/kv")
		want := []int{1, 3, 4, 5, 5} // requests so far, at each key
		for item, err := range c.All(ctx, nil, client.ListOptions{Limit: 1, Stale: stale, Inexact: true}) {
			requests.await("/api/kv", before+want[0])
			if got := requests.count("/api/kv") - before; err != nil || got != want[0] {
				t.Fatalf("stale %v: %d requests at key %q, want %d; error %v", stale, got, item.Key, want[0], err)
			}
			want = want[1:]
		}
		if len(want) > 0 {
			t.Errorf("stale %v: %d keys are missing", stale, len(want))
		}
	}

	// A page that has already arrived does not hide that the caller has cancelled the list.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	keys, last := 0, error(nil)
	for _, last = range c.All(ctx, nil, client.ListOptions{Limit: 1, Inexact: true}) {
		if keys++; keys == 2 {
			cancel()
		}
	}
	if keys != 3 || !errors.Is(last, context.Canceled) {
		t.Errorf("%d results, the last with %v; want two keys, then context.Canceled", keys, last)
	}
}

// Keys are written before each page, on both sides of After and of the prefix.
func TestExactListHasWhatOnePageWouldHave(t *testing.T) {
	store := apitest.NewStore(t)
	store.RaiseVersion(t)
	direct := newClient(t, follower(t, store).URL)
	s, serve := openSession(t, direct, time.Hour), serveStore(store)
	var options client.ListOptions
	var pages sync.Map // by revision
	c := newClient(t, startBefore(t, func(w http.ResponseWriter, r *http.Request) {
		if !isPage(r) {
			serve(w, r)
			return
		}
		txn := client.Txn{Then: []client.Op{{Key: []byte("k3"), Value: []byte("owned"), Session: s.ID()}, client.PutOp([]byte("k4"), nil)}}
		for _, key := range []string{"j", "k", "k1", "k2", "k5", "k6", "l"} {
			txn.Then = append(txn.Then, client.PutOp([]byte(key), []byte("v")))
		}
		_, err := direct.Txn(r.Context(), txn)
		whole := options
		whole.Limit = 0
		page, listErr := direct.List(r.Context(), []byte("k"), whole)
		if err := errors.Join(err, listErr); err != nil {
			t.Error(err)
		}
		pages.Store(page.Revision, page.Items)
		serve(w, r)
	}).URL)
	for _, after := range []string{"", "a", "k", "k2", "k25"} {
		for flags := range 8 {
			options = client.ListOptions{Limit: 2, After: []byte(after), KeysOnly: flags&1 != 0, Sessions: flags&2 != 0, Stale: flags&4 != 0}
			var got []client.Item
			for item, err := range c.All(t.Context(), []byte("k"), options) {
				if err != nil {
					t.Fatal(err)
				}
				got = append(got, item)
			}
			if want, _ := pages.Load(got[0].Applied); !reflect.DeepEqual(got, want) {
				t.Errorf("%+v:\n got %v\nwant %v", options, got, want)
			}
		}
	}
}
