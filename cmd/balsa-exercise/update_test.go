package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"balsa/linearizability_test/level"
)

func TestMergeRepeatsEdit(t *testing.T) {
	for _, c := range []struct{ name, edited, today, want string }{
		{"other lines", "a B c d", "z a b c", "z a B c d"},
		{"adjacent lines", "a B c", "A b C", "A B C"},
		{"a removed line", "a c", "a b c d", "a c d"},
		{"the same change", "A B c", "A B c d", "A B c d"},
		{"the same line", "a B c", "a X c", ""},
		{"a line among new ones", "a x b c", "A B c", ""},
	} {
		lines := func(text string) listing { return newListing([]byte(strings.ReplaceAll(text, " ", "\n"))) }
		if got := strings.Join(strings.Fields(string(merge(lines("a b c"), lines(c.edited), lines(c.today)))), " "); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
	if edit := describeEdit(newListing([]byte("a(1)\nb")), newListing([]byte("// mine\n  a( 1 ) // mine\n\nb\n"))); edit != nil {
		t.Errorf("comments and spaces count as the edit %q", edit)
	}
}

func writeFile(t *testing.T, file, text string) {
	t.Helper()
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

func readFile(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// startSolved returns the folder of an exercise that is marked as solved.
func startSolved(t *testing.T, rule string) folder {
	f := openInTempDir(t, rule)
	if _, err := output(f, start); err != nil || f.record(progress{Solved: true}) != nil {
		t.Fatal(err)
	}
	return f
}

// writeBaseOfRelease gives a folder the baseFile that a release wrote, if it wrote one.
func writeBaseOfRelease(t *testing.T, f folder, commit string, solution []byte) {
	t.Helper()
	if slices.Contains([]string{"ce76c38", "fe347baa", "e68a2cf2"}, commit) { // see releasedBases
		return
	}
	release := t.TempDir()
	if err := os.CopyFS(release, fstest.MapFS{f.Mutant.File: {Data: solution}}); err != nil {
		t.Fatal(err)
	}
	base, err := f.brokenSource(release, f.Mutant)
	if err != nil { // today's mutant does not fit, so the solution must pass without the help of its base
		base, err = f.brokenSource(root, f.Mutant)
	}
	if err != nil {
		t.Fatal(err)
	}
	writeFile(t, f.path(baseFile), string(base))
}

// Package compat does the same for one exercise, with folders that the releases wrote.
func TestSolutionsOfReleasesAreCarriedOver(t *testing.T) {
	level.CI(t)
	releases := []string{
		"ce76c38", "fe347baa", "e68a2cf2", "8c431278", "16fe39fd", "98f9eeec", "d5ad7eba", "ff462dbd", "a4aba3ee",
		"38c68dff",
	}
	releases = level.Pick(nil, []string{releases[0], releases[len(releases)-1]}, releases)
	compared := 0
	for _, e := range exercises {
		f := startSolved(t, e.Rule)
		today := newListing([]byte(readFile(t, filepath.Join(root, f.Mutant.File))))
		for _, commit := range releases {
			if err := exec.Command("git", "cat-file", "-e", commit).Run(); err != nil {
				t.Skipf("needs the releases: Git does not find commit %s (%v)", commit, err)
			}
			if exec.Command("git", "grep", "-qF", `Rule: "`+e.Rule+`"`, commit, "--", ":/*exercises.go").Run() != nil {
				continue // the release lacks this exercise
			}
			compared++
			solution, err := exec.Command("git", "show", commit+":"+f.Mutant.File).Output()
			if err != nil {
				t.Fatal(err)
			}
			writeFile(t, f.path(f.Mutant.File), string(windowsText(solution)))
			writeBaseOfRelease(t, f, commit, solution)
			if u, err := f.findUpdate(); err != nil {
				t.Fatal(err)
			} else if u != nil {
				solution = u.merged
			}
			if slices.Equal(newListing(solution).code, today.code) {
				continue // the mutation tests prove that it passes
			}
			if out, err := output(f, check); err != nil {
				t.Errorf("%s of %s: %v\n%s", e.Rule, commit, err, out)
			}
		}
	}
	if compared < 30*len(releases) {
		t.Errorf("found only %d exercises in %d releases", compared, len(releases))
	}
}

// A reader's repair may differ from ours, and use variables of the release that our repair does not need.
func TestOtherRepairsOfReleasesStillPass(t *testing.T) {
	level.CI(t)
	const commit = "c.commitTo(min(request.LeaderCommit, verified))"
	solution, err := exec.Command("git", "show", "8c431278:raft/follower.go").Output()
	if err != nil {
		t.Skipf("needs the releases: Git does not find commit 8c431278 (%v)", err)
	}
	before, after, found := strings.Cut(string(solution), commit)
	if !found {
		t.Fatalf("the release lacks %s", commit)
	}
	for _, repair := range []string{
		"c.commitTo(min(request.LeaderCommit, lastNew))",
		"if request.LeaderCommit > c.commitIndex {\nc.commitTo(min(verified, request.LeaderCommit))\n}",
	} {
		f := startSolved(t, "append.commit")
		writeFile(t, f.path(f.Mutant.File), before+repair+after)
		if out, err := output(f, check); err != nil {
			t.Errorf("%s: %v\n%s", repair, err, out)
		}
	}
	// A wrong repair must be reported as unsolved, not as a failed update.
	f := openInTempDir(t, "append.commit")
	if _, err := output(f, start); err != nil {
		t.Fatal(err)
	}
	writeFile(t, f.path(f.Mutant.File), before+"c.commitTo(max(request.LeaderCommit, verified))"+after)
	if out, err := output(f, check); !errors.Is(err, errUnsolved) {
		t.Errorf("a wrong attempt ends with %v\n%s", err, out)
	}
}

func TestEditThatCannotBeCarriedOverIsKept(t *testing.T) {
	level.CI(t)
	const bug, fix = "c.leader == None", "c.votedFor == None"
	f := startSolved(t, "vote.once")
	file := f.path(f.Mutant.File)
	today := readFile(t, file)
	earlier := strings.ReplaceAll(today, "c.currentTerm", "c.formerName")
	for want, edit := range map[string][2]string{
		"has changed the same lines": {"c.formerName", "c.formerName + 0"},
		"formerVote undefined":       {bug, "c.formerVote == None"},
		"does not pass the checks":   {bug, "true"},
	} {
		writeFile(t, f.path(baseFile), earlier)
		own := strings.Replace(earlier, edit[0], edit[1], 1)
		writeFile(t, file, own)
		out, err := output(f, check)
		if err == nil || errors.Is(err, errUnsolved) || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), edit[1]) {
			t.Fatalf("%v, want %q and the edit:\n%s", err, want, out)
		}
		lines := strings.Split(err.Error(), "\n")
		kept := f.path(filepath.Base(lines[len(lines)-1]))
		if p, _ := f.progress(); !p.Solved || readFile(t, file) != own || readFile(t, kept) != own {
			t.Errorf("%s: the file or the mark is lost", want)
		}
	}
	// The reader follows the advice, and the next update finds this version.
	writeFile(t, file, strings.Replace(readFile(t, f.path("today-election.go.txt")), bug, fix, 1))
	if out, err := output(f, check); err != nil || strings.Contains(out, "has changed") || readFile(t, f.path(baseFile)) != today {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestOwnMistakeIsNoUpdate(t *testing.T) {
	for _, e := range exercises {
		f := startSolved(t, e.Rule)
		broken := readFile(t, f.path(f.Mutant.File))
		for _, own := range []string{broken, broken + "var typo = undefined\n", "package raft\nfunc {", readFile(t, filepath.Join(root, f.Mutant.File))} {
			writeFile(t, f.path(f.Mutant.File), own)
			if u, err := f.findUpdate(); u != nil || err != nil {
				t.Fatalf("%s: %v, and an update for:\n%s", e.Rule, err, own)
			}
		}
	}
}

func TestEarlierRunIsReplaced(t *testing.T) {
	f := openInTempDir(t, "elect.check-quorum")
	if _, err := output(f, start); err != nil {
		t.Fatal(err)
	}
	writeFile(t, f.path("run.txt"), "balsa scenario 1\nworld nodes=3 by-hand\n")
	if err := f.refresh(); err != nil {
		t.Fatal(err)
	}
	if run, err := os.ReadFile(f.path("run.txt")); !strings.Contains(string(run), "nodes=5") {
		t.Errorf("%v, want today's run:\n%s", err, run)
	}
	if kept := readFile(t, f.path("before-update-run.txt")); !strings.Contains(kept, "nodes=3") {
		t.Errorf("the reader's run was not kept:\n%s", kept)
	}
}
