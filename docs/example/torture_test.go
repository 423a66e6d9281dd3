//go:build unix

// Package example_test shows how a Go test checks a store under faults.
package example_test

import (
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"balsa/api/torture"
	"balsa/linearizability_test/level"
)

func TestCounterIsLinearizable(t *testing.T) {
	level.CI(t)
	needCurl(t)
	bin := t.TempDir()
	if out, err := exec.Command("go", "build", "-buildvcs=false", "-o", bin, "./counter", "./driver").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	node := bin + "/counter -id {id} -dir {dir} -http {api} -rpc {rpc} -advertise {proxy} -gossip {gossip}" +
		" -seed {gossip1} -seed {gossip2} -seed {gossip3}"
	run, err := torture.Start(t.Context(), torture.Config{
		Nodes:         []string{node, node, node},
		Setup:         "curl -sS --fail-with-body -X PUT {api1}/cluster -d voters=1,2,3",
		Driver:        bin + "/driver {api1} {api2} {api3}",
		Workload:      "mixed",
		Faults:        []string{"kill", "partition"},
		FaultInterval: time.Second,
		LogPrefix:     t.ArtifactDir() + "/counter", // go test -artifacts keeps the logs
	})
	if err != nil {
		t.Fatal(err)
	}
	for run.FaultsLeft() > 0 { // it is also 0 if the run ends early
		time.Sleep(100 * time.Millisecond)
	}
	report := run.Stop(t.Context())
	if report.Err() != nil || len(report.Reservations) > 0 {
		t.Fatal(report)
	}
	t.Log(report)
}

func needCurl(t *testing.T) {
	if _, err := exec.LookPath("curl"); err != nil {
		t.Skip("needs curl")
	}
}

func TestPageShowsThisTest(t *testing.T) {
	var texts []string
	for _, file := range []string{"../check/checking.md", "torture_test.go"} {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		texts = append(texts, string(text))
	}
	_, shown, _ := strings.Cut(texts[0], "```go\n")
	shown, _, _ = strings.Cut(shown, "```")
	if shown == "" || !strings.Contains(strings.Replace(texts[1], "\tlevel.CI(t)\n\tneedCurl(t)\n", "", 1), shown) {
		t.Errorf("this block of checking.md is not in torture_test.go:\n%s", shown)
	}
}
