package linearizability_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"balsa/api/torture"
	"balsa/kv/history"
	"balsa/kv/history/timeline"
)

// failure is the evidence of a failed run.
type failure struct {
	summary string
	history history.History
	verdict history.Verdict
	logs    map[string]string // by file name
	// isViolation means that a response was wrong. A run also fails if the cluster stops working, or is too slow.
	isViolation bool
}

// explain returns the text that balsa torture prints for such a run.
func (f failure) explain() (string, history.Contradiction) {
	c, ok := f.verdict.Contradiction(time.Minute)
	if !ok {
		return f.summary, c
	}
	return f.summary + "\n" + c.Describe(f.history.Events), c
}

// report fails the test. Its log must explain the failure, because a CI system often keeps nothing else.
func (f failure) report(t *testing.T) {
	t.Helper()
	text, c := f.explain()
	t.Errorf("\n%s", text)
	dir, err := os.MkdirTemp("", "balsa-failed-")
	if err == nil {
		t.Logf("the history, its timeline and the logs of the nodes are in %s", dir)
		err = f.save(dir, c)
	}
	if err != nil {
		t.Errorf("cannot save all files of the run: %v", err)
	}
}

// reportAtOnce is like report, but also prints the summary's first line to stdout, because this test's log is lost if go
// test times out during a later test.
func (f failure) reportAtOnce(t *testing.T) {
	t.Helper()
	fmt.Println(f.headline(t.Name()))
	f.report(t)
}

func (f failure) headline(test string) string {
	first, _, _ := strings.Cut(f.summary, "\n")
	if f.isViolation {
		return fmt.Sprintf("first violation in %s: %s", test, first)
	}
	return fmt.Sprintf("first failure in %s: %s; no wrong response was found", test, first)
}

func (f failure) save(dir string, c history.Contradiction) error {
	var recorded bytes.Buffer
	err := errors.Join(
		history.Write(&recorded, f.history),
		os.WriteFile(filepath.Join(dir, "history.jsonl"), recorded.Bytes(), 0o600),
		timeline.WriteFile(filepath.Join(dir, "history.html"), f.verdict.String(), f.history, c),
	)
	for name, log := range f.logs {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), []byte(log), 0o600))
	}
	return err
}

func TestOnlyWrongResponsesAreViolations(t *testing.T) {
	early, lost := errors.New("ended early"), fmt.Errorf("%w: a lost write", torture.ErrViolated)
	for _, c := range []struct {
		report  torture.Report
		problem error
		want    string
	}{
		{torture.Report{}, early, "first failure in T: ended early"},
		{torture.Report{Inconclusive: []string{"too few reads"}}, nil, "first failure in T: " + torture.ErrInconclusive.Error()},
		{torture.Report{Violations: []string{"a stale read"}}, early, "first violation in T: a stale read"},
		{torture.Report{}, lost, "first violation in T: " + lost.Error()},
	} {
		s := &testRun{cluster: &cluster{t: t}, run: &torture.Run{}, report: c.report}
		if got := s.findFailure(c.problem).headline("T"); !strings.HasPrefix(got, c.want) {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}
