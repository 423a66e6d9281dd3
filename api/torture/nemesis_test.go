package torture

import (
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"balsa/api/load"
	"balsa/kv/history"
	"balsa/linearizability_test/level"
)

const faultInterval = 20 * time.Millisecond

// runNemesis runs a workload until the recording has that many events and enough operations for a
// verdict, or the run has ended.
func runNemesis(t *testing.T, events int, nemesis ...string) (Report, []history.Event) {
	t.Helper()
	r, err := Start(t.Context(), Config{
		Driver: driverFor(t, &valueStore{}), Workload: "registers", Clients: 2,
		Nemesis: nemesis, FaultInterval: faultInterval,
	})
	if err != nil {
		t.Fatal(err)
	}
	for (len(r.Recorder().History().Events) < events || r.Load().OK < 100) && r.working.Err() == nil {
		load.Pause(t.Context(), 5*time.Millisecond)
	}
	report := r.Stop(t.Context())
	return report, r.Recorder().History().Events
}

func TestLinesOfNemesisBecomeEvents(t *testing.T) {
	report, events := runNemesis(t, 4, "echo cut; read -r _; echo healed", "echo restarted")
	if err := report.Err(); err != nil {
		t.Error(err)
	}
	var texts []string
	for _, e := range events[:4] {
		texts = append(texts, e.Text)
	}
	if got := strings.Join(texts, ", "); got != "cut, healed, restarted, cut" {
		t.Error(got)
	}
	// The run may end after the third or a later command.
	if f := report.Faults; f == nil || f.Injected < 3 || !strings.Contains(report.String(), fmt.Sprintf("\nfaults injected: %d\n", f.Injected)) {
		t.Errorf("%+v:\n%v", f, report)
	}
	if cut, healed := events[0], events[1]; cut.End <= cut.Start || cut.End > healed.Start {
		t.Errorf("the fault lasted from %d to %d, want until the next line, at %d", cut.Start, cut.End, healed.Start)
	}
}

// Faults without a duration must not come more often, or a server could not recover.
func TestFaultsKeepTheirInterval(t *testing.T) {
	level.Alone(t)
	_, events := runNemesis(t, 10, "echo killed")
	if earliest := 9 * faultInterval; time.Duration(events[9].Start) < earliest {
		t.Errorf("10 faults within %v, want more than %v", time.Duration(events[9].Start), earliest)
	}
}

func TestProcessIsPausedAndKilled(t *testing.T) {
	victim := exec.Command("sleep", "600")
	if err := victim.Start(); err != nil {
		t.Skipf("this test needs the command sleep: %v", err)
	}
	id := strconv.Itoa(victim.Process.Pid)
	report, events := runNemesis(t, 2, PauseCommand(id), KillCommand(id))
	if err := report.Err(); err != nil {
		t.Error(err)
	}
	if len(events) < 2 || events[0].Text != "process "+id+" paused" || events[1].Text != "process "+id+" killed" {
		t.Errorf("%+v", events)
	}
	if err := victim.Wait(); err == nil || err.Error() != "signal: killed" {
		t.Errorf("the process ended with: %v", err)
	}
}

// Without its faults, the run would prove less than it seems to.
func TestFailureOfNemesisEndsRun(t *testing.T) {
	report, _ := runNemesis(t, 1, "echo no permission >&2; exit 1")
	if err := report.Err(); !errors.Is(err, ErrInconclusive) || !strings.Contains(err.Error(), "exit status 1: no permission") {
		t.Error(err)
	}
	if len(report.Inconclusive) > 1 || report.LastError != nil {
		t.Errorf("the store was healthy, but the report blames it: %v", report)
	}
}

func TestAbortedRunIsNotBlamedForFewOperations(t *testing.T) {
	t.Parallel()
	r := startSlowly(t, Config{Workload: "registers", Driver: driverFor(t, &valueStore{refuses: func(in history.Input) bool {
		return in.Kind != history.Get && strings.Contains(string(in.Key), "registers")
	}})})
	until(t, r, func() bool { return r.Load().Failed > 0 })
	r.abort(errors.New("the reason"))
	if report := r.Stop(t.Context()); !slices.Equal(report.Inconclusive, []string{"the reason"}) {
		t.Error(report)
	}
}

// A process may need more time to restart than there is between two faults.
func TestLaterFailureOfNemesisSkipsFault(t *testing.T) {
	killed := filepath.Join(t.TempDir(), "killed")
	report, events := runNemesis(t, 3, fmt.Sprintf("mkdir %s && echo killed", killed))
	if err := report.Err(); err != nil || report.Faults.Injected != 1 || report.Faults.Skipped < 2 {
		t.Errorf("%v: %+v", err, report.Faults)
	}
	if !strings.HasPrefix(events[1].Text, "skipped a fault: exit status 1: mkdir: ") {
		t.Errorf("%+v", events)
	}
}
