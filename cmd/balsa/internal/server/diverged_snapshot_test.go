package server

import (
	"os"
	"path/filepath"
	"testing"

	"balsa/raft"
	"balsa/raft/view"
)

func TestFirstConflict(t *testing.T) {
	run := func(term, first, last uint64) view.Run { return view.Run{Term: term, First: first, Last: last} }
	own := []view.Run{run(1, 1, 1), run(2, 2, 10), run(4, 11, 20)}
	for _, test := range []struct {
		name      string
		other     []view.Run
		committed raft.Index
		want      raft.Index
	}{
		{"unknown", nil, 90, 0},
		{"longer", []view.Run{run(2, 2, 10), run(4, 11, 30), run(5, 31, 90)}, 90, 0},
		{"next term directly afterwards", []view.Run{run(5, 21, 90)}, 90, 0},
		{"shorter", []view.Run{run(2, 2, 8)}, 8, 0},
		{"known only after a gap", []view.Run{run(4, 1e15, 1e15)}, 1e15, 0},
		{"differs only in uncommitted entries", []view.Run{run(2, 2, 10), run(3, 11, 30)}, 10, 0},
		{"next term begins too early", []view.Run{run(4, 11, 19), run(5, 20, 90)}, 90, 20},
		{"earlier term lasts too long", []view.Run{run(2, 2, 11)}, 90, 11},
		{"lower term after a gap", []view.Run{run(3, 90, 90)}, 90, 20},
	} {
		if got, found := firstConflict(own, upTo(test.other, test.committed)); got != test.want || found != (test.want != 0) {
			t.Errorf("%s: entry %d, %v; want %d", test.name, got, found, test.want)
		}
	}
}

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
