package lab

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"balsa/raft/sim"
	"balsa/raft/sim/probe"
	"balsa/raft/view"
)

// randomMove returns a move that the page offers, or one that a link can contain.
func randomMove(r *rand.Rand, v view.View) string {
	var flying []string
	for _, m := range v.Messages {
		if m.Arrived == 0 && m.Action != "" {
			flying = append(flying, m.Action)
		}
	}
	if len(flying) > 0 && r.IntN(5) > 0 {
		move := flying[r.IntN(len(flying))]
		if r.IntN(10) == 0 {
			return strings.Replace(move, "deliver", []string{"lose", "copy"}[r.IntN(2)], 1)
		}
		return move
	}
	s := v.Servers[r.IntN(len(v.Servers))]
	other := 1 + (int(s.ID)+r.IntN(len(v.Servers)-1))%len(v.Servers)
	moves := []string{
		"timeout N", "timeout N", "timeout N", "tick N times=10", "read N", "put N text=x=1", "fast-disk N",
	}
	switch {
	case !s.Up:
		moves = []string{"start N"}
	case r.IntN(8) == 0:
		moves = []string{"crash N", "slow-disk N", "cut N|M", "heal", "heal", "lose-writes N entries=1"}
	case s.Role == "leader":
		moves = []string{
			"put N text=x=1", "put N text=x=2", "put N text=x=3", "read N", "tick N times=3", "tick N times=20",
			"flush N", "compact-all N", "snapshot N>M", "transfer N to=M",
			"change N remove=M", "change N remove=N", "change N set=M:voter",
		}
	}
	names := strings.NewReplacer("N", fmt.Sprint("n", s.ID), "M", fmt.Sprint("n", other))
	return names.Replace(moves[r.IntN(len(moves))])
}

// randomRun returns a run of three or five servers.
func randomRun(t *testing.T, seed uint64, mutant string) Run {
	t.Helper()
	probe.Enable(mutant)
	defer probe.Enable("")
	s, err := sim.ParseWorld(fmt.Sprint("world nodes=", 3+seed%3/2*2), "")
	if err != nil {
		t.Fatal(err)
	}
	l, views, err := openLab(s)
	if err != nil {
		t.Fatal(err)
	}
	run, r := Run{Steps: []Step{{View: views[0]}}}, rand.New(rand.NewPCG(seed, 0))
	for range 250 {
		if err := run.perform(l, paragraph{command: randomMove(r, l.now)}); err != nil {
			t.Fatalf("seed %d with mutant %q: %v", seed, mutant, err)
		}
	}
	return run
}

var (
	someEntries = regexp.MustCompile(`entr(y|ies) \d+(–\d+)?( is| are)?`)
	someNumber  = regexp.MustCompile(`\d+`)
)

// pair returns the heading of a step without its numbers, and the deciding line.
func pair(s Step) string {
	heading := someNumber.ReplaceAllString(someEntries.ReplaceAllString(s.View.Step.Heading, "…"), "_")
	d := s.Decision
	if d == nil {
		return heading + " | no line"
	}
	l := d.Lines[d.Highlighted]
	return strings.Join(strings.Fields(fmt.Sprint(heading, " | ", d.Function, ": ", l.Change, l.Text, " ", l.Result)), " ")
}

// agreements are headings with a number that must appear in the values of the deciding line.
var agreements = map[*regexp.Regexp]string{
	regexp.MustCompile(`commits entr.*\b(\d+)\.`):         "n = $1",
	regexp.MustCompile(`has the log up to entry (\d+)`):   "p.match = $1",
	regexp.MustCompile(`lacks entry (\d+) of term (\d+)`): "if !c.log.matches($1/t$2) {",
}

// After a change, read the new pairs: does each line decide what its heading says?
func TestDecisionsOfRandomRunsFitTheirHeadings(t *testing.T) {
	instrumented(t)
	pairs := map[string]bool{}
	for mutant, seeds := range map[string]uint64{
		"": 18, "figure-8": 1, "one-vote-too-few": 1, "vote-ignores-log": 2, "reads-without-quorum": 1,
		"every-append-truncates-log": 1, "commit-index-decreases": 1, "no-heartbeats": 1,
		"configuration-takes-effect-too-late": 1,
	} {
		for seed := range seeds {
			for _, s := range randomRun(t, seed, mutant).Steps[1:] {
				d, heading := s.Decision, s.View.Step.Heading
				violated := s.violates()
				if !violated {
					pairs[pair(s)+"\n"] = true
				}
				if d == nil || d.Lines[d.Highlighted].Change != "" {
					continue
				}
				if violated || heading[0] == 'n' && !strings.HasPrefix(heading, s.Server+" ") {
					t.Errorf("seed %d with mutant %q: %s on %s, violated: %v", seed, mutant, pair(s), s.Server, violated)
				}
				for pattern, values := range agreements {
					got := d.Lines[d.Highlighted].Values
					found := pattern.FindString(heading)
					if found != "" && got != pattern.ReplaceAllString(found, values) {
						t.Errorf("seed %d with mutant %q: %q is decided by %q", seed, mutant, heading, got)
					}
				}
			}
		}
	}
	compareWithFile(t, "testdata/decisions.txt", strings.Join(slices.Sorted(maps.Keys(pairs)), ""))
}
