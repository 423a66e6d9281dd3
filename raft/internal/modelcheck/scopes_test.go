package modelcheck

import (
	"cmp"
	"errors"
	"flag"
	"math"
	"runtime/debug"
	"slices"
	"testing"
	"time"

	"balsa/linearizability_test/level"
	"balsa/raft/sim"
)

var (
	effort  = flag.String("effort", "", "explore scopes up to this effort, whatever the level is: quick, thorough or nightly; the last needs about 6 GB of memory, and up to 20 minutes for a scope")
	minutes = flag.Float64("minutes", 0, "time limit for each scope, in minutes; 0: none")
	turn    = flag.Int("turn", -1, "with -effort=nightly: explore only half of the nightly scopes, and no others; an even and an odd number together cover them all")
)

// maxDepth limits the number of actions per run, for scopes whose states do not all fit into
// memory. At its limit, four-servers has 35 million states, and each further action adds about 50%.
var maxDepth = map[string]int{"four-servers": 23}

// TestScope explores every scope up to the given effort. Reaching the time limit or maxDepth is not a
// failure. Package mutants runs this test on cores with bugs.
//
//	go test ./raft/internal/modelcheck -run TestScope/figure-8 -v -effort=quick
//	go test ./raft/internal/modelcheck -run TestScope -v -effort=thorough -timeout 30m
//
// Fault 38.
func TestScope(t *testing.T) {
	efforts := map[string]Effort{"quick": Quick, "thorough": Thorough, "nightly": Nightly}
	most, known := efforts[cmp.Or(*effort, "thorough")]
	if !known {
		t.Fatalf("unknown effort %q", *effort)
	}
	scopes := Scopes()
	if *turn >= 0 {
		scopes = scopesOfTurn(*turn)
	}
	for _, scope := range scopes {
		t.Run(scope.Name, func(t *testing.T) {
			if scope.Effort > most {
				t.Skip("needs -effort=nightly -timeout 0; the step scopes of .ci/run explores half of the largest scopes each night")
			}
			switch {
			case *effort != "":
			case scope.Effort == Thorough:
				level.Night(t)
			case !slices.Contains([]string{"elections", "snapshots", "reads"}, scope.Name):
				level.CI(t)
			}
			if scope.Effort == Nightly {
				debug.FreeOSMemory() // two such scopes might not fit into memory together
			} else {
				t.Parallel()
			}
			c, err := New(scope)
			if err != nil {
				t.Fatal(err)
			}
			depth := cmp.Or(maxDepth[scope.Name], math.MaxInt)
			began := time.Now()
			reported := began
			r, err := c.Explore(func(r Result) bool {
				if time.Since(reported) > 10*time.Second {
					reported = time.Now()
					t.Logf("%s: %s ...", scope.Name, r)
				}
				return r.Depth < depth && (*minutes == 0 || time.Since(began).Minutes() < *minutes)
			})
			if err != nil {
				t.Fatal(err)
			}
			t.Logf("%s: %s, %.1f s", scope.Name, r, time.Since(began).Seconds())
			if r.Counterexample != nil {
				t.Fatalf("violates %s, %s\n%s",
					r.Counterexample.Violation.Rule, replayInSimulator(t, scope, r.Counterexample), r.Counterexample)
			}
			if *minutes == 0 && !r.Exhausted && r.Depth < depth {
				t.Error("the exploration is incomplete")
			}
		})
	}
}

// scopesOfTurn returns every second Nightly scope.
func scopesOfTurn(turn int) (scopes []Scope) {
	for i, scope := range slices.DeleteFunc(Scopes(), func(s Scope) bool { return s.Effort != Nightly }) {
		if i%2 == turn%2 {
			scopes = append(scopes, scope)
		}
	}
	return scopes
}

func TestTwoTurnsCoverNightlyScopes(t *testing.T) {
	both := slices.Concat(scopesOfTurn(7), scopesOfTurn(8))
	for _, scope := range Scopes() {
		if covered := slices.ContainsFunc(both, func(s Scope) bool { return s.Name == scope.Name }); covered != (scope.Effort == Nightly) {
			t.Errorf("%s has a turn: %v", scope.Name, covered)
		}
	}
}

// replayInSimulator replays a counterexample in the simulator, and returns a description of
// the violation there.
func replayInSimulator(t *testing.T, scope Scope, x *Counterexample) string {
	text, err := x.Scenario(scope)
	if errors.Is(err, ErrNoScenario) {
		return "which cannot be replayed in the simulator"
	}
	if err != nil {
		t.Fatalf("%v\n%s", err, x)
	}
	scenario, err := sim.ParseScenario([]byte(text))
	if err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	_, err = sim.Replay(scenario, nil)
	violation, violated := errors.AsType[*sim.Violation](err)
	if !violated {
		t.Fatalf("violates %s, but the simulator finds no violation: %v\n%s\n%s", x.Violation.Rule, err, text, x)
	}
	return "and in the simulator " + violation.Rule
}
