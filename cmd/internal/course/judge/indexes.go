package judge

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"strings"

	"balsa/raft"
	"balsa/raft/course"
	"balsa/raft/sim"
)

// checkMatchIndex finds a wrong MatchIndex before the simulator finds the commit that follows from it.
func (s step) checkMatchIndex() *failure {
	l := s.now
	if l.Role != raft.Leader {
		return nil
	}
	broken := tracksMatch
	if s.before.Role != raft.Leader {
		broken = resetsMatch
	}
	for _, id := range l.Peers {
		match, follower := l.MatchIndex[id], s.c.states[id]
		switch {
		case match == s.before.MatchIndex[id] && s.before.Role == raft.Leader:
		case match > lastOf(l).Index:
			return broken.broken("%s leads with MatchIndex[%s]=%s, but its own log ends at %d",
				l.ID, id, showIndex(match), lastOf(l).Index)
		case follower != nil && follower.CurrentTerm <= l.CurrentTerm && match > common(l.Log, follower.Log):
			return broken.broken("%s leads with MatchIndex[%s]=%d, but their logs are equal only up to entry %d",
				l.ID, id, match, common(l.Log, follower.Log))
		}
	}
	return nil
}

func (s step) commitsPastLog() *failure {
	return s.here(commitsStored.broken("%s sets CommitIndex to %s, but its log ends at %d", s.now.ID, showIndex(s.now.CommitIndex), lastOf(s.now).Index), miswrites(commitIndex))
}

// checkNextIndex explains why a leader panics or is stuck. Without such a symptom, any NextIndex
// is allowed, because a correct server may limit the value where it uses it.
func checkNextIndex(l *course.State) *failure {
	if l == nil || l.Role != raft.Leader {
		return nil
	}
	for _, id := range l.Peers {
		if next, set := l.NextIndex[id]; set && (next < 1 || next > raft.Index(len(l.Log))) {
			f := nextInRange.broken("%s has set NextIndex[%s] to %s, and its log ends at %d", l.ID, id, showIndex(next), lastOf(l).Index)
			f.leader, f.follower = l.ID, id
			return f
		}
	}
	return nil
}

// showIndex shows an index that has wrapped around as the negative number that the student has computed.
func showIndex(i raft.Index) string {
	if i > math.MaxInt64 {
		return fmt.Sprintf("%d, which wraps around", int64(i))
	}
	return fmt.Sprint(uint64(i))
}

var (
	// badIndex matches how common languages report an index that a list does not have.
	badIndex = regexp.MustCompile(`(?i)out ?of ?(range|bounds)|outside the bounds|of undefined`)
	// negativePrev matches the exception for what a leader in Python sends instead: there, log[-1] is the last entry.
	negativePrev = regexp.MustCompile(`prev.index must be`)
)

// explainStop returns the broken rule that has made a server panic, or else the panic.
func (s step) explainStop(stop *failure) *failure {
	if s.now == nil {
		return stop
	}
	if f := s.explainStoreStop(stop); f != nil {
		return f
	}
	request, isAppend := s.received.Body.(*raft.AppendEntries)
	outOfRange := badIndex.MatchString(stop.detail)
	var cause *failure
	switch {
	case isAppend && outOfRange && request.Prev.Index > lastOf(&s.before).Index:
		cause = prevInRange.broken("%s lacks the entry %s. %s", s.now.ID, request.Prev, stop.detail)
		cause.panics = true
	case isAppend: // it may have cut its log too far
		cause = s.checkRemoval(request)
	case s.now.Role == raft.Leader && outOfRange && s.now.CommitIndex > lastOf(s.now).Index:
		cause = s.commitsPastLog()
	case s.now.Role == raft.Leader && (outOfRange || stop.misuse.MisplacedEntry || negativePrev.MatchString(stop.detail)):
		cause = cmp.Or(s.checkMatchIndex(), checkNextIndex(s.now))
		// A server that has got as far as a reply keeps its NextIndex elsewhere.
		if cause == nil && len(s.now.NextIndex) == 0 && s.move.kind != appendReply && strings.Contains(stop.detail, fmt.Sprint(uint64(math.MaxUint64))) {
			cause = nextInRange.broken("%s leads, but has not set NextIndex", s.now.ID)
			cause.leader = s.now.ID
		}
	}
	stop.panics = true
	// In stage 1, only the code for later stages has entries to replicate.
	stop.inReplication = len(s.before.Log) > 2 && (s.move.kind == appendReply || s.move.verb == sim.Ticks) || isAppend && (len(request.Entries) > 0 || request.Prev.Index > 1)
	return cmp.Or(cause, stop)
}
