package cli

import (
	"bytes"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"testing"
	"testing/fstest"
)

// unpackArchive makes this program one of a release archive, started through a symbolic link.
func unpackArchive(t *testing.T) (dir string) {
	t.Helper()
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err == nil {
		err = os.CopyFS(dir, fstest.MapFS{
			"balsa": {}, "lab/lab.wasm": {}, "lab/index.html": {Data: []byte("released")},
			"source/go.mod": {}, "source/cmd/balsa-lab/main.go": {}, "source/cmd/balsa-exercise/main.go": {},
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	link := filepath.Join(t.TempDir(), "balsa")
	if err := os.Symlink(filepath.Join(dir, "balsa"), link); err != nil {
		t.Skipf("needs symbolic links: %v", err)
	}
	executable = func() (string, error) { return link, nil }
	t.Cleanup(func() { executable = os.Executable })
	return dir
}

func TestLabOfArchiveNeedsNoGo(t *testing.T) {
	unpackArchive(t)
	t.Chdir(t.TempDir())
	t.Setenv("PATH", "")
	cmd := newLab()
	cmd.SetOut(&bytes.Buffer{})
	cmd.SetArgs([]string{"--out", "site"})
	if err := cmd.ExecuteContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	if page, err := os.ReadFile("site/index.html"); string(page) != "released" {
		t.Errorf("the page is %q (%v), want that of the archive", page, err)
	}
}

func TestExercisesAreInUsersDirectory(t *testing.T) {
	archive := unpackArchive(t)
	home := t.TempDir()
	err := os.CopyFS(home, fstest.MapFS{
		"new/notes": {}, "begun/exercises/go.mod": {}, "begun/exercises/your-raft/server.go": {},
		"checkout/go.mod": {}, "checkout/cmd/balsa-exercise/main.go": {},
	})
	if err != nil {
		t.Fatal(err)
	}
	for in, want := range map[string]string{"new": "new", "begun/exercises/your-raft": "begun", "checkout/cmd": "checkout"} {
		t.Chdir(filepath.Join(home, in))
		if got, err := exercisesDir(""); got != filepath.Join(home, want, "exercises") {
			t.Errorf("in %s, the exercises are in %s (%v), want %s/exercises", in, got, err, want)
		}
		root := filepath.Join(archive, "source")
		if want == "checkout" {
			root = filepath.Join(home, want)
		}
		if got, err := findSource(exercisePackage); got.root != root {
			t.Errorf("in %s, the source is %s (%v), want %s", in, got.root, err, root)
		}
	}
}

func TestInstalledProgramNamesItsSource(t *testing.T) {
	const path, clone = "example.com/team/kv", "git clone https://example.com/team/kv balsa && cd balsa && git checkout "
	for module, want := range map[debug.Module]string{
		{Path: path, Version: "v1.2.0", Sum: "h1:x"}:                               clone + "v1.2.0",
		{Path: path, Version: "v1.2.1-0.20260102030405-0123456789ab", Sum: "h1:x"}: clone + "0123456789ab",
		{Path: path, Version: "v1.2.0"}:                                            "make a symbolic link to it",
	} {
		if got := howToGetSource(module); !strings.HasSuffix(got, want) {
			t.Errorf("for %v, the remedy is %q, want it to end with %q", module, got, want)
		}
	}
}
