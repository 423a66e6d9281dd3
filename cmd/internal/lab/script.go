package lab

import (
	"fmt"
	"strings"

	"balsa/raft/platform"
	"balsa/raft/sim"
	"balsa/raft/sim/probe"
	"balsa/raft/view"
)

// Run is a recorded run, for a page that needs no simulator.
type Run struct {
	// Name is the name of the script, such as figure-8.
	Name string `json:"name"`
	// Title is a few words, or the question of a lesson.
	Title string `json:"title"`
	// Intro explains the run.
	Intro string `json:"intro"`
	// Rules are the names of the rules that the run shows: see docs/design/rules.md.
	Rules []string `json:"rules,omitempty"`
	// Mutant switches a rule off: see docs/design/mutants.md. In a challenge, it is off from the
	// beginning. At the end of a lesson, the reader can switch it off.
	Mutant string `json:"mutant,omitempty"`
	// Scenario is the run as a scenario without actions. With the actions of the steps,
	// it can be continued.
	Scenario string `json:"scenario"`
	// Start is the step that a reader sees first: in a lesson, the first with a heading.
	Start int `json:"start,omitempty"`
	// Challenge is set if the reader should reach a goal. The steps after Start are the
	// shortest known solution.
	Challenge *Challenge `json:"challenge,omitempty"`
	// Off is the code that the mutant of a [Replay] changes. A bug often does its harm some steps after that has run.
	Off   *probe.Decision `json:"off,omitempty"`
	Steps []Step          `json:"steps"`

	// lesson is false for a script, which opens at step 0, with its title and Intro.
	lesson bool
}

// Challenge is a goal for the reader.
type Challenge struct {
	// Goal is the guarantee that the reader should violate, or "two leaders".
	Goal string `json:"goal"`
}

// Step is a step of a Run.
type Step struct {
	// Text is the author's explanation of this step and those that follow, if there is one.
	// Heading replaces that of the view.
	Text    string `json:"text,omitempty"`
	Heading string `json:"heading,omitempty"`
	// Broken replaces Heading if the rule of the lesson is off.
	Broken string `json:"broken,omitempty"`
	// Question is asked before this step, with the possible Answers.
	Question string   `json:"question,omitempty"`
	Answers  []Answer `json:"answers,omitempty"`
	// Brief means that the page goes on to the next step at once.
	Brief bool      `json:"brief,omitempty"`
	View  view.View `json:"view"`
	// Decision is the line of code that decided the step. It is nil if no line of interest
	// ran, or if the core is not instrumented.
	Decision *probe.Decision `json:"decision,omitempty"`
	// Server is the server on which that line ran, such as n2.
	Server string `json:"server,omitempty"`
	// Changed replaces Decision if the heading is Broken, which is about the rule that is off. It is the line of
	// the mutant, if that ran on Server.
	Changed *probe.Decision `json:"changed,omitempty"`
	// Violations are the violations of guarantees so far.
	Violations []Violation `json:"violations,omitempty"`
	// Mistake describes how this step breaks a rule, if that has not violated a guarantee yet.
	Mistake string `json:"mistake,omitempty"`

	// deciding names a rule or a function if the script selects the line of Decision.
	deciding string
}

// Answer is a possible answer to a question.
type Answer struct {
	Text string `json:"text"`
	// Right reports whether the run confirms the answer.
	Right bool `json:"right,omitempty"`
}

// ReadScript performs the actions of a script in raft/testdata/scripts.
func ReadScript(name string, text []byte) (Run, error) {
	run := Run{Name: name, Title: titleOf(name)}
	var l *lab
	for _, p := range paragraphs(string(platform.PlainText(text))) {
		switch {
		case l == nil && p.command == "":
			run.readIntro(p.comment)
		case l == nil:
			scenario, err := sim.ParseWorld(p.command, p.input)
			if err != nil {
				return run, err
			}
			opened, views, err := openLab(scenario)
			if err != nil {
				return run, err
			}
			l, run.Scenario = opened, scenario.String()
			run.Steps = []Step{{View: views[0]}}
			run.readIntro(p.comment)
		default:
			if err := run.perform(l, p); err != nil {
				return run, fmt.Errorf("script %s: %w", name, err)
			}
		}
	}
	if l == nil {
		return run, fmt.Errorf("script %s: the line world is missing", name)
	}
	return run, nil
}

// titleOf returns the title of a script without one: "figure-8" is called "Figure 8".
func titleOf(name string) string {
	return strings.ToUpper(name[:1]) + strings.ReplaceAll(name[1:], "-", " ")
}

// paragraph is a command of a script, with the comment above it.
type paragraph struct {
	comment, command, input string
	// together reports whether a reader sees the results of several actions at once.
	together bool
}

