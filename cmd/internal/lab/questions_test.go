package lab

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"balsa/linearizability_test/level"
	"balsa/raft/sim"
	"balsa/raft/view"
)

// wrongAnswer says why an answer is wrong, in terms of what a reader can do from its question on.
type wrongAnswer struct {
	// Either the answer predicts something that never happens, or it denies something that can.
	never, can func(v cluster) bool
	// without has the beginnings of the actions that the question rules out.
	without []string
	// also is an action that the question names, and that has no button.
	also string
}

// wrongAnswers has each wrong answer, after the name of its lesson.
var wrongAnswers = map[string]wrongAnswer{
	"01-one-copy: certainly, n1 has it on disk":              {can: func(v cluster) bool { return v.commits(3, 3) }},
	"01-one-copy: certainly not, the others do not have it":  {can: func(v cluster) bool { return v.commits(3, 2) }},
	"01-one-copy: perhaps, n1 could be elected without it":   {never: func(v cluster) bool { return v.leads(1) && !v.has(1, 4, 3) }},
	"01-one-copy: no, a write without a response has failed": {can: func(v cluster) bool { return v.commits(6, 4) }},

	"first-election: no, n3 might vote for another server": {can: func(v cluster) bool { return v.leads(1) && v.n(3).Term == 1 }},
	"first-election: no, each server has only one vote":    {can: func(v cluster) bool { return v.leads(2) }},

	"split-vote: yes, the one whose other requests arrive first": {without: []string{"start n5"},
		never: func(v cluster) bool { return v.leads(1) && v.n(1).Term == 2 || v.leads(2) && v.n(2).Term == 2 }},
	"split-vote: no, it has voted for itself": {can: func(v cluster) bool { return v.sends(1, 2, "vote: yes") }},

	"log-repair: yes, they leave no gap":          {never: func(v cluster) bool { return v.has(3, 3, 3) && v.has(3, 4, 4) }},
	"log-repair: it moves behind the new entries": {never: func(v cluster) bool { return v.has(3, 6, 3) || v.has(3, 7, 3) }},

	"04-figure-7: all six": {never: func(v cluster) bool {
		return v.n(1).Last == 10 && v.has(1, 10, 6) &&
			(v.has(4, 11, 6) && v.sends(4, 1, "vote: yes") || v.has(5, 12, 7) && v.sends(5, 1, "vote: yes"))
	}},
	"04-figure-7: two": {can: func(v cluster) bool { return v.leads(1) }},

	"05-late-message: it removes it, because the message ends with entry 3": {never: func(v cluster) bool { return !v.has(2, 4, 2) }},

	"03-forgotten-vote: yes, it has just started and knows nothing": {
		never: func(v cluster) bool { return v.n(2).Term == 2 && v.sends(2, 3, "vote: yes") }},

	"06-longest-log: yes, it has the most entries": {never: func(v cluster) bool { return v.leads(1) && v.has(1, 5, 2) }},

	"07-figure-8: yes, a majority has it":             {never: func(v cluster) bool { return v.commits(3, 2) && v.highestCommit() == 3 }},
	"07-figure-8: no, a majority has the other entry": {can: func(v cluster) bool { return v.leads(5) && v.has(5, 3, 3) }},
	"07-figure-8-e: yes, no running server knows that entry 3 is committed": {
		never: func(v cluster) bool { return v.leads(5) && v.has(5, 3, 3) }},

	"deposed-leader-commits: no, there is a newer leader": {can: func(v cluster) bool { return v.n(1).Term == 2 && v.n(1).Commit == 3 }},
	"deposed-leader-commits: yes, if it reaches n3 before the entry of n2 does": {
		never: func(v cluster) bool { return v.n(1).Term == 2 && v.n(1).Commit > 3 }},

	"08-new-leader: yes, it is the leader": {never: func(v cluster) bool {
		return v.Step.Action == "read n2" && v.read(func(r view.Request) bool { return r.Began == v.Time && r.Outcome == view.Done })
	}},
	"09-deposed-leader: it returns the old value":                        {never: cluster.readsNothing},
	"10-follower-read: it returns nothing, because it does not have x=1": {never: cluster.readsNothing},
	"10-follower-read: it refuses, because it does not lead": {never: func(v cluster) bool {
		return v.Step.Action == "read n3" && v.n(3).Leader == 1 &&
			v.read(func(r view.Request) bool { return r.Began == v.Time && r.Outcome == view.Failed })
	}},

	"11-retry: once": {also: "retry n1 client=1", never: func(v cluster) bool {
		copies := slices.DeleteFunc(slices.Clone(v.n(1).Entries), func(e view.Entry) bool { return e.Text != "x=1" })
		const givesUp = 42 // from this step on, the simulated client sends nothing
		return strings.HasPrefix(v.Step.Action, "retry") && v.Time < givesUp && v.leads(1) && len(copies) < 2
	}},

	"02-prevote: 5, one more for each attempt": {without: []string{"heal", "cut"}, never: func(v cluster) bool { return v.n(3).Term != 2 }},

	"snapshot: no, only n2 still has them":         {without: []string{"timeout"}, can: func(v cluster) bool { return v.n(3).Applied >= 6 }},
	"snapshot: yes, a snapshot replaces the state": {without: []string{"crash n3"}, never: func(v cluster) bool { return v.n(3).Applied < 7 }},

	"12-joint: yes, they are a majority":                  {never: func(v cluster) bool { return v.commits(4, 2) && !v.has(2, 4, 2) && !v.has(3, 4, 2) }},
	"12-joint: yes, two of the old voters are a majority": {never: func(v cluster) bool { return v.leads(2) || v.leads(3) }},
}

