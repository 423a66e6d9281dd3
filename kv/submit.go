package kv

import (
	"cmp"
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
	var named raft.NodeID // the leader, as reported by the node that rejected the last attempt
	node.Retry(ctx, func() bool {
		s.attempt(ctx, named, submissions)
		var again []*submission
		for _, sub := range submissions {
			if sub.retryable() {
				again = append(again, sub)
				named = sub.outcome.leader
				sub.maybeApplied = sub.maybeApplied || sub.outcome.code == outcomeUnknown
			}
		}
		submissions = again
		return len(again) > 0
	})
}

// attempt sends the commands once: to the named leader or, if that is None, to the leader that this
// node knows.
//
// A leader that is suspended or cut off, or whose disk has stalled, neither answers nor rejects a
// command. So if a retry of all is safe, the attempt may end before the request does.
func (s *Store) attempt(ctx context.Context, named raft.NodeID, submissions []*submission) {
	known := s.proposer.Leader()
	leader := cmp.Or(named, known)
	if allIdempotent(submissions) {
		var cancel context.CancelFunc
		ctx, cancel = s.attemptContext(ctx, leader)
		defer cancel()
		defer s.cancelWithNewLeader(ctx, cancel, known, named).Stop()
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

// attemptContext gives another node half of the remaining time. The leader itself keeps waiting,
// because a second copy in the same log could not be applied before the first.
func (s *Store) attemptContext(ctx context.Context, leader raft.NodeID) (context.Context, context.CancelFunc) {
	if leader == s.self {
		return context.WithCancel(ctx)
	}
	least := 250*time.Millisecond + 2*s.roundTrip() // one round trip to the leader, and one from there to its followers
	deadline, _ := ctx.Deadline()
	return context.WithTimeout(ctx, max(time.Until(deadline)/2, least))
}

// cancelWithNewLeader cancels ctx when this node learns of a leader other than the given ones.
// Most attempts end, and stop the timer, before it begins to look.
func (s *Store) cancelWithNewLeader(ctx context.Context, cancel context.CancelFunc, known, named raft.NodeID) *time.Timer {
	return time.AfterFunc(leaderCheck, func() {
		for ctx.Err() == nil {
			if now := s.proposer.Leader(); now != raft.None && now != known && now != named {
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