// paragraphs splits a script. The expected output, between "----" and an empty line, is
// left out. A comment that no command follows is a paragraph of its own.
func paragraphs(text string) []paragraph {
	var all []paragraph
	var p paragraph
	output := false
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		switch {
		case line == "----":
			p.together = p.input != ""
			all, p, output = append(all, p), paragraph{}, true
		case line == "":
			output = false
			if p.comment != "" {
				p.comment += "\n\n"
			}
		case output:
		case strings.HasPrefix(line, "#"):
			p.comment += strings.TrimPrefix(line[1:], " ") + "\n"
		case p.command == "":
			p.command = line
		default:
			p.input = strings.TrimPrefix(p.input+"\n"+line, "\n")
		}
	}
	return all
}

// readIntro splits the first comment into the explanation and the list of rules. Lines
// such as "Pitfall 21." refer to other pages of the documentation.
func (r *Run) readIntro(comment string) {
	for part := range strings.SplitSeq(strings.TrimSpace(comment), "\n#\n") {
		for line := range strings.Lines(part) {
			line = strings.TrimSpace(line)
			name, value, _ := strings.Cut(strings.TrimSuffix(line, "."), ": ")
			switch {
			case name == "Lesson":
				r.Title, r.lesson = value, true
			case name == "Challenge":
				r.Title, r.Challenge = value, &Challenge{}
			case name == "Goal" && r.Challenge != nil:
				r.Challenge.Goal = value
			case name == "Mutant":
				r.Mutant = value
			case name == "Rules":
				r.Rules = strings.Split(value, ", ")
			case !strings.HasPrefix(line, "Pitfall"):
				r.Intro = strings.TrimSpace(r.Intro + " " + line)
			}
		}
	}
}

// inspections are the commands of scripts that print the state and change nothing.
var inspections = map[string]bool{"messages": true, "logs": true, "status": true, "configuration": true}

func (r *Run) perform(l *lab, p paragraph) error {
	explained := explanation(p.comment)
	if inspections[p.command] { // the comment describes the state after the last step
		last := &r.Steps[len(r.Steps)-1]
		last.Text = strings.TrimSpace(last.Text + " " + explained.Text)
		return nil
	}
	if r.Challenge != nil && strings.HasPrefix(p.comment, "Solution.") {
		r.Start = len(r.Steps) - 1
	}
	first := len(r.Steps)
	for line := range strings.Lines(p.command + "\n" + p.input) {
		if line = strings.TrimSpace(line); line == "" {
			continue
		}
		before := l.now.Time
		probe.Reset()
		v, err := l.do(line)
		if err != nil {
			return err
		}
		if v.Time > before {
			s := Step{View: v, Brief: p.together}
			l.judge(&s)
			l.decide(&s)
			r.Steps = append(r.Steps, s)
		}
	}
	if len(r.Steps) == first {
		return nil
	}
	last := &r.Steps[len(r.Steps)-1]
	last.Text, last.Heading, last.Broken, last.Brief = explained.Text, explained.Heading, explained.Broken, false
	if last.deciding = explained.deciding; last.deciding != "" {
		last.Decision, last.Server = l.selected(last.deciding)
	}
	r.Steps[first].Question, r.Steps[first].Answers = explained.Question, explained.Answers
	if r.lesson && r.Start == 0 && explained.Heading != "" {
		r.Start = len(r.Steps) - 1
	}
	return nil
}

// explanation reads the comment above a command. In lessons, a line that begins with "?" is
// a question, one with "+" the right answer, one with "-" another answer, and one with "="
// the heading after the step. One with "!" is the heading if the rule of the lesson is off.
// One with "@" names the rule or the function that decides the step, if the lab would select
// another one. "@ none" selects no line: see [lab.selected].
func explanation(comment string) Step {
	var s Step
	for line := range strings.Lines(comment) {
		marker, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		switch marker {
		case "?":
			s.Question = rest
		case "-", "+":
			s.Answers = append(s.Answers, Answer{rest, marker == "+"})
		case "=":
			s.Heading = rest
		case "!":
			s.Broken = rest
		case "@":
			s.deciding = rest
		default:
			s.Text = strings.TrimSpace(s.Text + " " + strings.TrimSpace(line))
		}
	}
	return s
}

// Limits for a run that comes from a link.
const (
	maxServers = 9
	maxActions = 2000
)

// Replay performs the actions, one a line, on the cluster of a scenario without actions. The
// text may come from any source. A mutant puts a bug into all servers, which switches a rule
// off: see package mutants.
func Replay(scenario, actions, mutant string) (Run, error) {
	s, err := sim.ParseScenario([]byte(scenario))
	if err != nil {
		return Run{}, err
	}
	lines := strings.Split(strings.TrimSpace(actions), "\n")
	if s.Servers > maxServers || len(s.Actions) > 0 || len(lines) > maxActions {
		return Run{}, fmt.Errorf("this run does not fit into the lab, which allows %d servers and %d steps", maxServers, maxActions)
	}
	if !probe.Enable(mutant) {
		return Run{}, fmt.Errorf("the rule cannot be switched off: this program does not contain the mutant %q", mutant)
	}
	defer probe.Enable("")
	l, views, err := openLab(s)
	if err != nil {
		return Run{}, err
	}
	run := Run{Scenario: scenario, Off: probe.Change(), Steps: []Step{{View: views[0]}}}
	return run, run.perform(l, paragraph{command: actions})
}
