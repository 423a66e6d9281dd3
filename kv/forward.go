package kv

import (
	"context"
	"errors"
	"time"

	"balsa/raft"
)

// Forwarder sends commands to other nodes.
type Forwarder interface {
	// Forward sends a message to a node, which passes it to [Store.Execute], and
	// returns the reply. If it fails, sent reports whether the command may have reached
	// the other node. If sent is false, it certainly has not, and the caller may try
	// again. When in doubt, sent is true: the command may then take effect or not.
	//
	// Forward returns soon after ctx ends, and passes the deadline of ctx to the other
	// node. Neither side modifies the command, and both may keep it.
	Forward(ctx context.Context, to raft.NodeID, command []byte) (reply []byte, sent bool, err error)
	// ForwardReserved is like Forward, for a small command that must get through even if
	// others fill the connection: see reserve.go.
	ForwardReserved(ctx context.Context, to raft.NodeID, command []byte) (reply []byte, sent bool, err error)
	// RoundTrip returns the round-trip time to the most distant node, or zero if it is unknown.
	RoundTrip() time.Duration
}

// forward sends commands to another node, in one message, and sets their outcomes there.
func (s *Store) forward(ctx context.Context, to raft.NodeID, submissions []*submission) {
	send := s.forwarder.Forward
	if submissions[0].reserved != nil {
		send = s.forwarder.ForwardReserved
	}
	reply, sent, err := send(ctx, to, encodeMessage(submissions))
	switch {
	case errors.Is(err, raft.ErrBusy) && !sent:
		setOutcome(submissions, outcome{code: outcomeBusy}) // too many commands on the connection
	case err != nil && !sent:
		setOutcome(submissions, outcome{code: outcomeNotLeader})
	case err != nil || decodeReply(reply, submissions) != nil:
		// The other node may have executed the commands, even if its reply is unreadable.
		setOutcome(submissions, outcome{code: outcomeUnknown})
	}
	for _, sub := range submissions {
		if sub.outcome.code == outcomeStopped {
			// The other node is shutting down, not this one. The caller must look for
			// another leader.
			sub.outcome = outcome{code: outcomeNotLeader}
		}
	}
}

// Execute executes a message with one or more commands that another node has forwarded, and
// returns their encoded outcomes, which may be errors. The receiving side of a [Forwarder]
// calls it. It never forwards the commands again: during an election, they could otherwise
// travel in circles. The context must have the deadline of the client's request.
func (s *Store) Execute(ctx context.Context, message []byte) []byte {
	submissions, err := decodeMessage(message)
	if err != nil {
		return outcome{code: outcomeUnknownCommand}.encode()
	}
	for _, sub := range submissions {
		if kindOf(sub.encoded).onlyFromLeader() {
			// A state version that does not exist would stop all nodes.
			return outcome{code: outcomeUnknownCommand}.encode()
		}
	}
	admitted := s.waiting.admit(submissions) // the others end as busy
	defer s.waiting.release(admitted)
	if len(admitted.submissions) > 0 {
		s.propose(ctx, admitted.submissions)
	}
	return encodeReply(submissions)
}
