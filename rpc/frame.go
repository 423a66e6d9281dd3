package rpc

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"time"

	"balsa/raft"
)

// Fixed size limits, in bytes. The sender checks them before it sends, the receiver
// before it allocates memory.
const (
	// maxMessage is the maximum length of a frame with Raft messages, and so of a
	// single message. It has room for two entries of the maximum size.
	maxMessage = 2*raft.MaxEntryData + 64<<10
	// MaxCommand is the maximum length of a forwarded command and of its reply. A
	// longer command would not fit into a log entry.
	MaxCommand = raft.MaxEntryData
	// maxAnswer is the maximum length of the question and the answer of [Transport.AskBootstrap].
	maxAnswer = 64 << 10
	// MaxReport is the maximum length of an answer to [Transport.AskReport]. The status of
	// a cluster with the maximum number of members has about 300 KiB.
	MaxReport = 1 << 20

	// maxDelivered is the maximum length of a reply to Raft.Deliver. It has room for
	// about 50 messages that are replies.
	maxDelivered = 4 << 10
	// maxOffer is the maximum length of a snapshot offer. The largest configuration
	// that Raft allows in one has about 300 KiB.
	maxOffer = 512 << 10
)

// frameKind is the type of a frame. The numbers are part of the wire format.
type frameKind uint8

const (
	frameDeliver       frameKind = 1
	frameDelivered     frameKind = 2
	frameExecute       frameKind = 3
	frameExecuted      frameKind = 4
	frameAnswer        frameKind = 6
	frameOffer         frameKind = 7
	frameChunk         frameKind = 8
	frameFinish        frameKind = 9
	frameSnapshotReply frameKind = 10
	// frameRefusal is the last frame before a node disconnects a peer: see
	// disconnect.go. Either side may send it, on connections of every class.
	frameRefusal frameKind = 11

	frameChangeMembers frameKind = 12
	frameAdmission     frameKind = 13
	frameReport        frameKind = 14
	frameBootstrap     frameKind = 15
	// frameProgress tells the dialling side that a request is arriving: see progress.go. It has no body.
	frameProgress frameKind = 16
)

// frame is the unit of transmission. Its layout, with little-endian integers:
//
//	0   length    4   of kind, sequence number and body
//	4   checksum  4   CRC-32C of kind, sequence number and body
//	8   kind      1
//	9   sequence  8   net/rpc's number of the call; its highest byte is the revision
//	17  body
type frame struct {
	kind     frameKind
	sequence uint64
	body     []byte
}

const (
	frameHeader = 17
	// frameFixed is the part of the header that length and checksum cover.
	frameFixed = 9
)

// Each request contains the caller's revision of the protocol, and the reply repeats it. Keep sending it, although
// this version ignores it: release 38c68dff sends frameProgress only to callers with revision 2 or higher. Without
// those frames, we would take such a node for dead while it receives a large request.
const (
	revision      = 2
	revisionShift = 56
	callNumber    = 1<<revisionShift - 1
)

// appendFrame appends a frame with the encoded argument or reply of a method. If its
// body is longer than limit, appendFrame returns buf unchanged and an error.
func appendFrame(buf []byte, kind frameKind, sequence uint64, limit int, content any) ([]byte, error) {
	start := len(buf)
	buf = append(buf, 0, 0, 0, 0, 0, 0, 0, 0, byte(kind))
	buf = binary.LittleEndian.AppendUint64(buf, sequence)
	buf = appendBody(buf, content)
	if err := raft.CheckSize("the message", len(buf)-start-frameHeader, limit); err != nil {
		return buf[:start], err
	}
	covered := buf[start+frameHeader-frameFixed:]
	binary.LittleEndian.PutUint32(buf[start:], uint32(len(covered)))
	binary.LittleEndian.PutUint32(buf[start+4:], crc32.Checksum(covered, castagnoli))
	return buf, nil
}

// errBadFrame is wrapped by errors about data that no healthy peer sends.
var errBadFrame = errors.New("bad frame")

// frameLimits maps each kind of frame that may arrive on a connection to the maximum
// length of its body, in bytes.
type frameLimits map[frameKind]int

