package rpc

import (
	"bufio"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"
)

func TestCommandBytesAreLimited(t *testing.T) {
	g := newInflightLimit(100, 1000)
	for range 2 {
		if !g.tryAcquire(600, 0) {
			t.Fatal("the limit was reached too early")
		}
	}
	if g.tryAcquire(1, 0) {
		t.Error("the limit is not reached with 1200 of 1000 bytes")
	}
	if !g.tryAcquire(1, 1) {
		t.Error("the bytes of other commands have filled the reserve")
	}
	broken := make(chan struct{})
	passed := make(chan bool, 1)
	go func() { passed <- g.wait(broken) }()
	g.release(600)
	if !receive(t, "a request is released", passed) {
		t.Error("wait reports a broken connection")
	}
	g.acquire(5000)
	go func() { passed <- g.wait(broken) }()
	close(broken)
	if receive(t, "the wait ends with the connection", passed) {
		t.Error("wait returned although the limit is reached")
	}
}

func TestWaitingFramesShareOneWrite(t *testing.T) {
	client, server := net.Pipe()
	defer server.Close()
	counting := &countingConn{Conn: client}
	c := newConn(t.Context(), counting, Identity{}, testTimeout)
	w := c.writer
	done := make(chan struct{})
	go func() { defer close(done); w.run() }()
	const frames = 100
	for i := range uint64(frames) {
		if err := w.put(frameBootstrap, i, maxAnswer, &payload{byte(i)}); err != nil {
			t.Fatal(err)
		}
	}
	r := readerOf(nil)
	r.buf = bufio.NewReader(server) // a write to a pipe blocks until it is read
	for i := range uint64(frames) {
		if f, err := r.next(); err != nil || f.sequence != i {
			t.Fatalf("frame %d: %+v, %v", i, f, err)
		}
	}
	if n := counting.writes.Load(); n > 2 {
		t.Errorf("%d frames took %d writes, want one for the first and one for those that came during it", frames, n)
	}
	c.fail(io.EOF)
	receive(t, "the writer ends", done)
	if err := w.put(frameBootstrap, 0, maxAnswer, &payload{}); !errors.Is(err, errClosedByPeer) {
		t.Errorf("put on a closed connection: %v", err)
	}
}

func TestPendingWritesAreBounded(t *testing.T) {
	client, server := net.Pipe()
	defer server.Close()
	w := newConn(t.Context(), client, Identity{}, testTimeout).writer
	big := payload(make([]byte, maxAnswer))
	var err error
	for err == nil {
		err = w.put(frameBootstrap, 0, maxAnswer, &big)
	}
	if !errors.Is(err, errFull) || len(w.pending) > maxPending+maxAnswer+frameHeader {
		t.Errorf("%v with %d bytes pending", err, len(w.pending))
	}
}

// countingConn counts the writes to a connection.
type countingConn struct {
	net.Conn
	writes atomic.Int64
}

func (c *countingConn) Write(b []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(b)
}
