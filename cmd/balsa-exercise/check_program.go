package main

import (
	"context"
	"fmt"
	"io"
	"runtime/debug"
	"strings"

	"balsa/cmd/internal/course/judge"
	"balsa/cmd/internal/course/program"
	"balsa/cmd/internal/course/protocol"
	"balsa/raft/sim"
)

// firstSeeds find most mistakes. A program takes up to two minutes for all seeds, so a student would
// otherwise wait for the earlier stages after each edit.
var firstSeeds = judge.Seeds{First: 1, Last: 5}

// judgeProgramQuickly is like judgeProgram, but returns at once if firstSeeds find a failure.
func (f folder) judgeProgramQuickly(p *program.Program, r *result) (judge.Report, error) {
	report, err := f.judgeProgram(p, firstSeeds, func(int) {})
	switch {
	case err != nil:
	case report.Failure == nil:
		fmt.Fprintln(r.text, "The first runs of each stage pass. All runs take up to two minutes.")
		return f.judgeProgram(p, judge.DefaultSeeds, r.addPassedStages)
	case report.Passed > 0:
		fmt.Fprintf(r.text, "So far with %d random runs per stage. The others follow when these pass.\n", firstSeeds.Last)
	}
	return report, err
}

// judgeProgram runs the stages on a program, and meanwhile tells passed how many have passed.
func (f folder) judgeProgram(p *program.Program, seeds judge.Seeds, passed func(stages int)) (report judge.Report, err error) {
	ctx := context.Background()
	defer debug.SetGCPercent(debug.SetGCPercent(400)) // the heap is small
	printed := new(tail)
	process, failed := p.Start(ctx, printed, false)
	if failed == program.ErrSlowStart {
		return report, failed
	} else if failed != nil {
		return report, startError{programFailure(failed, printed)}
	}
	client, inRun, reached := protocol.NewClient(process.Exchange), new(tail), 0
	client.CompareAnswers()
	sim.CourseServer = client.New
	defer func(before func(func())) { judge.WithProbes = before }(judge.WithProbes)
	judge.WithProbes = func(search func()) {
		if client.Failed() == nil {
			_, _ = p.Record(ctx, io.Discard, search) // with an inverted condition, it may fail in any way
		}
	}
	var recording protocol.Recording
	report = judge.Check(f.Rule, seeds, func(stage int) {
		if client.Failed() == nil {
			reached = stage - 1
			passed(reached)
		}
	}, func(replay func()) {
		if client.Failed() == nil {
			recording, failed = p.Record(ctx, inRun, replay)
		}
	})
	process.Close()
	switch {
	case client.Failed() != nil:
		report = judge.Report{Passed: reached, Failure: programFailure(client.Failed(), printed)}
	case failed == program.ErrSlowStart:
		return report, failed
	case failed != nil:
		report = judge.Report{Passed: reached, Failure: programFailure(failed, inRun)}
	case report.Failure != nil:
		report.Failure.Output = lastLines(inRun.String())
		if len(recording.Notes) > 0 {
			report.Failure.Detail += fmt.Sprintf(" %.1000s", strings.Join(recording.Notes, " "))
		}
	}
	return report, nil
}

// gradeProgram runs the fixed cases after the stages that have passed. Once the program has ended,
// it fails the others.
func (f folder) gradeProgram(p *program.Program, passed int) ([]judge.Case, error) {
	cases := judge.Cases(f.Rule, passed)
	process, failed := p.Start(context.Background(), io.Discard, false)
	if failed == program.ErrSlowStart {
		return nil, failed
	} else if failed != nil {
		return cases, nil
	}
	defer process.Close()
	sim.CourseServer = protocol.NewClient(process.Exchange).New
	for i := range cases {
		cases[i].Grade()
	}
	return cases, nil
}

// tryFourInProgram returns the advice of [judge.TryFour].
func (f folder) tryFourInProgram(p *program.Program) []string {
	process, failed := p.Start(context.Background(), io.Discard, false)
	if failed != nil {
		return nil
	}
	defer process.Close()
	sim.CourseServer = protocol.NewClient(process.Exchange).New
	return judge.TryFour(f.Rule)
}

func programFailure(e *protocol.Error, printed *tail) *judge.Failure {
	return &judge.Failure{Summary: e.Summary + " " + e.Remedy, Detail: e.Detail, Output: lastLines(printed.String())}
}
