package main

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"balsa/raft"
	"balsa/raft/platform"
	"balsa/raft/sim"
)

const liveness = "Liveness"

// show prints a run by hand that shows the violation in a scenario file or, without one, in a
// random run. "balsa exercise" turns it into a link.
func show(o sim.Options, file string, recovery bool) error {
	s, err := read(file)
	if file == "" {
		s, err = byHand(o)
	}
	if err == nil && recovery && sim.EndingOf(sim.Replay(s, nil)).Rule == liveness && !endsWithViolation(s) {
		s, err = withRecovery(s)
	}
	if err == nil {
		s, err = oneByOne(s)
	}
	if err == nil {
		fmt.Print(s)
	}
	return err
}

func endsWithViolation(s sim.Scenario) bool {
	_, err := sim.Open(s)
	return err != nil
}

// byHand returns a run by hand that violates the same rule as a random run.
func byHand(o sim.Options) (sim.Scenario, error) {
	_, err := sim.Run(o)
	violation, ok := errors.AsType[*sim.Violation](err)
	if !ok {
		return sim.Scenario{}, errors.Join(fmt.Errorf("seed %d violates no rule", o.Seed), err)
	}
	if violation.Rule == liveness {
		return stalling()
	}
	// The search counts runs and not time, so that its result is the same on every machine.
	after := func(runs int) func() bool { return func() bool { runs--; return runs < 0 } }
	s, _, _ := sim.Record(sim.Simplify(o, violation, after(100)))
	return sim.ByHand(s, after(5000))
}

// stalling returns the shortest run of the mutants after which the cluster does not recover. The
// recovery of a random run is too long to watch.
func stalling() (shortest sim.Scenario, err error) {
	files, _ := filepath.Glob("raft/mutants/runs/*") // the pattern is valid
	err = errors.New("no known run shows that the cluster does not recover")
	for _, file := range slices.DeleteFunc(files, platform.IsStray) {
		s, invalid := read(file)
		if invalid == nil && s.ByHand && (err != nil || len(s.Actions) < len(shortest.Actions)) && sim.EndingOf(sim.Replay(s, nil)).Rule == liveness {
			shortest, err = s, nil
		}
	}
	return shortest, err
}

// withRecovery continues a run without faults, so that a reader sees what the cluster fails to do:
// elect a leader, commit a write, answer a read, or keep its followers from starting an election.
func withRecovery(s sim.Scenario) (sim.Scenario, error) {
	hand, err := sim.Explore(s)
	if err != nil {
		return s, err
	}
	var lines []string
	do := func(format string, args ...any) {
		line := fmt.Sprintf(format, args...)
		if _, err := hand.Do(line); err == nil {
			lines = append(lines, line)
		}
	}
	deliver := func() {
		if len(hand.Messages()) > 0 {
			do("stabilize")
		}
	}
	leader := func() (newest raft.Status) {
		for _, v := range hand.Servers() {
			if v.Up && v.Core.Role == raft.Leader && v.Core.CurrentTerm > newest.CurrentTerm {
				newest = v.Core
			}
		}
		return newest
	}
	if len(hand.CutLinks()) > 0 {
		do("heal")
	}
	for _, v := range hand.Servers() {
		if !v.Up {
			do("start %s", v.ID)
		}
	}
	for _, v := range hand.Servers() {
		if deliver(); leader().ID == raft.None {
			do("timeout %s", v.ID)
		}
	}
	if deliver(); leader().ID != raft.None {
		id := leader().ID
		do("read %s", id)
		deliver()
		do("put %s text=x=9", id)
		for range 2 {
			deliver()
			for _, v := range hand.Servers() {
				do("tick %s times=%d", v.ID, s.Core.ElectionTicks-1)
			}
		}
		deliver()
	}
	return withLines(s, lines)
}

func withLines(s sim.Scenario, lines []string) (sim.Scenario, error) {
	s.Ticks, s.Ending = 0, nil
	return sim.ParseScenario([]byte(s.String() + strings.Join(lines, "\n")))
}

// oneByOne gives each delivery a step of its own, unless an action has many. The lab shows the
// deciding line only if the messages of a step arrive at one server.
func oneByOne(s sim.Scenario) (sim.Scenario, error) {
	const many = 8
	if slices.ContainsFunc(s.Actions, func(a sim.Action) bool { return a.Verb == sim.Next }) {
		return s, nil // it may set a duration, and each step takes a tick
	}
	actions := s.Actions
	s.Actions = nil
	together, err := sim.Explore(s)
	if err != nil {
		return s, err
	}
	single, _ := sim.Explore(s) // the same scenario
	var lines []string
	for _, a := range actions {
		together.Do(a.Line()) // the action is valid, and the run continues after violations
		var ended []int
		for _, f := range together.Flights() {
			if f.Ended == together.Actions() {
				ended = append(ended, f.ID)
			}
		}
		if a.Verb != sim.DeliverAll && a.Verb != sim.Stabilize || len(ended) > many {
			single.Do(a.Line())
			lines = append(lines, a.Line())
			continue
		}
		for _, id := range ended {
			if line := single.Delivery(id); line != "" {
				single.Do(line)
				lines = append(lines, line)
			}
		}
	}
	return withLines(s, lines)
}
