package main

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"balsa/raft/platform"
)

// windowsCopy copies the files that match the patterns, as an editor on Windows may save them.
func windowsCopy(t *testing.T, patterns ...string) (copied string) {
	t.Helper()
	copied = filepath.Join(t.TempDir(), "balsa [copy]")
	for _, pattern := range patterns {
		if err := os.MkdirAll(filepath.Join(copied, filepath.Dir(pattern)), 0o755); err != nil {
			t.Fatal(err)
		}
		files, _ := filepath.Glob(filepath.Join(root, pattern))
		files = slices.DeleteFunc(files, platform.IsStray)
		for _, file := range files {
			text, err := os.ReadFile(file)
			if err == nil {
				err = os.WriteFile(filepath.Join(copied, filepath.Dir(pattern), filepath.Base(file)), windowsText(text), 0o644)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
	}
	return copied
}

func windowsText(text []byte) []byte {
	return append([]byte("\ufeff"), bytes.ReplaceAll(text, []byte("\n"), []byte("\r\n"))...)
}

func TestExercisesAreTheSameWithCRLF(t *testing.T) {
	copied := windowsCopy(t, "raft/*.go", "raft/mutants/runs/*", "docs/design/rules.md")
	for _, e := range exercises {
		original, err := openFolder(root, e)
		if err != nil {
			t.Fatal(err)
		}
		f := original
		f.Root = copied
		want, _ := e.brokenSource(root, f.Mutant)
		if got, err := e.brokenSource(copied, f.Mutant); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s: the broken file differs (%v)", e.Rule, err)
		}
		wantHints, _ := original.hints()
		if got, err := f.hints(); err != nil || !slices.Equal(got, wantHints) {
			t.Errorf("%s: the hints are %q (%v), want %q", e.Rule, got, err, wantHints)
		}
	}
	if err := run(io.Discard, copied, []string{"start", "vote.once"}); err != nil {
		t.Error(err)
	}
}

func TestPathOfCheckoutIsNoPattern(t *testing.T) {
	copied, dir := windowsCopy(t, "raft/*.go", "raft/mutants/runs/*", "docs/design/rules.md"), t.TempDir()
	if err := run(io.Discard, copied, []string{"start", "vote.once", "--dir", dir}); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(dir, "vote.once", "raft", "core.go")); err != nil {
		t.Errorf("the student has no copy of package raft: %v", err)
	}
}
