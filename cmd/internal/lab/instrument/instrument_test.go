package instrument

import (
	"os/exec"
	"strings"
	"testing"

	"balsa/linearizability_test/level"
)

const root = "../../../.."

// run runs the tests of a package and returns their output. None may be skipped for lack of probes.
func run(t *testing.T, pkg string, arguments ...string) string {
	t.Helper()
	command := exec.Command("go", append([]string{"test", "./" + pkg, "-vet=off", "-v"}, arguments...)...)
	command.Dir = root
	out, err := command.CombinedOutput()
	if err != nil || strings.Contains(string(out), "needs the instrumented core") {
		t.Fatalf("%s: %v\n%s", command, err, out)
	}
	return string(out)
}

func TestInstrumentedCore(t *testing.T) {
	level.CI(t)
	overlay, err := Generate(root, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	run(t, "raft/sim/probe", "-overlay="+overlay)
	run(t, "cmd/internal/lab", "-overlay="+overlay, "-run=Decision|Mutant|Lessons")
	run(t, "cmd/balsa-exercise", "-overlay="+overlay, "-run=Runs")
	hashes := func(flags ...string) (hashes []string) {
		for line := range strings.Lines(run(t, "raft/sim", append(flags, "-run=^TestPrintHashes$")...)) {
			if strings.HasPrefix(line, "hash: ") {
				hashes = append(hashes, line)
			}
		}
		return hashes
	}
	if real, instrumented := hashes(), hashes("-overlay="+overlay); len(real) == 0 || strings.Join(real, "") != strings.Join(instrumented, "") {
		t.Errorf("the instrumented core behaves differently:\n%s\nwant\n%s", instrumented, real)
	}
}
