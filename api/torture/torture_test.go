package torture

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"balsa/api"
	"balsa/api/internal/apitest"
	"balsa/api/load"
	"balsa/kv/history"
	"balsa/linearizability_test/level"
)

// correctNode returns the real API with an in-memory store.
func correctNode(t *testing.T) http.Handler {
	t.Helper()
	store := apitest.NewStore(t)
	store.RaiseVersion(t)
	store.RunClock(t)
	return api.New(api.Config{Store: apitest.Always(store), Cluster: &apitest.Cluster{}, NodeID: 1})
}

func serve(t *testing.T, node http.Handler) (address string) {
	t.Helper()
	server := httptest.NewServer(node)
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

// start runs a workload on a server. Each operation may take that long.
func start(t *testing.T, workload, address string, timeout time.Duration) *Run {
	t.Helper()
	r, err := Start(t.Context(), Config{
		Addresses: []string{address, address}, Workload: workload, Clients: 6, Keys: 2, Seed: 1, Timeout: timeout,
	})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// runTorture runs a workload until that many operations have succeeded, and a faulty node has given
// some wrong responses. How many there are by then depends on how many requests travel in batches.
func runTorture(t *testing.T, workload string, node http.Handler, operations int) Report {
	t.Helper()
	r := start(t, workload, serve(t, node), time.Minute)
	faulty, _ := node.(*faultyNode)
	for (r.Load().OK < operations || faulty != nil && faulty.wrong.Load() < 3) && t.Context().Err() == nil {
		load.Pause(t.Context(), 5*time.Millisecond)
	}
	return r.Stop(t.Context())
}

func TestCorrectNodePassesEveryWorkload(t *testing.T) {
	for _, workload := range Workloads() {
		t.Run(workload, func(t *testing.T) {
			t.Parallel()
			node, operations := &noting{Handler: correctNode(t)}, 1000
			if workload == "locks" || workload == "expiry" {
				level.CI(t)
				operations = 100 // their clients wait most of the time
			}
			report := runTorture(t, workload, node, operations)
			if err := report.Err(); err != nil {
				t.Error(err)
			}
			if report.Operations < operations || report.Checked < operations/4 || report.Unknown > 0 || len(report.History.Operations) == 0 {
				t.Errorf("%+v", report)
			}
			node.written.Range(func(key, _ any) bool {
				if answer := answerOf(node, httptest.NewRequest(http.MethodGet, key.(string), nil)); answer.Code != http.StatusNotFound {
					t.Errorf("%s was not deleted", key)
				}
				return true
			})
		})
	}
}

// noting records which keys were written.
type noting struct {
	http.Handler
	written sync.Map // by the path of their URL
}

func (n *noting) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodPut && strings.HasPrefix(r.URL.Path, "/api/kv/") {
		n.written.Store(r.URL.EscapedPath(), true)
	}
	n.Handler.ServeHTTP(w, r)
}

func TestFaultyNodeIsDetected(t *testing.T) {
	level.CI(t)
	for name, c := range map[string]struct {
		workload string
		fault    fault
		want     string
	}{
		"a write is lost":            {"registers", forget, "not linearizable"},
		"an increment is lost":       {"counters", forget, "but the sum is"},
		"an increment is done twice": {"counters", deny, "but the sum is"},
		"an element is lost":         {"lists", forget, "was acknowledged, but is missing"},
		"an element is there twice":  {"lists", deny, "is in the list"}, // once, if the run ends before the client repeats the request
		"a put ends in a conflict":   {"registers", refuse, "has no condition, but node"},
		"a read is stale":            {"registers", past(), "not linearizable"},
		"a follower is behind":       {"followers", past(), "not linearizable"},
		"a stale read is invented":   {"stale", invent, "this value was never written"},
		"time runs backwards":        {"stale", past(), "but the state had applied only"},
		"a transfer is done in part": {"transfers", halve, "have the sum"},
		"a transfer is done twice":   {"transfers", denyTransaction, "but its outcome was recorded as"},
		"one of many workloads":      {"mixed", forget, ""},
	} {
		t.Run(name, func(t *testing.T) {
			report := runTorture(t, c.workload, &faultyNode{node: correctNode(t), fault: c.fault, oneIn: 23}, 800)
			if err := report.Err(); !errors.Is(err, ErrViolated) || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%v, want: %s", err, c.want)
			}
			keys := map[history.Text]bool{}
			for _, op := range report.History.Operations {
				keys[keyOf(op.Input.Key)] = true
			}
			if len(keys) != 1 {
				t.Errorf("the history has the operations of %d keys, want those of one", len(keys))
			}
			if report.Checked < 100 {
				t.Errorf("%d operations checked", report.Checked)
			}
		})
	}
}

// The clients of these workloads wait most of the time, so every response must be wrong.
func TestFaultsOfSessionsAreDetected(t *testing.T) {
	level.CI(t)
	t.Parallel()
	for name, c := range map[string]struct {
		workload string
		fault    fault
		want     string
	}{
		"a lock has two holders": {"locks", grantTwice, " lost the lock "},
		"a key expires early":    {"expiry", miss, " expired "},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			report := runTorture(t, c.workload, &faultyNode{node: correctNode(t), fault: c.fault, oneIn: 1}, 100)
			if err := report.Err(); !errors.Is(err, ErrViolated) || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%v, want: %s", err, c.want)
			}
		})
	}
}

func TestSilentClusterIsNotSuccess(t *testing.T) {
	level.CI(t)
	t.Parallel()
	release := make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-release }))
	t.Cleanup(server.Close)
	t.Cleanup(func() { close(release) })
	r := start(t, "registers", server.Listener.Addr().String(), time.Second)
	for r.Load().InFlight == 0 {
		load.Pause(t.Context(), time.Millisecond)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // makes Stop hurry
	report := r.Stop(ctx)
	if err := report.Err(); !errors.Is(err, ErrInconclusive) {
		t.Errorf("%v, want ErrInconclusive", err)
	}
	if report.OK > 0 || report.Operations == 0 {
		t.Errorf("%+v", report.Counts)
	}
}

func TestStartRejectsInvalidConfig(t *testing.T) {
	address := []string{"127.0.0.1:1"}
	for name, cfg := range map[string]Config{
		"no nodes":         {Workload: "registers"},
		"no address":       {Workload: "registers", Addresses: []string{"ftp://x"}},
		"no such workload": {Workload: "dancing", Addresses: address},
		"no workload":      {Addresses: address},
		"clients":          {Workload: "registers", Addresses: address, Clients: -1},
	} {
		if _, err := Start(t.Context(), cfg); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}
