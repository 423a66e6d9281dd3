package e2e

import (
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"balsa/kv/history"
	"balsa/linearizability_test/level"
)

// The history stays linearizable if the leader crashes during the run, and the command does not
// change other keys.
func TestTortureSurvivesLeaderCrash(t *testing.T) {
	level.CI(t)
	t.Parallel()
	nodes := startCluster(t)
	put(t, clientOf(t, nodes[0]), "hello", "world")
	// A run has a fixed duration, in which a busy machine may do too little.
	for duration := 4 * time.Second; ; duration *= 2 {
		h := tortureWithCrash(t, nodes, duration)
		if len(h.Operations) >= 100 && len(h.Events) > 0 {
			break
		}
		if 2*duration > testTimeout {
			t.Fatalf("%d operations and %d events are recorded in %v", len(h.Operations), len(h.Events), duration)
		}
	}
	wantValue(t, clientOf(t, nodes[1]), "hello", "world")
}

// tortureWithCrash restarts the leader while balsa torture runs. It checks the result, and returns
// the recording.
func tortureWithCrash(t *testing.T, nodes []*node, duration time.Duration) history.History {
	t.Helper()
	leader, others := splitByLeader(t, nodes)
	record := filepath.Join(t.TempDir(), "history.jsonl")
	p := start(t, "torture", "--endpoints", others[0].api, "--duration", duration.String(), "--rate", "500", "--seed", "1", "--record", record)
	p.out.Await(t, "16 clients on 3 nodes")
	leader.kill()
	leader.restart(t)
	if code := p.exitCode(); code != exitOK || !strings.Contains(p.out.String(), "linearizable, no lost writes") {
		t.Errorf("exit code %d: %s", code, p.out)
	}

	file, err := os.Open(record)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	h, err := history.Read(file)
	if err != nil {
		t.Fatal(err)
	}
	if v := history.Check(t.Context(), h, time.Minute); v.Result != history.Linearizable {
		t.Errorf("the recording: %v", v)
	}
	return h
}

func TestTortureStopsAtViolation(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n := startNode(t, 1, t.TempDir())
	n.ready(t)
	forgetful := httptest.NewServer(forgetfulProxy(n.api))
	t.Cleanup(forgetful.Close)
	timeline := filepath.Join(t.TempDir(), "out.html")

	begun := time.Now()
	out, code := runBalsa(t, "torture", "--endpoints", forgetful.URL, "--duration", "10m", "--workload", "registers",
		"--seed", "1", "--keys", "1", // a key is checked after 500 operations on it
		"--visualize", timeline, "--record", timeline+".jsonl")
	if code != exitError || !strings.Contains(out, "the store violated its guarantees") || !strings.Contains(out, "cannot be explained") {
		t.Errorf("exit code %d after %v: %s", code, time.Since(begun), out)
	}
	if page, err := os.ReadFile(timeline); err != nil || !strings.Contains(string(page), "torture-") {
		t.Errorf("no timeline: %v", err)
	}
}

// forgetfulProxy forwards requests to a node. It stores the first value that it sees for each
// key, and returns that outdated value for every 50th read.
func forgetfulProxy(api string) http.Handler {
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: api})
	var (
		mu    sync.Mutex
		reads int
		first = map[string]*httptest.ResponseRecorder{}
	)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet || !strings.HasPrefix(r.URL.Path, "/api/kv/") {
			proxy.ServeHTTP(w, r)
			return
		}
		answer := httptest.NewRecorder()
		proxy.ServeHTTP(answer, r)
		mu.Lock()
		defer mu.Unlock()
		if reads++; first[r.URL.Path] == nil && answer.Code == http.StatusOK {
			first[r.URL.Path] = answer
		} else if old := first[r.URL.Path]; old != nil && reads%50 == 0 {
			answer = old
		}
		maps.Copy(w.Header(), answer.Header())
		w.WriteHeader(answer.Code)
		_, _ = w.Write(answer.Body.Bytes())
	})
}
