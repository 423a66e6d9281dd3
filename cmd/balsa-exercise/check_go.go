package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"go/scanner"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"balsa/cmd/internal/course/judge"
	"balsa/cmd/internal/lab/instrument"
	"balsa/raft/mutants"
)

// judgeGo is [folder.judge] for a server in Go.
func (f folder) judgeGo(seeds judge.Seeds, r *result) (report judge.Report, err error) {
	dir, err := makeBuildDir()
	if err != nil {
		return report, err
	}
	defer os.RemoveAll(dir)
	built, err := f.buildJudge(dir)
	if problems, ok := errors.AsType[scanner.ErrorList](err); ok {
		return report, startError{&judge.Failure{Summary: "Your server does not compile.", Output: f.listProblems(problems)}}
	}
	if err != nil {
		return report, err
	}
	if report, err = f.runJudge(built, seeds, filepath.Join(dir, "report.json"), r.addPassedStages); err == nil && f.options.json {
		r.Cases, err = f.gradeGo(built, report.Passed, filepath.Join(dir, "cases.json"))
	}
	if err == nil && report.Failure == nil {
		report.Advice = append(report.Advice, f.tryFourInGo(built, filepath.Join(dir, "four.json"))...)
	}
	return report, err
}

// tryFourInGo returns the advice of [judge.TryFour].
func (f folder) tryFourInGo(built, file string) []string {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second) // it needs milliseconds
	defer cancel()
	_ = exec.CommandContext(ctx, built, "four", f.Rule, "-", file).Run() // if it fails, there is no report
	report, err := readReport(file)
	if err != nil {
		return []string{judge.StopsWithFour}
	}
	return report.Advice
}

// gradeGo runs the fixed cases after the stages that have passed.
func (f folder) gradeGo(built string, passed int, file string) (cases []judge.Case, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), mutants.CheckTimeout)
	defer cancel()
	_ = exec.CommandContext(ctx, built, "grade", f.Rule, strconv.Itoa(passed), file).Run() // a server that ends it fails the other cases
	text, err := os.ReadFile(file)
	if err = cmp.Or(ctx.Err(), err, json.Unmarshal(text, &cases)); err != nil {
		return nil, fmt.Errorf("the fixed cases have ended without a result: %w", err)
	}
	return cases, nil
}

// buildJudge builds the program that runs the stages, with the student's server in it.
func (f folder) buildJudge(dir string) (path string, err error) {
	root, err := filepath.Abs(f.Root)
	if err != nil {
		return "", err
	}
	server, err := filepath.Abs(f.path(""))
	if err != nil {
		return "", err
	}
	overlay, _, err := instrument.Build{Server: server}.Generate(root, dir)
	if err != nil {
		return "", err
	}
	runner := &mutants.Runner{Root: root, Dir: dir, Timeout: mutants.CheckTimeout}
	built, err := runner.BuildWith(overlay, "exercise", "cmd/balsa-exercise/internal/judge")
	if err != nil {
		return "", err
	}
	return built.Path(), nil
}

// listProblems lists the first errors in the student's files.
func (f folder) listProblems(problems scanner.ErrorList) string {
	const most = 10
	var b strings.Builder
	for _, e := range problems[:min(most, len(problems))] {
		if e.Pos.Line > 0 {
			fmt.Fprintf(&b, "%s/%s:%d:%d: ", f.Dir, filepath.Base(e.Pos.Filename), e.Pos.Line, e.Pos.Column)
		}
		fmt.Fprintln(&b, e.Msg)
	}
	if len(problems) > most {
		fmt.Fprintf(&b, "and %d more\n", len(problems)-most)
	}
	return b.String()
}

// runJudge runs the stages, and meanwhile tells passed how many have passed. Its time limit gives
// no verdict: the judge ends endless loops itself.
func (f folder) runJudge(built string, seeds judge.Seeds, file string, passed func(stages int)) (report judge.Report, err error) {
	limit := mutants.CheckTimeout * time.Duration(1+(seeds.Last-seeds.First)/500)
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	command := exec.CommandContext(ctx, built, "check", f.Rule, seeds.String(), file)
	output := new(tail)
	command.Stdout, command.Stderr = output, output
	result := make(chan error)
	go func() { result <- command.Run() }()
	var ended error
	for running := true; running; {
		select {
		case ended = <-result:
			running = false
		case <-time.After(200 * time.Millisecond):
			if soFar, err := readReport(file); err == nil { // it may be half written
				passed(soFar.Passed)
			}
		}
	}
	if ctx.Err() != nil {
		return report, fmt.Errorf("the check has not finished within %s, so there is no result", limit)
	}
	report, err = readReport(file)
	switch fatal := fatalError.FindString(output.String()); {
	case ended != nil && fatal != "":
		report.Failure = explainFatal(fatal, output.String())
	case ended != nil || err != nil:
		return report, fmt.Errorf("the check has ended without a result: %w\n%s", cmp.Or(ended, err), lastLines(output.String()))
	case report.Failure != nil && report.Failure.Run != "":
		parts := strings.Split(output.String(), judge.OutputBegins) // a flood can have pushed the mark out
		report.Failure.Output = lastLines(parts[len(parts)-1])
	}
	return report, nil
}

func readReport(file string) (report judge.Report, err error) {
	text, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(text, &report)
	}
	return report, err
}

var (
	// fatalError is how the Go runtime ends a program.
	fatalError = regexp.MustCompile(`(?m)^(fatal error|panic): .*`)
	// studentLine is a line of the student's package in a stack trace.
	studentLine = regexp.MustCompile(`(?m)^balsa/cmd/internal/course/yourraft\..*\n.*?([^/\\]+\.go:\d+)`)
)

// explainFatal describes an error from which the judge cannot recover, so that there is no run.
func explainFatal(message, output string) *judge.Failure {
	f := &judge.Failure{Summary: "Your server has ended the program.", Detail: message}
	if strings.Contains(message, "deadlock") {
		f.Summary, f.Rule = "Your server waits for ever.", "The methods are called one at a time and must not wait. You need no locks."
	}
	if line := studentLine.FindStringSubmatch(output); line != nil {
		f.Detail += " (" + line[1] + ")"
	}
	return f
}

// lastLines returns the end of a program's output, with long lines cut off.
func lastLines(text string) string {
	const most, longest = 60, 500
	var b strings.Builder
	lines := slices.Collect(strings.Lines(text))
	for _, line := range lines[max(0, len(lines)-most):] {
		fmt.Fprintf(&b, "%.*s\n", longest, strings.TrimRight(line, "\r\n"))
	}
	return b.String()
}

// tail keeps the end of a program's output.
type tail struct{ kept bytes.Buffer }

func (t *tail) Write(p []byte) (int, error) {
	const most = 1 << 20
	t.kept.Next(max(0, t.kept.Len()-most))
	return t.kept.Write(p)
}

func (t *tail) String() string { return t.kept.String() }
