package main

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"balsa/cmd/internal/lab"
	"balsa/linearizability_test/level"
	"balsa/raft/mutants"
	"balsa/raft/sim"
	"balsa/raft/sim/probe"
)

const root = "../.."

// The mutation tests prove that the checks fail on the broken copy and pass on the real code.
func TestExercisesAreComplete(t *testing.T) {
	files, _ := filepath.Glob(filepath.Join(root, "raft", "[^.]*.go"))
	comments := ""
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		comments += words(text)
	}
	for _, e := range exercises {
		f, err := openFolder(root, e)
		if err != nil {
			t.Error(err)
			continue
		}
		if f.Mutant.Rule != e.Rule || filepath.Dir(f.Mutant.File) != "raft" || e.Title == "" || e.Report == "" || e.How == "" || len(e.Read) == 0 {
			t.Errorf("%s is incomplete, or its mutant breaks another rule or package", e.Rule)
		}
		if f.Scenario() == "" && e.Rule != "elect.announce" { // no run shows it: it only costs time
			t.Errorf("%s has no scenario", e.Rule)
		}
		if len(f.checks()) < 2 {
			t.Errorf("%s has no check of its own", e.Rule)
		}
		if _, err := f.hints(); err != nil {
			t.Errorf("%s: %v", e.Rule, err)
		}
		broken, err := e.brokenSource(root, f.Mutant)
		if err != nil {
			t.Errorf("%s: %v", e.Rule, err)
		}
		if bytes.Contains(broken, []byte("rule:")) {
			t.Errorf("%s: the markers show where a rule is missing", e.Rule)
		}
		name, _ := changedFunction(root, f.Mutant)
		if function := regexp.MustCompile(`(?s)\nfunc [^\n]*\b` + name + `\(.*?\n}`).Find(broken); function == nil || bytes.Contains(function, []byte("//")) {
			t.Errorf("%s: the function with the bug has a comment:%s", e.Rule, function)
		}
		if e.Spoiler != "" && (!strings.Contains(comments, e.Spoiler) || strings.Contains(words(broken), e.Spoiler)) {
			t.Errorf("%s: %q is not in package raft any more, or still in the copy", e.Rule, e.Spoiler)
		}
	}
}

func TestStartSaysWhatToRead(t *testing.T) {
	dir := t.TempDir()
	var out strings.Builder
	if err := run(&out, root, []string{"start", "append.backup", "--dir", dir}); err != nil {
		t.Fatal(err)
	}
	readme, err := os.ReadFile(filepath.Join(dir, "append.backup", "README.md"))
	if err != nil {
		t.Fatal(err)
	}
	const probing = "docs/book/faster.md#not-waiting-for-replies"
	for _, text := range []string{out.String(), string(readme)} {
		if !strings.Contains(text, probing) {
			t.Errorf("want %s in:\n%s", probing, text)
		}
	}
}

// comparison matches a comparison of a field of the core.
var comparison = regexp.MustCompile(`c\.[\w.]+ (==|!=|<|<=|>|>=) [\w.]+`)

// The reader's folder has all files of package raft, and an editor leads to those that the broken
// function calls.
func TestCalledFunctionsDoNotShowTheSolution(t *testing.T) {
	files, _ := filepath.Glob(filepath.Join(root, "raft", "[^.]*.go"))
	var source []byte
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		source = append(source, text...)
	}
	method := func(name string) string {
		return string(regexp.MustCompile(`(?s)\nfunc \(c \*Core\) ` + name + `\(.*?\n}`).Find(source))
	}
	for _, e := range exercises {
		f, err := openFolder(root, e)
		if err != nil {
			t.Fatal(err)
		}
		name, _ := changedFunction(root, f.Mutant)
		for _, missing := range comparison.FindAllString(f.Mutant.Old, -1) {
			if strings.Contains(f.Mutant.New, missing) {
				continue
			}
			for _, call := range regexp.MustCompile(`c\.(\w+)\(`).FindAllStringSubmatch(method(name), -1) {
				if strings.Contains(method(call[1]), missing) {
					t.Errorf("%s: %s shows the missing condition %s", e.Rule, call[1], missing)
				}
			}
		}
	}
}

// words returns a source without the breaks between the lines of its comments.
func words(source []byte) string {
	return strings.Join(strings.Fields(strings.ReplaceAll(string(source), "//", "")), " ")
}

// paperRule matches the rows of docs/design/rules.md for Figure 2 and sections 5.4 and 6 to 8.
var paperRule = regexp.MustCompile("(?m)^\\| `([a-z.-]+)` \\| [^|]+ \\| [^|]*(?:Fig\\. 2|§5\\.4|§6|§7|§8)[^|]* \\|")

