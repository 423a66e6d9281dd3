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

func TestRunThatDoesNotEndReportsItsViolations(t *testing.T) {
	o := simulate(t, 1, smallPlan, Bugs{}, func(w *world) {
		w.violation("the first")
		w.clients.Go(func() { select {} })
	})
	if len(o.Violations) != 2 || o.Violations[0] != "the first" || !strings.Contains(o.Violations[1], "does not end") {
		t.Errorf("violations: %q", o.Violations)
	}
}

// A round that fails leaves its faults in place.
func TestEndOfFaultsResumesPausedLeader(t *testing.T) {
	o := simulate(t, 1, smallPlan, Bugs{}, func(w *world) {
		leader, _ := w.awaitLeader()
		leader.paused.Store(true)
		time.Sleep(100 * time.Millisecond)
	})
	if len(o.Violations) > 0 {
		t.Errorf("violations: %q", o.Violations)
	}
}
