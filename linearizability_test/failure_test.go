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

	"balsa/kv/history"
	"balsa/kv/history/timeline"
)

// failure is the evidence of a failed run.
type failure struct {
	summary string
	history history.History
	verdict history.Verdict
	logs    map[string]string // by file name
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
	first, _, _ := strings.Cut(f.summary, "\n")
	fmt.Printf("first violation in %s: %s\n", t.Name(), first)
	f.report(t)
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