func TestEachRuleOfPaperHasExercise(t *testing.T) {
	page, err := os.ReadFile(filepath.Join(root, "docs", "design", "rules.md"))
	if err != nil {
		t.Fatal(err)
	}
	rules := paperRule.FindAllStringSubmatch(string(page), -1)
	if len(rules) < 25 {
		t.Fatalf("found %d rules; has the table changed its form?", len(rules))
	}
	for _, rule := range rules {
		inCore := slices.ContainsFunc(mutants.All(), func(m mutants.Mutant) bool { return m.Rule == rule[1] && filepath.Dir(m.File) == "raft" })
		if _, err := find(rule[1]); err != nil && inCore {
			t.Errorf("rule %s has no exercise", rule[1])
		}
	}
}

// The lab shows the run of an exercise. Package instrument runs this test.
func TestRunsShowWhatIsWrong(t *testing.T) {
	if len(probe.Mutants()) == 0 {
		t.Skip("needs the instrumented core: TestInstrumentedCore in cmd/internal/lab/instrument runs it")
	}
	for _, e := range exercises {
		f, err := openFolder(root, e)
		if err != nil {
			t.Fatal(err)
		}
		if f.Scenario() == "" {
			continue
		}
		text, err := os.ReadFile(filepath.Join(root, f.Scenario()))
		if err != nil {
			t.Fatal(err)
		}
		s, err := sim.ParseScenario(text)
		if err != nil {
			t.Fatal(err)
		}
		var actions []string
		for _, a := range s.Actions {
			actions = append(actions, a.Line())
		}
		s.Actions, s.Ticks, s.Settle = nil, 0, 0
		run, err := lab.Replay(s.String(), strings.Join(actions, "\n"), e.Mutant)
		if err != nil {
			t.Fatal(err)
		}
		wrong := func(s lab.Step) bool { return len(s.Violations) > 0 || s.Mistake != "" }
		if !slices.ContainsFunc(run.Steps, wrong) && e.Outcome == "" {
			t.Errorf("%s: the lab shows nothing wrong, and the exercise has no outcome", e.Rule)
		}
	}
}

// A reader starts an exercise, reads all hints, and solves it.
func TestReaderSolvesExercise(t *testing.T) {
	level.CI(t)
	f := openInTempDir(t, "append.heartbeat")
	if _, err := output(f, start); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		if _, err := output(f, hint); err != nil {
			t.Fatal(err)
		}
	}
	if out, err := output(f, check); !errors.Is(err, errUnsolved) || !strings.Contains(out, "started an election in a healthy cluster") || !strings.Contains(out, "/#s=") {
		t.Errorf("the broken copy: %v, want the violation and a link:\n%s", err, out)
	}
	original, err := os.ReadFile(filepath.Join(root, f.Mutant.File))
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(f.path(f.Mutant.File), original, 0o644); err != nil {
		t.Fatal(err)
	}
	if out, err := output(f, check); err != nil || !strings.Contains(out, "Solved!") {
		t.Errorf("the original: %v, want success:\n%s", err, out)
	}
	if p, err := f.progress(); err != nil || p != (progress{Hints: 3, Solved: true}) {
		t.Errorf("progress %+v, %v", p, err)
	}
}

// A reader who has repaired the run, but not everything, learns what is left to do.
func TestIncompleteSolutionIsExplained(t *testing.T) {
	f := openInTempDir(t, "elect.majority")
	failed := mutants.Outcome{Output: "seed 3 violates Liveness at tick 900.0: a membership change did not complete\n"}
	var out strings.Builder
	r := f.newResult(&out, f.Source())
	r.add("50 random runs", false)
	r.Failure = f.explain(mutants.Check{Package: mutants.HuntPackage, Seeds: 50, Faults: "any"}, failed)
	if err := r.finish(""); !errors.Is(err, errUnsolved) {
		t.Errorf("got %v, want %v", err, errUnsolved)
	}
	for _, want := range []string{
		"Your change repairs the run in run.txt, but it is not correct yet.",
		"Your copy breaks a rule.",
		"Rule: Once the faults have ended, the cluster recovers",
		"a membership change did not complete",
		"balsa exercise hint elect.majority",
	} {
		if !strings.Contains(strings.Join(strings.Fields(out.String()), " "), want) {
			t.Errorf("the explanation lacks %q:\n%s", want, out.String())
		}
	}
}

// openInTempDir returns a folder outside the source tree.
func openInTempDir(t *testing.T, rule string) folder {
	t.Helper()
	e, err := find(rule)
	if err != nil {
		t.Fatal(err)
	}
	f, err := openFolder(root, e)
	if err != nil {
		t.Fatal(err)
	}
	from, err := filepath.Abs(root)
	if err != nil {
		t.Fatal(err)
	}
	dir, err := filepath.Rel(from, filepath.Join(t.TempDir(), rule))
	if err != nil {
		t.Fatal(err)
	}
	f.Dir = filepath.ToSlash(dir)
	return f
}

func output(f folder, command func(io.Writer, folder) error) (string, error) {
	var out strings.Builder
	err := command(&out, f)
	return out.String(), err
}
