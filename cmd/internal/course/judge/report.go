package judge

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"balsa/cmd/internal/course/effects"
	"balsa/cmd/internal/lab"
	"balsa/raft"
	"balsa/raft/sim"
)

// Report is the result of [Check].
type Report struct {
	// Passed is the number of stages that the server has passed.
	Passed int
	// Advice is about things that are correct, but not good.
	Advice  []string
	Failure *Failure
	// Hint is the index of the first hint of the failed stage that helps with the failure.
	Hint int
	// Script is the failed run, for [Replay]. It is empty if the failure has no steps.
	Script string
}

// Failure explains why a check has failed. docs/reference/formats.md describes its JSON form.
type Failure struct {
	// Summary is the verdict, and Detail a sentence about what has happened. Guarantee is set only if the run
	// shows its harm.
	Summary   string `json:"summary"`
	Guarantee string `json:"guarantee,omitempty"`
	Detail    string `json:"detail,omitempty"`
	// Rule is what the server should have done, and Chapter explains it.
	Rule    string `json:"rule,omitempty"`
	Chapter int    `json:"chapter,omitempty"`
	// Run says where the steps come from.
	Run   string `json:"run,omitempty"`
	Steps []Step `json:"steps,omitempty"`
	// Cause is the step that has made the mistake, counted from 1, unless it is the last one.
	Cause int `json:"cause,omitempty"`
	// Line is the line of that step that has made it, if the judge is sure, and Code is its text.
	Line string `json:"line,omitempty"`
	Code string `json:"code,omitempty"`
	// Servers are the states at the end.
	Servers []string `json:"servers,omitempty"`
	Link    string   `json:"link,omitempty"`
	// Output is what the student's code, the compiler or a test has printed.
	Output string `json:"output,omitempty"`
}

// Step is a step of a failed run.
type Step struct {
	Event  string `json:"event"`
	Result string `json:"result"`
	// Line is the line of the student's code that has decided the step, such as server.go:57.
	Line string `json:"line,omitempty"`
}

// explain describes a run that makes a stage fail.
func explain(c *cluster, stage int, source string, replay func(func())) *Failure {
	r := c.failure.rule
	f := &Failure{
		Summary: "Your server makes a mistake in this run.",
		Detail:  c.withNulls(c.forStudent(c.failure.detail) + "."), Rule: r.text, Chapter: cmp.Or(r.chapter, stageOf(stage).Chapter), Run: source,
	}
	if stage != c.stage {
		f.Run += fmt.Sprint(", from stage ", c.stage)
	}
	if g := c.failure.guarantee(); g != nil {
		f.Summary = g.Verdict("Your server")
		f.Guarantee = g.Name
	}
	switch {
	case c.store != nil && c.explainStore(f):
		return f
	case r == repeatable:
		return &Failure{Summary: "The runs of your server cannot be repeated.", Detail: f.Detail, Rule: f.Rule}
	case r == stops && c.stage == replicationStage && c.ignoresFirstCommand():
		return &Failure{Summary: "Stage 1 is done. Next, write Propose: append the command to Log, unchanged, in an entry of the current term.", Chapter: f.Chapter}
	case r == stops:
		f.Summary, f.Chapter = "Your server cannot continue.", 0 // no chapter helps with an exception
	case r == campaigns && len(c.lines) == 1 && len(c.flights) == 0 && c.states[n1].CurrentTerm == 1 && c.states[n1].Role == raft.Follower:
		f.Summary = "Begin with ElectionTimeout: make the server a candidate in the next term, with its own vote, and send RequestVote to all Peers."
		return &Failure{Summary: f.Summary, Chapter: f.Chapter}
	}
	if own := stageOf(stage).Chapter; f.Chapter > own {
		f.Summary += " The mistake may be in code that you wrote for a later stage."
	}
	f.Servers = c.describeServers()
	var m mistake
	WithProbes(func() { m = c.locate() })
	replay(func() { f.addRun(c, stage, m) })
	return f
}

// ignoresFirstCommand reports whether the last step was Propose, and the log has no command yet.
func (c *cluster) ignoresFirstCommand() bool {
	return c.failure.misuse.IgnoredCommand && len(c.states[c.moves[len(c.moves)-1].node].Log) <= 2
}

var onDisk = regexp.MustCompile(`has (entr.*) on disk`)

// forStudent rewords a sentence about balsa's own servers, which stop themselves and have disks.
func (c *cluster) forStudent(text string) string {
	if c.stage < crashStage {
		text = onDisk.ReplaceAllString(text, "appends $1")
	}
	return strings.Replace(text, " stops itself: ", " is stopped: ", 1)
}

