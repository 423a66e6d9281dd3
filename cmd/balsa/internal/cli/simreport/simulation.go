// Package simreport implements balsa sim: it runs the simulator, shrinks and records a run that
// violates a guarantee, and reports the result.
//
// Files: simulation.go (one run), hunt.go (many seeds), report.go (text and JSON), trace.go
// (colours).
package simreport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"time"

	"balsa/cmd/internal/shell"
	"balsa/raft/sim"
)

// Simulation describes what to simulate and to report. Its Run methods return an error unless
// the result is clean. Call only one of them, once.
type Simulation struct {
	// Options determine the run or, in a hunt, the first one.
	Options sim.Options
	// Trace prints every event, in colour if Color is set.
	Trace, Color bool
	// Record is the file for the run as a scenario, if any. "-" means Out.
	Record string
	// Shrink reduces a run that violates a guarantee to the actions that cause it.
	Shrink bool
	// JSON selects the format of the report.
	JSON bool
	// Out receives the results, and Errs the remarks for a user who waits.
	Out, Errs io.Writer
	// Progress shows the progress of a hunt until ctx ends. It may be nil.
	Progress func(ctx context.Context, line func() string)
}

// Limits for shrinking a run, and for finding one for the lab.
const (
	shrinkReplays = 20_000
	shrinkTime    = 5 * time.Minute
	labTime       = 10 * time.Second
)

// errViolation means that a run violated one of the rules that protect Raft's guarantees.
var errViolation = errors.New("a rule of Raft is violated")

// RunSeed simulates one seed.
func (s *Simulation) RunSeed(ctx context.Context) error {
	s.Options.Trace = s.traceWriter()
	scenario, result, err := sim.Record(s.Options)
	return s.finish(ctx, simReport{Seed: &s.Options.Seed, Replay: s.Options.Repeat()}, result, scenario, err)
}

// RunScenario replays a scenario, which was read from the given file.
func (s *Simulation) RunScenario(ctx context.Context, file string, scenario sim.Scenario) error {
	result, err := sim.Replay(scenario, s.traceWriter())
	report := simReport{Scenario: file, Replay: shell.Command("balsa", "sim", "--trace", "--scenario", file)}
	if scenario.Ending != nil {
		report.Expected = scenario.Ending.String()
	}
	return s.finish(ctx, report, result, scenario, err)
}

// finish shrinks, records and reports a run.
func (s *Simulation) finish(ctx context.Context, report simReport, result sim.Result, scenario sim.Scenario, err error) error {
	violation, violated := errors.AsType[*sim.Violation](err)
	if err != nil && !violated {
		return err
	}
	report.fill(result, violation)
	if report.Expected != "" && report.Expected != report.Ending {
		report.Outcome = outcomeDifferent
	}
	scenario.Ending = sim.EndingOf(result, err)
	if violated && s.Shrink {
		short, err := sim.Shrink(scenario, shrinkReplays, stopped(ctx, shrinkTime))
		if err != nil {
			return err
		}
		report.Actions, report.ShrunkFrom = len(short.Actions), len(scenario.Actions)
		scenario = short
		if s.Record == "" && !s.JSON {
			s.Record = "-"
		}
	}
	if s.Record != "" {
		if err := s.writeScenario(scenario); err != nil {
			return err
		}
		report.Recorded = s.Record
	}
	if violated && !scenario.ByHand {
		if report.Lab, err = s.labLink(ctx, scenario); err != nil {
			return err
		}
	}
	return s.print(report)
}

// labLink returns a link to a short run in the lab that violates the same rule, or "" if
// it finds none in time.
func (s *Simulation) labLink(ctx context.Context, scenario sim.Scenario) (string, error) {
	progress := io.Discard
	if !s.JSON {
		progress = s.Errs
	}
	fmt.Fprint(progress, "searching for a short run that shows this in the lab: ")
	run, err := sim.ByHand(scenario, stopped(ctx, labTime))
	if err != nil {
		fmt.Fprintln(progress, "found none")
		if errors.Is(err, sim.ErrNotByHand) {
			err = nil
		}
		return "", err
	}
	fmt.Fprintf(progress, "found one of %d steps\n", len(run.Actions))
	return sim.LabLink(run.ForLink(), strconv.Itoa(len(run.Actions))), nil
}

// stopped returns a function that reports whether to stop a search: after an interrupt, or
// when the time is over.
func stopped(ctx context.Context, limit time.Duration) func() bool {
	began := time.Now()
	return func() bool { return ctx.Err() != nil || time.Since(began) > limit }
}

// writeScenario writes the scenario to the --record file.
func (s *Simulation) writeScenario(scenario sim.Scenario) error {
	if s.Record == "-" {
		_, err := io.WriteString(s.Out, scenario.String())
		return err
	}
	if err := os.WriteFile(s.Record, []byte(scenario.String()), 0o644); err != nil {
		return fmt.Errorf("--record: %w", err)
	}
	return nil
}
