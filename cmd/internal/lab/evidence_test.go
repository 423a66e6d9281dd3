package lab

import (
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"balsa/raft/sim"
	"balsa/raft/sim/probe"
	"balsa/raft/view"
)

// These tests compare what the lab claims with what its pictures show. They use nothing of the oracle.

var (
	searchDepth = flag.Int("depth", 2, "try all sequences of so many moves in each challenge")
	searchWalks = flag.Int("walks", 20, "try so many random variations of each challenge's solution")
)

// shown returns whether the last of a run's pictures shows each guarantee as broken. Durability is missing,
// because a write can begin and end between two pictures.
func shown(steps []Step) map[string]bool {
	now := steps[len(steps)-1].View
	return map[string]bool{
		"Election Safety":      showsTwoLeadersOfTerm(steps),
		"Leader Completeness":  showsLeaderWithoutEntry(steps),
		"State Machine Safety": showsDifferentCommits(steps),
		"Log Matching":         showsMismatch(now),
		"Linearizable Reads":   showsOldValue(steps),
		"Exactly Once":         slices.ContainsFunc(now.Servers, appliesCommandTwice),
	}
}

func showsTwoLeadersOfTerm(steps []Step) bool {
	leaders := map[uint64]uint64{}
	for _, step := range steps {
		for _, s := range step.View.Servers {
			if s.Role != "leader" {
				continue
			}
			if other := leaders[s.Term]; other != 0 && other != s.ID {
				return true
			}
			leaders[s.Term] = s.ID
		}
	}
	return false
}

// committedEntries returns the entries that a server has shown as committed, with the lowest term in which one did.
func committedEntries(steps []Step) map[view.Entry]uint64 {
	terms := map[view.Entry]uint64{}
	for _, step := range steps {
		for _, s := range step.View.Servers {
			if !s.Up {
				s.Term = math.MaxUint64 // the picture has an old term if the server has stopped during the step
			}
			for _, e := range s.Entries {
				e.Changed = false
				if term, known := terms[e]; e.Index <= s.Commit && (!known || s.Term < term) {
					terms[e] = s.Term
				}
			}
		}
	}
	return terms
}

func has(s view.Server, e view.Entry) bool {
	return e.Index < s.First || slices.ContainsFunc(s.Entries, func(own view.Entry) bool {
		return own.Index == e.Index && own.Term == e.Term && own.Text == e.Text
	})
}

func showsLeaderWithoutEntry(steps []Step) bool {
	for e, term := range committedEntries(steps) {
		for _, s := range steps[len(steps)-1].View.Servers {
			if s.Role == "leader" && s.Term > term && !has(s, e) {
				return true
			}
		}
	}
	return false
}

func showsDifferentCommits(steps []Step) bool {
	taken := map[uint64]bool{}
	for e := range committedEntries(steps) {
		if taken[e.Index] {
			return true
		}
		taken[e.Index] = true
	}
	return false
}

func showsMismatch(now view.View) bool {
	for _, a := range now.Servers {
		for _, b := range now.Servers {
			differ := false
			for _, e := range a.Entries {
				differ = differ || !has(b, e)
				if differ && slices.ContainsFunc(b.Entries, func(x view.Entry) bool {
					return x.Index == e.Index && x.Term == e.Term
				}) {
					return true
				}
			}
		}
	}
	return false
}

// showsOldValue reports whether a read ends now with a value that was replaced before it began: a write that
// began after the value's own write had ended was acknowledged, or read.
func showsOldValue(steps []Step) bool {
	var done []view.Request
	writes := map[string]view.Request{"nothing": {}}
	for _, step := range steps {
		for _, r := range step.View.Requests {
			if value, ok := strings.CutPrefix(r.Text, "write "); ok {
				writes[value] = r
			}
			if r.Outcome == view.Done && r.Ended == step.View.Time {
				done = append(done, r)
			}
		}
	}
	for _, read := range done {
		if read.Result == "" || read.Ended != steps[len(steps)-1].View.Time {
			continue
		}
		old := writes[read.Result]
		for _, seen := range done {
			newer := seen
			if seen.Result != "" {
				newer = writes[seen.Result]
			}
			if seen.Ended < read.Began && old.Outcome != view.Waiting && old.Ended < newer.Began {
				return true
			}
		}
	}
	return false
}

func appliesCommandTwice(s view.Server) bool {
	applied := map[string]bool{}
	for _, e := range s.Entries {
		if e.Index <= s.Applied && e.Text != "no-op" && applied[e.Text] {
			return true
		}
		applied[e.Text] = true
	}
	return false
}

