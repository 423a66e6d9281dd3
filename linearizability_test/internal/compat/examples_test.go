package compat

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"balsa/linearizability_test/level"
)

// examples matches the Go files that the last release's manual shows, or tells its readers to copy.
var examples = []string{
	"api/client/example*_test.go",
	"api/torture/example_test.go",
	"cmd/balsa-mini/*.go",
	"cmd/balsa/balsatest/balsatest_test.go",
	"cmd/internal/course/yourraft/*.go",
	"cmd/internal/onefile/server.go",
	"docs/example/*.go",
	"docs/example/*/main.go",
	"gossip/cluster/example_test.go",
	"kv/history/example_test.go",
	"raft/example_test.go",
}

// step replaces a text in one of the examples.
type step struct{ file, old, new string }

// upgradeSteps are the edits that CHANGELOG.md asks of the authors of Go programs.
var upgradeSteps []step

func TestExamplesOfLastReleaseWork(t *testing.T) {
	level.CI(t)
	t.Parallel()
	dir := copyExamples(t)
	mustRun(t, dir, "go", "vet", "./...")
	mustRun(t, dir, "go", "test", "-run", "^Example", "./api/client", "./kv/history", "./raft")
}

// copyExamples returns the directory of another module, which has the examples and imports today's packages.
func copyExamples(t *testing.T) string {
	t.Helper()
	source := lastRelease().source(t)
	today := modulePath(t, repository)
	imports := strings.NewReplacer(`"`+modulePath(t, source)+"/", `"`+today+"/")
	// The module's path lets the client's examples import the server that stands in for the reader's cluster.
	files := fstest.MapFS{"go.mod": {Data: []byte("module " + today + "/api/examples\n\ngo 1.27.0\n")}}
	for _, pattern := range examples {
		names, err := fs.Glob(os.DirFS(source), pattern)
		if err != nil || len(names) == 0 {
			t.Fatalf("the release has no file %s (error: %v)", pattern, err)
		}
		for _, name := range names {
			if strings.HasPrefix(name, "cmd/balsa-mini/") && strings.HasSuffix(name, "_test.go") {
				continue // students run today's tests on their copy
			}
			files[name] = &fstest.MapFile{Data: []byte(imports.Replace(readFile(t, filepath.Join(source, name))))}
		}
	}
	for _, s := range upgradeSteps {
		file := files[s.file]
		if file == nil || !strings.Contains(string(file.Data), s.old) {
			t.Fatalf("%s does not contain %q: delete that step if it is for an earlier release", s.file, s.old)
		}
		file.Data = []byte(strings.ReplaceAll(string(file.Data), s.old, s.new))
	}
	dir := t.TempDir()
	check(t, os.CopyFS(dir, files))
	root, err := filepath.Abs(repository)
	check(t, err)
	mustRun(t, dir, "go", "work", "init", ".", root)
	return dir
}
