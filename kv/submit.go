package kv

import (
	"context"
	"fmt"
	"slices"
	"time"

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
	// reserved reports whether the command uses the reserve.
	reserved bool
}

func newSubmission(c command) *submission {
	s := &submission{command: c, encoded: c.encode()}
	s.value = nil // otherwise, a large one would be in memory twice until it is applied
	return s
}

// retryable reports whether another attempt is safe and may succeed.
func (s *submission) retryable() bool {
	return s.outcome.retryable() || s.outcome.code == outcomeUnknown && s.idempotent()
}

// result converts the outcome into the result for the caller of the store.
func (s *submission) result() (Result, error) { return s.outcome.result(s.command) }

// setOutcome gives all submissions the same outcome.
func setOutcome(submissions []*submission, o outcome) {
	for _, s := range submissions {
		s.outcome = o
	}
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
	s.admit(ctx, submissions, s.attemptUntilDone)
	for _, sub := range submissions {
		if sub.maybeApplied && !sub.outcome.wasApplied() {
			sub.outcome.code = outcomeUnknown // the last attempt did nothing, but an earlier one may have
		}
	}
	return nil
}

// attemptUntilDone tries the commands as long as that is safe and ctx has not ended.
func (s *Store) attemptUntilDone(ctx context.Context, submissions []*submission) {
	node.Retry(ctx, func() bool {
		s.attempt(ctx, submissions)
		var again []*submission
		for _, sub := range submissions {
			if sub.retryable() {
				again = append(again, sub)
				sub.maybeApplied = sub.maybeApplied || sub.outcome.code == outcomeUnknown
			}
		}
		submissions = again
		return len(again) > 0
	})
}

// attempt sends the commands once, to the leader that this node follows. It does not go by the leader that
// another node names in a rejection, because only Raft's heartbeats show whether a leader is still there.
//
// A leader that is suspended or cut off, or whose disk has stalled, neither answers nor rejects a
// command. So if a retry of all is safe, the attempt ends when the leader changes. It has no timeout of its
// own: a copy would wait behind the original, in the same connection and the same log, and make a slow
// leader slower.
func (s *Store) attempt(ctx context.Context, submissions []*submission) {
	leader := s.proposer.Leader()
	if allIdempotent(submissions) {
		var cancel context.CancelFunc
		ctx, cancel = context.WithCancel(ctx)
		defer cancel()
		defer s.cancelWhenLeaderChanges(ctx, cancel, leader).Stop()
	}
	if leader == s.self || leader == raft.None {
		s.propose(ctx, submissions)
	} else {
		s.forward(ctx, leader, submissions)
	}
}

func allIdempotent(submissions []*submission) bool {
	return !slices.ContainsFunc(submissions, func(sub *submission) bool { return !sub.idempotent() })
}

// cancelWhenLeaderChanges cancels ctx when this node loses contact with the leader, or learns of another one.
// If this node was the leader itself, it waits for another one, because its log still has the commands if it
// is elected again. Most attempts end, and stop the timer, before it begins to look.
func (s *Store) cancelWhenLeaderChanges(ctx context.Context, cancel func(), leader raft.NodeID) *time.Timer {
	return time.AfterFunc(leaderCheck, func() {
		for ctx.Err() == nil {
			if now := s.proposer.Leader(); now != leader && (now != raft.None || leader != s.self) {
				cancel()
			}
			select {
			case <-time.After(leaderCheck):
			case <-ctx.Done():
			}
		}
	})
}

// leaderCheck is the interval at which an attempt looks for a new leader.
const leaderCheck = 50 * time.Millisecond

// propose replicates commands if this node is the leader. It checks every command before
// that, because all nodes stop at a command in the log that they do not know.
func (s *Store) propose(ctx context.Context, submissions []*submission) {
	if err := s.awaitCompaction(ctx, submissions); err != nil {
		setOutcome(submissions, outcomeOf(node.Outcome{Err: err}))
		return
	}
	known := make([]*submission, 0, len(submissions))
	commands := make([][]byte, 0, len(submissions))
	for _, sub := range submissions {
		c, err := decodeCommand(sub.encoded)
		if err != nil {
			sub.outcome = outcome{code: outcomeUnknownCommand}
			continue
		}
		err = s.awaitVersion(ctx, c.version())
		if err == nil && c.needsRoom() {
			err = s.proposer.CheckRoom()
		}
		if err != nil {
			sub.outcome = outcomeOf(node.Outcome{Err: err})
			continue
		}
		known, commands = append(known, sub), append(commands, sub.encoded)
	}
	for i, o := range s.proposer.ProposeAll(ctx, commands) {
		known[i].outcome = outcomeOf(o)
		if commandKind(commands[i][0]) == commandCloseSession && known[i].outcome.existed {
			closed, _ := decodeCommand(commands[i])
			s.state.awaitFewKeys(ctx, raft.Index(closed.request.Session))
		}
	}
}
