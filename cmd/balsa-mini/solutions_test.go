package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// These tests do what a reader of chapter 13 does: they change a copy, and run the repairs' tests on it.

// repairs has the names of the tests, in the order of the chapter's solutions.
var repairs = []string{"GroupCommit", "Overload", "Retries"}

// solvedCopy returns the folder of a copy to which some of the chapter's diffs have been applied.
func solvedCopy(t *testing.T, solutions ...int) string {
	dir := t.TempDir()
	for _, file := range sourceFiles(t, ".") {
		check(os.WriteFile(filepath.Join(dir, file), []byte(readText(t, file)), 0o644))
	}
	solve(t, dir, solutions...)
	return dir
}

// releasedCopy returns the folder of a copy that a reader has made from a release.
func releasedCopy(t *testing.T, commit string) string {
	names, err := exec.Command("git", "ls-tree", "--name-only", commit).Output()
	if err != nil {
		t.Skipf("needs the releases: Git does not find commit %s (%v)", commit, err)
	}
	dir := t.TempDir()
	for name := range strings.FieldsSeq(string(names)) {
		if strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go") {
			source, err := exec.Command("git", "show", commit+":./"+name).Output()
			check(err)
			check(os.WriteFile(filepath.Join(dir, name), source, 0o644))
		}
	}
	return dir
}

// solve applies some of the chapter's diffs to a copy.
func solve(t *testing.T, dir string, solutions ...int) {
	need(t, "patch")
	diffs := []string{"group-commit", "overload", "retries"}
	for _, i := range solutions {
		file := "solutions/" + diffs[i] + ".diff"
		patch := exec.Command("patch", "-F0", "-d", dir)
		patch.Stdin = strings.NewReader(readText(t, file))
		if out, err := patch.CombinedOutput(); err != nil {
			t.Fatalf("update %s: %v\n%s", file, err, out)
		}
	}
}

// judge runs a repair's test on a copy. The test must pass if complaint is empty or otherMessages,
// and otherwise fail with it.
func judge(t *testing.T, repair int, dir, complaint string, flags ...string) {
	t.Helper()
	want := []string{"--- FAIL", complaint}
	if complaint == "" || complaint == otherMessages {
		want[0] = "\n--- PASS" // without the indentation of a subtest
	}
	flags = append(flags, "-test.v", "-test.run", "^TestRepair"+repairs[repair], "-copy", dir)
	p := testcluster.Start(t, exec.Command(os.Args[0], flags...))
	<-p.Exited()
	for _, text := range want {
		if !strings.Contains(p.Output().String(), text) {
			t.Errorf("the output lacks %q", text)
		}
	}
	if strings.Contains(p.Output().String(), "--- SKIP") != (complaint == otherMessages) {
		t.Error("the test must skip checks if the copy's messages have another format, and only then")
	}
}

func TestSolutionsPassTogether(t *testing.T) {
	level.CI(t)
	t.Parallel()
	judgeAll(t, solvedCopy(t, groupCommit, overload, retries))
}

// Readers keep their copies when they update balsa. The older ones answer /api/read from their own store,
// with any query.
func TestCopiesOfReleasesTakeSolutions(t *testing.T) {
	level.Night(t)
	t.Parallel()
	for _, commit := range []string{"16fe39fd", "a4aba3ee", "38c68dff"} {
		t.Run(commit, func(t *testing.T) {
			dir := releasedCopy(t, commit)
			solve(t, dir, groupCommit, overload, retries)
			judgeAll(t, dir)
		})
	}
}

// judgeAll runs the tests of all repairs on a copy that must pass them.
func judgeAll(t *testing.T, dir string) {
	for i, name := range repairs {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if i == retries {
				judge(t, i, dir, "")
			} else { // the test of retries runs the same checks on the same program
				judge(t, i, dir, "", "-test.skip", "Repair/as_before")
			}
		})
	}
}

func TestEachProblemNeedsOnlyItsOwnSolution(t *testing.T) {
	level.Night(t)
	for i, complaint := range []string{"They should need at most 4", "0 of them got a 429", "executed her write again"} {
		t.Run(repairs[i], func(t *testing.T) {
			judge(t, i, solvedCopy(t, i), "")
			judge(t, i, solvedCopy(t), complaint)
			judge(t, i, solvedCopy(t, (i+1)%3, (i+2)%3), complaint)
		})
	}
}
