package node

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"time"

	"balsa/raft"
)

// fork stops a follower, lets the others commit "old", and replaces the stores of the other
// follower by an earlier copy. The two followers then commit "new". It returns the old leader,
// which is stopped.
func fork(t *testing.T, sameTerm bool, oldWrites, newWrites int) (*testCluster, raft.NodeID) {
	c := newCluster(t, 3).start(nil)
	old := c.leader().cfg.ID
	down, copied := old%3+1, (old+1)%3+1
	stop := func(id raft.NodeID) {
		c.isolate(id, true)
		_ = c.nodes[id].Stop()
	}
	start := func(id raft.NodeID) {
		c.isolate(id, false)
		c.startNode(id)
	}
	c.propose(c.nodes[old], 1, "common")
	c.agree(1, 2, 3)
	stop(down)
	stop(copied)
	log := c.logs[copied]
	backup := &memoryLog{hardState: log.hardState, entries: slices.Clone(log.entries)}
	if sameTerm {
		eventually(t, "the leader steps down", func() bool { return c.nodes[old].Leader() == raft.None })
	}
	start(copied)
	c.propose(c.leader(), oldWrites, "old")
	c.agree(old, copied)
	stop(old)
	stop(copied)

	c.logs[copied], c.kvs[copied] = backup, &machine{}
	start(copied)
	start(down)
	c.propose(c.leader(), newWrites, "new")
	if d := int(c.status(c.leader()).CurrentTerm) - int(c.logs[old].hardState.CurrentTerm); d < 0 || (d == 0) != sameTerm {
		return fork(t, sameTerm, oldWrites, newWrites) // after a split vote
	}
	return c, old
}

// slowLog delays a node that logs why it stops, so that any caller that it has released already runs first.
type slowLog struct{}

func (slowLog) Write(line []byte) (int, error) {
	time.Sleep(time.Millisecond)
	return len(line), nil
}

// Rules: diverge.detect.
func TestDivergedNodeStopsAndKeepsItsData(t *testing.T) {
	for _, test := range []struct {
		name                 string
		sameTerm             bool
		oldWrites, newWrites int
	}{
		{"shorter log", false, 20, 3},
		{"longer log", false, 3, 20},
		{"no new writes", false, 3, 0},
		{"same term, shorter log", true, 20, 3},
		{"same term, longer log", true, 3, 20},
		{"same term, no new writes", true, 3, 0},
	} {
		t.Run(test.name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c, old := fork(t, test.sameTerm, test.oldWrites, test.newWrites)
				entries, state := len(c.logs[old].entries), c.kvs[old].has()
				c.isolate(old, false)
				c.change = func(_ raft.NodeID, cfg *Config) {
					cfg.Logger = slog.New(slog.NewTextHandler(slowLog{}, &slog.HandlerOptions{Level: slog.LevelError}))
				}
				n := c.startNode(old)
				ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
				defer cancel()
				if _, err := n.ReadIndex(ctx); !errors.Is(err, ErrStopped) {
					t.Errorf("a read from the old history ends with %v, want ErrStopped", err)
				}
				if n.Err() == nil {
					t.Error("the read has ended before the node has recorded why it stops")
					time.Sleep(time.Second) // Stop would wait for slowLog on a mutex, which halts virtual time
				}
				if _, ok := errors.AsType[*raft.DivergedError](n.Stop()); !ok {
					t.Errorf("the node ends with %v", n.Err())
				}
				if len(c.logs[old].entries) != entries || !slices.Equal(c.kvs[old].has(), state) {
					t.Error("the node has changed its data")
				}
				c.isolate(old, true)
				c.propose(c.leader(), 1, "later")
			})
		})
	}
}
