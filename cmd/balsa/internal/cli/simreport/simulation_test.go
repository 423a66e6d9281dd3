package simreport

import (
	"bytes"
	"encoding/json"
	"io"
	"strings"
	"testing"
	"time"

	"balsa/raft/sim"
)

var shortRun = sim.Options{Seed: 17, Nodes: 3, Ticks: 50}

func decode(t *testing.T, out *bytes.Buffer) (r simReport) {
	t.Helper()
	if err := json.Unmarshal(out.Bytes(), &r); err != nil {
		t.Fatalf("%v in the report:\n%s", err, out)
	}
	return r
}

func TestRecordedRunMustEndAsRecorded(t *testing.T) {
	var out bytes.Buffer
	recording := Simulation{Options: shortRun, Record: "-", Out: &out, Errs: io.Discard}
	if err := recording.RunSeed(t.Context()); err != nil {
		t.Fatal(err)
	}
	scenario, err := sim.ParseScenario(out.Bytes())
	if err != nil {
		t.Fatal(err)
	}
	replay := func() (outcome, error) {
		out.Reset()
		s := Simulation{JSON: true, Out: &out, Errs: io.Discard}
		err := s.RunScenario(t.Context(), "run.txt", scenario)
		return decode(t, &out).Outcome, err
	}
	if got, err := replay(); got != outcomeClean || err != nil {
		t.Errorf("the recorded run is %s (%v), want %s", got, err, outcomeClean)
	}
	scenario.Actions = scenario.Actions[:len(scenario.Actions)/2]
	if got, err := replay(); got != outcomeDifferent || err == nil || !strings.Contains(err.Error(), "must end with") {
		t.Errorf("half of the run is %s (%v), want %s and an error", got, err, outcomeDifferent)
	}
}

func TestHuntRunsOneSeedPerJobAtLeast(t *testing.T) {
	var out bytes.Buffer
	s := Simulation{Options: shortRun, JSON: true, Out: &out, Errs: io.Discard}
	if err := s.RunHunt(t.Context(), time.Nanosecond, 2); err != nil {
		t.Fatal(err)
	}
	if r := decode(t, &out); r.Outcome != outcomeClean || r.Hunt == nil || r.Hunt.FirstSeed != shortRun.Seed || r.Hunt.Seeds < 2 {
		t.Errorf("want a clean hunt of at least two seeds from %d:\n%s", shortRun.Seed, &out)
	}
}
