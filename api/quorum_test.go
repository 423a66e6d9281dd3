package api_test

import (
	"context"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"balsa/api"
	"balsa/api/internal/apitest"
	"balsa/api/wire"
	"balsa/kv"
	"balsa/raft/node"
)

// partitionedStore is the store of a node that can lose contact with the quorum. Its local state stays readable.
type partitionedStore struct {
	api.Store
	isCutOff atomic.Bool
}

func (s *partitionedStore) ReadBarrier(ctx context.Context, reads int) error {
	if s.isCutOff.Load() {
		return node.ErrNoQuorum
	}
	return s.Store.ReadBarrier(ctx, reads)
}

func (s *partitionedStore) LinearizableGet(ctx context.Context, key []byte) (kv.Item, bool, error) {
	if s.isCutOff.Load() {
		return kv.Item{}, false, node.ErrNoQuorum
	}
	return s.Store.LinearizableGet(ctx, key)
}

func (s *partitionedStore) List(ctx context.Context, q kv.Query) (*kv.Page, error) {
	if s.isCutOff.Load() && q.Linearizable {
		return nil, node.ErrNoQuorum
	}
	return s.Store.List(ctx, q)
}

// A node that believes that it leads may have been deposed, so it needs a quorum like any other.
func TestLinearizableReadsNeedQuorum(t *testing.T) {
	reads := []struct {
		method, path, body string
		headers            []string
	}{
		{method: "GET", path: "/api/read/k"},
		{method: "GET", path: "/api/read/missing"},
		{method: "GET", path: "/api/read/k?consistency=linearizable"},
		{method: "HEAD", path: "/api/read/k"},
		{method: "GET", path: "/api/consistent_read/k"},
		{method: "GET", path: "/api/consistent_read/missing"},
		{method: "GET", path: "/api/kv/k"},
		{method: "GET", path: "/api/kv/missing"},
		{method: "GET", path: "/api/kv/k", headers: []string{"If-None-Match", `"1"`}},
		{method: "GET", path: "/api/kv/k", headers: []string{"If-Match", `"2"`}},
		{method: "HEAD", path: "/api/kv/k"},
		{method: "GET", path: "/api/kv"},
		{method: "GET", path: "/api/kv?values=false&after=a"},
		{method: "GET", path: "/api/watch?wait=0s"},
		{method: "PUT", path: "/api/kv/missing", headers: []string{"If-Match", "*"}},
		{method: "POST", path: "/api/batch", body: `{"operations":[{"op":"get","key":"k"}]}`},
		{method: "POST", path: "/api/batch", body: `{"operations":[{"op":"put","key":"other","value":""},{"op":"get","key":"k"}]}`},
	}
	for role, leader := range map[string]uint64{"leader": 1, "follower": 2, "candidate": 0} {
		store := &partitionedStore{Store: apitest.NewStore(t)}
		server := httptest.NewServer(api.New(api.Config{
			Store: apitest.Always(store), NodeID: 1, Leader: func() uint64 { return leader },
			Cluster: &apitest.Cluster{StatusValue: wire.ClusterStatus{NodeID: 1, Role: role, LeaderID: leader}},
		}))
		defer server.Close()
		send(t, "PUT", server.URL+"/api/kv/k", "v")
		for _, isCutOff := range []bool{false, true} {
			store.isCutOff.Store(isCutOff)
			for _, r := range reads {
				got := send(t, r.method, server.URL+r.path, r.body, r.headers...)
				if refused := got.status == 503 || strings.Contains(got.body, wire.NoQuorum); refused != isCutOff {
					t.Errorf("%s, cut off %v: %v returns %d %s", role, isCutOff, r, got.status, got.body)
				}
			}
			for _, path := range []string{"/api/read/k?consistency=stale", "/api/kv/k?consistency=stale"} {
				if got := send(t, "GET", server.URL+path, ""); got.status != 200 {
					t.Errorf("%s, cut off %v: %s returns %d", role, isCutOff, path, got.status)
				}
			}
		}
	}
}
