package kv

import (
	"encoding/binary"
	"fmt"
)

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
	if kindOf(message) != commandBatch {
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

// decodeReply sets the outcomes from a reply. [Store.Execute] replies with a single outcome for all commands
// if it cannot read the message, or if one of them may come only from the leader.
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
