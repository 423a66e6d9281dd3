package rpc

import (
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"balsa/raft"
	"balsa/raft/node"
)

// The argument and reply types of the net/rpc methods. net/rpc accepts only exported or
// unnamed types. Aliases of unnamed types keep the wire types out of the exported API
// of this package.
type (
	// batch is the argument of Raft.Deliver.
	batch = []raft.Message
	// delivered is its reply: messages that Raft sends in reply to others, or none.
	delivered = struct{ Messages batch }
	// command is the argument of Commands.Execute and Commands.ChangeMembers.
	command = struct {
		// Timeout is how long the caller will wait. It is a duration and not a time,
		// because the clocks of two nodes may differ.
		Timeout time.Duration
		Payload []byte
		// reserved lets the command pass a full write buffer. It is not sent.
		reserved bool
	}
	// result is the reply to both.
	result = struct {
		Status  status
		Payload []byte
		// cost is the number of bytes by which the command counts against the
		// connection's inflightLimit, on the server until the reply is written and on
		// the client until it is read. It is not sent.
		cost int
	}
	// payload is the argument and the reply of Questions.Bootstrap, and a report.
	payload = []byte
	// offer is the argument of Snapshots.Offer.
	offer = node.SnapshotOffer
	// chunkBody is the argument of Snapshots.Chunk.
	chunkBody = struct {
		ID    node.SnapshotID
		Chunk node.Chunk
	}
	// finish is the argument of Snapshots.Finish.
	finish = node.SnapshotID
	// snapshotReply is the reply to all three.
	snapshotReply = struct {
		Status snapshotStatus
		// Position is where the sender should start.
		Position node.Position
		// Text is the reason of a rejection or the error of the receiver.
		Text string
	}
)

// status is the outcome of a forwarded command. net/rpc transmits errors as strings,
// which a caller cannot tell apart.
type status uint8

const (
	statusExecuted      status = 0
	statusReplyTooLarge status = 1
)

// snapshotStatus is the receiver's response to a part of a snapshot.
type snapshotStatus uint8

const (
	// statusAccepted: the receiver has taken the chunk, or the whole snapshot.
	statusAccepted snapshotStatus = 0
	// statusSendFrom: the receiver wants the snapshot, starting from the position in
	// the reply.
	statusSendFrom snapshotStatus = 1
	// statusRejected is node.ErrSnapshotRefused.
	statusRejected snapshotStatus = 2
	// statusFailed is any other error of the receiver.
	statusFailed snapshotStatus = 3
)

const (
	commandHeader  = 8
	resultHeader   = 1
	batchHeader    = 4
	snapshotIDSize = 16
	// offerHeader covers ID, from, to, term and size.
	offerHeader = snapshotIDSize + 4*8
	// chunkHeader covers ID, offset and the flag of the last chunk.
	chunkHeader = snapshotIDSize + 8 + 1
	// maxSnapshotReply covers a status and the longest position, which is longer than
	// the longest text.
	maxSnapshotReply = 1 + 8 + node.MaxPosition
	// leastMessage is a lower bound for the size of an encoded message: kind, from, to
	// and term.
	leastMessage = 1 + 8 + 8 + 8
)

// cost returns by how many bytes a command counts against an inflightLimit.
func cost(payload []byte) int { return commandHeader + len(payload) }

// appendBody appends the encoded form of a method's argument or reply.
func appendBody(buf []byte, v any) []byte {
	switch v := v.(type) {
	case *batch:
		return appendBatch(buf, *v)
	case *delivered:
		return appendBatch(buf, v.Messages)
	case *struct{}:
		return buf
	case *command:
		buf = binary.LittleEndian.AppendUint64(buf, uint64(v.Timeout))
		return append(buf, v.Payload...)
	case *result:
		return append(append(buf, byte(v.Status)), v.Payload...)
	case *payload:
		return append(buf, *v...)
	case *Admission:
		return append(append(buf, byte(v.Status)), truncate(v.Message)...)
	case *offer:
		return appendOffer(buf, v)
	case *chunkBody:
		buf = append(buf, v.ID[:]...)
		buf = binary.LittleEndian.AppendUint64(buf, v.Chunk.Offset)
		return append(append(buf, boolByte(v.Chunk.Last)), v.Chunk.Data...)
	case *finish:
		return append(buf, v[:]...)
	case *snapshotReply:
		return appendSnapshotReply(buf, v)
	case *Refusal:
		return appendRefusal(buf, v)
	}
	panic(fmt.Sprintf("rpc: no encoding for %T", v))
}

func boolByte(b bool) byte {
	if b {
		return 1
	}
	return 0
}

