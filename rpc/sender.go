package rpc

import (
	"context"
	"errors"
	netrpc "net/rpc"
	"sync"
	"sync/atomic"
	"time"

	"balsa/raft"
)

// Send implements node.Transport. It never blocks: if the queue of a peer is full, its
// messages are dropped. Raft tolerates lost messages.
//
// Replies travel in the reply to a call of the peer, if one is open. They may overtake
// messages in the queue, which Raft tolerates, too.
func (t *Transport) Send(messages []raft.Message) {
	for len(messages) > 0 {
		replies := countReplies(messages)
		n := max(replies, 1)
		replied := replies > 0 && t.inbound.reply(messages[:n])
		p := t.knownPeer(messages[0].To)
		if p == nil && (replies == 0 || len(t.config.Resolver(messages[0].To)) > 0) {
			p = t.peer(messages[0].To)
		}
		switch {
		case p == nil: // closed, or a reply to an unknown process, for which a peer would stay in memory
		case replied:
			p.counters.messages.Add(uint64(n))
		default:
			for _, m := range messages[:n] {
				p.sender.queue(m)
			}
		}
		messages = messages[n:]
	}
}

// countReplies returns how many messages at the beginning are replies to the same peer.
func countReplies(messages []raft.Message) int {
	for i, m := range messages {
		switch m.Body.(type) {
		case *raft.AppendEntriesReply, *raft.RequestVoteReply, *raft.ReadIndexReply:
			if m.To == messages[0].To {
				continue
			}
		}
		return i
	}
	return len(messages)
}

// sender sends Raft messages to one peer. It has a bounded queue and a goroutine that
// empties it. While it writes a call, or while too many wait for a reply, new messages collect in the
// queue, and are then sent together in one call. So batches grow with the load, and on an
// idle connection no message waits.
type sender struct {
	peer *peer
	// wake is signalled when a message was queued.
	wake chan struct{}
	// connect is signalled by [Transport.Connect].
	connect chan struct{}
	// redial is signalled when the peer has connected to this node. A signal that
	// arrives while the sender is not waiting causes one early attempt to connect.
	redial chan struct{}
	// recheck is signalled when the peer may have become a former member: see former.go.
	recheck chan struct{}
	pause   backoff
	// instance is the data directory ID of the peer in the last connection.
	instance raft.InstanceID
	// tooLarge makes sure that this problem is logged only once.
	tooLarge sync.Once
	// connected is true while the sender has a connection.
	connected atomic.Bool

	mu      sync.Mutex
	waiting []queued
	bytes   int
}

// queued is a message with its encoded size.
type queued struct {
	raft.Message
	size int
}

func (s *sender) queue(m raft.Message) {
	size := batchHeader + m.Size()
	if size > MaxMessage {
		s.peer.counters.dropped.Add(1)
		s.tooLarge.Do(func() {
			s.peer.t.log.Error("dropped a Raft message that is too large to send; lower the limit on the size of an AppendEntries message",
				"peer", s.peer.id, "bytes", size, "limit", MaxMessage)
		})
		return
	}
	limits := &s.peer.t.limits
	s.mu.Lock()
	if len(s.waiting) >= limits.QueueMessages || (s.bytes+size > limits.QueueBytes && s.bytes > 0) {
		s.mu.Unlock()
		s.peer.counters.dropped.Add(1)
		return
	}
	s.waiting = append(s.waiting, queued{m, size})
	s.bytes += size
	s.mu.Unlock()
	signal(s.wake)
}

// take moves messages from the front of the queue to into: at least one, then as many
// as fit into limit bytes. It returns their total size, and whether any messages are
// left.
func (s *sender) take(into batch, limit int) (messages batch, bytes int, more bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := 0
	for n < len(s.waiting) && (n == 0 || bytes+s.waiting[n].size <= limit) {
		into = append(into, s.waiting[n].Message)
		bytes += s.waiting[n].size
		n++
	}
	left := copy(s.waiting, s.waiting[n:])
	clear(s.waiting[left:])
	s.waiting = s.waiting[:left]
	s.bytes -= bytes
	return into, bytes, left > 0
}

// drop empties the queue. Messages to an unreachable peer would be outdated by the time
// it can be reached.
func (s *sender) drop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.peer.counters.dropped.Add(uint64(len(s.waiting)))
	clear(s.waiting)
	s.waiting, s.bytes = s.waiting[:0], 0
}

// run is the sender's goroutine. It connects when a connection is needed.
func (s *sender) run(ctx context.Context) {
	for s.waitUntilNeeded(ctx) {
		if err := s.connectAndServe(ctx); err != nil {
			s.peer.report(err)
			s.drop()
			s.backOff(ctx)
		}
	}
}

