package api_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"balsa/api"
	"balsa/api/internal/apitest"
	"balsa/api/wire"
)

// parsePage parses the response to a list.
func parsePage(t *testing.T, got reply) wire.Page {
	t.Helper()
	var page wire.Page
	if err := json.Unmarshal([]byte(got.body), &page); err != nil || got.status != 200 {
		t.Fatalf("%d %.200s: %v", got.status, got.body, err)
	}
	if applied := got.header.Get(wire.HeaderAppliedIndex); applied != fmt.Sprint(page.Revision) {
		t.Errorf("%s is %s, want %d", wire.HeaderAppliedIndex, applied, page.Revision)
	}
	return page
}

func TestListHasOneLinePerKey(t *testing.T) {
	server := serve(t, apitest.NewStore(t), &apitest.Cluster{})
	send(t, "PUT", server.URL+"/api/kv/app/a", "1 < 2")
	send(t, "PUT", server.URL+"/api/kv/app/b", "\xff")
	send(t, "PUT", server.URL+"/api/kv/app/c", "")
	wantBody(t, send(t, "GET", server.URL+"/api/kv?prefix=app/&limit=2", ""), 200, `{"revision":3,"items":[
{"key":"app/a","value":"1 < 2","revision":1},
{"key":"app/b","value_base64":"/w==","revision":2}],
"next":"/api/kv?after=app%2Fb&limit=2&prefix=app%2F"}`)
	wantBody(t, send(t, "GET", server.URL+"/api/kv?after=app/b", ""), 200, `{"revision":3,"items":[
{"key":"app/c","value":"","revision":3}]}`)
	wantBody(t, send(t, "GET", server.URL+"/api/kv?after=app/b&values=false", ""), 200, `{"revision":3,"items":[
{"key":"app/c","revision":3}]}`)
	wantBody(t, send(t, "GET", server.URL+"/api/kv?prefix=other", ""), 200, `{"revision":3,"items":[]}`)
}

// The test uses the limits of a real node: a path can contain two of the longest keys.
func TestAllKeysAreListedByFollowingNext(t *testing.T) {
	store := apitest.NewStore(t)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	stopped := make(chan error)
	go func() {
		handler := api.New(api.Config{Store: apitest.Always(store), Cluster: &apitest.Cluster{}, NodeID: 7})
		stopped <- api.Serve(ctx, listener, nil, handler, api.Limits{}, slog.New(slog.DiscardHandler))
	}()
	defer func() {
		stop()
		if err := <-stopped; err != nil {
			t.Error(err)
		}
	}()
	base := "http://" + listener.Addr().String()

	longest := strings.Repeat("\xff", 4096)
	keys := append([]string{longest[:4095], longest[:4095] + "\x00"}, awkwardKeys...)
	for _, key := range keys {
		if got := send(t, "PUT", base+"/api/kv/"+percentEncode(key, false), "value of "+key); got.status != 200 {
			t.Fatalf("PUT %.80q: %d %s", key, got.status, got.body)
		}
	}
	slices.Sort(keys)
	for _, prefix := range []string{"", "a", "/", longest[:4095]} {
		for _, consistency := range []string{"linearizable", "stale"} {
			var want, got []string
			for _, key := range keys {
				if strings.HasPrefix(key, prefix) {
					want = append(want, key)
				}
			}
			next := "/api/kv?limit=1&consistency=" + consistency + "&prefix=" + percentEncode(prefix, false)
			for next != "" {
				page := parsePage(t, send(t, "GET", base+next, ""))
				for _, item := range page.Items {
					key, value := item.Bytes()
					if string(value) != "value of "+string(key) {
						t.Errorf("%.80q has the value %.80q", key, value)
					}
					got = append(got, string(key))
				}
				next = page.Next
			}
			if !slices.Equal(got, want) {
				t.Errorf("prefix %.20q, %s: got %d keys %.200q, want %d", prefix, consistency, len(got), got, len(want))
			}
		}
	}
}

// The next page may come from a node that is behind the first one. It waits for the revision
// of the first page, or fails.
func TestNextPageOfStaleListIsNotOlder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ahead, behind := startVirtual(t, api.Config{}, api.Limits{}), startVirtual(t, api.Config{}, api.Limits{})
		for _, key := range []string{"a", "b", "c"} {
			ahead.connect().put(key, "v")
		}
		behind.connect().put("a", "v")
		page := parsePage(t, ahead.connect().get("/api/kv?limit=2&consistency=stale"))
		wantProblem(t, behind.connect().get(page.Next), wire.RevisionNotReached)
		behind.connect().put("b", "v")
		behind.connect().put("c", "v")
		if page := parsePage(t, behind.connect().get(page.Next)); len(page.Items) != 1 || page.Next != "" {
			t.Errorf("second page: %+v", page)
		}
	})
}

// A page frees its place when it has been sent, even if the client does not read it.
func TestFinishedListsDoNotBlockOthers(t *testing.T) {
	server := serve(t, apitest.NewStore(t), &apitest.Cluster{})
	send(t, "PUT", server.URL+"/api/kv/a", "v")
	for i := range 100 {
		if got := send(t, []string{"GET", "HEAD"}[i%2], server.URL+"/api/kv", ""); got.status != 200 {
			t.Fatalf("list %d: %d %s", i, got.status, got.body)
		}
	}
}

func TestInvalidListsAreRejected(t *testing.T) {
	store := apitest.NewStore(t)
	server := serve(t, store, &apitest.Cluster{})
	for _, query := range []string{
		"limit=0", "limit=10001", "limit=-1", "limit=x", "limit=", "values=maybe", "recurse=true", "prefix=a&prefix=b",
		"consistency=x", "min_revision=3", "consistency=stale&min_revision=-3",
	} {
		wantProblem(t, send(t, "GET", server.URL+"/api/kv?"+query, ""), wire.InvalidRequest)
	}
	if store.Calls() != 0 {
		t.Errorf("%d calls reached the store", store.Calls())
	}
	for _, name := range []string{"prefix", "after"} {
		wantProblem(t, send(t, "GET", server.URL+"/api/kv?"+name+"="+strings.Repeat("k", 4097), ""), wire.TooLarge)
	}
	wantProblem(t, send(t, "GET", server.URL+"/api/kv", ""), wire.NotReady) // the node has no state yet
}
