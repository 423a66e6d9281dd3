package lab

import (
	"compress/flate"
	"encoding/base64"
	"errors"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"balsa/raft/sim"
)

// linkedRun returns the scenario and the actions of a run, given as in a link.
func linkedRun(t *testing.T, run string) (scenario, actions string) {
	t.Helper()
	packed, own := strings.CutPrefix(run, "s=")
	if !own {
		script := readRun(t, filepath.Join("scripts", run))
		for _, s := range script.Steps[1:] {
			actions += s.View.Step.Action + "\n"
		}
		return script.Scenario, actions
	}
	text, err := io.ReadAll(flate.NewReader(base64.NewDecoder(base64.RawURLEncoding, strings.NewReader(packed))))
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.SplitAfterN(string(text), "\n", 4) // the first three describe the cluster
	return strings.Join(lines[:3], ""), lines[3]
}

// found returns in how many steps the lab reports a violation or a mistake, and whether
// it does so at a certain step. It also checks that the pictures show the violations.
func found(t *testing.T, scenario, actions, mutant string, step int) (all int, atStep bool) {
	t.Helper()
	run, err := Replay(scenario, actions, mutant)
	if err != nil {
		t.Fatal(err)
	}
	if mutant != "" && mutant != "entry-skipped" { // the pictures do not show a gap in the applied entries
		checkClaims(t, mutant, run.Steps, 1, plainToSee...)
	}
	for i, s := range run.Steps {
		if goesWrong(s) {
			all++
			atStep = atStep || i == step
		}
	}
	return all, atStep
}

func TestLinksInDocumentationShowMutants(t *testing.T) {
	instrumented(t)
	page, err := os.ReadFile("../../../docs/design/mutants.md")
	if err != nil {
		t.Fatal(err)
	}
	links := regexp.MustCompile(`\[See it\]\([^#]+/#([^/]+)/(\d+)/([^)]+)\)`).FindAllStringSubmatch(string(page), -1)
	if len(links) == 0 || len(links) != strings.Count(string(page), "[See it]") {
		t.Fatalf("found %d links to the lab", len(links))
	}
	for _, l := range links {
		scenario, actions := linkedRun(t, l[1])
		step, _ := strconv.Atoi(l[2])
		if _, shown := found(t, scenario, actions, l[3], step); !shown {
			t.Errorf("%s: the lab shows no violation at step %d of %s", l[3], step, l[1])
		}
		if n, _ := found(t, scenario, actions, "", step); n > 0 {
			t.Errorf("%s: without the mutant, the lab shows %d violations in %s", l[3], n, l[1])
		}
	}
}

// Restoring a whole disk from an old copy violates guarantees even without a bug.
func TestLinkShowsViolationOfRandomRun(t *testing.T) {
	kinds, err := sim.ParseKinds("unsafe-restore")
	if err != nil {
		t.Fatal(err)
	}
	for seed := range uint64(100) {
		random, _, err := sim.Record(sim.Options{Seed: seed, Nodes: 3, Servers: 3, Ticks: 400, Kinds: kinds})
		violation, violated := errors.AsType[*sim.Violation](err)
		if !violated {
			continue
		}
		run, err := sim.ByHand(random, func() bool { return false })
		if errors.Is(err, sim.ErrNotByHand) {
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		scenario, actions := linkedRun(t, run.ForLink())
		if _, shown := found(t, scenario, actions, "", len(run.Actions)); !shown {
			t.Errorf("seed %d violates %s, but the lab does not show it after\n%s", seed, violation.Rule, actions)
		}
		return
	}
	t.Error("no run could be shown by hand")
}
