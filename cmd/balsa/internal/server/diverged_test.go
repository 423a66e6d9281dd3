package server

import (
	"os"
	"path/filepath"
	"testing"
)

func TestSavedDirDoesNotExist(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "n1")
	for _, want := range []string{".diverged", ".diverged-2", ".diverged-3"} {
		if got := savedDir(dir); got != dir+want {
			t.Fatalf("it is %s, want %s", got, dir+want)
		}
		if err := os.Mkdir(dir+want, 0o700); err != nil {
			t.Fatal(err)
		}
	}
}
