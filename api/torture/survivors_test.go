//go:build unix

package torture

import (
	"encoding/json"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"balsa/kv/history"
	"balsa/linearizability_test/level"
)

func wantNoResult(t *testing.T, report Report, reason string) {
	t.Helper()
	if err := report.Err(); !errors.Is(err, ErrInconclusive) || !strings.Contains(err.Error(), reason) {
		t.Errorf("want no result, because %s:\n%v", reason, report)
	}
	if text, err := json.Marshal(report); err != nil || !strings.Contains(string(text), `"result":"undecided"`) {
		t.Errorf("%v: %s", err, text)
	}
}

// storeOfNode returns a store that fails while node 1 is killed, as if it ran there, and the prefix of the nodes' logs.
func storeOfNode(t *testing.T) (_ *valueStore, logs string) {
	logs = filepath.Join(t.TempDir(), "run")
	return &valueStore{refuses: func(history.Input) bool {
		log, _ := os.ReadFile(logs + ".node1.log")
		last := func(note string) int { return strings.LastIndex(string(log), ": "+note) }
		return max(last("killed"), last("without power")) > last("starting")
	}}, logs
}

// driverOfTwoNodes returns a driver whose answers name one of two nodes.
func driverOfTwoNodes(t *testing.T) string {
	return driverFor(t, namedStore(func(r *http.Request) string { return r.URL.Path })) + "/$((BALSA_CLIENT % 2))"
}

// The store runs in this process, as far from the nodes' signals as one in a container.
func TestSignalThatMissesStoreLeavesNoResult(t *testing.T) {
	level.CI(t)
	t.Parallel()
	for _, c := range []struct {
		fault  string
		nodes  int
		reason string
	}{
		{pauseOne, 1, "writes succeeded while all nodes were paused"},
		{pauseAll, 3, "writes succeeded while all nodes were paused"},
		{killOne, 1, "writes succeeded while all nodes were killed"},
		{killAll, 3, "writes succeeded while all nodes were killed"},
		{powerLoss, 1, "writes succeeded while all nodes were without power"},
		{pauseOne, 2, "every node acknowledged writes while one was paused"},
		{killOne, 2, "every node acknowledged writes while one was killed"},
	} {
		t.Run(c.fault, func(t *testing.T) {
			if c.fault == powerLoss {
				needFUSE(t)
			}
			r := startSlowly(t, Config{
				Workload: "registers", Clients: 4, Faults: []string{c.fault}, FaultInterval: 400 * time.Millisecond,
				Driver: driverOfTwoNodes(t),
				Nodes:  slices.Repeat([]string{"while :; do echo >>{dir}/log; sleep 0.05; done"}, c.nodes),
			})
			until(t, r, func() bool { return len(r.Progress().Inconclusive) > 0 })
			wantNoResult(t, r.Stop(t.Context()), c.reason)
		})
	}
}

func TestWritesOfOtherNodesAreNoEvidence(t *testing.T) {
	level.CI(t)
	t.Parallel()
	report := runRound(t, Config{
		Clients: 4, Faults: []string{killOne, pauseOne}, Nodes: slices.Repeat([]string{"sleep 600"}, 3),
		Driver: driverOfTwoNodes(t),
	})
	if report.Err() != nil {
		t.Error(report)
	}
}

func TestViolationCountsAlthoughFaultHasMissed(t *testing.T) {
	level.CI(t)
	t.Parallel()
	s := &valueStore{}
	r := startSlowly(t, Config{
		Workload: "registers", Driver: driverFor(t, s), Nodes: []string{"sleep 600"}, Faults: []string{pauseOne},
		FaultInterval: 400 * time.Millisecond,
	})
	until(t, r, func() bool { return len(r.Progress().Inconclusive) > 0 })
	s.mu.Lock()
	clear(s.values)
	s.mu.Unlock()
	if report := r.Stop(t.Context()); !errors.Is(report.Err(), ErrViolated) {
		t.Error(report)
	}
}
