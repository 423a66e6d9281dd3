package client_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"balsa/api/client"
	"balsa/api/internal/apitest"
	"balsa/api/wire"
)

func isPage(r *http.Request) bool { return r.URL.Path == "/api/kv" }

func isLaterPage(r *http.Request) bool { return isPage(r) && r.URL.Query().Get("after") != "" }

// collect returns the keys of a list, with their values if these are short.
func collect(list iter.Seq2[client.Item, error]) (string, error) {
	var keys []string
	for item, err := range list {
		if err != nil {
			return strings.Join(keys, " "), err
		}
		if len(item.Value) < 10 {
			item.Key = fmt.Appendf(item.Key, "=%s", item.Value)
		}
		keys = append(keys, string(item.Key))
	}
	return strings.Join(keys, " "), nil
}

func wantList(t *testing.T, c *client.Client, options client.ListOptions, want string) {
	t.Helper()
	if got, err := collect(c.All(t.Context(), []byte("k"), options)); got != want || err != nil {
		t.Errorf("%+v: got %q, %v; want %q", options, got, err, want)
	}
}

func storeWith(t *testing.T, value string, keys ...string) *apitest.Store {
	store := apitest.NewStore(t)
	store.RaiseVersion(t)
	for _, key := range keys {
		put(t, store, key, value)
	}
	return store
}

// interceptor sees a request before the node, and reports whether it has responded.
type interceptor func(http.ResponseWriter, *http.Request) bool

// intercepted returns a client whose requests pass through intercept.
func intercepted(t *testing.T, store *apitest.Store, intercept interceptor) *client.Client {
	serve := serveStore(store)
	return newClient(t, startBefore(t, func(w http.ResponseWriter, r *http.Request) {
		if !intercept(w, r) {
			serve(w, r)
		}
	}).URL)
}

// onceAt returns an interceptor that runs a transaction before the first page after a key.
func onceAt(t *testing.T, store *apitest.Store, after string, ops ...client.Op) interceptor {
	direct := newClient(t, follower(t, store).URL)
	var done atomic.Bool
	return func(_ http.ResponseWriter, r *http.Request) bool {
		if isPage(r) && r.URL.Query().Get("after") == after && !done.Swap(true) {
			if _, err := direct.Txn(t.Context(), client.Txn{Then: ops}); err != nil {
				t.Error(err)
			}
		}
		return false
	}
}

func putOp(key, value string) client.Op { return client.PutOp([]byte(key), []byte(value)) }
func deleteOp(key string) client.Op     { return client.DeleteOp([]byte(key)) }

func TestOnlyInexactListTearsTransaction(t *testing.T) {
	for inexact, want := range map[bool]string{false: "k0=job k1=v k2=v", true: "k1=v k2=v"} {
		store := storeWith(t, "v", "k1", "k2", "k3")
		c := intercepted(t, store, onceAt(t, store, "k1", deleteOp("k3"), putOp("k0", "job")))
		wantList(t, c, client.ListOptions{Limit: 1, Inexact: inexact}, want)
	}
}

func TestExactListContinuesOnAnotherNode(t *testing.T) {
	store := storeWith(t, "v", "k1", "k2", "k3")
	move, serve := onceAt(t, store, "k2", deleteOp("k3"), putOp("k0", "job")), serveStore(store)
	var failed atomic.Bool
	first := startBefore(t, func(w http.ResponseWriter, r *http.Request) {
		if move(w, r); failed.Load() || r.URL.Query().Get("after") == "k2" {
			failed.Store(true)
			panic(http.ErrAbortHandler)
		}
		serve(w, r)
	})
	wantList(t, newClient(t, first.URL, follower(t, store).URL), client.ListOptions{Limit: 1}, "k0=job k1=v k2=v")
}

func TestMaxKeysSavesPages(t *testing.T) {
	var keys []string
	for i := range 20 {
		keys = append(keys, fmt.Sprintf("k%c", 'a'+i))
	}
	for want, ops := range map[string][]client.Op{
		"ka=v kb=v kc=v":   {putOp("kz", "new")},
		"k=new ka=v kb=v":  {putOp("k", "new")},
		"kc=v kd=v ke=v":   {deleteOp("ka"), deleteOp("kb"), putOp("kz", "new")},
		"kb=new kd=v ke=v": {deleteOp("ka"), putOp("kb", "new"), deleteOp("kc")},
	} {
		store := storeWith(t, "v", keys...)
		change := onceAt(t, store, "kb", ops...)
		c := intercepted(t, store, func(w http.ResponseWriter, r *http.Request) bool {
			if after := r.URL.Query().Get("after"); isPage(r) && after > "kk" {
				t.Errorf("a page after %s was requested", after)
			}
			return change(w, r)
		})
		wantList(t, c, client.ListOptions{Limit: 2, MaxKeys: 3}, want)
	}
}

func TestListsThatNeedNoWatch(t *testing.T) {
	c := intercepted(t, storeWith(t, "v", "k1", "k2"), func(_ http.ResponseWriter, r *http.Request) bool {
		if !isPage(r) {
			t.Errorf("the client has requested %s", r.URL)
		}
		return false
	})
	wantList(t, c, client.ListOptions{}, "k1=v k2=v")
	wantList(t, c, client.ListOptions{Limit: 1, MaxKeys: 1}, "k1=v")
	wantList(t, c, client.ListOptions{Limit: 1, Inexact: true}, "k1=v k2=v")
	wantList(t, c, client.ListOptions{Limit: 1, Stale: true}, "k1=v k2=v") // there may be no leader
}

