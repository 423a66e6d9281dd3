package server

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil/promlint"

	"balsa/api/client"
	"balsa/api/wire"
	"balsa/linearizability_test/testcluster"
	"balsa/raft"
)

func singleNodeConfig(t *testing.T) Config {
	cfg := DefaultConfig()
	cfg.ID, cfg.DataDir = 1, t.TempDir()
	cfg.RPCAddr, cfg.APIAddr, cfg.GossipAddr, cfg.HealthAddr = "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0"
	cfg.Node.Heartbeat, cfg.Node.Election, cfg.RequestTimeout = 10*time.Millisecond, 50*time.Millisecond, 20*time.Second
	cfg.StateVersion = 0 // so that the node proposes nothing by itself
	cfg.Log.Fatal = func(message string) { panic(message) }
	return cfg
}

// waitingNodeConfig returns the settings of a node that creates no cluster by itself. Without seeds, it is its own.
func waitingNodeConfig(t *testing.T, id raft.NodeID, seeds ...string) Config {
	cfg := singleNodeConfig(t)
	cfg.ID = id
	if cfg.Seeds = seeds; len(seeds) == 0 {
		cfg.GossipAddr = testcluster.FreeAddresses(t, 1)[0]
		cfg.Seeds = []string{cfg.GossipAddr}
	}
	return cfg
}

// initCluster does what balsa init does, and returns its message.
func initCluster(t *testing.T, api string, ids ...uint64) string {
	t.Helper()
	c, err := client.New(client.Config{Addresses: []string{api}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	result, err := c.Init(ctx, ids...)
	if err != nil {
		t.Fatal(err)
	}
	return result.Message
}

// runSingleNode runs a single-node cluster in this process until the end of the test. It waits
// until the node is ready, and returns the address of its API.
func runSingleNode(t *testing.T) (api string) {
	t.Helper()
	api, _ = runWithHealthPort(t)
	return api
}

// runWithHealthPort also returns the address of the port for health checks.
func runWithHealthPort(t *testing.T) (api, health string) {
	t.Helper()
	a, _ := runNode(t, singleNodeConfig(t))
	return "http://" + a.API, "http://" + a.Health
}

// runNode runs a node until its result is called, or the test ends.
func runNode(t *testing.T, cfg Config) (a Addresses, stop func()) {
	t.Helper()
	a, stop = startNode(t, cfg)
	waitReady(t, "http://"+a.API)
	return a, stop
}

// startNode is like runNode, but does not wait until the node is ready.
func startNode(t *testing.T, cfg Config) (a Addresses, stop func()) {
	t.Helper()
	listening, ended := make(chan Addresses, 1), make(chan error, 1)
	cfg.Listening = func(a Addresses) { listening <- a }
	ctx, cancel := context.WithCancel(t.Context())
	go func() { ended <- Run(ctx, cfg); close(ended) }()
	select {
	case a = <-listening:
	case err := <-ended:
		t.Fatalf("Run: %v", err)
	}
	stop = func() {
		cancel()
		if err := <-ended; err != nil {
			t.Errorf("Run: %v", err)
		}
	}
	t.Cleanup(stop)
	return a, stop
}

func TestHealthPortServesNoKeys(t *testing.T) {
	_, health := runWithHealthPort(t)
	for _, path := range []string{"/healthz", "/readyz", "/metrics", "/debug/pprof/", "/debug/pprof/heap"} {
		get(t, health+path, http.StatusOK)
	}
	for _, path := range []string{"/", "/api/kv", "/api/cluster"} {
		get(t, health+path, http.StatusNotFound)
	}
}

func waitReady(t *testing.T, api string) {
	t.Helper()
	testcluster.Eventually(t, "the node is ready", func(ctx context.Context) error {
		_, err := testcluster.Request(ctx, http.MethodGet, api+"/readyz", "")
		return err
	})
}

func get(t *testing.T, url string, status int) []byte {
	t.Helper()
	response, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != status {
		t.Fatalf("%s: status %d, %s, %v; want %d", url, response.StatusCode, body, err, status)
	}
	return body
}

func TestMetricsFollowTheConventions(t *testing.T) {
	api := runSingleNode(t)
	body := get(t, api+"/metrics", http.StatusOK)
	problems, err := promlint.New(bytes.NewReader(body)).Lint()
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range problems {
		if strings.HasPrefix(p.Metric, "balsa_") {
			t.Errorf("%s: %s", p.Metric, p.Text)
		}
	}
	for _, want := range []string{
		`balsa_raft_role{role="leader"} 1`, `balsa_raft_has_leader 1`, `balsa_gossip_members{status="alive"} 1`,
		`balsa_raft_proposals_total{outcome="applied"} 0`, `balsa_rpc_connections 0`,
		`balsa_ready 1`, `balsa_failures_tolerated 0`, `balsa_raft_voters 1`, `balsa_raft_leader_changes_total 1`,
	} {
		if !strings.Contains(string(body), "\n"+want+"\n") {
			t.Errorf("the metrics lack %s", want)
		}
	}
}

// The counters for proposals, log entries and syncs each grow by one per write. balsa bench
// depends on them.
func TestMetricsCountWrites(t *testing.T) {
	api := runSingleNode(t)
	before := get(t, api+"/metrics", http.StatusOK)
	const writes = 5
	for range writes {
		body := strings.NewReader(`{"key":"k","value":"v"}`)
		response, err := http.Post(api+"/api/write", "application/json", body)
		if err != nil || response.StatusCode != http.StatusOK {
			t.Fatalf("write: %v, %v", response, err)
		}
		_ = response.Body.Close()
	}
	after := get(t, api+"/metrics", http.StatusOK)
	for _, name := range []string{`balsa_raft_proposals_total{outcome="applied"}`, "balsa_log_entries_total", "balsa_log_marker_syncs_total"} {
		if grown := value(t, after, name) - value(t, before, name); grown != writes {
			t.Errorf("%s has grown by %d, want %d", name, grown, writes)
		}
	}
}

// Each request is counted with its operation and status, and each sync of the log with its time.
func TestMetricsTimeRequestsAndSyncs(t *testing.T) {
	api := runSingleNode(t)
	get(t, api+"/api/read/missing", http.StatusNotFound)
	get(t, api+"/api/read/missing", http.StatusNotFound)
	page := get(t, api+"/metrics", http.StatusOK)
	if n := value(t, page, `balsa_http_request_duration_seconds_count{code="404",operation="read"}`); n != 2 {
		t.Errorf("%d requests were timed, want 2", n)
	}
	syncs := value(t, page, "balsa_log_syncs_total") + value(t, page, "balsa_log_marker_syncs_total")
	if n := value(t, page, "balsa_log_sync_duration_seconds_count"); n == 0 || n > syncs {
		t.Errorf("%d syncs were timed, but there were %d", n, syncs)
	}
}

// Neither a key that is written again nor a deleted one is counted.
func TestMetricsCountKeys(t *testing.T) {
	api := runSingleNode(t)
	large := strings.Repeat("v", 1<<20) // stored in another file than its key
	const keys = 9
	for i := range keys + 1 {
		send(t, http.MethodPut, fmt.Sprint(api, "/api/kv/", i), large)
	}
	send(t, http.MethodPut, api+"/api/kv/1", "written again")
	send(t, http.MethodDelete, api+"/api/kv/2", "")
	line := fmt.Sprintf("\nbalsa_kv_keys %d\n", keys)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	ticker := time.NewTicker(50 * time.Millisecond)
	defer ticker.Stop()
	for !strings.Contains(string(get(t, api+"/metrics", http.StatusOK)), line) {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			t.Fatalf("the metrics do not show %d keys", keys)
		}
	}
}

func send(t *testing.T, method, url, body string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil || response.StatusCode != http.StatusOK {
		t.Fatalf("%s %s: %v, %v", method, url, response, err)
	}
	_ = response.Body.Close()
}

// value returns the value of a metric.
func value(t *testing.T, page []byte, name string) int {
	t.Helper()
	found := regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(name) + ` (\d+)$`).FindSubmatch(page)
	if found == nil {
		t.Fatalf("there is no metric %s", name)
	}
	var n int
	if err := json.Unmarshal(found[1], &n); err != nil {
		t.Fatal(err)
	}
	return n
}

