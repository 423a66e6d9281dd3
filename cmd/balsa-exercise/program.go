package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime/debug"

	"balsa/cmd/internal/course/judge"
	"balsa/cmd/internal/course/program"
	"balsa/cmd/internal/course/protocol"
	"balsa/raft/platform"
	"balsa/raft/sim"
)

// languages are the values of --language. Each writes a skeleton, and returns what to do first.
var languages = map[string]func(folder) (first string, err error){"go": startGo, "python": startPython, "other": startOther}

func startPython(f folder) (first string, err error) {
	// A change to course.py would have no effect.
	for name, mode := range map[string]os.FileMode{"server.py": 0o644, "course.py": 0o444} {
		text, err := platform.ReadText(filepath.Join(f.Root, filepath.FromSlash(program.PythonDir), name))
		if err == nil {
			err = os.WriteFile(f.path(name), text, mode)
		}
		if err != nil {
			return "", err
		}
	}
	return "Read and edit    " + f.Dir + "/server.py", nil
}

func startOther(f folder) (first string, err error) {
	page, err := filepath.Abs(filepath.Join(f.Root, filepath.FromSlash(protocol.Page)))
	if err != nil {
		return "", err
	}
	first = fmt.Sprintf("Read             %s\nWrite a program  in %s\nName its command in %[2]s/%s", page, f.Dir, program.CommandFile)
	return first, os.WriteFile(f.path(program.CommandFile), []byte(`{"command": ["node", "server.js"]}`+"\n"), 0o644)
}

// firstSeeds find most mistakes. A program takes up to two minutes for all seeds, so a student would
// otherwise wait for the earlier stages after each edit.
var firstSeeds = judge.Seeds{First: 1, Last: 5}

// judgeProgramQuickly is like judgeProgram, but returns at once if firstSeeds find a failure.
func judgeProgramQuickly(p *program.Program, r *result) (judge.Report, error) {
	report, err := judgeProgram(p, firstSeeds, func(int) {})
	switch {
	case err != nil:
	case report.Failure == nil:
		fmt.Fprintln(r.text, "The first runs of each stage pass. All runs take up to two minutes.")
		return judgeProgram(p, judge.DefaultSeeds, r.addPassedStages)
	case report.Passed > 0:
		fmt.Fprintf(r.text, "So far with %d random runs per stage. The others follow when these pass.\n", firstSeeds.Last)
	}
	return report, err
}

// judgeProgram runs the stages on a program, and meanwhile tells passed how many have passed.
func judgeProgram(p *program.Program, seeds judge.Seeds, passed func(stages int)) (report judge.Report, err error) {
	ctx := context.Background()
	defer debug.SetGCPercent(debug.SetGCPercent(400)) // the heap is small
	printed := new(tail)
	process, failed := p.Start(ctx, printed, false)
	if failed != nil {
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
	report = judge.Check(seeds, func(stage int) {
		if client.Failed() == nil {
			reached = stage - 1
			passed(reached)
		}
	}, func(replay func()) {
		if client.Failed() == nil {
			_, failed = p.Record(ctx, inRun, replay)
		}
	})
	process.Close()
	switch {
	case client.Failed() != nil:
		report = judge.Report{Passed: reached, Failure: programFailure(client.Failed(), printed)}
	case failed != nil:
		report = judge.Report{Passed: reached, Failure: programFailure(failed, inRun)}
	case report.Failure != nil:
		report.Failure.Output = lastLines(inRun.String())
	}
	return report, nil
}

func programFailure(e *protocol.Error, printed *tail) *judge.Failure {
	return &judge.Failure{Summary: e.Summary + " " + e.Remedy, Detail: e.Detail, Output: lastLines(printed.String())}
}
