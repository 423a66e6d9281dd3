package client

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"time"
)

// stream is a response that may take any time, as long as the node is not silent for too long. Only
// the time within Read counts: a caller that is slow is not the fault of the node.
type stream struct {
	answer
	ctx    context.Context
	cancel context.CancelCauseFunc
	reader io.ReadCloser
	conn   *connection
	limit  time.Duration
	silent *time.Timer
	// failed is set if the connection has broken.
	failed error
}

// openStream sends r to the node at index at, which may be silent for the given time. The caller
// must close the stream.
func (c *Client) openStream(ctx context.Context, at int, r request, limit time.Duration) (*stream, *Error) {
	s := &stream{address: c.nodes[at].base, reader: http.NoBody, limit: limit, conn: c.nodes[at].newConnection(streamLane)}
	s.ctx, s.cancel = c.untilClosed(ctx)
	giveUp := func() { s.cancel(fmt.Errorf("the node has sent nothing for %v", limit)) }
	s.silent = time.AfterFunc(limit, giveUp)
	s.silent.Stop() // until Read
	credit := func() time.Duration {
		if s.conn.waitsForHandshake() { // which has its own limits
			return time.Since(s.conn.began)
		}
		return s.conn.credit()
	}
	defer movableDeadline(limit).afterFunc(credit, giveUp)()
	if err := s.open(c, at, r); err != nil {
		s.close()
		c.reconnectAfter(err, s.conn, s.conn.began)
		return nil, err
	}
	s.conn.node.served.mark()
	return s, nil
}

func (s *stream) open(c *Client, at int, r request) *Error {
	httpRequest, err := c.newRequest(s.conn.trace(s.ctx, r, func() {}), r, s.address)
	if err != nil {
		return &Error{Kind: ErrRejected, Address: s.address, Cause: err}
	}
	response, err := c.sendAdmitted(at, r, httpRequest, s.conn, s.cancel)
	if err != nil {
		return transportError(r, s.address, true, err)
	}
	s.status, s.header, s.reader = response.StatusCode, response.Header, response.Body
	if err := c.checkCluster(&s.answer, hasData(s.status)); err != nil {
		return err
	}
	if s.status != http.StatusOK {
		s.body, _ = io.ReadAll(io.LimitReader(s, largeBody)) // the status is known anyway
		return responseError(r, s.address, s.problem())
	}
	return nil
}

func (s *stream) Read(p []byte) (int, error) {
	s.silent.Reset(s.limit)
	defer s.silent.Stop()
	n, err := s.reader.Read(p[:min(len(p), maxRead)])
	// Over TLS, the node learns of a cancellation before the connection is closed, and may still end its response.
	if err != nil && (err != io.EOF || s.ctx.Err() != nil) {
		err = cmp.Or(context.Cause(s.ctx), err)
		s.failed = incomplete{err}
	}
	return n, err
}

func (s *stream) close() {
	s.cancel(nil)
	s.reader.Close()
}
