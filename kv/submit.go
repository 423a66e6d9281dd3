package kv

import (
	"context"
	"fmt"

	"balsa/raft"
	"balsa/raft/node"
)

// submission is a command on its way to the leader. Commands that arrive in one request
// travel together, but each has its own outcome.
type submission struct {
	command
	encoded []byte
	outcome outcome
	// maybeApplied reports whether an earlier attempt had an unknown outcome.
	maybeApplied bool
	// counted is the size with which the limiter has counted the command, in bytes.
	counted int
	// reserved reports whether the command uses the reserve.
	reserved bool
}

func newSubmission(c command) *submission {
	s := &submission{command: c, encoded: c.encode()}
	s.value = nil // otherwise, a large one would be in memory twice until it is applied
	return s
}

// submit executes a command on this node or on the leader, unless too many requests are
// waiting.
func (s *Store) submit(ctx context.Context, c command) (Result, error) {
	one := newSubmission(c)
	if err := s.submitAll(ctx, []*submission{one}); err != nil {
		return Result{}, err
	}
	return one.result()
}

// submitAll does the same for several commands. If it fails, it has executed none.
func (s *Store) submitAll(ctx context.Context, submissions []*submission) error {
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("kv: the request was not sent: %w", err)
	}
	s.admit(ctx, submissions)
	s.tryReserve(ctx, submissions, s.attemptUntilDone) // only for a lock's command that was rejected as busy
	for _, sub := range submissions {
		if sub.maybeApplied && !sub.outcome.wasApplied() {
			sub.outcome.code = outcomeUnknown // the last attempt did nothing, but an earlier one may have
		}
	}
	return nil
}

// admit attempts the commands, as far as the limit on waiting requests allows. The others end as busy.
func (s *Store) admit(ctx context.Context, submissions []*submission) {
	if admitted, ok := s.waiting.admit(submissions); ok {
		defer s.waiting.release(admitted)
		s.attemptUntilDone(ctx, admitted.submissions)
	}
}

// attemptUntilDone tries the commands as long as that is safe and ctx has not ended.
func (s *Store) attemptUntilDone(ctx context.Context, submissions []*submission) {
	node.Retry(ctx, func() bool {
		s.attempt(ctx, submissions)
		submissions = toRetry(submissions)
		return len(submissions) > 0
	})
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

// result converts the outcome into the result for the caller of the store.
func (s *submission) result() (Result, error) { return s.outcome.result(s.command) }

// setOutcome gives all submissions the same outcome.
func setOutcome(submissions []*submission, o outcome) {
	for _, s := range submissions {
		s.outcome = o
	}
}
