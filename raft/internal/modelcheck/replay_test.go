package modelcheck

import (
	"strings"
	"testing"

	"balsa/linearizability_test/level"
)

// TestReplayFollowsCounterexample replays the path to the last visited state, which is
// one of the most distant ones, and checks that it leads to the same state.
func TestReplayFollowsCounterexample(t *testing.T) {
	level.CI(t)
	for _, name := range []string{"elections", "copies", "snapshots", "growing"} {
		scope := scopeNamed(t, name)
		c, err := newChecker(scope)
		if err != nil {
			t.Fatal(err)
		}
		s, err := newSearch(c)
		if err != nil {
			t.Fatal(err)
		}
		number, last := -1, uint64(0)
		s.seen = func(w *world) { number, last = number+1, c.fingerprint(w) }
		if r := s.run(nil); !r.exhausted {
			t.Fatalf("%s: %s", name, r.counterexample)
		}
		parent := int(s.parents[number])
		actions := s.pathTo(parent, int(s.taken[number]))

		again, err := newSearch(c)
		if err != nil {
			t.Fatal(err)
		}
		for _, a := range actions {
			if !again.follow(a) {
				t.Fatalf("%s: not possible: %s", name, a)
			}
		}
		if got := c.fingerprint(&again.w); got != last || len(actions) != s.result.depth {
			t.Errorf("%s: %d actions lead to %x, not to %x at depth %d", name, len(actions), got, last, s.result.depth)
		}
		if v, err := replay(scope, actions); v != nil || err != nil {
			t.Errorf("%s: %v, %v", name, v, err)
		}
	}
}

func TestReplayRejectsImpossibleActions(t *testing.T) {
	scope := scopeNamed(t, "elections")
	_, err := replay(scope, []action{{kind: actionTimeout, server: 1}, {kind: actionHeartbeat, server: 1}})
	if err == nil || !strings.Contains(err.Error(), "action 2 is not possible: n1 sends heartbeats") {
		t.Errorf("a candidate sends heartbeats: %v", err)
	}
	scope.voters = 6
	if _, err := replay(scope, nil); err == nil {
		t.Error("six servers are accepted")
	}
}

func scopeNamed(t *testing.T, name string) scope {
	t.Helper()
	for _, s := range allScopes() {
		if s.name == name {
			return s
		}
	}
	t.Fatalf("unknown scope %s", name)
	return scope{}
}

// BenchmarkExplore reports the number of states visited per second.
func BenchmarkExplore(b *testing.B) {
	for _, name := range []string{"log", "reads", "changes"} {
		b.Run(name, func(b *testing.B) {
			states, transitions := 0, 0
			for range b.N {
				for _, s := range allScopes() {
					if s.name != name {
						continue
					}
					c, err := newChecker(s)
					if err != nil {
						b.Fatal(err)
					}
					r, err := c.explore(nil)
					if err != nil || !r.exhausted {
						b.Fatal(err, r.counterexample)
					}
					states, transitions = states+r.states, transitions+r.transitions
				}
			}
			b.ReportMetric(float64(states)/b.Elapsed().Seconds(), "states/s")
			b.ReportMetric(float64(transitions)/b.Elapsed().Seconds(), "transitions/s")
		})
	}
}
