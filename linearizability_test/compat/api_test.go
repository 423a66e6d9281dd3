package compat

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"balsa/linearizability_test/level"
)

// apidiff is not in go.mod, so that users of the module do not depend on it.
const apidiff = "golang.org/x/exp/cmd/apidiff@v0.0.0-20261121134650-e1094eeca1b5"

func TestExportedNamesRemain(t *testing.T) {
	level.CI(t)
	t.Parallel()
	today := exportData(t, repository)
	forEachRelease(t, releases, func(t *testing.T, r release) {
		compareWithAccepted(t, incompatible(t, exportData(t, r.source(t)), today), r.file("accepted-api.txt"))
	})
}

func TestRemovalOfExportedNameIsNoticed(t *testing.T) {
	level.CI(t)
	t.Parallel()
	module := func(declarations string) string {
		dir := t.TempDir()
		writeFile(t, filepath.Join(dir, "go.mod"), "module balsa\n")
		writeFile(t, filepath.Join(dir, "balsa.go"), "package balsa\n"+declarations)
		return exportData(t, dir)
	}
	got := incompatible(t, module("func Kept() {}; func Gone() {}"), module("func Kept() {}; func Added() {}"))
	if want := []string{"Gone: removed"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// exportData returns a file with the exported names of the module in a directory.
func exportData(t *testing.T, dir string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "api")
	mustRun(t, dir, "go", "run", apidiff, "-m", "-w", file, "balsa")
	return file
}

func incompatible(t *testing.T, before, after string) (changes []string) {
	t.Helper()
	for _, line := range lines(mustRun(t, "", "go", "run", apidiff, "-m", "-incompatible", before, after)) {
		changes = append(changes, strings.TrimPrefix(strings.TrimPrefix(line, "- "), "./"))
	}
	return changes
}
