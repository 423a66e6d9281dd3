package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"balsa/linearizability_test/level"
)

// replay runs the command replay, and types into the debugger.
func (s student) replay(typed, want string) {
	s.Helper()
	file := filepath.Join(s.TempDir(), "typed")
	writeFile(s.T, file, typed)
	keyboard, err := os.Open(file)
	if err != nil {
		s.Fatal(err)
	}
	defer func(before *os.File) { os.Stdin = before; keyboard.Close() }(os.Stdin)
	os.Stdin = keyboard
	if out, err := s.run("replay", "your-raft"); err != nil || !regexp.MustCompile("(?s)"+want).MatchString(out) {
		s.Errorf("%v, want %q:\n%s", err, want, out)
	}
}

func TestReplayStopsInPdb(t *testing.T) {
	level.CI(t)
	s := newPythonStudent(t)
	s.editPython("# a candidate yields", "; breakpoint(); s.voted_for = None")
	if r, out := s.checkWith("1"); !strings.Contains(r.Failure.Detail, "changes its vote") || !strings.Contains(r.Failure.Output, "balsa exercise replay your-raft") {
		t.Errorf("want the mistake, and a note about the breakpoint: %s", out)
	}
	s.replay("p 'vote', self.state.voted_for\nc\np b.leader_commit + 42\nc\n", `4\. n1→n2 AppendEntries.*receive\(\).*\('vote', 1\).*append_entries\(\).*42`)

	s.editPython("", "")
	s.checkWith("1")
	if _, err := s.run("replay", "your-raft"); err == nil || !strings.Contains(err.Error(), "no run to repeat") {
		t.Errorf("after a check that passes: %v", err)
	}
}

func TestReplayFeedsAnyProgram(t *testing.T) {
	level.CI(t)
	s := newPythonStudent(t)
	s.editPython("# a candidate yields", "; s.voted_for = None")
	host, _ := filepath.Abs("../internal/course/program/python/balsa_host.py")
	writeFile(t, filepath.Join(s.dir, "your-raft", "program.json"), `{"command": ["python3", "-B", "`+filepath.ToSlash(host)+`", "your-raft"]}`)
	s.checkWith("1")
	s.replay("", `your-raft < failed-run.jsonl`)
	requests := strings.Split(strings.TrimSpace(s.read(filepath.Join(s.dir, "your-raft", "failed-run.jsonl"))), "\n")
	if last := requests[len(requests)-1]; len(requests) != 3+4 || !strings.HasPrefix(last, `{"Step":"4. n1→n2 AppendEntries`) || !strings.Contains(last, `"Faulty":true`) {
		t.Errorf("want three servers and four steps:\n%s", strings.Join(requests, "\n"))
	}
}

func TestReplayStopsInDelve(t *testing.T) {
	level.CI(t)
	s := newStudent(t)
	s.writeCorrect(`Mistake == "vote-cleared"`, "true")
	s.checkWith("1")
	if _, err := exec.LookPath("dlv"); err != nil {
		s.replay("", `4\. n1→n2 AppendEntries.*This step goes wrong.*go install`)
		t.Skip("the rest needs dlv")
	}
	s.replay("p s.State.CurrentTerm + 40\nq\n", `4\. n1→n2 AppendEntries.*Receive\(\) .*my exercises/your-raft/server.go.*42`)
}
