package node

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"balsa/raft"
)

// A read on a follower with a slow state machine waits until the read index is applied,
// even if the leader has confirmed it long before.
func TestReadWaitsForStateMachine(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3).start(nil)
		leader := c.leader()
		follower := c.followerOf(leader)
		gate := make(chan struct{})
		kv := c.kvs[follower.cfg.ID]
		kv.set(func() { kv.gate = gate })
		c.propose(leader, 1, "x")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if index, err := follower.ReadIndex(ctx); err == nil {
			t.Errorf("a read at index %d is served before the state machine has applied it", index)
		}
		close(gate)
		if _, err := follower.ReadIndex(t.Context()); err != nil || len(kv.has()) != 1 {
			t.Errorf("error %v, %d of 1 writes seen", err, len(kv.has()))
		}
	})
}

// delayedReadReplies keeps the replies to reads instead of sending them.
type delayedReadReplies struct {
	Transport
	replies chan raft.Message
}

func (d delayedReadReplies) Send(messages []raft.Message) {
	for _, m := range messages {
		if _, ok := m.Body.(*raft.ReadIndexReply); ok {
			d.replies <- m
		} else {
			d.Transport.Send([]raft.Message{m})
		}
	}
}

// The reply to a follower's first read arrives after a restart, during the first read of the
// new process. Its index is older than a write that the second read must see.
func TestReadIgnoresReplyFromBeforeRestart(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		replies := make(chan raft.Message, 100)
		c := newCluster(t, 3).start(func(_ raft.NodeID, cfg *Config) {
			cfg.Transport = delayedReadReplies{cfg.Transport, replies}
		})
		leader := c.leader()
		c.agree(1, 2, 3)
		indexes := make(chan raft.Index, 2)
		read := func(n *Node) {
			if index, err := n.ReadIndex(t.Context()); err == nil {
				indexes <- index
			}
		}
		follower := c.followerOf(leader)
		go read(follower)
		late := <-replies
		if err := follower.Stop(); err != nil {
			t.Fatal(err)
		}
		follower = c.startNode(follower.cfg.ID)
		c.propose(leader, 1, "x")
		written := c.status(leader).CommitIndex

		go read(follower)
		follower.Deliver([]raft.Message{late, <-replies})
		if index := <-indexes; index < written {
			t.Errorf("the read is served at index %d, before the write at %d", index, written)
		}
	})
}

// A read must not share a request that was sent before it arrived: the reply may already be on its way, with an
// index from before a write that the read must see.
func TestReadDoesNotJoinEarlierRequest(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		replies := make(chan raft.Message, 100)
		c := newCluster(t, 3).start(func(_ raft.NodeID, cfg *Config) {
			cfg.Transport = delayedReadReplies{cfg.Transport, replies}
		})
		leader := c.leader()
		c.agree(1, 2, 3)
		follower := c.followerOf(leader)
		read := func() <-chan raft.Index {
			served := make(chan raft.Index, 1)
			go func() {
				index, err := follower.ReadIndex(t.Context())
				if err != nil {
					t.Error(err)
				}
				served <- index
			}()
			return served
		}
		first := read()
		early := <-replies
		c.propose(leader, 1, "x")
		written := c.status(leader).CommitIndex

		second := read()
		synctest.Wait()
		follower.Deliver([]raft.Message{early})
		<-first
		for {
			select {
			case reply := <-replies:
				follower.Deliver([]raft.Message{reply})
			case index := <-second:
				if index < written {
					t.Errorf("the read is served at index %d, before the write at %d", index, written)
				}
				return
			}
		}
	})
}

// A leader process is paused. Meanwhile another leader is elected and accepts writes.
// When the old leader continues, it must not serve reads from its outdated state,
// whether they arrived during the pause or after it.
func TestPausedLeaderServesNoStaleRead(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		pausable := map[raft.NodeID]*pausableTransport{}
		c.start(func(id raft.NodeID, cfg *Config) {
			pausable[id] = &pausableTransport{Transport: cfg.Transport}
			cfg.Transport = pausable[id]
		})
		old := c.leader()
		c.propose(old, 1, "x")

		resume := pausable[old.cfg.ID].pause()
		time.Sleep(100 * time.Millisecond) // the loop now blocks when it sends the next heartbeat
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		type answer struct {
			index raft.Index
			err   error
		}
		early := make(chan answer, 1)
		go func() {
			index, err := old.ReadIndex(ctx)
			early <- answer{index, err}
		}()
		c.isolate(old.cfg.ID, true)
		other := c.leader()
		c.propose(other, 10, "y")
		time.Sleep(time.Second)
		resume()

		// The old leader is still isolated and cannot know that it was deposed.
		alone, cancelAlone := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancelAlone()
		if index, err := old.ReadIndex(alone); !errors.Is(err, ErrNoQuorum) {
			t.Errorf("a read after the pause: index %d, error %v; want ErrNoQuorum", index, err)
		}
		select {
		case a := <-early:
			t.Fatalf("a read during the pause: index %d, error %v; want none, because no majority can have confirmed it", a.index, a.err)
		default:
		}
		c.isolate(old.cfg.ID, false)
		a := <-early
		if a.err != nil || len(c.kvs[old.cfg.ID].has()) != 11 {
			t.Errorf("after the partition: error %v, %d of 11 writes seen", a.err, len(c.kvs[old.cfg.ID].has()))
		}
	})
}

// pausableTransport blocks the goroutines that call Send, above all the loop.
type pausableTransport struct {
	Transport
	gate atomic.Pointer[chan struct{}]
}

func (p *pausableTransport) Send(messages []raft.Message) {
	if gate := p.gate.Load(); gate != nil {
		<-*gate
	}
	p.Transport.Send(messages)
}

// pause blocks all calls of Send until resume is called.
func (p *pausableTransport) pause() (resume func()) {
	gate := make(chan struct{})
	p.gate.Store(&gate)
	return func() { close(gate) }
}
