package node

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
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

// A leader process is paused. Meanwhile another leader is elected and accepts writes.
// When the old leader continues, it must not serve reads from its outdated state,
// whether they arrived during the pause or after it.
//
// Fault 34.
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
