//go:build js && wasm

package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	_ "balsa/cmd/internal/course/yourraft" // with a student's files, it sets sim.CourseServer
	"balsa/cmd/internal/lab"
	"balsa/raft/sim/probe"
	"balsa/raft/view"
)

// exercise is the exercise whose code this program contains, if any. The linker sets it.
var exercise string

// replay is like [lab.Replay], but runs a link from "balsa exercise check" only with the code
// of that exercise. The comments of such a link are a title, an introduction, the outcome,
// the exercise, and perhaps the step and the line of the mistake.
func replay(scenario, actions, mutant string) (lab.Run, error) {
	var wanted, intro, outcome, line string
	var faulty int
	if lines := strings.SplitN(scenario, "\n", 5); len(lines) == 5 && strings.HasPrefix(lines[3], "# exercise ") {
		intro, outcome, wanted = strings.Trim(lines[1], "# "), strings.Trim(lines[2], "# "), strings.TrimPrefix(lines[3], "# exercise ")
		mistake, _, _ := strings.Cut(lines[4], "\n")
		if rest, found := strings.CutPrefix(mistake, "# mistake "); found {
			step, place, _ := strings.Cut(rest, " ")
			faulty, _ = strconv.Atoi(step) // 0 is no step
			line = place
		}
	}
	switch {
	case wanted == exercise:
	case wanted != "":
		return lab.Run{}, fmt.Errorf(`this run needs your code: stop the lab, start "balsa lab --exercise %s", and open the link again`, wanted)
	default:
		return lab.Run{}, fmt.Errorf(`this lab runs your code of %s: to change other runs, start "balsa lab" without --exercise`, exercise)
	}
	run, err := replayWithCode(scenario, actions, mutant)
	for _, step := range run.Steps {
		if step.Decision != nil && exercise != "" {
			step.Decision.Rule = "" // there is no mutant to switch on
		}
	}
	if outcome == "" || err != nil { // the page removes it when the reader takes another way
		return run, err
	}
	run.Steps[len(run.Steps)-1].Text = intro
	hideUnused(run.Steps)
	if all := strings.Split(actions, "\n"); 0 < faulty && faulty < len(run.Steps) && faulty <= len(all) {
		run.Steps[faulty].Text, run.Steps[faulty].Decision = intro, nil
		// The probes have recorded only the last step.
		if _, err := replayWithCode(scenario, strings.Join(all[:faulty], "\n"), mutant); err == nil && line != "" {
			run.Steps[faulty].Decision = probe.Decide(line)
		}
	}
	return run, nil
}

// hideUnused hides the messages that never arrive, except those of the last step.
func hideUnused(steps []lab.Step) {
	arrives := map[int]bool{}
	for _, step := range steps {
		for _, m := range step.View.Messages {
			arrives[m.ID] = m.Arrived != 0 || m.From == m.To || m.Sent == int64(len(steps)-1)
		}
	}
	for i := range steps {
		v := &steps[i].View
		v.Messages = slices.DeleteFunc(v.Messages, func(m view.Message) bool { return !arrives[m.ID] })
	}
}
