// Package judge checks a student's Raft server (package course), stage by stage.
//
// Every run is moved by hand ([sim.Hand]): first cases that are written down, then random
// runs. So every failure opens in the lab as it is, and no verdict depends on a clock. The
// simulator checks Raft's guarantees. The judge adds the rules of Figure 2 that one step can
// break, and checks that the cluster makes progress. It must accept every correct server,
// whatever it sends when.
//
// Files: stages.go (the stages), cases.go, read_cases.go, network.go, random.go and progress.go (their runs),
// cluster.go (one run), rules.go, messages.go, logs.go, timer.go and indexes.go (the checks of a step),
// reads.go (the checks of reads), check_quorum.go (a leader that steps down),
// violations.go and causes.go (the rule behind a failure), shorten.go, blame.go and
// locate.go (the step and the line of a mistake), report.go and nulls.go (the result, in words), grade.go
// (partial credit), script.go (a failed run for a debugger), even.go (advice from a run with four servers).
// store.go begins those of the second exercise.
package judge

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Exercise is the name of the course for "balsa exercise".
const Exercise = "your-raft"

// Seeds are the seeds of the random runs of each stage.
type Seeds struct{ First, Last uint64 }

// DefaultSeeds find every known mistake.
var DefaultSeeds = Seeds{1, 400}

const maxSeeds = 100_000

func (s *Seeds) String() string { return fmt.Sprintf("%d-%d", s.First, s.Last) }

// Count returns the number of seeds.
func (s *Seeds) Count() uint64 { return s.Last - s.First + 1 }

// Set parses FIRST-LAST, or a single seed.
func (s *Seeds) Set(text string) error {
	from, to, isRange := strings.Cut(text, "-")
	if !isRange {
		to = from
	}
	first, badFirst := strconv.ParseUint(from, 10, 63)
	last, badLast := strconv.ParseUint(to, 10, 63)
	if badFirst != nil || badLast != nil || last < first || last-first >= maxSeeds {
		return fmt.Errorf("want one seed, or a range of at most %d such as 5000-5999", maxSeeds)
	}
	*s = Seeds{first, last}
	return nil
}

// Check runs the stages of an exercise on [sim.CourseServer], up to the first failure. It counts them
// from 1, and calls begins before each. It calls replay with a function that repeats the failed run, so that the caller
// can capture what the server prints in it.
//
// A failure counts for the stage of its rule, whichever run has found it. So the report can have
// fewer passed stages than have begun.
func Check(exercise string, seeds Seeds, begins func(stage int), replay func(func())) Report {
	var s search
	all, first := StagesOf(exercise)
	earlier, stages := first-1, len(all)
	for stage := earlier + 1; stage <= earlier+stages; stage++ {
		begins(stage - earlier)
		if failed, passed := s.checkStage(stage, seeds); failed != nil {
			failed.cluster = failed.upToCause()
			f := explain(failed.cluster, passed+1, failed.source, replay)
			return Report{Passed: passed - earlier, Advice: s.advice, Failure: f, Hint: failed.failure.rule.hint(passed + 1), Script: failed.script(f)}
		}
	}
	return Report{Passed: stages, Advice: s.advice}
}

// namedRun is a run, and where it comes from.
type namedRun struct {
	*cluster
	source string
}

// search is what the runs of all stages have found so far.
type search struct {
	advice []string
	// postponed are the runs that have broken a rule of a later stage.
	postponed []*namedRun
	// postponedMoves counts their moves in this stage.
	postponedMoves int
	// works is set once a run of this stage has elected a leader or, from stage 2 on, committed a command.
	works bool
}

// Several random runs that fail in the same way are shortened, because some end up shorter.
const failuresToCompare, seedsAfterFailure = 4, 100

// maxPostponedMoves ends a stage early for a server that fails a later one anyway. Its runs can be very long.
const maxPostponedMoves = 10_000

// checkStage returns a shortened run that fails, or nil, and the number of stages that are passed.
func (s *search) checkStage(stage int, seeds Seeds) (failed *namedRun, passed int) {
	s.postponedMoves, s.works = 0, false
	if failed = s.runStage(stage, seeds); failed != nil {
		return failed, min(failed.stageOfFailure(), stage) - 1
	}
	// The stage's own runs come first: in an earlier stage, the rule may only be a consequence. A
	// stage in which nothing works is not passed, wherever the mistake is.
	for _, r := range s.postponed {
		if r.stageOfFailure() == stage || r.stage == stage && !s.works {
			return &namedRun{shorten(r.cluster), r.source}, stage - 1
		}
	}
	return nil, stage
}

// fails reports whether a run has broken a rule of its own stage, or of an earlier one.
func (s *search) fails(r *namedRun) bool {
	for _, a := range r.advice {
		if !slices.Contains(s.advice, a) {
			s.advice = append(s.advice, a)
		}
	}
	s.works = s.works || r.stage == 1 && slices.ContainsFunc(r.nodes, r.leads) || r.stage > 1 && r.hand.Committed() > 1
	if r.failure == nil || r.stageOfFailure() <= r.stage {
		return r.failure != nil
	}
	s.postponedMoves += len(r.moves)
	s.postponed = append(s.postponed, r)
	return false
}

// runStage returns the first run of a stage that fails, shortened.
func (s *search) runStage(stage int, seeds Seeds) (shortest *namedRun) {
	cases := stageOf(stage).cases
	if stage == clientStage {
		cases = slices.Concat(cases, raftCasesForStore())
	}
	for _, test := range cases {
		r := &namedRun{newCluster(stage, test.nodes), test.name}
		if test.run(r.cluster); s.fails(r) {
			return &namedRun{shorten(r.cluster), r.source}
		}
	}
	failures := 0
	for seed := seeds.First; seed <= seeds.Last && failures < failuresToCompare && s.postponedMoves < maxPostponedMoves; seed++ {
		r := &namedRun{randomRun(stage, seed), fmt.Sprintf("the random run with seed %d", seed)}
		if seed-seeds.First < repeatedSeeds && !slices.Equal(r.events, randomRun(stage, seed).events) {
			r.failure = unrepeatable
		}
		if !s.fails(r) || shortest != nil && r.failure.rule != shortest.failure.rule {
			continue
		}
		failures++
		seeds.Last = min(seeds.Last, seed+seedsAfterFailure)
		if r.cluster = shorten(r.cluster); shortest == nil || len(r.lines) < len(shortest.lines) {
			shortest = r
		}
	}
	return shortest
}

// stageOfFailure returns the stage that teaches the broken rule.
func (c *cluster) stageOfFailure() int {
	if i := slices.IndexFunc(Stages, func(s Stage) bool { return s.Chapter == c.failure.rule.chapter }); i >= 0 && c.store == nil {
		if c.failsByWrongLog() { // it can cost an election
			return max(i+1, replicationStage)
		}
		return i + 1
	}
	if c.failure.inReplication {
		return max(c.stage, replicationStage)
	}
	return c.stage
}

// repeatedSeeds is the number of random runs that are run twice, and must be equal.
const repeatedSeeds = 20
