package compat

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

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
	module := func(path, declarations string) string {
		dir := t.TempDir()
		check(t, os.CopyFS(dir, fstest.MapFS{
			"go.mod":   {Data: []byte("module " + path + "\n")},
			"go.sum":   {},
			"kv/kv.go": {Data: []byte("package kv; type Item int")},
			"balsa.go": {Data: []byte(`package balsa; import "` + path + `/kv"; func Kept(kv.Item) {}; ` + declarations)},
		}))
		return exportData(t, dir)
	}
	got := incompatible(t, module(firstPath, "func Gone() {}"), module("example.com/fork", "func Added() {}"))
	if want := []string{"Gone: removed"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// exportData returns a file with the exported names of the module in a directory.
func exportData(t *testing.T, dir string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "api")
	mustRun(t, withFirstPath(t, dir), "go", "run", apidiff, "-m", "-w", file, firstPath)
	return file
}

// firstPath is the module path of the first releases, and the one in accepted-api.txt. .ci/rename leaves it as it is.
const firstPath = "balsa"

// withFirstPath returns the directory of a module, or of a copy of it, whose path is firstPath. To apidiff, a type with
// another module path is another type.
func withFirstPath(t *testing.T, dir string) string {
	t.Helper()
	module := modulePath(t, dir)
	if module == firstPath {
		return dir
	}
	var sources string
	for _, kind := range []string{"Go", "Cgo", "Embed", "TestGo", "XTestGo"} { // some packages have only tests
		sources += "{{range ." + kind + "Files}}{{$.ImportPath}}/{{println .}}{{end}}"
	}
	rename, files := strings.NewReplacer(`"`+module+"/", `"`+firstPath+"/", "module "+module, "module "+firstPath), fstest.MapFS{}
	for _, name := range append(lines(mustRun(t, dir, "go", "list", "-buildvcs=false", "-f", sources, "./...")), "go.mod", "go.sum") {
		name = strings.TrimPrefix(name, module+"/")
		files[name] = &fstest.MapFile{Data: []byte(rename.Replace(readFile(t, filepath.Join(dir, name))))}
	}
	copied := t.TempDir()
	check(t, os.CopyFS(copied, files))
	return copied
}

func incompatible(t *testing.T, before, after string) (changes []string) {
	t.Helper()
	for _, line := range lines(mustRun(t, "", "go", "run", apidiff, "-m", "-incompatible", before, after)) {
		changes = append(changes, strings.TrimPrefix(strings.TrimPrefix(line, "- "), "./"))
	}
	return changes
}
