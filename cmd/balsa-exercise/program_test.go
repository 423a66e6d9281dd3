package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"balsa/cmd/internal/course/judge"
	figure2 "balsa/cmd/internal/course/judge/testdata/figure2"
	"balsa/cmd/internal/course/program"
	"balsa/linearizability_test/level"
	"balsa/raft/course"
	"balsa/raft/sim"
)

// newPythonStudent returns a student whose skeleton is a correct server.
func newPythonStudent(t *testing.T) student {
	t.Helper()
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("needs python3")
	}
	s := student{T: t, dir: filepath.Join(t.TempDir(), "my exercises")}
	if _, err := s.run("start", "your-raft", "--language", "python"); err != nil {
		t.Fatal(err)
	}
	s.skeleton = s.read("testdata/python/server.py")
	return s
}

// editPython writes the correct server with one change, and returns the line in which that ends.
func (s student) editPython(old, changed string) (line string) {
	before, after, found := strings.Cut(s.skeleton, old)
	if !found {
		s.Fatalf("the server does not contain %q", old)
	}
	if err := os.WriteFile(filepath.Join(s.dir, "your-raft", "server.py"), []byte(before+changed+after), 0o644); err != nil {
		s.Fatal(err)
	}
	return fmt.Sprint("server.py:", strings.Count(before+changed, "\n")+1)
}

func (s student) checkWith(seeds string) (r result, out string) {
	return s.checkExercise("your-raft", seeds)
}

func (s student) checkExercise(name, seeds string) (r result, out string) {
	out, err := s.run("check", name, "--json", "--seeds", seeds)
	if json.Unmarshal([]byte(out), &r) != nil || r.Solved != (err == nil) || !r.Solved && !errors.Is(err, errUnsolved) {
		s.Fatalf("%v\n%s", err, out)
	}
	return r, out
}

func TestPythonGoesFromSkeletonToSolution(t *testing.T) {
	level.CI(t)
	s := newPythonStudent(t)
	if r, out := s.checkWith("1"); r.Solved || !strings.HasPrefix(r.Failure.Summary, "Begin with ElectionTimeout") {
		t.Error(out)
	}
	s.editPython("", "")
	if r, out := s.checkWith("1"); !r.Solved || len(r.Checks) != len(judge.Stages) {
		t.Error(out)
	}
}

func TestMistakeInPythonIsJudgedAsInGo(t *testing.T) {
	level.CI(t)
	s := newPythonStudent(t)
	for name, edit := range map[string][2]string{
		"vote-cleared":    {"# a candidate yields", "; s.voted_for = None"},
		"timer-not-reset": {"self.host.reset_election_timer()  # the leader is alive", ""},
		"always-truncate": {"round=b.round))\n            return", "round=b.round))\n            return\n        del s.log[b.prev.index + 1 :]"},
		"vote-unsaved":    {"self.host.save()  # the vote", ""},
		"longest-log":     {"(b.last_log.term, b.last_log.index) >= (mine.term, mine.index)", "b.last_log.index >= mine.index"},
		"next-below-one":  {"if s.next_index[p] > 1:\n                s.next_index[p] -= 1", "if True:\n                s.next_index[p] -= 1"},
		"no-noop":         {"self.add(Kind.NOOP)", "self.heartbeat_timeout()"},
	} {
		figure2.Mistake, sim.CourseServer = name, figure2.New
		want := judge.Check(judge.Exercise, judge.Seeds{First: 1, Last: 1}, func(int) {}, func(run func()) { run() })
		line := s.editPython(edit[0], edit[1])
		r, out := s.checkWith("1")
		if f := r.Failure; f == nil || len(r.Checks) != want.Passed+1 || f.Rule != want.Failure.Rule || f.Link == "" || !strings.Contains(out, `"line": "server.py:`) {
			t.Errorf("%s: want stage %d and %q, with lines: %s", name, want.Passed+1, want.Failure.Rule, out)
		} else if removes := edit[1] == "" || name == "no-noop"; !removes && f.Line != line || removes && f.Line != "" {
			t.Errorf("%s: want the mistake in %s: %s", name, line, out)
		}
	}
}

