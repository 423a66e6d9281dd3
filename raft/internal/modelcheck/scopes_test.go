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
func TestScope(t *testing.T) {
	efforts := map[string]effortLevel{"quick": quick, "thorough": thorough, "nightly": nightly}
	most, known := efforts[cmp.Or(*effort, "thorough")]
	if !known {
		t.Fatalf("unknown effort %q", *effort)
	}
	scopes := allScopes()
	if *turn >= 0 {
		scopes = scopesOfTurn(*turn)
	}
	for _, scope := range scopes {
		t.Run(scope.name, func(t *testing.T) {
			if scope.effort > most {
				t.Skip("needs -effort=nightly -timeout 0; the step scopes of .ci/run explores half of the largest scopes each night")
			}
			switch {
			case *effort != "":
			case scope.effort == thorough:
				level.Night(t)
			case !slices.Contains([]string{"elections", "snapshots", "reads"}, scope.name):
				level.CI(t)
			}
			if scope.effort == nightly {
				debug.FreeOSMemory() // two such scopes might not fit into memory together
			} else {
				t.Parallel()
			}
			c, err := newChecker(scope)
			if err != nil {
				t.Fatal(err)
			}
			depth := cmp.Or(maxDepth[scope.name], math.MaxInt)
			began := time.Now()
			reported := began
			r, err := c.explore(func(r result) bool {
				if time.Since(reported) > 10*time.Second {
					reported = time.Now()
					t.Logf("%s: %s ...", scope.name, r)
				}
				return r.depth < depth && (*minutes == 0 || time.Since(began).Minutes() < *minutes)
			})
			if err != nil {
				t.Fatal(err)
			}
			t.Logf("%s: %s, %.1f s", scope.name, r, time.Since(began).Seconds())
			if r.counterexample != nil {
				t.Fatalf("violates %s, %s\n%s",
					r.counterexample.violation.rule, replayInSimulator(t, scope, r.counterexample), r.counterexample)
			}
			if *minutes == 0 && !r.exhausted && r.depth < depth {
				t.Error("the exploration is incomplete")
			}
		})
	}
}

// scopesOfTurn returns every second nightly scope.
func scopesOfTurn(turn int) (scopes []scope) {
	for i, scope := range slices.DeleteFunc(allScopes(), func(s scope) bool { return s.effort != nightly }) {
		if i%2 == turn%2 {
			scopes = append(scopes, scope)
		}
	}
	return scopes
}

func TestTwoTurnsCoverNightlyScopes(t *testing.T) {
	both := slices.Concat(scopesOfTurn(7), scopesOfTurn(8))
	for _, want := range allScopes() {
		covered := slices.ContainsFunc(both, func(s scope) bool { return s.name == want.name })
		if covered != (want.effort == nightly) {
			t.Errorf("%s has a turn: %v", want.name, covered)
		}
	}
}

// replayInSimulator replays a counterexample in the simulator, and returns a description of
// the violation there.
func replayInSimulator(t *testing.T, scope scope, x *counterexample) string {
	text, err := x.scenario(scope)
	if errors.Is(err, errNoScenario) {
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
		t.Fatalf("violates %s, but the simulator finds no violation: %v\n%s\n%s", x.violation.rule, err, text, x)
	}
	return "and in the simulator " + violation.Rule
}
