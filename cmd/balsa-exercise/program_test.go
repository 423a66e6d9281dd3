package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"balsa/cmd/internal/course/judge"
	figure2 "balsa/cmd/internal/course/judge/testdata/figure2"
	"balsa/linearizability_test/level"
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
	out, err := s.run("check", "your-raft", "--json", "--seeds", seeds)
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
		want := judge.Check(judge.Seeds{First: 1, Last: 1}, func(int) {}, func(run func()) { run() })
		line := s.editPython(edit[0], edit[1])
		r, out := s.checkWith("1")
		if f := r.Failure; f == nil || len(r.Checks) != want.Passed+1 || f.Rule != want.Failure.Rule || f.Link == "" || !strings.Contains(out, `"line": "server.py:`) {
			t.Errorf("%s: want stage %d and %q, with lines: %s", name, want.Passed+1, want.Failure.Rule, out)
		} else if removes := edit[1] == "" || name == "no-noop"; !removes && f.Line != line {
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
		{"import os; os._exit(7)", "It has ended (exit status 7)", false},
		{"import os; s.next_index[1] = int.from_bytes(os.urandom(4), 'big')", "not deterministic", false},
	} {
		line := s.editPython(vote, test.code)
		r, out := s.checkWith("1")
		if f := r.Failure; f == nil || !strings.Contains(f.Summary+f.Detail+f.Output, test.want) ||
			test.atLine && (!strings.Contains(f.Detail, line) || f.Steps[len(f.Steps)-1].Line != line) {
			t.Errorf("%s: want %q, in %s: %s", test.code, test.want, line, out)
		}
	}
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
	for code, want := range map[string]string{"self.round += 1": "the end of the course", "1 / 0": "ZeroDivisionError: division by zero (server.py:"} {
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
