package rpc

import (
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
		switch p := t.recipient(messages[0].To, replies > 0); {
		case p == nil:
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

// transmit sends the queued messages until the connection breaks, and reports whether the peer replied to any call.
// It runs in the sender's goroutine, which has opened the connection: see sender_conn.go.
func (s *sender) transmit(c *conn) (replied bool) {
	p, _ := protocolOf(classRaft)
	codec := newClientCodec(c, p)
	codec.deliver = func(m []raft.Message) error { return s.peer.t.deliver(c, m) }
	client := netrpc.NewClientWithCodec(codec)
	defer func() { <-codec.ended }()

	done, inFlight := make(chan *netrpc.Call, callWindow), 0
	stalled := time.NewTimer(c.tcp.stall) // runs while any call is in flight
	stalled.Stop()
	// The messages that caused this connection are still in the queue, but their signal
	// has been received.
	signal(s.wake)
	var messages batch
	var reply delivered // of all calls: codec.deliver receives its content
	for {
		wake := s.wake
		if inFlight == callWindow {
			wake = nil
		}
		select {
		case <-wake:
			if messages = s.nextCall(messages[:0]); len(messages) > 0 {
				if inFlight++; inFlight == 1 {
					stalled.Reset(c.tcp.stall)
				}
				// The request is encoded before Go returns, so the slice can be reused.
				client.Go(methodDeliver, &messages, &reply, done)
				clear(messages)
			}
		case call := <-done:
			if call.Error != nil {
				c.fail(call.Error)
				return replied
			}
			replied = true
			if inFlight--; inFlight == 0 {
				stalled.Stop()
			}
		case <-s.connect: // there is a connection
		case <-stalled.C:
			stalled.Reset(c.failIfSilent(c.tcp.stall))
		case <-c.broken():
			return replied
		}
	}
}

// nextCall takes the messages for one call from the queue, if there are any, and counts that call.
func (s *sender) nextCall(into batch) batch {
	messages, bytes, more := s.take(into, s.peer.t.limits.BatchBytes)
	if more {
		signal(s.wake)
	}
	if len(messages) > 0 {
		s.peer.counters.sent(len(messages), frameHeader+bytes)
	}
	return messages
}

// queued is a message with its encoded size.
type queued struct {
	raft.Message
	size int
}

func (s *sender) queue(m raft.Message) {
	size := batchHeader + m.Size()
	if size > maxMessage {
		s.peer.counters.dropped.Add(1)
		s.tooLarge.Do(func() {
			s.peer.t.log.Error("dropped a Raft message that is too large to send; lower the limit on the size of an AppendEntries message",
				"peer", s.peer.id, "bytes", size, "limit", maxMessage)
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
