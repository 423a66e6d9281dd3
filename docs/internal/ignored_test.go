package docs_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"balsa/linearizability_test/level"
)

// Readers follow the guides in a clone. Afterwards, "git add -A" must not take their keys and data.

// ignoredOf returns the paths that .gitignore covers. A folder's path ends with a slash. It asks an
// empty repository, so the result depends neither on the checkout's .git nor on the user's settings.
func ignoredOf(t *testing.T, paths []string) []string {
	t.Helper()
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("needs git")
	}
	dir := t.TempDir()
	git := func(args ...string) *exec.Cmd {
		cmd := exec.Command("git", args...)
		cmd.Dir, cmd.Env = dir, []string{"HOME=" + dir, "PATH=" + os.Getenv("PATH"), "GIT_CONFIG_NOSYSTEM=1"}
		return cmd
	}
	if err := os.WriteFile(filepath.Join(dir, ".gitignore"), []byte(readText(t, "../.gitignore")), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := git("init", "--template=").CombinedOutput(); err != nil {
		t.Fatalf("git init: %v: %s", err, out)
	}
	check := git("check-ignore", "--stdin", "-z")
	check.Stdin = strings.NewReader(strings.Join(paths, "\x00"))
	out, err := check.CombinedOutput()
	if err != nil && check.ProcessState.ExitCode() != 1 { // 1 means that none is ignored
		t.Fatalf("git check-ignore: %v: %s", err, out)
	}
	return splitPaths(out)
}

// splitPaths splits the output of a git command with -z.
func splitPaths(out []byte) []string {
	return strings.FieldsFunc(string(out), func(r rune) bool { return r == 0 })
}

func checkIgnored(t *testing.T, paths []string) {
	t.Helper()
	ignored := ignoredOf(t, paths)
	for _, path := range slices.Compact(slices.Sorted(slices.Values(paths))) {
		if !slices.Contains(ignored, path) {
			t.Errorf("a guide writes %s into the clone: add it to .gitignore", strings.TrimSuffix(path, "/"))
		}
	}
}

// checkAllIgnored checks the directory in which a guide's commands have run, as if it were a clone's top
// folder. The inputs are names that the test has put there itself.
func checkAllIgnored(t *testing.T, dir string, inputs ...string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	var paths []string
	for _, entry := range entries {
		switch {
		case slices.Contains(inputs, entry.Name()):
		case entry.IsDir():
			paths = append(paths, entry.Name()+"/")
		default:
			paths = append(paths, entry.Name())
		}
	}
	t.Run("ignored", func(t *testing.T) { checkIgnored(t, paths) }) // without git, only this part is skipped
}

func TestSecretsAreIgnored(t *testing.T) {
	level.CI(t)
	t.Parallel()
	needTools(t)
	dir := build(t)
	for _, args := range []string{"cert ca", "cert node 1 127.0.0.1", "cert client alice", "token web write"} {
		shown{command: "./balsa " + args}.run(t, dir, strings.NewReplacer(), nil)
	}
	checkAllIgnored(t, dir)
}

// An ignored file would be missing from a repository that is made from a ZIP of this one.
func TestNoTrackedFileIsIgnored(t *testing.T) {
	level.CI(t)
	t.Parallel()
	for _, path := range ignoredOf(t, needTrackedFiles(t)) {
		t.Errorf(".gitignore covers the tracked file %s: narrow the pattern", path)
	}
}

// Without one of the tracked files, the image's build would fail, or mark its version as modified.
func TestDockerignoreAdmitsProject(t *testing.T) {
	level.CI(t)
	t.Parallel()
	files := needTrackedFiles(t)
	patterns := strings.Split(readText(t, "../.dockerignore"), "\n")
	for _, path := range files {
		if top, _, _ := strings.Cut(path, "/"); !slices.Contains(patterns, "!"+top) {
			t.Fatalf("the image's build lacks %s: add !%s to .dockerignore", path, top)
		}
	}
}
