package certs

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestReloaderLoadsOnlyFilesThatHaveSettled(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	var inUse string
	var refusal error
	r := Reloader{Paths: []string{path}, Settle: true, Load: func() error {
		if refusal == nil {
			inUse = read(t, path)
		}
		return refusal
	}}
	early := errors.New("not valid yet")
	for i, step := range []struct {
		content      string
		refusal, err error
		loaded       bool
		inUse        string
	}{
		{content: "old"},
		{content: "old", loaded: true, inUse: "old"},
		{content: "old", inUse: "old"},
		{content: "n", inUse: "old"},
		{content: "ne", inUse: "old"},
		{content: "new", inUse: "old"},
		{content: "new", refusal: early, err: early, inUse: "old"},
		{content: "new", loaded: true, inUse: "new"},
		{content: "new", inUse: "new"},
	} {
		if err := os.WriteFile(path, []byte(step.content), 0o600); err != nil {
			t.Fatal(err)
		}
		refusal = step.refusal
		if loaded, err := r.Poll(); loaded != step.loaded || err != step.err || inUse != step.inUse {
			t.Fatalf("step %d: %v, %v, and %q is in use; want %+v", i, loaded, err, inUse, step)
		}
	}
}

// Otherwise the contents that Load has read would stay in use for ever, although the file no longer has them.
func TestFileThatChangesDuringLoadIsLoadedAgain(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	r := Reloader{Paths: []string{path}, Load: func() error { return os.WriteFile(path, []byte("other"), 0o600) }}
	if err := errors.Join(r.Reload(), os.Remove(path)); err != nil {
		t.Fatal(err)
	}
	if loaded, err := r.Poll(); !loaded {
		t.Errorf("the file was not loaded again: %v", err)
	}
}
