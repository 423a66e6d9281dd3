package kv

import (
	"context"

	"balsa/raft/node"
)

// proposable returns the commands that may enter the log, and sets the outcomes of the others. It checks every
// command, because all nodes stop at a command in the log that they do not know.
func (s *Store) proposable(ctx context.Context, submissions []*submission) []*submission {
	if err := s.awaitCompaction(ctx, submissions); err != nil {
		setOutcome(submissions, outcomeOf(node.Outcome{Err: err}))
		return nil
	}
	known := make([]*submission, 0, len(submissions))
	awaited := map[StateVersion]error{} // to wait again for each transaction would use up the time of the others
	for _, sub := range submissions {
		c, err := decodeCommand(sub.encoded)
		if err != nil {
			sub.outcome = outcome{code: outcomeUnknownCommand}
			continue
		}
		version := c.version()
		if _, done := awaited[version]; !done {
			awaited[version] = s.awaitVersion(ctx, version)
		}
		if err = awaited[version]; err == nil && c.needsRoom() {
			err = s.proposer.CheckRoom()
		}
		if err != nil {
			sub.outcome = outcomeOf(node.Outcome{Err: err})
			continue
		}
		known = append(known, sub)
	}
	return known
}
