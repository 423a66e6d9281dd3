package lab

import (
	"bytes"
	"encoding/json"
	"encoding/xml"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"balsa/linearizability_test/level"
	"balsa/raft/platform"
	"balsa/raft/sim"
	"balsa/raft/view"
)

var update = flag.Bool("update", false, "write the expected results")

// scriptRuns returns the runs of all scripts and lessons of package raft.
func scriptRuns(t *testing.T) []Run {
	t.Helper()
	files, err := filepath.Glob("../../../raft/testdata/[sl]*s/*")
	files = slices.DeleteFunc(files, platform.IsStray)
	if err != nil || len(files) == 0 {
		t.Fatalf("no scripts: %v", err)
	}
	var runs []Run
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		run, err := ReadScript(filepath.Base(file), text)
		if err != nil {
			t.Fatal(err)
		}
		runs = append(runs, run)
	}
	return runs
}

func compareWithFile(t *testing.T, file, got string) {
	t.Helper()
	if *update {
		if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if got != string(want) {
		t.Errorf("%s has changed: run go test ./cmd/internal/lab -update, and read the diff", file)
	}
}

// The file lists the sentences about every step of every script, so that a reader can
// compare them with the actions.
func TestSentencesDescribeSteps(t *testing.T) {
	var text strings.Builder
	for _, run := range scriptRuns(t) {
		fmt.Fprintf(&text, "\n%s\n", run.Name)
		for _, s := range run.Steps[1:] {
			fmt.Fprintf(&text, "%3d  %-40s %s\n", s.View.Time, strings.ReplaceAll(s.View.Step.Action, "\n", "; "), s.View.Step.Heading)
			if s.View.Step.Heading == "" {
				t.Errorf("%s: step %d has no sentence", run.Name, s.View.Time)
			}
		}
	}
	compareWithFile(t, "testdata/sentences.txt", text.String())
}

// A reader can continue each run, and send it to another reader.
func TestRecordedRunsCanBeRepeated(t *testing.T) {
	for _, run := range scriptRuns(t) {
		again := replay(t, run, "")
		for i := range run.Steps {
			want, got := run.Steps[i].View, again.Steps[min(i, len(again.Steps)-1)].View
			if !reflect.DeepEqual(got, want) {
				t.Errorf("%s: step %d is %+v, want %+v", run.Name, i, got, want)
				break
			}
		}
	}
}

// A lesson can be recognized by its title, which is a question.
func TestLessonsAskQuestionsEarly(t *testing.T) {
	lessons := 0
	for _, run := range scriptRuns(t) {
		if !strings.HasSuffix(run.Title, "?") {
			continue
		}
		lessons++
		if first := slices.IndexFunc(run.Steps, func(s Step) bool { return s.Heading != "" }); run.Start != first {
			t.Errorf("%s opens at step %d, want its first heading at step %d", run.Name, run.Start, first)
		}
		questions, shown := 0, 0
		for _, s := range run.Steps[run.Start:] {
			if s.Question != "" {
				questions++
				right := 0
				for _, a := range s.Answers {
					if a.Right {
						right++
					}
				}
				if len(s.Answers) < 2 || len(s.Answers) > 4 || right != 1 {
					t.Errorf("%s: %q has %d answers, %d of them right", run.Name, s.Question, len(s.Answers), right)
				}
			}
			if !s.Brief {
				shown++
			}
			if n := len([]rune(s.Heading)); n > 76 {
				t.Errorf("%s: the heading %q has %d characters, which is more than two lines", run.Name, s.Heading, n)
			}
		}
		if questions == 0 || shown > 15 {
			t.Errorf("%s has %d questions and %d steps", run.Name, questions, shown)
		}
	}
	if lessons != 18 {
		t.Errorf("there are %d lessons, want 18", lessons)
	}
}

// The book leaves pre-votes out until chapter 8, and its links lead into any lesson.
func TestLessonsExplainPreVotes(t *testing.T) {
	polls := func(s view.Server) bool { return s.Role == "pre-candidate" }
	for _, run := range scriptRuns(t) {
		steps := run.Steps[run.Start:]
		first := slices.IndexFunc(steps, func(s Step) bool { return !s.Brief && slices.ContainsFunc(s.View.Servers, polls) })
		if run.lesson && first >= 0 && !strings.Contains(steps[first].Text, "pre-vote") {
			t.Errorf("%s stops at a pre-vote in step %d, and does not explain it", run.Name, run.Start+first)
		}
	}
}

// The book links to scripts in the lab, so the lab must show what their files explain.
func TestScriptsShowTheirComments(t *testing.T) {
	files, err := filepath.Glob("../../../raft/testdata/scripts/*")
	files = slices.DeleteFunc(files, platform.IsStray)
	if err != nil || len(files) == 0 {
		t.Fatalf("no scripts: %v", err)
	}
	for _, file := range files {
		run := readRun(t, filepath.Join("scripts", filepath.Base(file)))
		if run.Start != 0 || run.Intro == "" || run.Steps[0].Text != "" {
			t.Errorf("%s does not open with its introduction", run.Name)
		}
		shown := run.Intro
		for _, s := range run.Steps {
			shown += s.Heading + s.Broken + s.Text
		}
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, comment := range commentLine.FindAllStringSubmatch(string(text), -1) {
			if !reference.MatchString(comment[1]) && !strings.Contains(shown, strings.TrimSpace(comment[1])) {
				t.Errorf("%s: the lab does not show the comment %q", run.Name, comment[1])
			}
		}
	}
}

var (
	commentLine = regexp.MustCompile(`(?m)^# (?:[=!] )?(.+)$`)
	reference   = regexp.MustCompile(`^(@|Rules:|Mutant:|Pitfall)`)
)

func TestViewsOfElectionAreComplete(t *testing.T) {
	for _, run := range scriptRuns(t) {
		if run.Name != "election" {
			continue
		}
		text, err := json.MarshalIndent(run, "", "\t")
		if err != nil {
			t.Fatal(err)
		}
		compareWithFile(t, "testdata/election.json", string(text)+"\n")
	}
}

func TestCauseIsStepThatSentMessage(t *testing.T) {
	l, _ := open(t)
	do(t, l, "put n1 text=x=1")
	sent := l.now.Time
	do(t, l, "crash n3")
	if v := do(t, l, "deliver n1>n2 AppendEntries"); v.Step.Cause != sent {
		t.Errorf("the step has the cause %d, want %d", v.Step.Cause, sent)
	}
	if v := do(t, l, "deliver n2>n1 AppendEntriesReply"); v.Step.Heading != "n1 commits entry 3." || v.Committed != 3 || !v.Step.Major {
		t.Errorf("after the reply: %+v, committed up to %d", v.Step, v.Committed)
	}
}

func TestMessagesInFlightCanBeDelivered(t *testing.T) {
	l, _ := open(t)
	do(t, l, "put n1 text=a")
	do(t, l, "put n1 text=b")
	for range 100 {
		var next view.Message
		for _, m := range l.now.Messages { // the newest first
			if m.Action != "" {
				next = m
			}
		}
		if next.ID == 0 {
			return
		}
		for _, m := range do(t, l, next.Action).Messages {
			if m.ID == next.ID && m.Arrived == 0 {
				t.Fatalf("%q does not deliver message %d", next.Action, next.ID)
			}
		}
	}
	t.Error("messages are in flight after 100 deliveries")
}

func TestMessagesHaveFieldsOfBookAndPaper(t *testing.T) {
	var got []string
	for _, m := range readRun(t, "lessons/log-repair").Steps[12].View.Messages {
		if m.Fields != "" && (m.From == 3 || m.To == 3) {
			got = append(got, m.Fields)
		}
	}
	want := []string{
		"AppendEntries: Term 5, From n1 (leaderId), Prev 3/t2 (prevLogIndex 3, prevLogTerm 2), Entries [4/t4 5/t4], LeaderCommit 0; not in Figure 2: Round 1",
		"AppendEntriesReply: Term 5, Success false; not in Figure 2: RejectedPrev 3, Hint 2/t2, Round 1",
	}
	if !slices.Equal(got, want) {
		t.Errorf("the message that has arrived and its reply are %q, want %q", got, want)
	}
}

func TestReadShowsTextOfWrite(t *testing.T) {
	l, _ := open(t)
	do(t, l, "put n1 text=x=1")
	do(t, l, "stabilize")
	do(t, l, "read n1")
	if v := do(t, l, "stabilize"); v.Step.Heading != "The read returns x=1." {
		t.Errorf("after the read: %q", v.Step.Heading)
	}
}

// open returns a cluster of three, led by n1 in term 2.
func open(t *testing.T) (*lab, view.View) {
	t.Helper()
	scenario, err := sim.ParseWorld("world nodes=3", "")
	if err != nil {
		t.Fatal(err)
	}
	l, _, err := openLab(scenario)
	if err != nil {
		t.Fatal(err)
	}
	return l, do(t, l, "elect n1")
}

func do(t *testing.T, l *lab, line string) view.View {
	t.Helper()
	v, err := l.do(line)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

// The renderer must draw every view of every script, in a narrow and in a wide page.
func TestDiagramsAreValid(t *testing.T) {
	level.CI(t)
	node, err := exec.LookPath("node")
	if err != nil {
		t.Skip("install Node.js 26 to test the renderer")
	}
	var runs bytes.Buffer
	images := 0
	for _, run := range scriptRuns(t) {
		images += 2 * len(run.Steps)
		if err := json.NewEncoder(&runs).Encode(run); err != nil {
			t.Fatal(err)
		}
	}
	command := exec.Command(node, "testdata/render.mjs")
	command.Stdin, command.Stderr = &runs, os.Stderr
	out, err := command.Output()
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(out)) {
		images--
		if err := wellFormed(line); err != nil {
			t.Fatalf("%v in %s", err, line)
		}
	}
	if images != 0 {
		t.Errorf("%d images are missing", images)
	}
}

func wellFormed(image string) error {
	if strings.Contains(image, "NaN") || strings.Contains(image, "undefined") || strings.Contains(image, "Infinity") {
		return errors.New("a value is missing")
	}
	for d := xml.NewDecoder(strings.NewReader(image)); ; {
		if _, err := d.Token(); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
	}
}
