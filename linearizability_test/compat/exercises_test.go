package compat

import (
	"path/filepath"
	"strings"
	"testing"

	"balsa/linearizability_test/level"
)

// exercisesArchive has the folder of a reader who has passed the course, and has seen one hint
// for vote.once.
const exercisesArchive = "exercises.zip"

func recordExercises(t *testing.T, program, module, archive string) {
	dir := t.TempDir()
	exercise := func(verb, name string) { mustRun(t, module, program, "exercise", verb, name, "--dir", dir) }
	exercise("start", "vote.once")
	exercise("hint", "vote.once")
	exercise("start", "your-raft")
	writeFile(t, filepath.Join(dir, "your-raft", "server.go"), readFile(t, filepath.Join(module, "cmd/internal/judge/testdata/figure2/server.go")))
	exercise("check", "your-raft")
	zipDir(t, dir, archive)
}

func TestProgressOfReadersRemains(t *testing.T) {
	level.CI(t)
	t.Parallel()
	forEachArchive(t, exercisesArchive, func(t *testing.T, dir string) {
		for line, want := range map[string]string{"list": "✓ your-raft            Write your own Raft (5 of 5 stages passed)", "hint vote.once": "\n2. "} {
			// Unlike "balsa exercise", "go run" does not link this program each time.
			got := mustRun(t, repository, "go", append([]string{"run", "./cmd/balsa-exercise", "--dir", dir}, strings.Fields(line)...)...)
			if !strings.Contains(got, want) {
				t.Errorf("balsa exercise %s prints no %q:\n%s", line, want, got)
			}
		}
	})
}
