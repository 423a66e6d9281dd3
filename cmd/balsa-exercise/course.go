package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"

	"balsa/cmd/internal/course/judge"
	"balsa/cmd/internal/course/program"
)

func courseFolder(root string, o options) folder {
	return folder{Rule: judge.Exercise, Root: root}.with(o)
}

func listCourse(out io.Writer, f folder, title string) {
	stages, _ := judge.StagesOf(f.Rule)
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
	if f.Rule == judge.StoreExercise {
		return startStore(out, f)
	}
	if err := f.create(); err != nil {
		return err
	}
	first, err := languages[cmp.Or(f.options.language, "go")](f)
	if err = cmp.Or(err, f.writeIgnored()); err != nil {
		return err
	}
	fmt.Fprint(out, "Write your own Raft\n\nYou write a server of about 200 lines, in five stages:\n\n")
	for i, s := range judge.Stages {
		fmt.Fprintf(out, "  %d. %-12s after chapter %d of the book\n", i+1, s.Name, s.Chapter)
	}
	fmt.Fprintf(out, "\n%s\nCheck it         %s\n", first, f.Command("check"))
	return f.record(progress{})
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
	stages, _ := judge.StagesOf(f.Rule)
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
	if err := f.repairModule(); err != nil {
		return err
	}
	r := f.newResult(out, f.Dir)
	r.Cases = judge.Cases(f.Rule, 0)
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
	return errors.Join(r.finish(f.afterStages(*seeds)), f.record(p), f.recordRun(report.Script))
}

// startError means that no stage has begun, because the server does not compile or does not start.
type startError struct{ *judge.Failure }

func (e startError) Error() string { return e.Summary }

// afterStages returns the text for a student who has passed the last stage with these seeds.
func (f folder) afterStages(seeds judge.Seeds) string {
	if runs, all := seeds.Count(), judge.DefaultSeeds.Count(); runs < all {
		return fmt.Sprintf("Passed, but this was a short check: %d of %d random runs per stage. For the full check, run:\n  %s\n", runs, all, f.Command("check"))
	}
	runs := "Now run it as three processes:\n  " + f.Command("run") + "\n\nThen test it under real faults:\n  " + f.Command("torture") + "\n"
	if f.Rule == judge.StoreExercise {
		return "Solved!\n\nYour store passes both stages. " + runs
	}
	return "Solved!\n\nYour Raft passes all five stages. " + runs +
		"\nAfter that, add clients and snapshots to your server:\n  " + f.command("exercise", "start", judge.StoreExercise) + "\n"
}

func (f folder) stageName(i int) string {
	stages, first := judge.StagesOf(f.Rule)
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
	p, err := program.Find(f.Root, f.path(""))
	switch {
	case err != nil:
		return report, err
	case p == nil:
		return f.judgeGo(seeds, r)
	case f.options.seeds == nil && !f.options.json: // grades must not depend on the language
		report, err = f.judgeProgramQuickly(p, r)
	default:
		if report, err = f.judgeProgram(p, seeds, r.addPassedStages); err == nil && f.options.json {
			r.Cases, err = f.gradeProgram(p, report.Passed)
		}
	}
	if err == nil && report.Failure == nil {
		report.Advice = append(report.Advice, f.tryFourInProgram(p)...)
	}
	return report, err
}