func TestAccidentInPythonIsExplained(t *testing.T) {
	level.CI(t)
	s := newPythonStudent(t)
	const vote = "self.host.save()  # the vote"
	for _, test := range []struct {
		code, want string
		atLine     bool
	}{
		{"s.log[9]", "IndexError: list index out of range", true},
		{"exit(3)", "SystemExit: 3", true},
		{"self.host.send(m.sender, RequestVoteReply(1))", "granted must be of type bool, but is 1", true},
		{"while s.id: s.commit_index += 0", "an endless loop", true},
		{"self.request_vote(m, b)", "an endless loop or recursion", false},
		{"s.role, s.next_index[m.sender] = Role.LEADER, 0; self.send_entries(m.sender)", "has set NextIndex[", false},
		{"s.role = 'follower'", "role must be of type Role, but is 'follower'", false},
		{`print("voted\x1b[2J", s.id); s.voted_for = None`, "voted\x1b[2J 2", false},
		{"if", "SyntaxError", false},
		{"self.host.answer_read(7, 1)", "Read was not called", true},
		{"s.voted_for, s.votedFor = None, m.sender", "sets votedFor in the state, which has no such field. Did you mean voted_for?", false},
		{"s.voted_for, self.voted_for = None, m.sender", "sets self.voted_for, but", false},
		{"import os; os._exit(7)", "It has ended (exit status 7)", false},
		{"import os; s.next_index[1] = int.from_bytes(os.urandom(4), 'big')", "not deterministic", false},
	} {
		line := s.editPython(vote, test.code)
		r, out := s.checkWith("1")
		if f := r.Failure; f == nil || !strings.Contains(f.Summary+f.Detail+f.Output, test.want) ||
			test.atLine && (f.Line != line || f.Steps[len(f.Steps)-1].Line != line) {
			t.Errorf("%s: want %q, in %s: %s", test.code, test.want, line, out)
		}
	}
}

func TestSlowStartGivesNoResult(t *testing.T) {
	level.Night(t)
	s := newPythonStudent(t)
	s.editPython("\nclass ", "\nimport time; time.sleep(600)\nclass ")
	out, err := s.run("check", "your-raft", "--json")
	if err == nil || errors.Is(err, errUnsolved) || !strings.Contains(err.Error(), "no result") || out != "" {
		t.Errorf("got %v and the output %q, want no result", err, out)
	}
}

func TestOwnAttributesInPythonAreNoTypos(t *testing.T) {
	level.CI(t)
	s := newPythonStudent(t)
	s.editPython("# a candidate yields", "; s.votes, self.next_index, s.voted_for = 1, 2, None")
	if r, out := s.checkWith("1"); r.Solved || strings.Contains(r.Failure.Detail, "Your code sets") {
		t.Error(out)
	}
	s.editPython("# a candidate yields", "; s.votedFor = s.values = s.snapshot = 1")
	if r, out := s.checkWith("1"); !r.Solved {
		t.Error(out)
	}
}

func passedCases(r result) int {
	return len(slices.DeleteFunc(slices.Clone(r.Cases), func(c judge.Case) bool { return !c.Passed }))
}

func TestPartialCreditIsTheSameInGoAndPython(t *testing.T) {
	level.CI(t)
	python, inGo := newPythonStudent(t), newStudent(t)
	python.editPython("s, mine = self.state, self.last()", "s, mine = self.state, self.last(); self.host.reset_election_timer()")
	inGo.writeCorrect(`Mistake == "timer-any-vote"`, "true")
	got, out := python.checkWith("1")
	want, _ := inGo.checkWith("1")
	if n := passedCases(got); len(got.Checks) != 1 || n == len(got.Cases) || n < len(got.Cases)*3/4 || !slices.Equal(got.Cases, want.Cases) {
		t.Errorf("want no stage, but most cases, as in Go %v:\n%s", want.Cases, out)
	}
	inGo.write("package yourraft\nfunc {")
	if r, out := inGo.checkWith("1"); len(r.Cases) != len(got.Cases) || passedCases(r) > 0 {
		t.Errorf("code that does not compile: %s", out)
	}
}

