package judge

import (
	"fmt"
	"slices"

	"balsa/raft"
	"balsa/raft/course"
	"balsa/raft/sim"
)

// blame says in which step a rule was broken, and how to find the line: see [cluster.locate].
type blame struct {
	// step counts from 1. It is zero if no step is certain to be at fault.
	step int
	// corrected reports whether the step does the right thing when a condition is inverted.
	corrected func(step) bool
	// about selects the faulty ones among such conditions: those that depend on all fields of one
	// of these lists. If there is none, another one has decided the step, unless only is set.
	about []string
	only  bool
	// except keeps about from selecting conditions that depend on this field. For example, if one helper
	// compares both Prev and Entries with the log, even the check of Prev seems to depend on Entries.
	except string
	// first prefers the first condition to the last: the check belongs at the top of a function.
	first bool
	// values are for a step without such a condition: the line is the one that changes a value.
	values []value
	// wrong means that the line which changes the first value is faulty, and field that a line which
	// computes this field of a message is.
	wrong bool
	field string
}

// anyCondition is an about that selects all conditions.
var anyCondition = []string{""}

var aboutVotes = []string{"VotedFor", "LastLog", "CurrentTerm", "Role"}

// value is a comparable part of what a step has done so far.
type value func(step) any

func term(s step) any        { return s.now.CurrentTerm }
func role(s step) any        { return s.now.Role }
func vote(s step) any        { return s.now.VotedFor }
func lastEntry(s step) any   { return lastOf(s.now) }
func commitIndex(s step) any { return s.now.CommitIndex }
func matchIndex(s step) any  { return fmt.Sprint(s.now.MatchIndex) }
func resets(s step) any      { return s.resets }
func sends(s step) any       { return s.sends }
func answers(s step) any     { return s.answers }

func passes(s step) bool       { return s.c.failure == nil }
func acknowledges(s step) bool { return passes(s) && s.acknowledgement() != nil }
func raisesCommit(s step) bool { return s.now.CommitIndex > s.before.CommitIndex }

// blame returns the blame for the failure of a run with these steps.
func (f *failure) blame(steps []step) blame {
	last := steps[len(steps)-1]
	switch {
	case f.known != nil:
		return *f.known
	case f.rule == nextInRange:
		return blameNextIndex(steps, f.leader, f.follower)
	case f.expected:
		return blameStall(steps, f.rule)
	case last.now == nil:
		return blame{}
	case f.rule == saves:
		return blameUnsaved(steps, f)
	case f.rule == ownTerm:
		return blameOldCommit(steps, f.violation.CausedAt)
	}
	b := blameStep(last, f.rule)
	b.step = len(steps)
	return b
}

// blameStep is for the rules that are found broken in the step that breaks them.
func blameStep(s step, r *rule) blame {
	switch r {
	case campaigns:
		return blame{corrected: passes, about: anyCondition}
	case yields:
		return blame{corrected: passes, about: []string{"Role"}}
	case commitsStored:
		if s.move.kind == voteReply { // to lose the election would also correct the step
			return blame{values: []value{commitIndex}}
		}
		return blame{corrected: passes}
	case adoptsTerm, termGrows, oldTerm, oldAppend:
		return blame{corrected: passes, about: []string{"CurrentTerm"}, first: true, values: []value{term, role}}
	case heedsCandidates:
		return blame{corrected: passes, first: true}
	case forgetsVote:
		return blame{values: []value{term}}
	case oneVote:
		switch {
		case !s.grants():
			return blame{corrected: passes, about: []string{"CurrentTerm"}, only: true, first: true, values: []value{vote}, wrong: true}
		case s.before.VotedFor != raft.None && s.before.CurrentTerm == s.now.CurrentTerm: // otherwise it was free to vote
			return blame{corrected: passes, about: []string{"VotedFor"}, only: true}
		}
	case grantsVote:
		return blame{corrected: passes, about: aboutVotes}
	case restriction:
		return blame{corrected: func(other step) bool { return !other.panicked() && term(other) == term(s) && vote(other) != vote(s) }, about: []string{"LastLog"}, only: true, values: []value{vote}}
	case needsMajority:
		if reply, ok := s.received.Body.(*raft.RequestVoteReply); ok && !reply.Granted {
			return blame{corrected: passes, about: []string{"Granted"}, only: true, first: true}
		}
		return blame{corrected: passes, values: []value{role, sends}}
	case leaderSends:
		return blame{values: []value{sends}}
	case candidateCounts, leadsOnce:
		return blame{values: []value{role}}
	case resetsTimer:
		return blame{corrected: func(other step) bool { return other.resets > 0 && vote(other) == vote(s) }, about: []string{"Entries"}, except: "Prev"}
	case keepsTimer:
		return blame{values: []value{resets}, wrong: true}
	case checksPrev:
		b := blame{corrected: passes, about: []string{"Prev", "Entries"}, only: true, values: []value{lastEntry, sends}}
		switch prev := s.received.Body.(*raft.AppendEntries).Prev; {
		case s.sends > 1: // it may have rejected the message, and gone on
			b.corrected = nil
		case prev.Index <= lastOf(&s.before).Index: // a check of the length is not at fault
			b.about = []string{"Prev Term", "Prev ID", "Prev Id", "Entries"}
		}
		return b
	case keepsEntries:
		removed := s.before.Log[common(s.before.Log, s.now.Log)+1].ID()
		return blame{corrected: acknowledges, about: anyCondition, values: []value{hasEntry(removed)}, wrong: true}
	case reportsMatch:
		request := s.received.Body.(*raft.AppendEntries)
		if s.acknowledgement().MatchIndex == lastInMessage(request) { // the log is wrong
			return blame{corrected: acknowledges, about: []string{"Entries"}, values: []value{lastEntry, sends}}
		}
		return blame{values: []value{sends}, field: "MatchIndex"}
	case tracksMatch, resetsMatch:
		return blame{values: []value{matchIndex, role}, wrong: true}
	case appendOnly, appendsOnce:
		keepsAll := func(other step) any {
			before, now := s.before.Log, other.now.Log
			return len(now) >= len(before) && slices.EqualFunc(before, now[:len(before)], isSameEntry)
		}
		return blame{values: []value{keepsAll, lastEntry}}
	case commitsIfAccepted:
		return blame{values: []value{commitIndex}}
	case commitsKnown, leaderFirst:
		return blame{values: []value{commitIndex, sends}, wrong: true}
	case sendsLastLog:
		return blame{values: []value{sends}, field: "LastLog"}
	case readsAtCommit:
		return blame{values: []value{answers}}
	case countsServers, needsNewRound:
		return blame{corrected: passes, values: []value{answers}}
	case freshReads:
		if s.readIndex != s.now.CommitIndex {
			return blame{values: []value{answers}, wrong: true}
		}
		b := blame{corrected: passes, values: []value{answers}}
		if !hasCommittedInTerm(s.now) {
			// The read must wait. Committing an entry of an earlier term would make it fresh, too, but is no fix.
			b.corrected = func(s step) bool { return passes(s) && s.answers == 0 }
			b.about, b.only = []string{"CommitIndex CurrentTerm"}, true
		}
		return b
	}
	return blame{}
}

