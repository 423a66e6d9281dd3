package lab

import (
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"balsa/raft/view"
)

// These tests compare what the lab claims with what its pictures show. They use nothing of the oracle.

var (
	searchDepth = flag.Int("depth", 2, "try all sequences of so many moves in each challenge")
	searchWalks = flag.Int("walks", 8, "try so many random variations of each challenge's solution")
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
			actions = []string{"crash N", "read N", "cut N|OTHERS", "tick N times=3", fmt.Sprint("put N text=x=", v.Time)}
		case s.Up:
			actions = []string{"crash N", "read N", "cut N|OTHERS", "timeout N"}
		}
		names := strings.NewReplacer("N", fmt.Sprint("n", s.ID), "OTHERS", fmt.Sprintf("n%d,n%d", s.ID%3+1, (s.ID+1)%3+1))
		for _, a := range actions {
			all = append(all, names.Replace(a))
		}
	}
	if len(v.Cut) > 0 {
		all = append(all, "heal")
	}
	return all
}

// The page takes a challenge for solved when the lab reports the violation of its goal.
func TestMutantChallengesHaveNoFalseSolutions(t *testing.T) {
	instrumented(t)
	for _, name := range []string{"1-two-leaders", "2-stale-read", "3-lost-entry"} {
		run := readRun(t, "challenges/"+name)
		var solution []string
		for _, s := range run.Steps[1:] {
			solution = append(solution, s.View.Step.Action)
		}
		// try checks the last step of a run, and returns it.
		try := func(actions []string) Step {
			again, err := Replay(run.Scenario, strings.Join(actions, "\n"), run.Mutant)
			if err != nil {
				t.Fatal(err)
			}
			last := len(again.Steps) - 1
			checkClaims(t, fmt.Sprintf("%s %q", name, actions[run.Start:]), again.Steps, last, run.Challenge.Goal)
			return again.Steps[last]
		}
		if v := try(solution).Violations; run.Mutant != "" && (len(v) != 1 || v[0].Guarantee != run.Challenge.Goal) {
			t.Errorf("%s: the solution ends with %+v", name, v)
		}

		var search func(actions []string)
		search = func(actions []string) {
			if now := try(actions).View; len(actions) < run.Start+*searchDepth {
				for _, move := range moves(now) {
					search(append(slices.Clip(actions), move))
				}
			}
		}
		search(solution[:run.Start])

		// Random moves alone rarely come near the goal, so each walk begins with a part of the solution.
		random := rand.New(rand.NewPCG(1, 0))
		for range *searchWalks {
			actions := slices.Clone(solution[:run.Start+random.IntN(len(solution)-run.Start+1)])
			for range 5 * *searchDepth {
				possible := moves(try(actions).View)
				if random.IntN(2) == 0 {
					possible = possible[:1] // the oldest message, if there is one
				}
				actions = append(actions, possible[random.IntN(len(possible))])
			}
		}
	}
}
