package rpc

import (
	"errors"
	"fmt"
	"io"
	netrpc "net/rpc"

	"balsa/raft"
	"balsa/raft/node"
)

// clientCodec is the net/rpc codec of the dialling side.
type clientCodec struct {
	*conn
	protocol protocol
	reader   *frameReader
	// flushed reports whether a separate goroutine flushes the writer. Otherwise the
	// goroutine that makes a request writes it.
	flushed bool
	// inflight limits the requests that wait for a reply. It is nil if the caller
	// limits them itself.
	inflight *inflightLimit
	// body is the body of the current reply, between ReadResponseHeader and
	// ReadResponseBody.
	body []byte
	// deliver is called with the Raft messages of each reply that has any.
	deliver func([]raft.Message) error
	// ended is closed when net/rpc's reading goroutine is about to end.
	ended chan struct{}
}

func newClientCodec(c *conn, p protocol) *clientCodec {
	return &clientCodec{
		conn:     c,
		protocol: p,
		reader:   newFrameReader(c, p.buffer, p.replies()),
		ended:    make(chan struct{}),
	}
}

// unsentError means that no part of a request has reached the network.
type unsentError struct{ error }

func (e unsentError) Unwrap() error { return e.error }

// WriteRequest implements [netrpc.ClientCodec]. net/rpc calls it for one
// request at a time.
func (c *clientCodec) WriteRequest(r *netrpc.Request, args any) error {
	c.unused.Store(false)
	m := c.protocol.named(r.ServiceMethod)
	if err := c.writer.put(m.request, r.Seq|revision<<revisionShift, m.maxRequest, args); err != nil {
		return unsentError{err}
	}
	if c.flushed {
		return nil
	}
	return c.writer.flush()
}

// ReadResponseHeader implements [netrpc.ClientCodec]. It reads the whole frame, so that
// all errors of a frame are detected in one place. It never returns io.EOF: net/rpc
// would replace it by the error that it also returns for requests that were never sent.
func (c *clientCodec) ReadResponseHeader(r *netrpc.Response) error {
	f, err := c.reader.next()
	for err == nil && f.kind == frameProgress {
		f, err = c.reader.next()
	}
	if err == nil && f.kind == frameRefusal {
		err = c.readRefusal(f)
	}
	if err != nil {
		return c.stop(err)
	}
	r.Seq, c.body = f.sequence&callNumber, f.body
	return nil
}

// ReadResponseBody implements [netrpc.ClientCodec]. net/rpc passes nil for a reply that
// does not belong to a request.
func (c *clientCodec) ReadResponseBody(reply any) error {
	body := c.body
	c.body = nil
	if reply == nil {
		return c.stop(fmt.Errorf("%w: a reply does not belong to any request", errBadFrame))
	}
	if err := decodeBody(body, reply); err != nil {
		return c.stop(err)
	}
	if r, ok := reply.(*result); ok {
		c.inflight.release(r.cost)
	}
	if r, ok := reply.(*delivered); ok && len(r.Messages) > 0 {
		if err := c.deliver(r.Messages); err != nil {
			return c.stop(err)
		}
	}
	return nil
}

// Close implements [netrpc.ClientCodec].
func (c *clientCodec) Close() error {
	c.fail(node.ErrStopped)
	return nil
}

// stop closes the connection from net/rpc's reading goroutine, which ends at the first
// error.
func (c *clientCodec) stop(err error) error {
	c.fail(err)
	close(c.ended)
	return fmt.Errorf("%w: %w", ErrConnectionLost, c.cause())
}

// serverCodec is the net/rpc codec of the accepting side.
type serverCodec struct {
	*conn
	protocol protocol
	reader   *frameReader
	// inflight limits the requests in progress. It is nil if the server handles one
	// request at a time.
	inflight *inflightLimit
	// open is set on connections for Raft messages. It writes the replies, because they
	// are not ready when the method returns.
	open *openCalls
	// body is the body of the current request, between ReadRequestHeader and
	// ReadRequestBody.
	body []byte
	// received is called with the size of each frame.
	received func(bytes int)
}

func newServerCodec(c *conn, p protocol) *serverCodec {
	return &serverCodec{
		conn:     c,
		protocol: p,
		reader:   newFrameReader(c, p.buffer, p.requests()),
	}
}

// ReadRequestHeader implements [netrpc.ServerCodec]. It reads the whole frame. If it
// fails, the reason is the connection's cause; net/rpc only needs an error to stop.
func (c *serverCodec) ReadRequestHeader(r *netrpc.Request) error {
	if c.inflight != nil && !c.inflight.wait(c.broken()) {
		return io.EOF
	}
	f, err := c.reader.next()
	if err == nil && f.kind == frameRefusal {
		err = c.readRefusal(f)
	}
	if err != nil {
		c.fail(err)
		return io.EOF
	}
	c.received(frameHeader + len(f.body))
	if c.inflight != nil {
		c.inflight.acquire(len(f.body))
	}
	if c.open != nil {
		if err := c.open.add(f.sequence); err != nil {
			c.fail(err)
			return io.EOF
		}
	}
	r.ServiceMethod = c.protocol.requestedBy(f.kind)
	r.Seq, c.body = f.sequence, f.body
	return nil
}

// ReadRequestBody implements [netrpc.ServerCodec].
func (c *serverCodec) ReadRequestBody(args any) error {
	body := c.body
	c.body = nil
	err := decodeBody(body, args)
	if err != nil {
		c.fail(err)
	}
	return err
}

// WriteResponse implements [netrpc.ServerCodec]. net/rpc calls it for one response at a
// time. An error of a method is never sent as a reply: it is a bug of the peer or of
// this program, and closes the connection.
func (c *serverCodec) WriteResponse(r *netrpc.Response, reply any) error {
	if r.Error != "" {
		c.fail(errors.New(r.Error))
		return c.cause()
	}
	if c.open != nil {
		return nil // openCalls writes it later
	}
	if res, ok := reply.(*result); ok {
		defer c.inflight.release(res.cost)
	}
	for {
		err := c.writer.put(c.protocol.reply, r.Seq, c.protocol.maxReply, reply)
		if !errors.Is(err, errFull) {
			return err
		}
		select {
		case <-c.writer.hasRoom:
		case <-c.broken():
			return c.cause()
		}
	}
}

// Close implements [netrpc.ServerCodec].
func (c *serverCodec) Close() error {
	c.fail(io.EOF)
	return nil
}
