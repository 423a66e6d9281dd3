package rpc

import (
	"context"
	"errors"
	"fmt"
	netrpc "net/rpc"
	"slices"
	"time"

	"balsa/raft"
	"balsa/raft/node"
)

// SendSnapshot implements node.Transport. Each call opens its own connection: compared
// with a snapshot the handshake costs nothing, and the end of ctx can simply close the
// connection. A second call for the same peer aborts the first, because the peer
// replaces the older connection.
//
// If sent is not nil, it is called from the calling goroutine: first with the offset at
// which the receiver wants to start, then with the offset that it has reached.
//
// Errors wrap node.ErrSnapshotRefused, [ErrReceiver], [ErrUnreachable] or
// [ErrConnectionLost] (each perhaps with a [*Refusal]), [raft.ErrTooLarge],
// [node.ErrStopped], the cause of ctx, or an error of the reader. SendSnapshot does not
// close the reader, and does not use it after it has returned.
func (t *Transport) SendSnapshot(ctx context.Context, o node.SnapshotOffer, reader node.SnapshotSource, sent func(offset uint64)) error {
	p := t.peer(o.To)
	if p == nil || !t.begin() {
		return node.ErrStopped
	}
	defer t.running.Done()
	ctx, release := t.untilClosed(ctx)
	defer release()
	p.counters.snapshotsOffered.Add(1)

	s, err := p.connectForSnapshot(ctx)
	if err == nil {
		defer s.close()
		err = s.transmit(o, reader, sent)
	}
	switch {
	case err == nil:
		p.counters.snapshotsSent.Add(1)
		return nil
	case ctx.Err() != nil:
		err = context.Cause(ctx)
	}
	return fmt.Errorf("rpc: cannot send a snapshot to node %s: %w", o.To, err)
}

// snapshotConn is the sending side of a connection for one snapshot.
type snapshotConn struct {
	*clientCodec
	client *netrpc.Client
	peer   *peer
	pace   pace
	// close closes the connection and waits for its goroutines.
	close func()
}

func (s *snapshotConn) transmit(o node.SnapshotOffer, reader node.SnapshotSource, sent func(uint64)) error {
	if sent == nil {
		sent = func(uint64) {}
	}
	v, err := s.await(s.call(methodOffer, &o), statusSendFrom)
	if err != nil {
		return err
	}
	sent(v.Position.Offset)
	if err := reader.Seek(v.Position); err != nil {
		return fmt.Errorf("cannot continue from offset %d: %w", v.Position.Offset, err)
	}
	waiting, err := s.chunks(o.ID, reader, sent)
	if err != nil {
		return err
	}
	// The receiver handles the calls in order, so this one need not wait a round trip for the others.
	finish := s.call(methodFinish, &o.ID)
	for _, call := range waiting {
		if err := s.awaitChunk(call, sent); err != nil {
			return err
		}
	}
	_, err = s.await(finish, statusAccepted)
	return err
}

// chunks sends all chunks of the reader, and returns those that the receiver has yet to acknowledge.
func (s *snapshotConn) chunks(id node.SnapshotID, reader node.SnapshotSource, sent func(uint64)) (waiting []pendingCall, _ error) {
	for last := false; ; {
		// Check every call, not only the oldest: a call that could not be sent is done before the earlier ones.
		for len(waiting) == snapshotWindow || slices.ContainsFunc(waiting, pendingCall.isDone) {
			if err := s.awaitChunk(waiting[0], sent); err != nil {
				return nil, err
			}
			waiting = waiting[1:]
		}
		if last {
			return waiting, nil
		}
		chunk, err := reader.Next()
		if err != nil {
			return nil, fmt.Errorf("cannot read the next chunk: %w", err)
		}
		if err := s.sleep(s.pace.pause(len(chunk.Data), time.Now())); err != nil {
			return nil, err
		}
		body := &chunkBody{ID: id, Chunk: chunk}
		call := s.call(methodChunk, body)
		*body = chunkBody{} // it has been encoded, and the pending call must not keep it in memory
		call.offset = chunk.Offset + uint64(len(chunk.Data))
		waiting = append(waiting, call)
		last = chunk.Last
		s.peer.counters.snapshotBytesSent.Add(uint64(len(chunk.Data)))
	}
}