func hasCommittedInTerm(s *course.State) bool {
	return holds(s.Log, raft.EntryID{Index: s.CommitIndex, Term: s.CurrentTerm})
}

// blameOldCommit blames the commit of an entry that was lost.
func blameOldCommit(steps []step, commit int) blame {
	s := steps[commit-1]
	return blame{step: commit, corrected: func(other step) bool { return other.now.CommitIndex < s.now.CommitIndex }, about: []string{"Log CurrentTerm"}, values: []value{commitIndex}}
}

// blameChange blames the last step in which a server has changed a value.
func blameChange(steps []step, id raft.NodeID, v value) blame {
	for i, s := range slices.Backward(steps) {
		if s.now != nil && s.now.ID == id && v(s) != v(step{now: &s.before}) {
			return blame{step: i + 1, values: []value{v}}
		}
	}
	return blame{}
}

func blameUnsaved(steps []step, f *failure) blame {
	unsaved := value(term)
	if i := int(f.misuse.UnsavedEntry); i != 0 {
		unsaved = func(s step) any {
			if i >= len(s.now.Log) {
				return nil
			}
			return s.now.Log[i].Term
		}
	} else if f.violation.Rule == "Vote Durability" {
		unsaved = vote
	}
	return blameChange(steps, steps[len(steps)-1].now.ID, unsaved)
}

// blameNextIndex blames the step that has set a NextIndex, or the election that has not.
func blameNextIndex(steps []step, leader, follower raft.NodeID) blame {
	set := blameChange(steps, leader, func(s step) any {
		next, isSet := s.now.NextIndex[follower]
		return fmt.Sprint(next, isSet)
	})
	if elected := blameChange(steps, leader, role); elected.step > set.step {
		return elected
	}
	set.wrong = true
	return set
}

// blameStall blames a step since the last heartbeat that had all it needed to make the missing progress.
func blameStall(steps []step, r *rule) blame {
	for i, s := range slices.Backward(steps) {
		if s.move.verb == sim.Ticks || s.move.verb == sim.Timeout {
			break
		}
		if s.now == nil || s.received.Term != s.now.CurrentTerm {
			continue
		}
		if b := stalls(s, r); b.corrected != nil || b.values != nil {
			b.step = i + 1
			return b
		}
	}
	return blame{}
}

func stalls(s step, r *rule) blame {
	from := s.received.From
	switch m := s.received.Body.(type) {
	case *raft.RequestVote:
		if r == grantsVote {
			return blame{corrected: step.grants, about: aboutVotes}
		}
	case *raft.RequestVoteReply:
		if r == wins && m.Granted {
			return blame{corrected: func(s step) bool { return s.now.Role == raft.Leader }}
		}
	case *raft.AppendEntries:
		switch reply := s.acknowledgement(); {
		case r == learnsCommit && reply != nil && min(m.LeaderCommit, reply.MatchIndex) > s.now.CommitIndex:
			return blame{corrected: raisesCommit, about: []string{"LeaderCommit", "Entries"}}
		case r == answersReads && reply != nil && reply.Round != m.Round:
			return blame{values: []value{sends}}
		}
	case *raft.AppendEntriesReply:
		next := s.before.NextIndex[from]
		switch {
		case r == quiet && s.sends > 0:
			return blame{values: []value{sends}, corrected: func(other step) bool {
				return other.sends == 0 && other.now.NextIndex[from] == s.now.NextIndex[from]
			}, about: []string{"NextIndex", "MatchIndex"}, only: true}
		case r == replicates && !m.Success && m.RejectedPrev > 1 && m.RejectedPrev+1 == next && s.now.NextIndex[from] >= next:
			return blame{corrected: func(s step) bool {
				return !s.panicked() && s.now.NextIndex[from] < next && s.now.MatchIndex[from] == s.before.MatchIndex[from]
			}, about: []string{"NextIndex", "RejectedPrev"}}
		case r == commits && m.Success && m.MatchIndex == lastOf(s.now).Index:
			return blame{corrected: raisesCommit}
		case r == answersReads && m.Success && m.Round > 0 && hasCommittedInTerm(s.now):
			return blame{corrected: func(s step) bool { return s.answers > 0 }}
		}
	}
	return blame{}
}

func (s step) panicked() bool { return s.c.failure != nil && s.c.failure.panics }
