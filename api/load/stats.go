package load

import (
	"context"
	"errors"
	"fmt"
	"path"
	"syscall"
	"time"

	"balsa/api/client"
	"balsa/raft/platform"
)

// Stats are the counts of a [Generator].
type Stats struct {
	Counts
	// InFlight is the number of operations in progress.
	InFlight int
	// Writes is the number of successful writes.
	Writes int
	// LongestGap is the longest time without a successful write, including the time
	// since the last one.
	LongestGap time.Duration
	// Errors counts the operations that failed or have an unknown outcome, by reason:
	// the last part of the problem type, or a few words.
	Errors map[string]int
	// LastError is the most recent of these errors. An operation that the caller canceled counts
	// only if there is no other: it says nothing about the cluster.
	LastError error
}

// Counts are the numbers of completed operations, by outcome.
type Counts struct {
	Operations int `json:"operations"` // the sum of the others
	OK         int `json:"ok"`
	Conflicts  int `json:"conflicts"` // the key had another revision or did not exist
	Failed     int `json:"failed"`    // had no effect
	Unknown    int `json:"unknown"`   // may have had an effect
}

// add counts an operation that ended with err, and reports whether it failed.
func (s *Stats) add(err error) (failed bool) {
	s.Operations++
	switch {
	case err == nil:
		s.OK++
		return false
	case errors.Is(err, client.ErrConflict), errors.Is(err, client.ErrNotFound):
		s.Conflicts++
		return false
	case errors.Is(err, client.ErrOutcomeUnknown):
		s.Unknown++
	default:
		s.Failed++
	}
	s.Errors[reason(err)]++
	if s.LastError == nil || !errors.Is(err, context.Canceled) {
		s.LastError = err
	}
	return true
}

// reason returns a short text that is the same for all errors with the same cause.
func reason(err error) string {
	e, ok := errors.AsType[*client.Error](err)
	switch {
	case ok && e.Problem != nil && e.Problem.Type != "":
		return path.Base(e.Problem.Type)
	case ok && e.Problem != nil:
		return fmt.Sprintf("status %d", e.Problem.Status)
	case errors.Is(err, context.DeadlineExceeded):
		return "timeout"
	case errors.Is(err, context.Canceled):
		return "interrupted"
	case platform.IsErrno(err, syscall.ECONNREFUSED):
		return "connection refused"
	}
	return "connection lost"
}
