package client_test

import (
	"errors"
	"fmt"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"

	"balsa/api"
	"balsa/api/client"
	"balsa/api/internal/apitest"
	"balsa/api/wire"
	"balsa/rpc/ports"
	"balsa/rpc/ports/portstest"
)

// startNode starts the real API with an in-memory store.
func startNode(t *testing.T, store *apitest.Store, cluster *apitest.Cluster) *httptest.Server {
	t.Helper()
	server := httptest.NewServer(api.New(api.Config{Store: apitest.Always(store), Cluster: cluster, NodeID: 1}))
	t.Cleanup(server.Close)
	return server
}

// newClient returns a client for the given addresses.
func newClient(t *testing.T, addresses ...string) *client.Client {
	t.Helper()
	return openClient(t, client.Config{Addresses: addresses})
}

// plainClient returns a client without sessions.
func plainClient(t *testing.T, addresses ...string) *client.Client {
	t.Helper()
	return openClient(t, client.Config{Addresses: addresses, WithoutSessions: true})
}

func openClient(t *testing.T, config client.Config) *client.Client {
	t.Helper()
	c, err := client.New(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// deadAddress returns an address that refuses connections.
func deadAddress(t *testing.T) string {
	t.Helper()
	return portstest.Reserve(t, ports.Localhost)
}

func TestKeyLifecycle(t *testing.T) {
	ctx := t.Context()
	c := newClient(t, startNode(t, apitest.NewStore(t), &apitest.Cluster{}).Listener.Addr().String())
	key := []byte("k")

	if _, err := c.Get(ctx, key); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("get before put: %v", err)
	}
	// Revisions are log indexes, and failed comparisons use one, too. The first entry
	// opens the client's session.
	if revision, err := c.Put(ctx, key, []byte("one")); revision != 2 || err != nil {
		t.Errorf("put: %d, %v", revision, err)
	}
	if _, err := c.CompareAndSet(ctx, key, 0, []byte("two")); !errors.Is(err, client.ErrConflict) {
		t.Errorf("create an existing key: %v", err)
	} else if e, ok := errors.AsType[*client.Error](err); !ok || e.Problem.Revision == nil || *e.Problem.Revision != 2 {
		t.Errorf("the conflict does not contain the revision: %v", err)
	}
	if revision, err := c.CompareAndSet(ctx, key, 2, []byte("two")); revision != 4 || err != nil {
		t.Errorf("compare-and-set: %d, %v", revision, err)
	}
	want := client.Item{Key: key, Value: []byte("two"), Revision: 4, Applied: 4}
	if item, err := c.Get(ctx, key); !reflect.DeepEqual(item, want) || err != nil {
		t.Errorf("get: %+v, %v", item, err)
	}
	if item, err := c.GetStale(ctx, key); !reflect.DeepEqual(item, want) || err != nil {
		t.Errorf("stale get: %+v, %v", item, err)
	}
	if item, err := c.GetMinRevision(ctx, key, 4); !reflect.DeepEqual(item, want) || err != nil {
		t.Errorf("get with min_revision: %+v, %v", item, err)
	}
	if _, err := c.CompareAndDelete(ctx, key, 2); !errors.Is(err, client.ErrConflict) {
		t.Errorf("delete an old revision: %v", err)
	}
	if revision, err := c.CompareAndDelete(ctx, key, 4); revision != 6 || err != nil {
		t.Errorf("compare-and-delete: %d, %v", revision, err)
	}
	if revision, err := c.CompareAndSet(ctx, key, 0, nil); revision != 7 || err != nil {
		t.Errorf("create: %d, %v", revision, err)
	}
	if item, err := c.Get(ctx, key); len(item.Value) != 0 || item.Revision != 7 || err != nil {
		t.Errorf("an empty value: %+v, %v", item, err)
	}
	if revision, err := c.Delete(ctx, key); revision != 8 || err != nil {
		t.Errorf("delete: %d, %v", revision, err)
	}
	if _, err := c.Delete(ctx, key); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("delete a missing key: %v", err)
	}
}

func TestBinaryKeysRoundTrip(t *testing.T) {
	store := apitest.NewStore(t)
	c := newClient(t, startNode(t, store, &apitest.Cluster{}).URL)
	keys := []string{"a/b", "/", "//", ".", "..", "a/../b", "a b+c%2F", "?q#f", "żółw", "\x00\xff", strings.Repeat("\xfe", 4096)}
	for i, key := range keys {
		value := fmt.Sprint(i)
		if _, err := c.Put(t.Context(), []byte(key), []byte(value)); err != nil {
			t.Errorf("put %.40q: %v", key, err)
		}
		if item, found, _ := store.Get([]byte(key)); !found || string(item.Value) != value {
			t.Errorf("%.40q arrived under another key", key)
		}
		if item, err := c.Get(t.Context(), []byte(key)); err != nil || string(item.Value) != value {
			t.Errorf("get %.40q: %q, %v", key, item.Value, err)
		}
	}
}

func TestStatusReturnsNodeView(t *testing.T) {
	match := uint64(3)
	want := wire.ClusterStatus{ClusterID: "c", NodeID: 1, Voters: []uint64{1}, Learners: []uint64{},
		Members: []wire.Member{{ID: 1, MatchIndex: &match}}, State: "ready"}
	c := newClient(t, startNode(t, apitest.NewStore(t), &apitest.Cluster{StatusValue: want}).URL)
	if got, err := c.Status(t.Context()); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestRejectedRequestIsNotRetried(t *testing.T) {
	store := apitest.NewStore(t)
	first, second := startNode(t, store, &apitest.Cluster{}), startNode(t, store, &apitest.Cluster{})
	c := plainClient(t, first.URL, second.URL)
	for name, test := range map[string]struct {
		key, value []byte
		want       error
		calls      int // that reach the store
	}{
		"value too large": {[]byte("k"), make([]byte, apitest.MaxValue+1), client.ErrTooLarge, 0},
		"key too large":   {make([]byte, 4097), nil, client.ErrTooLarge, 1},
		"empty key":       {nil, nil, client.ErrRejected, 1},
	} {
		before := store.Calls()
		_, err := c.Put(t.Context(), test.key, test.value)
		if !errors.Is(err, test.want) || errors.Is(err, client.ErrUnavailable) || errors.Is(err, client.ErrOutcomeUnknown) {
			t.Errorf("%s: %v", name, err)
		}
		if calls := store.Calls() - before; calls != test.calls {
			t.Errorf("%s: %d calls, want %d", name, calls, test.calls)
		}
	}
}

func TestNewValidatesAddresses(t *testing.T) {
	for _, addresses := range [][]string{nil, {""}, {"ftp://host"}, {"http://"}, {"host:1", "http://host/?x"}, {"http://[::1"}, {"host:port"}} {
		if _, err := client.New(client.Config{Addresses: addresses}); err == nil {
			t.Errorf("%q: accepted", addresses)
		}
	}
	for _, address := range []string{"127.0.0.1:3001", "localhost:3001", "[::1]:3001", "http://host", "https://host:3001/", "http://proxy/balsa"} {
		if _, err := client.New(client.Config{Addresses: []string{address}}); err != nil {
			t.Errorf("%s: %v", address, err)
		}
	}
}

func TestNewIgnoresSpacesAroundAddresses(t *testing.T) {
	address, stop := apitest.Serve()
	defer stop()
	c := plainClient(t, deadAddress(t)+" ", " "+address+"\r\n", " ")
	if _, err := c.Put(t.Context(), []byte("k"), nil); err != nil {
		t.Error(err)
	}
}
