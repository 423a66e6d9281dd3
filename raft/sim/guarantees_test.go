package sim

import (
	"testing"

	"balsa/raft"
)

// A learner is told that a guarantee is broken only if the run shows it. The lab's tests check the other cases
// against its pictures.
func TestOnlyHarmBreaksGuarantee(t *testing.T) {
	elect := func(s fixture, n *node) {
		s.oracle.onEvent(n, raft.Event{Kind: raft.EventRole, Role: raft.Leader, Term: s.term()})
	}
	send := func(s fixture, body raft.Body) {
		s.oracle.checkSent(s.follower, s.message(s.follower, s.third, s.term(), body))
	}
	forget := func(s fixture) { s.follower.disk.hardState.VotedFor = raft.None }
	for what, test := range map[string]struct {
		broken *Guarantee
		take   func(fixture)
	}{
		"a second leader":                {electionSafety, func(s fixture) { elect(s, s.follower) }},
		"the same leader again":          {nil, func(s fixture) { elect(s, s.leader) }},
		"a follower sends AppendEntries": {nil, func(s fixture) { send(s, &raft.AppendEntries{}) }},
		"a vote that is not on disk": {durability, func(s fixture) {
			forget(s)
			send(s, &raft.RequestVoteReply{Granted: true})
		}},
		"a request for votes before a write": {nil, func(s fixture) { forget(s); send(s, &raft.RequestVote{}) }},
		"a follower commits first": {nil, func(s fixture) {
			s.oracle.checkCommit(s.follower, raft.Event{Role: raft.Follower, Last: s.appends(s.follower, "new")})
		}},
		"two logs differ at an entry": {logMatching, func(s fixture) {
			s.appends(s.follower, "one")
			s.appends(s.third, "other")
		}},
		"a log differs from one that is gone": {nil, func(s fixture) {
			s.follower.view.log.Truncate(s.appends(s.follower, "one") - 1)
			s.appends(s.third, "other")
		}},
	} {
		s := newFixture(t)
		if test.take(s); s.failure == nil || s.failure.Broken != test.broken {
			t.Errorf("%s: the violation is %#v, want the guarantee %v", what, s.failure, test.broken)
		}
	}
}