// The metrics handler does not redirect API requests for keys that contain slashes or dots.
func TestKeysWithAwkwardSlashesReachTheAPI(t *testing.T) {
	api := runSingleNode(t)
	for _, key := range []string{"a//b", "/a", "a/../b"} {
		request, err := http.NewRequest(http.MethodPut, api+"/api/kv/", strings.NewReader("v"))
		if err != nil {
			t.Fatal(err)
		}
		request.URL.Path += key
		response, err := http.DefaultClient.Do(request)
		if err != nil || response.StatusCode != http.StatusOK {
			t.Fatalf("PUT %q: %v, %v", key, response, err)
		}
		_ = response.Body.Close()
		request.Method, request.Body = http.MethodGet, nil
		request.ContentLength = 0
		response, err = http.DefaultClient.Do(request)
		if err != nil || response.StatusCode != http.StatusOK {
			t.Fatalf("GET %q: %v, %v", key, response, err)
		}
		_ = response.Body.Close()
	}
	var problem wire.Problem
	if err := json.Unmarshal(get(t, api+"/no-such-page", http.StatusNotFound), &problem); err != nil || problem.Type != wire.EndpointNotFound {
		t.Errorf("another page: %+v, %v", problem, err)
	}
}

func TestMoreFoundersThanMaxVotersCauseWarning(t *testing.T) {
	for _, tt := range []struct {
		maxVoters           int
		noAutopilot, warned bool
	}{
		{maxVoters: 1, warned: true},
		{maxVoters: 3},
		{maxVoters: 1, noAutopilot: true},
	} {
		var log bytes.Buffer
		cfg := waitingNodeConfig(t, 1)
		cfg.Autopilot.MaxVoters = tt.maxVoters
		cfg.NoAutopilot = tt.noAutopilot
		cfg.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
		a, stop := startNode(t, cfg)
		startNode(t, waitingNodeConfig(t, 2, a.Gossip))
		message := initCluster(t, a.API, 1, 2)
		stop()
		for _, text := range []string{message, log.String()} {
			if strings.Contains(text, "start all nodes with --max-voters 3") != tt.warned {
				t.Errorf("%+v: %s", tt, text)
			}
		}
	}
}

func TestNodeWithoutDataSaysWhatItWaitsFor(t *testing.T) {
	var log bytes.Buffer
	cfg := waitingNodeConfig(t, 1)
	cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
	a, stop := startNode(t, cfg)
	texts := []string{
		string(get(t, "http://"+a.API+"/readyz", http.StatusServiceUnavailable)),
		string(get(t, "http://"+a.API+"/api/cluster", http.StatusOK)),
	}
	stop()
	for _, text := range append(texts, log.String()) {
		for _, want := range []string{
			"waiting to join a cluster, or for `balsa init`", "--seed-gossip-addrs",
			"if this node should have data, do not use `balsa init`, but check --data-dir, or mount its volume",
		} {
			if strings.Count(text, want) != 1 {
				t.Errorf("want %q once in\n%s", want, text)
			}
		}
	}
}