// A reader who doubts an answer tries it out. So this test presses the lab's buttons at random,
// from each question on.
func TestReaderCannotProduceWrongAnswers(t *testing.T) {
	level.CI(t)
	asked := 0
	for _, run := range scriptRuns(t) {
		for i, s := range run.Steps {
			for _, a := range s.Answers {
				if a.Right {
					continue
				}
				asked++
				name := run.Name + ": " + a.Text
				t.Run(name, func(t *testing.T) { wrongAnswers[name].check(t, run, i) })
			}
		}
	}
	if asked != len(wrongAnswers) {
		t.Errorf("the lessons have %d wrong answers, and the table has %d", asked, len(wrongAnswers))
	}
}

// check tries the answer to the question before a step.
func (w wrongAnswer) check(t *testing.T, run Run, step int) {
	walks := level.Pick(10, 10, 500)
	switch {
	case w.never != nil:
		if way := w.search(t, run, step, w.never, walks); way != nil {
			t.Errorf("the answer is right after step %d and\n%s", step-1, strings.Join(way, "\n"))
		}
	case w.can != nil:
		if w.search(t, run, step, w.can, 1000) == nil {
			t.Error("nothing that a reader does refutes the answer")
		}
	default:
		t.Error("add the answer to wrongAnswers")
	}
}

// search returns actions that reach a goal in place of the steps from a given one on, or nil. The
// first attempt follows the lesson.
func (w wrongAnswer) search(t *testing.T, run Run, from int, goal func(cluster) bool, walks int) []string {
	t.Helper()
	const length = 50
	scenario, err := sim.ParseScenario([]byte(run.Scenario))
	if err != nil {
		t.Fatal(err)
	}
	for seed := range uint64(walks) {
		l, _, err := openLab(scenario)
		if err != nil {
			t.Fatal(err)
		}
		perform := func(action string) {
			for line := range strings.Lines(action) {
				do(t, l, strings.TrimSpace(line))
			}
		}
		for _, s := range run.Steps[1:from] {
			perform(s.View.Step.Action)
		}
		random := rand.New(rand.NewPCG(seed, 0))
		var way []string
		for i := from; i < from+length; i++ {
			action := press(l.now, w.also, random)
			if seed == 0 && i < len(run.Steps) {
				action = run.Steps[i].View.Step.Action
			}
			if slices.ContainsFunc(w.without, func(out string) bool { return strings.HasPrefix(action, out) }) {
				continue
			}
			perform(action)
			if way = append(way, action); goal(cluster{l.now}) {
				return way
			}
		}
	}
	return nil
}

// press returns the action of one of the buttons in cmd/balsa-lab/page/choices.js, or the
// additional one. It prefers deliveries, without which little happens.
func press(v view.View, also string, random *rand.Rand) string {
	var deliveries, others []string
	for _, m := range v.Messages {
		if m.Action != "" && m.Arrived == 0 {
			deliveries = append(deliveries, m.Action)
		}
	}
	if len(deliveries) > 0 && random.IntN(4) > 0 {
		action := deliveries[random.IntN(len(deliveries))]
		return choose(random.IntN(8) > 0, action, strings.Replace(action, "deliver", "lose", 1))
	}
	for _, s := range v.Servers {
		add := func(formats ...string) {
			for _, format := range formats {
				others = append(others, fmt.Sprintf(format, s.ID))
			}
		}
		var rest []string
		for _, o := range v.Servers {
			if o.ID != s.ID {
				rest = append(rest, "n"+number(o.ID))
			}
		}
		switch {
		case !s.Up:
			add("start n%d", "start n%d", "start n%d")
			continue
		case s.Role == "leader":
			add("put n%d text=x=9", "tick n%d times=3")
		default:
			add("timeout n%d", "timeout n%d", "timeout n%d")
		}
		add("crash n%d", "read n%d", "cut n%d|"+strings.Join(rest, ","))
		for _, p := range s.Peers {
			if p.ID != s.ID && p.Next < s.First {
				add("snapshot n%d>n" + number(p.ID))
			}
		}
	}
	if len(v.Cut) > 0 {
		others = append(others, slices.Repeat([]string{"heal"}, 2*len(v.Servers))...)
	}
	if also != "" {
		others = append(others, also)
	}
	return others[random.IntN(len(others))]
}

// cluster answers questions about a view.
type cluster struct{ view.View }

func (v cluster) n(id uint64) view.Server { return v.Servers[id-1] }

func (v cluster) leads(id uint64) bool { return v.n(id).Role == "leader" }

func (v cluster) has(id, index, term uint64) bool {
	return slices.ContainsFunc(v.n(id).Entries, func(e view.Entry) bool { return e.Index == index && e.Term == term })
}

func (v cluster) commits(index, term uint64) bool {
	return slices.ContainsFunc(v.Servers, func(s view.Server) bool { return s.Commit >= index && v.has(s.ID, index, term) })
}

func (v cluster) highestCommit() (index uint64) {
	for _, s := range v.Servers {
		index = max(index, s.Commit)
	}
	return index
}

// sends reports whether the last step has sent such a message.
func (v cluster) sends(from, to uint64, text string) bool {
	return slices.ContainsFunc(v.Messages, func(m view.Message) bool {
		return m.Sent == v.Time && m.From == from && m.To == to && m.Text == text
	})
}

func (v cluster) read(is func(view.Request) bool) bool {
	return slices.ContainsFunc(v.Requests, func(r view.Request) bool { return r.Text == "read" && is(r) })
}

func (v cluster) readsNothing() bool {
	return v.read(func(r view.Request) bool { return r.Result == "nothing" })
}