// checkClaims checks each step from the given one on: the pictures must show each violation that is found in it,
// and the lab must report each of the given guarantees that they show as broken.
func checkClaims(t *testing.T, name string, steps []Step, from int, guarantees ...string) {
	t.Helper()
	for i := max(from, 1); i < len(steps); i++ {
		broken, reported := shown(steps[:i+1]), map[string]bool{}
		for _, v := range steps[i].Violations {
			reported[v.Guarantee] = true
			if is, visible := broken[v.Guarantee]; v.Found == i && visible && !is {
				t.Errorf("%s: step %d does not show %+v", name, i, v)
			}
		}
		for _, g := range guarantees {
			if broken[g] && !reported[g] {
				t.Errorf("%s: step %d breaks %s, but the lab does not report it", name, i, g)
			}
		}
	}
}

// plainToSee are the guarantees that are broken whenever the pictures suggest it. Exactly Once is not among them:
// a correct log can contain a request twice.
var plainToSee = []string{
	"Election Safety", "Leader Completeness", "State Machine Safety", "Log Matching", "Linearizable Reads",
}

func TestLessonsShowTheirViolations(t *testing.T) {
	instrumented(t)
	for _, run := range scriptRuns(t) {
		if run.Mutant != "" {
			checkClaims(t, run.Name, replay(t, run, run.Mutant).Steps, 1, plainToSee...)
		}
	}
}

// moves returns the actions of the page's buttons, like cmd/balsa-lab/page/choices.js. Each write has a new value.
func moves(v view.View) []string {
	var all []string
	for _, m := range v.Messages {
		if m.Action != "" {
			all = append(all, m.Action, strings.Replace(m.Action, "deliver", "lose", 1))
		}
	}
	for _, s := range v.Servers {
		actions := []string{"start N"}
		switch {
		case s.Role == "leader":
			put := fmt.Sprint("put N text=x=", v.Time)
			actions = []string{"crash N", "read N", "cut N|OTHERS", "tick N times=3", put}
		case s.Up:
			actions = []string{"crash N", "read N", "cut N|OTHERS", "timeout N"}
		}
		others := fmt.Sprintf("n%d,n%d", s.ID%3+1, (s.ID+1)%3+1)
		names := strings.NewReplacer("N", fmt.Sprint("n", s.ID), "OTHERS", others)
		for _, a := range actions {
			all = append(all, names.Replace(a))
		}
	}
	if len(v.Cut) > 0 {
		all = append(all, "heal")
	}
	return all
}

// attempt is a reader's run in a challenge.
type attempt struct {
	t   *testing.T
	lab *lab
	run Run
}

func (a *attempt) now() Step { return a.run.Steps[len(a.run.Steps)-1] }

func (a *attempt) do(action string) {
	if err := a.run.perform(a.lab, paragraph{command: action}); err != nil {
		a.t.Fatal(err)
	}
}

// begin performs actions from step 0 on. The challenge's mutant must be enabled.
func begin(t *testing.T, challenge Run, actions []string) *attempt {
	s, err := sim.ParseScenario([]byte(challenge.Scenario))
	if err != nil {
		t.Fatal(err)
	}
	l, views, err := openLab(s)
	if err != nil {
		t.Fatal(err)
	}
	a := &attempt{t, l, Run{Steps: []Step{{View: views[0]}}}}
	a.do(strings.Join(actions, "\n"))
	return a
}

// The page takes these challenges for solved when the lab reports the violation of their goal.
func TestMutantChallengesHaveNoFalseSolutions(t *testing.T) {
	instrumented(t)
	for _, name := range []string{"2-stale-read", "3-lost-entry"} {
		t.Run(name, func(t *testing.T) { searchChallenge(t, readRun(t, "challenges/"+name)) })
	}
}

func searchChallenge(t *testing.T, challenge Run) {
	probe.Enable(challenge.Mutant)
	defer probe.Enable("")
	var solution []string
	for _, s := range challenge.Steps[1:] {
		solution = append(solution, s.View.Step.Action)
	}
	start, goal := challenge.Start, challenge.Challenge.Goal
	if v := begin(t, challenge, solution).now().Violations; len(v) != 1 || v[0].Guarantee != goal {
		t.Errorf("the solution ends with %+v", v)
	}

	var search func(actions []string)
	search = func(actions []string) {
		a := begin(t, challenge, actions)
		checkClaims(t, fmt.Sprintf("%q", actions[start:]), a.run.Steps, len(actions), goal)
		if len(actions) < start+*searchDepth {
			for _, move := range moves(a.now().View) {
				search(append(slices.Clip(actions), move))
			}
		}
	}
	search(solution[:start])

	// Random moves alone rarely come near the goal, so each walk begins with a part of the solution.
	random := rand.New(rand.NewPCG(1, 0))
	for range *searchWalks {
		actions := slices.Clone(solution[:start+random.IntN(len(solution)-start+1)])
		a := begin(t, challenge, actions)
		for range 40 {
			possible := moves(a.now().View)
			if random.IntN(2) == 0 && strings.HasPrefix(possible[0], "deliver") {
				possible = possible[:1] // so that elections and writes finish
			}
			actions = append(actions, possible[random.IntN(len(possible))])
			a.do(actions[len(actions)-1])
		}
		checkClaims(t, fmt.Sprintf("%q", actions[start:]), a.run.Steps, start, goal)
	}
}
