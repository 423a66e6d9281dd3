package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"go/scanner"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"balsa/cmd/internal/course/judge"
	"balsa/cmd/internal/course/program"
	"balsa/raft/lab/instrument"
	"balsa/raft/mutants"
	"balsa/raft/platform"
)

func courseFolder(root string, o options) folder {
	return folder{exercise: exercise{Rule: judge.Exercise}, Root: root}.with(o)
}

func listCourse(out io.Writer, f folder, title string) {
	stages, _ := f.stages()
	mark, state := " ", "begin with: "+f.Command("start")
	if p, err := f.progress(); err == nil {
		state = fmt.Sprintf("%d of %d stages passed", p.Stages, len(stages))
		if p.Solved {
			mark = "✓"
		} else if p.Stages >= len(stages) {
			state += ", but not in the last check"
		}
	}
	fmt.Fprintf(out, "%s %-20s %s (%s)\n", mark, f.Rule, title, state)
}

// startCourse writes the skeleton.
func startCourse(out io.Writer, f folder) error {
	if err := f.create(); err != nil {
		return err
	}
	first, err := languages[cmp.Or(f.options.language, "go")](f)
	if err != nil {
		return err
	}
	fmt.Fprint(out, "Write your own Raft\n\nYou write a server of about 200 lines, in five stages:\n\n")
	for i, s := range judge.Stages {
		fmt.Fprintf(out, "  %d. %-12s after chapter %d of the book\n", i+1, s.Name, s.Chapter)
	}
	fmt.Fprintf(out, "\n%s\nCheck it         %s\n", first, f.Command("check"))
	return f.record(progress{})
}

// startGo writes the skeleton in Go. The file go.mod only lets an editor find package raft.
func startGo(f folder) (first string, err error) {
	skeleton, err := platform.ReadText(filepath.Join(f.Root, "cmd", "internal", "course", "yourraft", "server.go"))
	if err != nil {
		return "", err
	}
	module, err := platform.ReadText(filepath.Join(f.Root, "go.mod"))
	if err != nil {
		return "", err
	}
	root, err := filepath.Abs(f.Root)
	if err != nil {
		return "", err
	}
	version := regexp.MustCompile(`(?m)^go .*`).Find(module)
	module = fmt.Appendf(nil, "module yourraft\n\n%s\n\nrequire balsa v0.0.0\n\nreplace balsa => %q\n", version, filepath.ToSlash(root))
	return "Read and edit    " + f.Dir + "/server.go", errors.Join(os.WriteFile(f.path("server.go"), skeleton, 0o644), os.WriteFile(f.path("go.mod"), module, 0o644))
}

// goFiles returns the texts of the folder's Go files, by name.
func (f folder) goFiles() (map[string]string, error) {
	entries, err := os.ReadDir(f.path(""))
	if err != nil {
		return nil, err
	}
	files := map[string]string{}
	for _, entry := range entries {
		if name := entry.Name(); strings.HasSuffix(name, ".go") && name[0] != '.' && name[0] != '_' { // like the go command
			text, err := platform.ReadText(f.path(name))
			if err != nil {
				return nil, err
			}
			files[name] = string(text)
		}
	}
	return files, nil
}

// courseProgress is like progress, but a server alone is enough: an instructor may have only that.
func (f folder) courseProgress() (progress, error) {
	if _, err := os.Stat(f.path("progress.json")); err != nil {
		if _, err := os.Stat(f.path("")); err == nil {
			return progress{}, nil
		}
	}
	return f.progress()
}

func hintCourse(out io.Writer, f folder) error {
	p, err := f.courseProgress()
	if err != nil {
		return err
	}
	stages, _ := f.stages()
	switch {
	case p.Solved:
		fmt.Fprintln(out, "Your server has passed all stages.")
		return nil
	case p.Stages >= len(stages):
		fmt.Fprintf(out, "Your server had passed all stages, but the last check has failed. To see why, run: %s\n", f.Command("check"))
		return nil
	}
	s := stages[p.Stages]
	fmt.Fprintf(out, "%s\n\n", f.stageName(p.Stages))
	return f.nextHint(out, p, s.Hints, fmt.Sprintf("Chapter %d of the book has the reasons: docs/book/%s.md", s.Chapter, chapters[s.Chapter]))
}

