package kv

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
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
}

// roundTrip returns the round-trip time to the most distant node, if the forwarder measures it, as the
// transport of package rpc does.
func (s *Store) roundTrip() time.Duration {
	if f, ok := s.forwarder.(interface{ RoundTrip() time.Duration }); ok {
		return f.RoundTrip()
	}
	return 0
}

// reserveForwarder is a [Forwarder] that has a reserve of its own, like the transport of package rpc.
type reserveForwarder interface {
	ForwardReserved(ctx context.Context, to raft.NodeID, command []byte) (reply []byte, sent bool, err error)
}

// forward sends commands to another node, in one message, and sets their outcomes there.
func (s *Store) forward(ctx context.Context, to raft.NodeID, submissions []*submission) {
	send := s.forwarder.Forward
	if f, ok := s.forwarder.(reserveForwarder); ok && submissions[0].reserved {
		send = f.ForwardReserved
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
		if len(sub.encoded) > 0 && commandKind(sub.encoded[0]).onlyFromLeader() {
			// A state version that does not exist would stop all nodes.
			return outcome{code: outcomeUnknownCommand}.encode()
		}
	}
	s.admit(ctx, submissions, s.propose)
	return encodeReply(submissions)
}

// encodeMessage returns the message that forwards commands. A single command is a message by
// itself. Several commands follow the byte commandBatch, each after its length in four
// bytes, little-endian.
func encodeMessage(submissions []*submission) []byte {
	if len(submissions) == 1 {
		return submissions[0].encoded
	}
	size := 1
	for _, s := range submissions {
		size += 4 + len(s.encoded)
	}
	message := append(make([]byte, 0, size), byte(commandBatch))
	for _, s := range submissions {
		message = binary.LittleEndian.AppendUint32(message, uint32(len(s.encoded)))
		message = append(message, s.encoded...)
	}
	return message
}

// decodeMessage is the inverse of encodeMessage. It does not decode the commands.
func decodeMessage(message []byte) ([]*submission, error) {
	if len(message) == 0 || commandKind(message[0]) != commandBatch {
		return []*submission{{encoded: message}}, nil
	}
	var submissions []*submission
	for rest := message[1:]; len(rest) > 0; {
		if len(rest) < 4 || len(submissions) == MaxBatch {
			return nil, errUnknownCommand
		}
		size := binary.LittleEndian.Uint32(rest)
		rest = rest[4:]
		if uint64(size) > uint64(len(rest)) {
			return nil, errUnknownCommand
		}
		submissions = append(submissions, &submission{encoded: rest[:size:size]})
		rest = rest[size:]
	}
	return submissions, nil
}

// encodeReply returns the reply to a message: the outcomes, in the order of the commands.
func encodeReply(submissions []*submission) []byte {
	reply := make([]byte, len(submissions)*outcomeSize)
	for i, s := range submissions {
		s.outcome.put(reply[i*outcomeSize:][:outcomeSize])
	}
	return reply
}

// decodeReply sets the outcomes from a reply. A node that cannot read the message, because it
// runs an older version, replies with one outcome for all commands.
func decodeReply(reply []byte, submissions []*submission) error {
	if len(reply) == outcomeSize {
		o, err := decodeOutcome(reply)
		setOutcome(submissions, o)
		return err
	}
	if len(reply) != len(submissions)*outcomeSize {
		return fmt.Errorf("kv: reply has %d bytes for %d commands", len(reply), len(submissions))
	}
	for i, s := range submissions {
		var err error
		if s.outcome, err = decodeOutcome(reply[i*outcomeSize:][:outcomeSize]); err != nil {
			return err
		}
	}
	return nil
}
