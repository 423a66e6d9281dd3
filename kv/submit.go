package kv

import (
	"context"

	"balsa/raft"
)

// submit passes commands to the leader, which may be this node, and waits for their outcomes. Commands that arrive
// in one request travel together.
func (s *Store) submit(ctx context.Context, submissions ...*submission) {
	if endedBeforeSending(ctx, submissions) {
		return
	}
	admitted := s.waiting.admit(submissions) // the others end as busy
	defer s.waiting.release(admitted)
	pending := admitted.submissions
	for failures := 0; len(pending) > 0 && backoff(ctx, pending, failures); failures++ {
		s.attempt(ctx, pending)
		pending = s.toRetry(pending)
	}
}

// attempt sends the commands once, to the leader that this node follows. It does not go by the leader that
// another node names in a rejection, because only Raft's heartbeats show whether a leader is still there.
func (s *Store) attempt(ctx context.Context, submissions []*submission) {
	leader := s.proposer.Leader()
	ctx, end := s.attemptContext(ctx, leader, submissions)
	defer end()
	if leader == s.self || leader == raft.None {
		s.propose(ctx, submissions)
	} else {
		s.forward(ctx, leader, submissions)
	}
}

// propose replicates commands if this node is the leader, and waits until they are applied.
func (s *Store) propose(ctx context.Context, submissions []*submission) {
	submissions = s.proposable(ctx, submissions)
	if len(submissions) == 0 {
		return
	}
	commands := make([][]byte, len(submissions))
	for i, sub := range submissions {
		commands[i] = sub.encoded
	}
	for i, o := range s.proposer.ProposeAll(ctx, commands) {
		submissions[i].outcome = outcomeOf(o)
	}
	s.awaitClosedSessions(ctx, submissions)
}
