package sim

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"balsa/linearizability_test/level"
)

// hashes returns the hashes of some runs and of their replays.
func hashes() (string, error) {
	var b strings.Builder
	for seed := uint64(1); seed <= 6; seed++ {
		s, result, err := Record(Options{Seed: seed, Ticks: 150})
		if err != nil {
			return "", err
		}
		parsed, err := ParseScenario([]byte(s.String()))
		if err != nil {
			return "", err
		}
		replayed, err := checkScenario(parsed, nil)
		if err != nil {
			return "", err
		}
		fmt.Fprintf(&b, "hash: seed %d, run %016x, state %016x, %d steps, %d actions, replayed %016x\n",
			seed, result.Hash, result.state, result.Steps, len(s.Actions), replayed.Hash)
	}
	return b.String(), nil
}

// TestBrowserRunIsIdentical runs this test under js/wasm.
func TestPrintHashes(t *testing.T) {
	text, err := hashes()
	if err != nil {
		t.Fatal(err)
	}
	if testing.Verbose() {
		fmt.Print(text)
	}
}

// A seed gives the same run on every platform, including browsers.
func TestBrowserRunIsIdentical(t *testing.T) {
	level.CI(t)
	node, err := exec.LookPath("node")
	if err != nil {
		t.Skip("Node.js is missing, which runs the js/wasm program: install Node.js 26")
	}
	goroot, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		t.Fatal(err)
	}
	program := filepath.Join(t.TempDir(), "sim.wasm")
	// The lab is built with -trimpath, too. Without it, Go would compile its library for wasm twice.
	build := exec.Command("go", "test", "-c", "-trimpath", "-o", program, ".")
	build.Env = append(os.Environ(), "GOOS=js", "GOARCH=wasm", "CGO_ENABLED=0", "GOFLAGS=")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("go test -c for js/wasm: %v\n%s", err, out)
	}
	run := exec.Command(node, "--stack-size=8192", filepath.Join(strings.TrimSpace(string(goroot)), "lib", "wasm", "wasm_exec_node.js"),
		program, "-test.run=^TestPrintHashes$", "-test.v")
	run.Env = []string{"PATH=" + os.Getenv("PATH")} // wasm_exec limits the size of the environment
	out, err := run.CombinedOutput()
	if err != nil {
		t.Fatalf("node: %v\n%s", err, out)
	}
	var there strings.Builder
	for line := range strings.Lines(string(out)) {
		if strings.HasPrefix(line, "hash: ") {
			there.WriteString(line)
		}
	}
	here, err := hashes()
	if err != nil {
		t.Fatal(err)
	}
	if there.String() != here {
		t.Errorf("here:\n%sthere:\n%s", here, out)
	}
	t.Log(here)
}
