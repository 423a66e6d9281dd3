package api_test

import (
	"context"
	"strings"
	"testing"

	"balsa/api"
	"balsa/api/internal/apitest"
	"balsa/api/wire"
	"balsa/kv"
	"balsa/raft/node"
)

// withoutQuorum is a store whose linearizable reads fail.
type withoutQuorum struct{ api.Store }

func (withoutQuorum) LinearizableGet(context.Context, []byte) (kv.Item, bool, error) {
	return kv.Item{}, false, node.ErrNoQuorum
}

func TestLeaseReadIsLinearizable(t *testing.T) {
	store := apitest.NewStore(t)
	server := serve(t, store, &apitest.Cluster{})
	send(t, "PUT", server.URL+"/api/kv/k", "value")
	wantBody(t, send(t, "GET", server.URL+"/api/kv/k?consistency=lease", ""), 200, "value")
	wantProblem(t, send(t, "GET", server.URL+"/api/kv/k?consistency=lease&min_revision=1", ""), wire.InvalidRequest)

	alone := serveConfig(t, api.Config{
		Store:   func() (api.Store, error) { return withoutQuorum{store}, nil },
		Cluster: &apitest.Cluster{},
	})
	wantProblem(t, send(t, "GET", alone.URL+"/api/kv/k?consistency=lease", ""), wire.NoQuorum)
}

func TestTextReadsHaveAppliedIndexHeader(t *testing.T) {
	server := serve(t, apitest.NewStore(t), &apitest.Cluster{})
	send(t, "PUT", server.URL+"/api/kv/k", "value")
	send(t, "PUT", server.URL+"/api/kv/other", "value")
	for _, path := range []string{"/api/read/k", "/api/consistent_read/k"} {
		if applied := send(t, "GET", server.URL+path, "").header.Get(wire.HeaderAppliedIndex); applied != "2" {
			t.Errorf("%s: applied index %q, want 2", path, applied)
		}
	}
}

func TestClusterStatusHasLostIndex(t *testing.T) {
	server := serveConfig(t, api.Config{Store: apitest.Always(apitest.NewStore(t)), Cluster: recovering{}})
	if got := send(t, "GET", server.URL+"/api/cluster", ""); !strings.Contains(got.body, `"lost_index":15`) {
		t.Errorf("no lost_index in %s", got.body)
	}
}

type recovering struct{ api.Cluster }

func (recovering) Status(context.Context) (wire.ClusterStatus, error) {
	return wire.ClusterStatus{RecoveryTargetIndex: 15}, nil
}