// startPythonStore continues with a correct store in Python, and returns a function that edits it.
func (s student) startPythonStore() (edit func(old, changed string)) {
	s.editPython("", "")
	s.solveCourse()
	if _, err := s.run("start", "your-store"); err != nil {
		s.Fatal(err)
	}
	return func(old, changed string) {
		text := s.read("testdata/python/store.py")
		if !strings.Contains(text, old) {
			s.Fatalf("the store does not contain %q", old)
		}
		writeFile(s.T, filepath.Join(s.dir, "your-store", "store.py"), strings.Replace(text, old, changed, 1))
	}
}

func TestStoreInPythonIsJudgedAsInGo(t *testing.T) {
	level.Night(t)
	s := newPythonStudent(t)
	edit := s.startPythonStore()
	if r, out := s.checkExercise("your-store", "1"); !strings.HasPrefix(r.Failure.Summary, "Begin with Request") || passedCases(r) > 0 {
		t.Errorf("the skeleton: %s", out)
	}
	edit("", "")
	if r, out := s.checkExercise("your-store", "1-3"); !r.Solved || passedCases(r) != len(r.Cases) {
		t.Errorf("the solution: %s", out)
	}
	for name, m := range map[string]struct{ old, changed, faulty string }{
		"late-copy-executed":         {"c.serial <= serial", "c.serial == serial", "if c.serial == serial:"},
		"index-only":                 {"entry.term == e.term", "entry.index == e.index", ""},
		"restore-merges":             {"s.values = values", "s.values.update(values)", ""},
		"sessions-not-in-snapshot":   {"int(session)", "session", ""},
		"labeled-with-commit":        {"s.log[s.last_applied].id", "s.log[s.commit_index].id", "s.snapshot = Snapshot("},
		"snapshot-unsaved":           {"self.host.save()  # the snapshot", "", ""},
		"conflicting-log-kept":       {"s.log = []", "", ""},
		"matching-log-discarded":     {"last.index >= len(s.log) or s.log[last.index].term != last.term", "True", ""},
		"compacted-entry-sent":       {"s.next_index[p] <= s.snapshot.last.index", "False", ""},
		"candidate-refuses-snapshot": {"m.term >= s.current_term", "m.term >= s.current_term + (s.role == Role.CANDIDATE)", ""},
	} {
		figure2.Mistake = name
		sim.CourseServer = func(s *course.State, h course.Host) course.Server { return figure2.NewStore(s, h.(course.StoreHost)) }
		want := judge.Check(judge.StoreExercise, judge.Seeds{First: 1, Last: 1}, func(int) {}, func(run func()) { run() })
		edit(m.old, m.changed)
		r, out := s.checkExercise("your-store", "1")
		if f := r.Failure; f == nil || len(r.Checks) != want.Passed+1 || f.Rule != want.Failure.Rule || !strings.HasPrefix(f.Code, m.faulty) || m.faulty == "" && f.Code != "" {
			t.Errorf("%s: want %q at %q: %s", name, want.Failure.Rule, m.faulty, out)
		}
	}
}

func TestProgramOfVersion1IsToldHowToBecomeStore(t *testing.T) {
	if _, err := exec.LookPath("sh"); err != nil {
		t.Skip("needs sh")
	}
	s := student{T: t, dir: t.TempDir()}
	if _, err := s.run("start", "your-raft", "--language", "other"); err != nil || os.Mkdir(filepath.Join(s.dir, "your-raft", "src"), 0o755) != nil {
		t.Fatal(err)
	}
	writeFile(t, filepath.Join(s.dir, "your-raft", "src", "main.sh"), `echo '{"Protocol":1}'`)
	writeFile(t, filepath.Join(s.dir, "your-raft", "program.json"), `{"command": ["sh", "src/main.sh"]}`)
	s.solveCourse()
	if out, err := s.run("start", "your-store"); err != nil || !strings.Contains(out, "protocol.md") {
		t.Fatalf("%v\n%s", err, out)
	}
	if r, out := s.checkExercise("your-store", "1"); !strings.Contains(r.Failure.Summary, `Print {"Protocol":2}`) {
		t.Error(out)
	}
}

