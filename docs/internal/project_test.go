package docs_test

import (
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"balsa/linearizability_test/level"
	"balsa/raft/platform"
)

// topLevel lists all that the project has in its root, except for hidden files.
var topLevel = []string{"raft", "rpc", "gossip", "kv", "api", "cmd", "linearizability_test", "docs",
	"go.mod", "go.sum", "README.md", "CHANGELOG.md", "CONTRIBUTING.md", "LICENSE"}

// goFiles calls f with the path and the lines of every Go file in the project.
func goFiles(t *testing.T, f func(path string, lines []string)) {
	t.Helper()
	for _, path := range projectFiles(t, "..") {
		if strings.HasSuffix(path, ".go") {
			f(strings.TrimPrefix(filepath.ToSlash(path), "../"), strings.Split(readText(t, path), "\n"))
		}
	}
}

// projectFiles returns the paths of the project's files. It leaves out what a reader may have added: anything else in
// the root, stray files, and folders in which Git tracks nothing. A contributor's new file in an old folder counts.
func projectFiles(t *testing.T, root string) (paths []string) {
	t.Helper()
	tracked := map[string]bool{}
	for _, name := range trackedFiles(root) {
		for ; name != "."; name = path.Dir(name) {
			tracked[name] = true
		}
	}
	err := fs.WalkDir(os.DirFS(root), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return err
		}
		top, _, _ := strings.Cut(name, "/")
		own := slices.Contains(topLevel, top) && !platform.IsStray(name) && d.Name() != "exercises" && d.Name() != "node_modules"
		switch {
		case d.IsDir() && (!own || len(tracked) > 0 && !tracked[name]):
			return fs.SkipDir
		case !d.IsDir() && own:
			paths = append(paths, filepath.Join(root, name))
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return paths
}

// trackedFiles returns the files that Git tracks, or nil if Git cannot tell, as in an archive.
func trackedFiles(root string) []string {
	_, _ = os.Stat(filepath.Join(root, ".git", "index")) // so that go test does not reuse its result after "git add"
	out, err := exec.Command("git", "-C", root, "ls-files", "-z").Output()
	if files := splitPaths(out); err == nil && slices.Contains(files, "go.mod") {
		return files
	}
	return nil
}

func needTrackedFiles(t *testing.T) []string {
	t.Helper()
	files := trackedFiles("..")
	if files == nil {
		t.Skip("cannot list the tracked files: run this test in a clone that you own")
	}
	return files
}

// Readers may commit whatever they like, so this is left to the project's CI.
func TestTopLevelHasOnlyItsEightParts(t *testing.T) {
	level.CI(t)
	for _, name := range needTrackedFiles(t) {
		if top, _, _ := strings.Cut(name, "/"); path.Ext(name) == ".go" && !slices.Contains(topLevel, top) {
			t.Errorf("move %s into one of %v", name, topLevel[:8])
		}
	}
}

// The workflows and .ci/release read the version from .ci/.go-version. These two files have to repeat it.
func TestImageAndManualNameTheGoOfCI(t *testing.T) {
	version := strings.TrimSpace(readText(t, "../.ci/.go-version"))
	for file, want := range map[string]string{
		"deploy/Dockerfile": "FROM golang:" + version + " ",
		"run/installing.md": "export GOTOOLCHAIN=go" + version + ".", // Go needs the patch number, too
	} {
		if !strings.Contains(readText(t, file), want) {
			t.Errorf("CI uses Go %s, but docs/%s lacks %q: update its version", version, file, want)
		}
	}
}

// Go asks Git for the stamp, and Git refuses if another user owns the checkout, as in many CI containers.
func TestInnerBuildsHaveNoVersionStamp(t *testing.T) {
	stamps, builds := regexp.MustCompile(`"build"[,}]|"list", "-(deps|f)"`), 0
	goFiles(t, func(file string, lines []string) {
		for i, line := range lines {
			if strings.Contains(line, `"-buildvcs=false"`) {
				builds++
			} else if stamps.MatchString(line) {
				t.Errorf("%s:%d: add -buildvcs=false to this go command", file, i+1)
			}
		}
	})
	if builds < 10 {
		t.Errorf("found only %d builds", builds)
	}
}
