package rpc

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// conn is a connection after its handshake. It is open until its context ends.
type conn struct {
	nc     net.Conn
	tcp    *progressConn // beneath nc
	peer   Identity
	writer *frameWriter
	ctx    context.Context
	end    context.CancelCauseFunc
	// roundTrip is how long the answer to the hello took, on the dialling side.
	roundTrip time.Duration
	// unused is true on the dialling side until the first call.
	unused atomic.Bool
	// disconnectReason is set if this node ends the connection deliberately: see
	// disconnect.go.
	disconnectReason atomic.Pointer[Refusal]
}

// newConn returns a connection that is closed when fail is called or parent ends.
func newConn(parent context.Context, nc net.Conn, peer Identity, stall time.Duration) *conn {
	ctx, end := context.WithCancelCause(parent)
	context.AfterFunc(ctx, func() { nc.Close() })
	c := &conn{nc: nc, peer: peer, ctx: ctx, end: end}
	if secure, ok := nc.(*tlsConn); ok {
		c.tcp = secure.tcp
	} else {
		c.tcp = &progressConn{Conn: nc, opened: time.Now()}
		c.nc = c.tcp
	}
	c.tcp.stall = stall
	c.writer = newFrameWriter(c)
	return c
}

// fail closes the connection. The first cause is kept. If this node is disconnecting
// the peer, the cause is that refusal, because it made the peer close the connection.
func (c *conn) fail(cause error) {
	if cause == io.EOF {
		cause = errClosedByPeer
	}
	if refusal := c.disconnectReason.Load(); refusal != nil {
		cause = refusal
	}
	c.end(cause)
	c.nc.Close()
}

// broken returns a channel that is closed when the connection is.
func (c *conn) broken() <-chan struct{} { return c.ctx.Done() }

// cause returns why the connection was closed, or nil while it is open.
func (c *conn) cause() error { return context.Cause(c.ctx) }

// ending reports whether the connection is closed, or will be as soon as the peer has
// read why. A request that is sent now might not be answered.
func (c *conn) ending() bool { return c.cause() != nil || c.disconnectReason.Load() != nil }

// writeFrames sends all of b. If it fails, it closes the connection, because the peer could
// not find the start of the next frame after a partial write.
func (c *conn) writeFrames(b []byte) error {
	if len(b) == 0 {
		return nil
	}
	c.nc.SetWriteDeadline(time.Now().Add(c.tcp.stall))
	if _, err := c.nc.Write(b); err != nil {
		c.fail(err)
		return c.cause()
	}
	return nil
}

// frameWriter collects frames and writes all pending ones at once. put and flush are
// safe for concurrent use.
type frameWriter struct {
	conn *conn
	// writing is locked during a write, so that frames do not interleave.
	writing sync.Mutex
	// hasRoom is signalled after each flush.
	hasRoom chan struct{}
	// waiting is signalled after each put.
	waiting chan struct{}

	mu      sync.Mutex
	pending []byte
	// spare is the buffer of the last flush, for reuse.
	spare []byte
}

const (
	// maxPending is how many bytes may be pending before put returns errFull.
	maxPending = 8 << 20
	// maxSpare is the largest buffer that is kept for reuse. It is enough for one full AppendEntries.
	maxSpare = 3 << 19
)

// errFull means that too much data is already waiting to be written.
var errFull = errors.New("the write buffer for the peer is full; try again later")

func newFrameWriter(c *conn) *frameWriter {
	return &frameWriter{conn: c, hasRoom: make(chan struct{}, 1), waiting: make(chan struct{}, 1)}
}

// put appends a frame to the pending ones. If it returns an error, no part of the frame
// will be sent.
func (w *frameWriter) put(kind frameKind, sequence uint64, limit int, content any) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := w.conn.cause(); err != nil {
		return err
	}
	if c, ok := content.(*command); len(w.pending) >= maxPending && (!ok || !c.reserved) {
		return errFull
	}
	var err error
	if w.pending, err = appendFrame(w.pending, kind, sequence, limit, content); err != nil {
		return err
	}
	signal(w.waiting)
	return nil
}

// flush writes the pending frames. An error means that the connection is closed.
func (w *frameWriter) flush() error {
	w.writing.Lock()
	defer w.writing.Unlock()
	w.mu.Lock()
	out := w.pending
	w.pending, w.spare = w.spare[:0], nil
	w.mu.Unlock()

	err := w.conn.writeFrames(out)
	if cap(out) <= maxSpare {
		w.mu.Lock()
		w.spare = out
		w.mu.Unlock()
	}
	signal(w.hasRoom)
	return err
}

// run flushes whenever a frame is pending, until the connection is closed. Frames that
// are added during a write are sent together in the next one. So under load many frames
// share a system call, and on an idle connection no frame waits.
func (w *frameWriter) run() {
	for {
		select {
		case <-w.waiting:
			if w.flush() != nil {
				return
			}
		case <-w.conn.broken():
			return
		}
	}
}

// signal sends a value on a channel of capacity one, unless one is waiting already.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
