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
	module := func(path, declarations string) moduleAPI {
		dir := t.TempDir()
		writeFile(t, filepath.Join(dir, "go.mod"), "module "+path+"\n")
		writeFile(t, filepath.Join(dir, "balsa.go"), "package balsa\n"+declarations)
		return exportData(t, dir)
	}
	got := incompatible(t, module("balsa", "func Kept() {}; func Gone() {}"), module("example.com/fork", "func Kept() {}; func Added() {}"))
	if want := []string{"Gone: removed"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// moduleAPI is a module's path, and apidiff's file with its exported names.
type moduleAPI struct{ path, file string }

func exportData(t *testing.T, dir string) moduleAPI {
	t.Helper()
	m := moduleAPI{modulePath(t, dir), filepath.Join(t.TempDir(), "api")}
	mustRun(t, dir, "go", "run", apidiff, "-m", "-w", m.file, m.path)
	return m
}

// incompatible names all packages with the module path of the release, so that accepted-api.txt also fits a renamed copy.
func incompatible(t *testing.T, release, today moduleAPI) (changes []string) {
	t.Helper()
	report := mustRun(t, "", "go", "run", apidiff, "-m", "-incompatible", release.file, today.file)
	for _, line := range lines(strings.ReplaceAll(report, today.path+"/", release.path+"/")) {
		changes = append(changes, strings.TrimPrefix(strings.TrimPrefix(line, "- "), "./"))
	}
	return changes
}