// connectAndServe returns an error if it cannot connect, and nil once the connection has ended.
func (s *sender) connectAndServe(ctx context.Context) error {
	release, err := s.peer.t.reserveOutgoing(s.peer.id)
	if err != nil {
		return err
	}
	defer release()
	c, err := s.peer.t.connectTo(ctx, classRaft, s.peer.id)
	if err != nil {
		return err
	}
	s.peer.report(nil)
	s.peer.counters.connections.Add(1)
	if s.instance != c.peer.Instance && s.instance != (raft.InstanceID{}) {
		// The peer was replaced by one with another data directory. The queued
		// messages refer to the log of the old one.
		s.drop()
	}
	s.instance = c.peer.Instance
	s.serve(c)
	return nil
}

// serve sends messages over one connection until it breaks.
func (s *sender) serve(c *conn) {
	t := s.peer.t
	release := t.track(c)
	t.links.up(s.peer.id)
	s.connected.Store(true)
	replied := s.stream(c)
	s.connected.Store(false)
	release()
	if _, refused := errors.AsType[*Refusal](c.cause()); !refused { // release has reported that
		t.log.Debug("connection to peer lost", "peer", s.peer.id, "error", c.cause())
	}
	t.connectionLost(s.peer.id, c.cause())
	if replied || c.unused.Load() && s.isEmpty() { // Transport.Connect may open a connection that gets no calls
		s.pause.reset()
	} else {
		// The peer accepted the connection but replied to nothing. Without a pause,
		// this node would reconnect in a tight loop.
		s.backOff(t.ctx)
	}
}

// waitUntilNeeded returns true when a message is queued or the host asks for a connection, and
// false when ctx ends or the transport has forgotten the peer.
func (s *sender) waitUntilNeeded(ctx context.Context) bool {
	for s.isEmpty() {
		select {
		case <-s.wake:
		case <-s.connect:
			return ctx.Err() == nil
		case <-s.recheck:
			if s.peer.forgetIfFormer() {
				return false
			}
		case <-ctx.Done():
			return false
		}
	}
	return ctx.Err() == nil
}

func (s *sender) isEmpty() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.waiting) == 0
}

// backOff waits before the next connection attempt.
func (s *sender) backOff(ctx context.Context) {
	timer := time.NewTimer(s.pause.delay())
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-s.redial:
		s.pause.reset()
	case <-ctx.Done():
	}
}

// stream sends batches until the connection breaks, and reports whether the peer
// replied to any.
func (s *sender) stream(c *conn) (replied bool) {
	p, _ := protocolOf(classRaft)
	codec := newClientCodec(c, p)
	codec.deliver = func(m []raft.Message) error { return s.peer.t.deliver(c, m) }
	client := netrpc.NewClientWithCodec(codec)
	defer func() { <-codec.ended }()

	limits := &s.peer.t.limits
	done := make(chan *netrpc.Call, callWindow)
	// Replies arrive in the order of the calls, so one timer is enough. It runs while any
	// call is in flight, and every reply restarts it. largest is the size of the largest call
	// since it was stopped.
	largest := 0
	stalled := time.NewTimer(limits.Stall)
	stalled.Stop()
	defer stalled.Stop()
	// The messages that caused this connection are still in the queue, but their signal
	// has been received.
	signal(s.wake)
	var messages batch
	var reply delivered // of all calls: codec.deliver receives its content
	for inFlight := 0; ; {
		wake := s.wake
		if inFlight == callWindow {
			wake = nil
		}
		select {
		case <-wake:
			var bytes int
			var more bool
			messages, bytes, more = s.take(messages[:0], limits.BatchBytes)
			if len(messages) == 0 {
				continue
			}
			if more {
				signal(s.wake)
			}
			largest = max(largest, bytes)
			if inFlight == 0 {
				stalled.Reset(limits.replyTimeout(largest))
			}
			inFlight++
			s.peer.counters.sent(len(messages), frameHeader+bytes)
			// The request is encoded before Go returns, so the slice can be reused.
			client.Go(methodDeliver, &messages, &reply, done)
			clear(messages)
		case call := <-done:
			if call.Error != nil {
				c.fail(call.Error)
				return replied
			}
			replied = true
			if inFlight--; inFlight > 0 {
				stalled.Reset(limits.replyTimeout(largest))
			} else {
				stalled.Stop()
				largest = 0
			}
		case <-s.connect: // there is a connection
		case <-stalled.C:
			c.fail(errStalled)
			return replied
		case <-c.broken():
			return replied
		}
	}
}
