package compat

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"balsa/api/wire"
	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

func TestNamesOfReleasesRemain(t *testing.T) {
	level.CI(t)
	t.Parallel()
	program := testcluster.Program(t)
	today := collectNames(t, program)
	missing := func(t *testing.T, released []string) []string {
		return slices.DeleteFunc(released, func(name string) bool { return today[name] || isAlias(t, program, today, name) })
	}
	compareWithAccepted(t, missing(t, lines(readFile(t, namesFile))), "testdata/accepted-names.txt")
	t.Run("a loss is noticed", func(t *testing.T) {
		gone := []string{
			"command balsa gone", "flag balsa gone --id", "flag balsa serve --gone", "flag balsa serve --log-format=gone",
			"flag balsa sim --faults=gone", "variable BALSA_GONE", "workload gone", "route GET /gone", "field Problem.gone string",
			"problem https://balsa.dev/problems/gone", "metric balsa_gone counter", "metric balsa_raft_term counter",
		}
		if got := missing(t, slices.Clone(gone)); !slices.Equal(got, gone) {
			t.Errorf("of the names %q, only these are reported: %q", gone, got)
		}
	})
}

func TestRecordingKeepsEarlierNames(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "names.txt")
	writeFile(t, file, "both\r\nold\r\n")
	names{"new": true, "both": true}.addTo(t, file)
	if got, want := readFile(t, file), "both\nnew\nold\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// isAlias reports whether the program accepts a name that its help and its OpenAPI document omit.
func isAlias(t *testing.T, program string, today names, name string) bool {
	words := strings.Fields(name)
	switch last := words[len(words)-1]; words[0] {
	case "flag":
		if !today["command "+strings.Join(words[1:len(words)-1], " ")] {
			return false
		}
		// With --help, the flag is parsed, and the command does not run.
		r := run(t, "", program, slices.Concat(words[2:len(words)-1], []string{"--help", last})...)
		return r.code == 0 || strings.Contains(r.stderr, "flag needs an argument")
	case "variable":
		cmd := exec.Command(program, "version")
		cmd.Env = append(os.Environ(), last+"=1")
		out, err := cmd.CombinedOutput()
		return err == nil && !strings.Contains(string(out), "$"+last) // it warns of unknown variables
	case "workload":
		n := startCluster(t, program, 1)[0]
		return run(t, t.TempDir(), program, "torture", "--workload", last, "--duration", "1s", "--rate", "100", "--endpoints", n.API).code == 0
	case "problem":
		known, _ := wire.LookupProblem(last)
		return today["problem "+known.URI]
	}
	return false
}

// compareWithAccepted fails unless the incompatible changes are exactly those in a file. A missing
// file accepts none.
func compareWithAccepted(t *testing.T, changes []string, file string) {
	t.Helper()
	text, err := os.ReadFile(file)
	if !errors.Is(err, fs.ErrNotExist) {
		check(t, err)
	}
	accepted := lines(string(text))
	for _, change := range changes {
		if !slices.Contains(accepted, change) {
			t.Errorf("this breaks users of the release; keep it, in deprecated.go if it has a successor: %s", change)
		}
	}
	for _, change := range accepted {
		if !slices.Contains(changes, change) {
			t.Errorf("this is compatible again; remove it from %s and docs/reference/upgrading.md: %s", file, change)
		}
	}
}

// lines returns the lines that are neither empty nor comments.
func lines(text string) []string {
	return slices.DeleteFunc(strings.Split(strings.ReplaceAll(text, "\r", ""), "\n"), func(line string) bool { return line == "" || line[0] == '#' })
}
