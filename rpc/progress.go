package rpc

import (
	"errors"
	"net"
	"os"
	"sync/atomic"
	"time"
)

// A connection is alive while it makes progress, however slowly. If a deadline assumed a rate, a slower link would
// break at the same large message again and again, and nothing behind that message would ever arrive.
//
// The receiver sees the bytes arrive. The sender does not, because kernels and proxies buffer megabytes. So the
// receiver sends a frameProgress now and then until a request is complete.
//
// A peer that is not a member gets one stall timeout for a whole frame. Otherwise it could hold the frame's memory
// by trickling.

// progressConn is the connection beneath TLS, because TLS hides the progress within a record, and breaks at a timeout.
type progressConn struct {
	net.Conn
	// stall is how long a write, or the arrival of the rest of a frame, may make no progress. It is zero during
	// the handshake, which has one deadline for everything.
	stall time.Duration
	// isMember is nil on the dialling side, which has chosen its peer.
	isMember   func() bool
	beforeRead func()
	// lastRead is the time from opened to the last read.
	opened   time.Time
	lastRead atomic.Int64
}

func (c *progressConn) Read(b []byte) (int, error) {
	if c.beforeRead != nil {
		c.beforeRead()
	}
	n, err := c.Conn.Read(b)
	c.lastRead.Store(int64(time.Since(c.opened)))
	if c.stall > 0 && c.isMember == nil {
		c.SetWriteDeadline(time.Now().Add(c.stall)) // also for a write in progress
	}
	return n, err
}

// silence returns for how long nothing has arrived.
func (c *progressConn) silence() time.Duration {
	return time.Since(c.opened) - time.Duration(c.lastRead.Load())
}

// Write continues a reply to a member after a timeout, if the kernel has taken a part of it meanwhile.
func (c *progressConn) Write(b []byte) (written int, _ error) {
	if c.isMember == nil || !c.isMember() {
		return c.Conn.Write(b)
	}
	for {
		c.SetWriteDeadline(time.Now().Add(c.stall))
		n, err := c.Conn.Write(b[written:])
		if written += n; n == 0 || !errors.Is(err, os.ErrDeadlineExceeded) {
			return written, err
		}
	}
}

// failIfSilent closes the connection if nothing has arrived for the given time. It returns when to check again.
func (c *conn) failIfSilent(limit time.Duration) (again time.Duration) {
	if left := limit - c.tcp.silence(); left > 0 {
		return left
	}
	c.fail(errStalled)
	return limit
}
