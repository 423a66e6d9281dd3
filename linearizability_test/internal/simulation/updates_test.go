package simulation

import (
	"testing"

	"balsa/kv/history"
	"balsa/linearizability_test/internal/routes"
)

// balsa has no read-modify-write route. A put stands in for one: it is a correct write, but an append that loses updates.
func TestRunChecksUpdates(t *testing.T) {
	defer func(updates []routes.Update) { routes.Updates = updates }(routes.Updates)
	for step, want := range map[routes.Step]history.Result{routes.Write: history.Linearizable, routes.Append: history.NotLinearizable} {
		routes.Updates = []routes.Update{{Name: "PUT /api/kv/{key}", Body: "{value}", Steps: []routes.Step{step}, TakesSessions: true}}
		o := simulate(t, 1, smallPlan, Bugs{}, func(w *world) { w.burst(200) })
		if o.Verdict.Result != want {
			t.Errorf("%v: %v, want %v", step, o.Verdict, want)
		}
	}
}