func TestExactListBeginsAgainIfItIsOutrun(t *testing.T) {
	for outrun, wantErr := range map[int32]error{2: nil, 3: client.ErrCompacted} {
		store := storeWith(t, "v", "k1", "k2")
		var attempts atomic.Int32
		c := intercepted(t, store, func(w http.ResponseWriter, r *http.Request) bool {
			if !isPage(r) && !r.URL.Query().Has("after") { // a retry begins with its watch
				attempts.Add(1)
			}
			switch {
			case isLaterPage(r):
				put(t, store, "k1", "new")
			case isPage(r):
				attempts.CompareAndSwap(0, 1)
			case attempts.Load() <= outrun:
				w.Header().Set("Content-Type", "application/problem+json")
				w.WriteHeader(http.StatusGone)
				fmt.Fprintf(w, `{"type":%q,"status":410}`, wire.Compacted)
				return true
			}
			return false
		})
		got, err := collect(c.All(t.Context(), nil, client.ListOptions{Limit: 1}))
		if !errors.Is(err, wantErr) || err == nil && got != "k1=new k2=v" || err != nil && got != "" {
			t.Errorf("outrun %d times: got %q, %v", outrun, got, err)
		}
	}
}

func TestListsHaveRemainingTime(t *testing.T) {
	store := storeWith(t, "v", "k3")
	direct := newClient(t, follower(t, store).URL)
	_, err := direct.PutExpiring(t.Context(), []byte("k1"), nil, 720*time.Hour)
	_, ownedErr := openSession(t, direct, time.Hour).Put(t.Context(), []byte("k2"), nil)
	if err := errors.Join(err, ownedErr); err != nil {
		t.Fatal(err)
	}
	c := intercepted(t, store, func(_ http.ResponseWriter, r *http.Request) bool {
		if isLaterPage(r) { // only the watch reports this key
			if _, err := direct.PutExpiring(t.Context(), []byte("k0"), nil, time.Minute); err != nil {
				t.Error(err)
			}
		}
		return false
	})
	got := map[string]time.Duration{}
	for item, err := range c.All(t.Context(), nil, client.ListOptions{Limit: 1, Sessions: true}) {
		if err != nil {
			t.Fatal(err)
		}
		got[string(item.Key)] = item.TTL
	}
	want := map[string]time.Duration{"k0": time.Minute, "k1": 720 * time.Hour, "k2": 0, "k3": 0}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// temporaryFiles returns the paths under /proc of this process's open files in dir.
func temporaryFiles(dir string) []string {
	files, _ := filepath.Glob("/proc/self/fd/*")
	return slices.DeleteFunc(files, func(file string) bool {
		target, _ := os.Readlink(file)
		return !strings.HasPrefix(target, dir)
	})
}

func TestLongListUsesPrivateFile(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs Linux")
	}
	value := strings.Repeat("v", 1<<20)
	keys := strings.Fields("ka kb kc kd ke kf kg kh ki kj kk kl km kn ko kp")
	store, dir := storeWith(t, value, keys...), t.TempDir()
	t.Setenv("TMPDIR", dir)
	var failing atomic.Bool
	change := onceAt(t, store, "ko", deleteOp("kb"), putOp("ka", "new"))
	c := intercepted(t, store, func(w http.ResponseWriter, r *http.Request) bool {
		if failing.Load() && isPage(r) && r.URL.Query().Get("after") >= "kl" {
			w.WriteHeader(http.StatusForbidden)
			return true
		}
		return change(w, r)
	})
	wantClosed := func(when string) {
		t.Helper()
		if open := temporaryFiles(dir); len(open) > 0 {
			t.Errorf("%s, a temporary file is still open", when)
		}
	}
	all := "ka=new " + strings.Join(keys[2:], " ")
	wantList(t, c, client.ListOptions{}, all)
	wantClosed("at the end")

	for item, err := range c.All(t.Context(), nil, client.ListOptions{After: []byte("ka")}) {
		open := temporaryFiles(dir)
		if err != nil || !bytes.Equal(item.Value, []byte(value)) || len(open) != 1 {
			t.Fatalf("got %.20q, %v, with the files %q", item.Value, err, open)
		}
		if info, err := os.Stat(open[0]); err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("the file is not private: %v, %v", info, err)
		}
		if names, err := os.ReadDir(dir); err != nil || len(names) > 0 {
			t.Errorf("a kill would leave %v behind; %v", names, err)
		}
		break
	}
	wantClosed("after a break")

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var last error
	for _, last = range c.All(ctx, nil, client.ListOptions{}) {
		cancel()
	}
	if !errors.Is(last, context.Canceled) {
		t.Errorf("a cancelled list ends with %v", last)
	}
	wantClosed("after a cancellation")

	failing.Store(true)
	if got, err := collect(c.All(t.Context(), nil, client.ListOptions{})); got != "" || err == nil {
		t.Errorf("a page has failed: got %q, %v", got, err)
	}
	wantClosed("after an error")
	failing.Store(false)

	t.Setenv("TMPDIR", filepath.Join(dir, "missing"))
	wantList(t, c, client.ListOptions{}, all)
	wantList(t, c, client.ListOptions{Inexact: true}, all)
	wantList(t, c, client.ListOptions{After: []byte("kl"), Limit: 1}, "km kn ko kp")
	for update, err := range c.Follow(t.Context(), nil) {
		if len(update.Changes) != len(keys)-1 || err != nil {
			t.Errorf("Follow without a directory: %d keys, %v", len(update.Changes), err)
		}
		break
	}
}