// decodeBody is the inverse of appendBody. The decoded value aliases body.
func decodeBody(body []byte, v any) (err error) {
	switch v := v.(type) {
	case *batch:
		*v, err = decodeBatch(body)
		return err
	case *delivered:
		if v.Messages = nil; len(body) > 0 {
			v.Messages, err = decodeBatch(body)
		}
		return err
	case *struct{}:
		return nil
	case *command:
		if len(body) < commandHeader {
			return fmt.Errorf("%w: a command has only %d bytes", errBadFrame, len(body))
		}
		v.Timeout = time.Duration(binary.LittleEndian.Uint64(body))
		v.Payload = body[commandHeader:]
		return nil
	case *result:
		if len(body) < resultHeader || status(body[0]) > statusReplyTooLarge {
			return fmt.Errorf("%w: a result without a known status", errBadFrame)
		}
		v.Status, v.Payload = status(body[0]), body[resultHeader:]
		return nil
	case *payload:
		*v = body
		return nil
	case *Admission:
		if len(body) == 0 || AdmissionStatus(body[0]) > AdmissionRemoved || len(body) > 1+maxRefusalMessage {
			return fmt.Errorf("%w: invalid admission of %d bytes", errBadFrame, len(body))
		}
		v.Status, v.Message = AdmissionStatus(body[0]), printable(body[1:])
		return nil
	case *offer:
		*v, err = decodeOffer(body)
		return err
	case *chunkBody:
		if len(body) < chunkHeader || body[chunkHeader-1] > 1 {
			return fmt.Errorf("%w: a chunk has an invalid header", errBadFrame)
		}
		v.ID = node.SnapshotID(body)
		v.Chunk.Offset = binary.LittleEndian.Uint64(body[snapshotIDSize:])
		v.Chunk.Last = body[chunkHeader-1] == 1
		v.Chunk.Data = body[chunkHeader:]
		return nil
	case *finish:
		if len(body) != snapshotIDSize {
			return fmt.Errorf("%w: a snapshot ID has %d bytes", errBadFrame, len(body))
		}
		*v = finish(body)
		return nil
	case *snapshotReply:
		*v, err = decodeSnapshotReply(body)
		return err
	}
	panic(fmt.Sprintf("rpc: no encoding for %T", v))
}

// appendBatch appends the messages, each preceded by its length.
func appendBatch(buf []byte, messages batch) []byte {
	for i := range messages {
		start := len(buf)
		buf = append(slices.Grow(buf, batchHeader+messages[i].Size()), 0, 0, 0, 0)
		buf = messages[i].AppendTo(buf)
		binary.LittleEndian.PutUint32(buf[start:], uint32(len(buf)-start-batchHeader))
	}
	return buf
}

// decodeBatch decodes the messages of a batch. Their entries alias body. It counts the
// messages before it allocates the slice, and checks the minimum length of each, so
// that a batch of tiny messages cannot use much more memory than it has bytes.
func decodeBatch(body []byte) (batch, error) {
	count := 0
	for rest := body; len(rest) > 0; count++ {
		if len(rest) < batchHeader {
			return nil, fmt.Errorf("%w: %d unexpected bytes after the last message", errBadFrame, len(rest))
		}
		size := int64(binary.LittleEndian.Uint32(rest))
		if rest = rest[batchHeader:]; size < leastMessage || size > int64(len(rest)) {
			return nil, fmt.Errorf("%w: a message claims %d bytes, %d are left", errBadFrame, size, len(rest))
		}
		rest = rest[size:]
	}
	if count == 0 {
		return nil, fmt.Errorf("%w: a batch has no messages", errBadFrame)
	}
	messages := make(batch, 0, count)
	for rest := body; len(rest) > 0; {
		size := binary.LittleEndian.Uint32(rest)
		end := batchHeader + int(size)
		m, err := raft.DecodeMessage(rest[batchHeader:end:end])
		if err != nil {
			return nil, err
		}
		messages, rest = append(messages, m), rest[end:]
	}
	return messages, nil
}

func appendOffer(buf []byte, o *offer) []byte {
	buf = append(buf, o.ID[:]...)
	for _, n := range []uint64{uint64(o.From), uint64(o.To), uint64(o.Term), o.Size} {
		buf = binary.LittleEndian.AppendUint64(buf, n)
	}
	return o.Snapshot.AppendTo(buf)
}

func decodeOffer(body []byte) (offer, error) {
	if len(body) < offerHeader {
		return offer{}, fmt.Errorf("%w: a snapshot offer has only %d bytes", errBadFrame, len(body))
	}
	number := func(i int) uint64 { return binary.LittleEndian.Uint64(body[snapshotIDSize+8*i:]) }
	o := offer{
		ID:   node.SnapshotID(body),
		From: raft.NodeID(number(0)),
		To:   raft.NodeID(number(1)),
		Term: raft.Term(number(2)),
		Size: number(3),
	}
	var err error
	o.Snapshot, err = raft.DecodeSnapshot(body[offerHeader:])
	return o, err
}

// appendSnapshotReply appends the status and the fields that belong to it.
func appendSnapshotReply(buf []byte, v *snapshotReply) []byte {
	buf = append(buf, byte(v.Status))
	switch v.Status {
	case statusSendFrom:
		buf = binary.LittleEndian.AppendUint64(buf, v.Position.Offset)
		buf = append(buf, v.Position.After...)
	case statusRejected, statusFailed:
		buf = append(buf, truncate(v.Text)...)
	}
	return buf
}

func decodeSnapshotReply(body []byte) (v snapshotReply, err error) {
	if len(body) == 0 {
		return v, fmt.Errorf("%w: an empty snapshot reply", errBadFrame)
	}
	v.Status = snapshotStatus(body[0])
	rest := body[1:]
	switch {
	case v.Status == statusSendFrom && len(rest) >= 8:
		v.Position = node.Position{Offset: binary.LittleEndian.Uint64(rest), After: rest[8:]}
	case (v.Status == statusRejected || v.Status == statusFailed) && len(rest) <= maxRefusalMessage:
		v.Text = printable(rest)
	case v.Status == statusAccepted && len(rest) == 0:
	default:
		return snapshotReply{}, fmt.Errorf("%w: a snapshot reply has status %d and %d bytes", errBadFrame, v.Status, len(rest))
	}
	return v, nil
}
