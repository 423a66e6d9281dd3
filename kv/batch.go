package kv

import "context"

// MaxBatch is the largest number of writes in a call of [Store.WriteAll].
const MaxBatch = 1024

// WriteOutcome is the outcome of one write. Err is one of the errors of [Store.Write].
type WriteOutcome struct {
	Result
	Err error
}

// WriteAll executes up to [MaxBatch] writes, whose keys and values must fit into a log entry
// together. It is much cheaper than as many single calls, because all share one message to
// the leader and one place in its queues. It is not a transaction: each write has its own
// outcome, and other writes may be executed between them. Two writes of the same session
// must not be in one batch.
func (s *Store) WriteAll(ctx context.Context, writes []Write) []WriteOutcome {
	outcomes := make([]WriteOutcome, len(writes))
	all := make([]*submission, len(writes)) // nil for invalid writes
	valid := make([]*submission, 0, len(writes))
	for i, w := range writes {
		c, err := s.commandFor(w)
		if outcomes[i].Err = err; err == nil {
			all[i] = newSubmission(c)
			valid = append(valid, all[i])
		}
	}
	s.submit(ctx, valid...)
	for i, sub := range all {
		if sub != nil {
			outcomes[i].Result, outcomes[i].Err = sub.result()
		}
	}
	return outcomes
}