// addRun repeats a run in the lab, for its sentences and lines.
func (f *Failure) addRun(c *cluster, stage int, m mistake) {
	run, err := lab.Replay(c.scenario(), strings.Join(c.lines, "\n"), "")
	for i, event := range c.events {
		s := Step{Event: c.asSent(c.senderOf(c.moves[i]), event)}
		if i+1 < len(run.Steps) {
			s.Result = c.forStudent(run.Steps[i+1].View.Step.Heading)
			if s.Result == "Nothing changes." {
				s.Result = cmp.Or(c.changes[i], s.Result)
			}
			// The line of the step may be the one that changes the term.
			if term, ok := c.adopted[i]; ok && !strings.Contains(s.Result, fmt.Sprint("in term ", term)) {
				s.Result = fmt.Sprintf("%s adopts term %d. %s", c.moves[i].to, term, s.Result)
			}
			if d := run.Steps[i+1].Decision; d != nil {
				s.Line = effects.LineOf(d)
			}
		}
		s.Result = c.asSent(i+1, s.Result)
		f.Steps = append(f.Steps, s)
	}
	f.addMistake(m, c.failure.panics)
	if err != nil {
		return // it is too long for the lab
	}
	outcome := f.Detail
	if c.failure.violation != nil && f.Guarantee != "" {
		outcome = f.Summary // the simulator has found it, so the lab adds the detail
	}
	var more []string
	if m.searched {
		more = append(more, fmt.Sprintf("mistake %d %s", f.faultyStep(), m.line))
	}
	if s, err := sim.ParseScenario([]byte(c.scenario() + strings.Join(c.lines, "\n"))); err == nil {
		exercise := map[bool]string{false: Exercise, true: StoreExercise}[c.store != nil]
		title := fmt.Sprintf("Your Raft, stage %d: %s", stage, stageOf(stage).Name)
		f.Link = linkTo(f.faultyStep(), s, append([]string{title, cmp.Or(f.Rule, f.Summary), outcome, "exercise " + exercise}, more...))
	}
}

// faultyStep returns the step with the mistake, or else the last one.
func (f *Failure) faultyStep() int { return cmp.Or(f.Cause, len(f.Steps)) }

// addMistake makes the line of the mistake the last one that the steps show. Later lines are
// consequences, and would distract from it.
func (f *Failure) addMistake(m mistake, panics bool) {
	last := len(f.Steps)
	if m.step < last && (m.line != "" || !m.searched) {
		f.Cause = m.step
	}
	if panics && last > 0 && strings.Contains(f.Detail+f.Steps[last-1].Result, f.Steps[last-1].Line) { // not after the method has returned
		f.Line = f.Steps[last-1].Line
	}
	if !m.searched {
		return
	}
	if m.faulty {
		f.Line, f.Code = m.line, m.code
	}
	faulty := f.faultyStep() - 1
	for i := range f.Steps[faulty:] {
		f.Steps[faulty+i].Line = ""
	}
	f.Steps[faulty].Line = m.line
}

// Link returns a link to the last step of a run with the student's code of an exercise.
func Link(s sim.Scenario, exercise, title, intro, outcome string) string {
	steps := 0
	for _, a := range s.Actions {
		if a.Verb != sim.Next {
			steps++
		}
	}
	return linkTo(steps, s, []string{title, intro, outcome, "exercise " + exercise})
}

// linkTo returns a link to a step. cmd/balsa-lab/internal/wasm reads the comments.
func linkTo(step int, s sim.Scenario, comments []string) string {
	for i, text := range comments {
		comments[i] = strings.Join(strings.Fields(text), " ") // one line each
	}
	return sim.LabLink(s.ForLink(comments...), fmt.Sprint(step))
}

func (c *cluster) describeServers() []string {
	var all []string
	for _, id := range c.nodes {
		s := c.states[id]
		if s == nil {
			all = append(all, id.String()+" is down")
			continue
		}
		var log []string
		for _, e := range s.Log[min(1, len(s.Log)):min(len(s.Log), 40)] {
			log = append(log, e.ID().String())
		}
		text := fmt.Sprintf("%s %s, CurrentTerm=%d VotedFor=%s Log=%v CommitIndex=%d", id, s.Role, s.CurrentTerm, s.VotedFor, log, s.CommitIndex)
		if s.Role == raft.Leader && c.stage >= replicationStage {
			text += strings.ReplaceAll(fmt.Sprintf(" NextIndex=%v MatchIndex=%v", s.NextIndex, s.MatchIndex), "map[", "[")
		}
		if c.store != nil {
			text += c.describeStore(s)
		}
		all = append(all, text)
	}
	return all
}

// OutputBegins precedes what a server prints in the failed run. The built-in println cannot be
// silenced in the runs before.
const OutputBegins = "\x00the failed run\n"
