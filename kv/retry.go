package kv

import (
	"context"
	"slices"
	"time"

	"balsa/raft"
	"balsa/raft/node"
)

// retryable reports whether another attempt is safe and may succeed.
func (s *submission) retryable() bool {
	return s.outcome.retryable() || s.outcome.code == outcomeUnknown && s.idempotent()
}

// toRetry returns the commands that need another attempt, and notes which of them may have been applied already.
// A lock's command that has found the connection or the leader busy gets one more attempt, in the reserve.
func (s *Store) toRetry(submissions []*submission) (again []*submission) {
	for _, sub := range submissions {
		if sub.retryable() || sub.outcome.code == outcomeBusy && s.waiting.enterReserve(sub) {
			again = append(again, sub)
			sub.maybeApplied = sub.maybeApplied || sub.outcome.code == outcomeUnknown
		}
	}
	return again
}

// backoff waits before the next attempt, and returns false if ctx ends first. A command that was busy has just entered
// the reserve, and need not wait.
func backoff(ctx context.Context, pending []*submission, failures int) bool {
	return pending[0].outcome.code == outcomeBusy || node.Backoff(ctx, failures)
}

// attemptContext returns the context of one attempt, and a function to call when the attempt is over.
//
// A leader that is suspended or cut off, or whose disk has stalled, neither answers nor rejects a
// command. So if a retry of all is safe, the attempt ends when the leader changes. It has no timeout of its
// own: a copy would wait behind the original, in the same connection and the same log, and make a slow
// leader slower.
func (s *Store) attemptContext(ctx context.Context, leader raft.NodeID, all []*submission) (context.Context, func()) {
	if !allIdempotent(all) {
		return ctx, func() {}
	}
	attempt, cancel := context.WithCancel(ctx)
	timer := s.cancelWhenLeaderChanges(attempt, cancel, leader)
	return attempt, func() {
		timer.Stop()
		cancel()
	}
}

func allIdempotent(submissions []*submission) bool {
	return !slices.ContainsFunc(submissions, func(sub *submission) bool { return !sub.idempotent() })
}

// cancelWhenLeaderChanges cancels ctx when this node learns of another leader. It keeps waiting while it knows
// none: after a late heartbeat or a re-election, the same leader returns, and still has the commands. Most
// attempts end, and stop the timer, before it begins to look.
func (s *Store) cancelWhenLeaderChanges(ctx context.Context, cancel func(), leader raft.NodeID) *time.Timer {
	return time.AfterFunc(leaderCheck, func() {
		for ctx.Err() == nil {
			if now := s.proposer.Leader(); now != leader && now != raft.None {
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