// frameReader reads frames from a connection.
type frameReader struct {
	buf    *bufio.Reader
	tcp    *progressConn
	limits frameLimits
	// idle is how long the connection may be silent between two frames. Zero means
	// without limit.
	idle time.Duration
	// parts is how many parts of the current frame have arrived.
	parts int
	// receiving, if set, is called when a part of a frame has arrived and more is missing, at most once per
	// receivingInterval. It gets the time since the frame began. receivedAt is the time of the last call.
	receiving         func(elapsed time.Duration)
	began, receivedAt time.Time
	// reuse makes all frames share one buffer, reusable. It requires that the body of a
	// frame is no longer used when the next frame is read.
	reuse    bool
	reusable []byte
}

func newFrameReader(c *conn, buffer int, limits frameLimits) *frameReader {
	r := &frameReader{buf: bufio.NewReaderSize(c.nc, buffer), tcp: c.tcp, limits: limits}
	c.tcp.beforeRead = r.awaitPart
	return r
}

// next reads one frame. Unless reuse is set, the caller owns the body. It returns
// io.EOF if the peer closed the connection between two frames.
func (r *frameReader) next() (frame, error) {
	r.parts = 0
	if _, err := r.buf.Peek(1); err != nil {
		return frame{}, err
	}
	r.parts = max(r.parts, 1) // it may have arrived with the previous frame
	head, err := r.buf.Peek(frameHeader)
	if err != nil {
		return frame{}, unexpectedEOF(err)
	}
	f := frame{kind: frameKind(head[8]), sequence: binary.LittleEndian.Uint64(head[9:])}
	limit, known := r.limits[f.kind]
	if !known {
		return frame{}, fmt.Errorf("%w: frames of kind %d are not allowed on this connection", errBadFrame, f.kind)
	}
	length := int64(binary.LittleEndian.Uint32(head))
	if length < frameFixed || length-frameFixed > int64(limit) {
		return frame{}, fmt.Errorf("%w: it claims %d bytes, the limit is %d", errBadFrame, length-frameFixed, limit)
	}
	want := binary.LittleEndian.Uint32(head[4:])
	sum := crc32.Checksum(head[frameHeader-frameFixed:], castagnoli)
	r.buf.Discard(frameHeader)
	if f.body, err = r.body(int(length - frameFixed)); err != nil {
		return frame{}, unexpectedEOF(err)
	}
	if crc32.Update(sum, castagnoli, f.body) != want {
		return frame{}, fmt.Errorf("%w: its checksum does not match", errBadFrame)
	}
	return f, nil
}

const (
	// firstStep is how many bytes are allocated before any part of the body has
	// arrived.
	firstStep = 256 << 10
	// receivingInterval is a small part of any sensible election timeout.
	receivingInterval = 10 * time.Millisecond
)

// body reads n bytes. The buffer grows with the data that has arrived: a peer that
// claims the maximum length and sends nothing costs only firstStep bytes. With the
// simpler make([]byte, n), a header alone could allocate 32 MiB.
func (r *frameReader) body(n int) ([]byte, error) {
	if n == 0 {
		return nil, nil
	}
	body := r.reusable[:min(n, cap(r.reusable))]
	// The steps are n/2, n/4 and so on, so that the last one does not copy nearly all for a few bytes.
	first := n
	for first > firstStep {
		first = (first + 1) / 2
	}
	if len(body) < first {
		body = make([]byte, first)
	}
	for filled := 0; filled < n; filled = len(body) {
		if filled == len(body) {
			grown := make([]byte, min(n, 2*filled))
			copy(grown, body)
			body = grown
		}
		if _, err := io.ReadFull(r.buf, body[filled:]); err != nil {
			return nil, err
		}
	}
	if r.reuse {
		r.reusable = body
	}
	return body, nil
}

// awaitPart sets the deadline for the next read from the network, and reports the progress so far.
func (r *frameReader) awaitPart() {
	switch {
	case r.parts == 0 && r.idle == 0:
		r.tcp.SetReadDeadline(time.Time{})
	case r.parts == 0:
		r.tcp.SetReadDeadline(time.Now().Add(r.idle))
	case r.parts == 1 || r.tcp.isMember == nil || r.tcp.isMember():
		r.tcp.SetReadDeadline(time.Now().Add(r.tcp.stall))
	}
	if r.parts == 1 {
		r.began = time.Now()
	}
	if r.parts > 0 && r.receiving != nil && time.Since(r.receivedAt) >= receivingInterval {
		r.receivedAt = time.Now()
		r.receiving(time.Since(r.began))
	}
	r.parts++
}

// unexpectedEOF returns an error for a frame that ended early.
func unexpectedEOF(err error) error {
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return fmt.Errorf("incomplete frame: %w", err)
}