// Each heartbeat of this leader starts another chain of rejections, unless the nodes merge them.
func TestPythonRepairsLongLog(t *testing.T) {
	level.Night(t)
	s := newPythonStudent(t)
	s.editPython("if s.next_index[p] > 1:\n                s.next_index[p] -= 1", "if True:\n                s.next_index[p] = max(1, b.rejected_prev)")
	f, built := courseFolder(root, options{dir: s.dir}), filepath.Join(t.TempDir(), "cluster.exe")
	p, err := program.Find(root, f.path(""))
	if err != nil || f.build(t.Context(), f.clusterBuild(built)) != nil {
		t.Fatal(err)
	}
	described, _ := json.Marshal(p)
	t.Setenv(program.Variable, string(described))
	term := launchReady(t, built, t.TempDir())
	leader := term.leader()
	fmt.Fprintln(term.keyboard, "kill", leader%3+1)
	for range 2000 {
		term.put(leader, "1")
	}
	fmt.Fprintln(term.keyboard, "kill", leader, "\nstart", leader%3+1)
	term.await("starts again")
	term.put(leader%3+1, "2")
}

func TestTypoInPythonKeepsProgress(t *testing.T) {
	level.CI(t)
	s := newPythonStudent(t)
	f, before := courseFolder(root, options{dir: s.dir}), progress{Hints: 2, Stages: 3}
	if err := f.record(before); err != nil {
		t.Fatal(err)
	}
	s.editPython("class Server:", `raise Exception("\x1b[2J")`+"\nclass Server:")
	out, err := s.run("check", "your-raft")
	if after, _ := f.progress(); !errors.Is(err, errUnsolved) || after != before || strings.Contains(out, "Stage 1") || !strings.Contains(out, `Exception: \u001b[2J`) {
		t.Errorf("%v, and the progress is %+v:\n%s", err, after, out)
	}
}

func TestPythonServesUnderTorture(t *testing.T) {
	level.Night(t)
	s := newPythonStudent(t)
	provideChecker(t)
	for code, want := range map[string]string{"self.round += 1": "kept a real store", "1 / 0": "ZeroDivisionError: division by zero (server.py:"} {
		s.editPython("self.round += 1", code)
		var out strings.Builder
		if err := run(&out, root, []string{"torture", "your-raft", "--dir", s.dir, "--", "--faults", "kill"}); !strings.Contains(out.String(), want) {
			t.Errorf("%v, want %q:\n%s", err, want, &out)
		}
	}
}

func TestLanguageIsChosenAtTheStart(t *testing.T) {
	s := student{T: t, dir: t.TempDir()}
	for want, arguments := range map[string][]string{
		"or other":       {"start", "your-raft", "--language", "cobol"},
		"for start your": {"check", "your-raft", "--language", "python"},
	} {
		if _, err := s.run(arguments...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: %v, want %q", arguments, err, want)
		}
	}
	if out, err := s.run("start", "your-raft", "--language", "other"); err != nil || !strings.Contains(out, "docs/course/protocol.md") {
		t.Fatalf("%v\n%s", err, out)
	}
	for content, want := range map[string]string{
		`{"command": "node server.js"}`:     "must name the command",
		`{"command": ["./missing"]}`:        "cannot be started",
		"{\n" + `"command": [".\server"]}`:  "line 2 of",
		`{"command": ["a"]}{"command": []}`: "is not valid JSON",
	} {
		if err := os.WriteFile(filepath.Join(s.dir, "your-raft", "program.json"), []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
		if out, err := s.run("check", "your-raft"); !strings.Contains(fmt.Sprint(out, err), want) {
			t.Errorf("%s: %v, want %q:\n%s", content, err, want, out)
		}
	}
}
