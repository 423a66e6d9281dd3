package simulation

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

func smallPlan(rng *rand.Rand) plan {
	p := Scenario{}.plan(rng)
	p.clients, p.duration = 1, time.Second
	return p
}

func TestRunThatDoesNotEndReportsItsFailures(t *testing.T) {
	o := simulate(t, 1, smallPlan, Bugs{}, func(w *world) {
		w.violation("the first")
		w.clients.Go(func() { select {} })
	})
	if len(o.Failures) != 2 || o.Failures[0] != "the first" || !strings.Contains(o.Failures[1], "does not end") {
		t.Errorf("failures: %q", o.Failures)
	}
}

// A round that fails leaves its faults in place.
func TestEndOfFaultsResumesPausedLeader(t *testing.T) {
	o := simulate(t, 1, smallPlan, Bugs{}, func(w *world) {
		leader, _ := w.awaitLeader()
		leader.paused.Store(true)
		time.Sleep(100 * time.Millisecond)
	})
	if len(o.Failures) > 0 {
		t.Errorf("failures: %q", o.Failures)
	}
}
