package torture

import (
	"fmt"
	"io"
	"testing"
	"time"

	"balsa/kv/history"
)

// afterFollowers returns a driver that answers four requests with outcome, as if it had tried four followers, and then
// runs the command leader.
func afterFollowers(outcome history.Outcome, leader string) string {
	return fmt.Sprintf(`for node in 1 2 3 4; do read -r _ || exit; echo '{"outcome":"%s"}'; done; exec %s`, outcome, leader)
}

func TestDriverThatFailsOverPasses(t *testing.T) {
	t.Parallel()
	for _, outcome := range []history.Outcome{history.Failed, history.Unknown} {
		command := afterFollowers(outcome, driverFor(t, &valueStore{}))
		checked, err := CheckDriver(t.Context(), command, time.Minute, io.Discard, io.Discard)
		if err != nil || checked.Verdict.Result != history.Linearizable {
			t.Fatalf("%s: %v, %v", outcome, checked.Verdict, err)
		}
		r, _, _ := startWithOldKeys(t, Config{Driver: command})
		until(t, r, func() bool { return r.Load().Writes > 50 })
		if report := r.Stop(t.Context()); report.Err() != nil {
			t.Errorf("%s: %v", outcome, report)
		}
	}
}

// Some drivers look for the leader only when they start, so retries on the same process never succeed.
func TestDriverThatNeedsRestartGetsPastStart(t *testing.T) {
	t.Parallel()
	command := fmt.Sprintf(`mkdir '%s/started' || exec %s; while read -r _; do echo '{"outcome":"failed"}'; done`, t.TempDir(), driverFor(t, &valueStore{}))
	startSlowly(t, Config{Driver: command, Workload: "registers"}).Stop(t.Context())
}

// A client that has only read may still be at a follower when the run ends.
func TestKeysAreDeletedThroughLeader(t *testing.T) {
	t.Parallel()
	s := &valueStore{}
	leader := driverFor(t, s)
	r := &Run{cfg: Config{Timeout: time.Minute}, ending: t.Context(), cluster: &cluster{}, leftovers: []history.Text{"a", "b", "c"}}
	for _, name := range r.leftovers {
		s.apply(history.Input{Kind: history.Put, Key: name, Value: "1"})
	}
	for _, command := range []string{afterFollowers(history.Failed, leader), leader} {
		d := &driver{command: command, trace: io.Discard, errs: io.Discard}
		defer d.close()
		r.workers = append(r.workers, &worker{Run: r, failoverNode: &node{store: d}})
	}
	if r.removeLeftovers(); len(r.leftovers) > 0 {
		t.Errorf("%q were not deleted", r.leftovers)
	}
}

func TestClientsFailOverWithinOneAttempt(t *testing.T) {
	t.Parallel()
	r := &Run{cfg: Config{Timeout: time.Minute, RecoveryTimeout: time.Hour}}
	d := &driver{command: afterFollowers(history.Failed, driverFor(t, &valueStore{})), trace: io.Discard, errs: io.Discard}
	defer d.close()
	if err := r.reach(t.Context(), &node{store: d}); err != nil {
		t.Error(err)
	}
}
