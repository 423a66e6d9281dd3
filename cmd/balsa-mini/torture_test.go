package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"balsa/api/torture"
	"balsa/linearizability_test/level"
	"balsa/raft/mutants"
)

// tortured runs balsa torture on three servers, until it has injected each fault.
func tortured(t *testing.T, program string, faults ...string) torture.Report {
	t.Helper()
	need(t, "python3", "curl")
	t.Setenv("BALSA_MINI_TEST_SERVER", program)
	node := `"$BALSA_MINI_TEST_SERVER" --id {id} --data-dir {dir} --api-addr {api} --rpc-addr {rpc} ` +
		"--advertise-rpc-addr {proxy} --gossip-addr {gossip} --seed-gossip-addrs {gossip1}"
	run, err := torture.Start(t.Context(), torture.Config{
		Nodes:         []string{node, node, node},
		Setup:         `curl -s {api1}/api/cluster | grep -F '[1,2,3]'`,
		Driver:        "python3 ../../docs/drivers/mini_driver.py {api1} {api2} {api3}",
		Workload:      "mixed",
		Faults:        faults,
		FaultInterval: level.Pick(0, 2*time.Second, torture.NodeFaultInterval),
		LogPrefix:     filepath.Join(t.ArtifactDir(), "mini"),
	})
	if err != nil && strings.Contains(err.Error(), "cannot inject the fault power") {
		t.Skip(err)
	} else if err != nil {
		t.Fatal(err)
	}
	for run.FaultsLeft() > 0 {
		time.Sleep(100 * time.Millisecond)
	}
	report := run.Stop(t.Context())
	t.Log(report)
	return report
}

func TestTorture(t *testing.T) {
	level.Alone(t)
	// Power loss has its own run, so that a machine without FUSE skips nothing else.
	for _, faults := range []string{level.Pick("", "kill,kill-all,pause,partition", "all"), "power"} {
		t.Run(faults, func(t *testing.T) {
			if err := tortured(t, os.Args[0], strings.Split(faults, ",")...).Err(); err != nil {
				t.Error(err)
			}
		})
	}
}

// plantedBugs has a bug for each of two faults, which the fault must reveal.
var plantedBugs = map[string]mutants.Mutant{
	"power": {
		Name: "without-sync", File: "cmd/balsa-mini/disk.go",
		Old: "pebble.Sync", New: "pebble.NoSync",
	},
	"partition": {
		// Only a leader skips it, which is harder to catch than if followers did, too.
		Name: "without-read-index", File: "cmd/balsa-mini/requests.go",
		Old: "s.core.ReadIndex(id)",
		New: "if s.core.Role() == raft.Leader { s.reads[id].index = s.core.CommitIndex() } else { s.core.ReadIndex(id) }",
	},
}

func TestPlantedBugsAreCaught(t *testing.T) {
	root, err := filepath.Abs("../..")
	check(err)
	for fault, bug := range plantedBugs {
		t.Run(bug.Name, func(t *testing.T) {
			if _, err := bug.Apply(root); err != nil { // at every level, to notice at once that the code has changed
				t.Fatal(err)
			}
			level.Night(t)
			builder := mutants.Runner{Root: root, Dir: t.TempDir(), Timeout: mutants.CheckTimeout}
			program, err := builder.Build(&bug, "cmd/balsa-mini")
			if err != nil {
				t.Fatal(err)
			}
			for deadline := time.Now().Add(30 * time.Minute); time.Now().Before(deadline); {
				if errors.Is(tortured(t, program.Path(), fault).Err(), torture.ErrViolated) {
					return
				}
			}
			t.Error("the checker has not caught the bug in half an hour")
		})
	}
}
