package judge

import (
	"fmt"
	"slices"
	"strings"

	"balsa/raft"
	"balsa/raft/sim"
)

func snapshotLast(s step) any { return s.now.Snapshot.Last }
func lastApplied(s step) any  { return s.c.store.machines[s.now.ID].LastApplied }
func values(s step) any       { return fmt.Sprint(s.c.store.machines[s.now.ID].Values) }

func valueOf(key string) value {
	return func(s step) any { return s.c.store.machines[s.now.ID].Values[key] }
}

// answerTo tells one of the answers of a step from the others.
func answerTo(id uint64) value {
	return func(s step) any {
		return slices.ContainsFunc(s.c.store.answers, func(a answer) bool { return a.id == id })
	}
}

// changes is the blame for the line that changes the first of some values, which may be correct.
func changes(changed ...value) blame { return blame{values: changed} }

// miswrites is the blame for a line that must not have changed a value in this way.
func miswrites(changed value) blame { return blame{values: []value{changed}, wrong: true} }

// misjudges is the blame for a wrong condition about a field, and for no other line.
func misjudges(field string) blame {
	return blame{corrected: passes, about: []string{field}, only: true}
}

func (f *failure) at(step int, b blame) *failure {
	b.step, f.known = step, &b
	return f
}

// here is at for the current step. The start of a server cannot be searched.
func (s step) here(f *failure, b blame) *failure {
	if s.move.verb == sim.Start {
		return f
	}
	return f.at(len(s.c.moves), b)
}

// blameAnswer returns the blame for a wrong call of Reply or Fail in a step.
func (c *cluster) blameAnswer(r *rule, given answer) blame {
	entry := c.store.attempts[given.id].entry
	replaced := int(entry.Index) < len(c.store.committed) && !c.store.isCommitted(entry)
	switch applies := c.moves[given.step-1].verb == apply; {
	case r == matchesEntry && applies && replaced:
		return misjudges("Term")
	case r == failsSurely && !applies: // only an entry that is applied can rule a request out
		return miswrites(answerTo(given.id))
	}
	return changes(answerTo(given.id))
}

// explainStoreStop finds the rule for a snapshot that the host has refused.
func (s step) explainStoreStop(stop *failure) *failure {
	_, reason, _ := strings.Cut(stop.detail, " stops itself: it ")
	switch {
	case stop.misuse.UncommittedSnapshot && s.move.verb == sim.Compact:
		return s.here(compacts.broken("%s %s", s.now.ID, reason), miswrites(snapshotLast))
	case stop.misuse.UnsavedSnapshot:
		return s.here(savesSnapshot.broken("%s %s", s.now.ID, reason), changes(snapshotLast))
	}
	return nil
}

func (r *storeRun) ignoresFirstRequest() bool {
	return len(r.attempts) == 1 && r.writes[0].attempts[0].entry.Index == 0
}

// wrongAnswers are the rules that concern what a client is told.
var wrongAnswers = []*rule{matchesEntry, returnsResult, repeatsResult, failsSurely, linearizable, coveredUnknown}

// explainStore completes the description of a failed run of a store. It reports whether the
// student has only not written a method yet, so that the run is of no use.
func (c *cluster) explainStore(f *Failure) (unwritten bool) {
	next := ""
	switch r := c.failure.rule; {
	case (r == applies || r == proposes && c.failure.expected) && c.store.ignoresFirstRequest():
		next = "Begin with Request: encode the command, put it into the log with Propose, and remember the request."
	case r == applies && !slices.ContainsFunc(c.nodes, func(id raft.NodeID) bool { return c.store.seen[id] > 0 }):
		next = "Next, write Apply: apply the entries up to CommitIndex to Values, move LastApplied along, and Reply."
	case r == compacts && len(c.store.snapshotSteps) == 0 && c.latest.now.Snapshot.Last.Index == 0:
		next = "Stage 6 is done. Next, write Compact: put the state machine into Snapshot, and call Save."
	case !slices.Contains(wrongAnswers, r):
	case c.isLinearizable():
		f.Summary = "Your store gives a client an answer on which it cannot rely."
	default:
		f.Summary = "Your store gives a client a wrong answer: Porcupine finds that the history is not linearizable."
	}
	if next != "" {
		*f = Failure{Summary: next, Chapter: f.Chapter}
	}
	return next != ""
}
