package kv

import (
	"context"
	"fmt"

	"balsa/raft/node"
)

// submission is a command on its way to the leader, and its outcome.
type submission struct {
	command
	encoded []byte
	outcome outcome
	// notSent is the error of a context that had ended before the first attempt.
	notSent error
	// maybeApplied reports whether an earlier attempt had an unknown outcome.
	maybeApplied bool
	// alone reports whether its request has no other commands.
	alone bool
	// counted is the size with which the limiter has counted the command, in bytes, or zero.
	counted int
	// reserved is the share of the reserve that the command uses, or nil.
	reserved *share
}

func newSubmission(c command) *submission {
	s := &submission{command: c, encoded: c.encode()}
	s.value = nil // otherwise, a large one would be in memory twice until it is applied
	return s
}

// result converts the outcome into the result for the caller of the store.
func (s *submission) result() (Result, error) {
	switch {
	case s.notSent != nil:
		return Result{}, fmt.Errorf("kv: the request was not sent: %w", s.notSent)
	case s.maybeApplied && !s.outcome.wasApplied():
		return Result{}, node.ErrOutcomeUnknown // the last attempt did nothing, but an earlier one may have
	}
	return s.outcome.result(s.command)
}

// endedBeforeSending reports whether ctx has ended, and makes that the result of the submissions.
func endedBeforeSending(ctx context.Context, submissions []*submission) bool {
	err := ctx.Err()
	for _, s := range submissions {
		s.notSent = err
	}
	return err != nil
}

// setOutcome gives all submissions the same outcome.
func setOutcome(submissions []*submission, o outcome) {
	for _, s := range submissions {
		s.outcome = o
	}
}