func (s *snapshotConn) call(method string, args any) pendingCall {
	v := new(snapshotReply)
	return pendingCall{Call: s.client.Go(method, args, v, make(chan *netrpc.Call, 1)), reply: v}
}

// snapshotWindow is how many chunks may wait for an acknowledgement. At the usual chunk size,
// it sustains the default rate over a round trip of 500 ms. So in practice TCP's window, not this
// one, limits the data in flight. The chunks wait in the network and in the two kernels: the sending
// process holds one, both as data and as an encoded frame, and the receiving process holds one.
const snapshotWindow = 128

// pendingCall is a call whose reply has not arrived yet.
type pendingCall struct {
	*netrpc.Call
	reply *snapshotReply
	// offset is how many bytes the receiver has when it has taken this.
	offset uint64
}

func (c pendingCall) isDone() bool { return len(c.Done) > 0 }

func (s *snapshotConn) awaitChunk(call pendingCall, sent func(uint64)) error {
	_, err := s.await(call, statusAccepted)
	if err == nil {
		sent(call.offset)
	}
	return err
}

// await waits for the reply to a call. It returns an error if the status is not the
// wanted one.
func (s *snapshotConn) await(call pendingCall, want snapshotStatus) (*snapshotReply, error) {
	for wait, done := s.tcp.stall, false; !done; {
		select {
		case <-call.Done: // closing the connection completes the call, too
			done = true
		case <-time.After(wait):
			wait = s.failIfSilent(s.tcp.stall)
		}
	}
	if errors.Is(call.Error, raft.ErrTooLarge) {
		return nil, call.Error
	}
	if call.Error != nil {
		return nil, s.connectionLost()
	}
	switch v := call.reply; v.Status {
	case want:
		return v, nil
	case statusRejected:
		return nil, snapshotRejected{v.Text}
	case statusFailed:
		return nil, fmt.Errorf("%w: %s", ErrReceiver, v.Text)
	default:
		s.fail(fmt.Errorf("%w: unexpected status %d in the reply to %s", errBadFrame, v.Status, call.ServiceMethod))
		return nil, s.connectionLost()
	}
}

// connectForSnapshot connects to a peer. The connection is closed when ctx ends.
func (p *peer) connectForSnapshot(ctx context.Context) (*snapshotConn, error) {
	c, err := p.t.connectTo(ctx, classSnapshot, p.id)
	if ctx.Err() == nil {
		p.report(err)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnreachable, err)
	}
	protocol, _ := protocolOf(classSnapshot)
	codec := newClientCodec(c, protocol)
	s := &snapshotConn{
		clientCodec: codec,
		client:      netrpc.NewClientWithCodec(codec),
		peer:        p,
		pace:        pace{rate: p.t.config.SnapshotRate, longest: c.tcp.stall / 2},
	}
	release := p.t.track(c)
	stop := context.AfterFunc(ctx, func() { c.fail(context.Cause(ctx)) })
	s.close = func() {
		stop()
		s.client.Close()
		<-codec.ended
		release()
	}
	return s, nil
}

// connectionLost returns an error with the reason why the connection was closed.
func (s *snapshotConn) connectionLost() error {
	return fmt.Errorf("%w: %w", ErrConnectionLost, s.cause())
}

// snapshotRejected is node.ErrSnapshotRefused with the message of the receiver.
type snapshotRejected struct{ text string }

func (e snapshotRejected) Error() string { return e.text }

func (e snapshotRejected) Unwrap() error { return node.ErrSnapshotRefused }