// checkCourse runs the stages on the student's server.
func checkCourse(out io.Writer, f folder) error {
	p, err := f.courseProgress()
	if err != nil {
		return err
	}
	// The check can end before the first stage. The stages stay, so that a typo loses no hints.
	if p.Solved {
		p.Solved = false
		if err := f.record(p); err != nil {
			return err
		}
	}
	r := f.newResult(out, f.Dir)
	seeds := cmp.Or(f.options.seeds, &judge.DefaultSeeds)
	r.Seeds = seeds.String()
	report, err := f.judge(*seeds, r)
	if e, ok := errors.AsType[startError](err); ok {
		r.Failure = e.Failure
		return r.finish("")
	}
	if err != nil {
		return err
	}
	if len(r.Checks) > report.Passed {
		fmt.Fprintln(r.text, "The runs of a later stage have found a mistake in an earlier one:")
		r.Checks = r.Checks[:report.Passed]
	}
	if r.addPassedStages(report.Passed); report.Failure != nil {
		r.add(f.stageName(report.Passed), false)
	}
	if r.Failure = report.Failure; r.Failure == nil || f.options.json { // it would distract from a failure
		r.Advice = report.Advice
	}
	if report.Passed != p.Stages {
		p.Hints = 0
	}
	p.Hints = max(p.Hints, report.Hint) // so that the next hint is the one for this failure
	p.Stages, p.Solved = report.Passed, report.Failure == nil
	return errors.Join(r.finish(f.afterStages(*seeds)), f.record(p))
}

// startError means that no stage has begun, because the server does not compile or does not start.
type startError struct{ *judge.Failure }

func (e startError) Error() string { return e.Summary }

// afterStages returns the text for a student who has passed the last stage with these seeds.
func (f folder) afterStages(seeds judge.Seeds) string {
	if runs, all := seeds.Count(), judge.DefaultSeeds.Count(); runs < all {
		return fmt.Sprintf("Passed, but this was a short check: %d of %d random runs per stage. For the full check, run:\n  %s\n", runs, all, f.Command("check"))
	}
	if f.Rule == judge.StoreExercise {
		return "Solved!\n\nYour store passes both stages. Compare it with balsa's: kv/session.go and raft/snapshot.go.\n\nNext, repair membership changes:\n  " +
			f.command("exercise", "start", "member.joint") + "\n"
	}
	text := "Solved!\n\nYour Raft passes all five stages. Now run it as a real store, in three processes:\n  " + f.Command("run") +
		"\n\nThen finish the course with a test under real faults:\n  " + f.Command("torture") + "\n"
	if p, _ := program.Find(f.Root, f.path("")); p != nil { // your-store is only for Go
		return text
	}
	return text + "\nTo go further, add clients and snapshots to your server:\n  " + f.command("exercise", "start", judge.StoreExercise) + "\n"
}

func (f folder) stageName(i int) string {
	stages, first := f.stages()
	return fmt.Sprintf("Stage %d: %s", first+i, stages[i].Name)
}

// addPassedStages adds those of the first n stages that the result does not have yet.
func (r *result) addPassedStages(n int) {
	for i := len(r.Checks); i < n; i++ {
		r.add(r.folder.stageName(i), true)
	}
}

// judge runs the stages on the server in the folder, and meanwhile adds those that pass to r.
func (f folder) judge(seeds judge.Seeds, r *result) (report judge.Report, err error) {
	switch p, err := program.Find(f.Root, f.path("")); {
	case err != nil:
		return report, err
	case p != nil && f.Rule != judge.Exercise:
		return report, fmt.Errorf("%s needs a server in Go, but %s contains a program in another language", f.Rule, f.Dir)
	case p != nil && f.options.seeds == nil && !f.options.json: // grades must not depend on the language
		return judgeProgramQuickly(p, r)
	case p != nil:
		return judgeProgram(p, seeds, r.addPassedStages)
	}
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
	return f.runJudge(built, seeds, filepath.Join(dir, "report.json"), r.addPassedStages)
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
	built, err := runner.BuildWith(overlay, "exercise", "cmd/balsa-exercise/judge")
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
	command := exec.CommandContext(ctx, built, f.Rule, seeds.String(), file)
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
