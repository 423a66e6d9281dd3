package node

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// A request returns within a tick when its deadline passes, its client goes away or the node
// stops, wherever it waits. Its context has no timer, so the node must notice the deadline
// itself.
func TestWaitingRequestsEnd(t *testing.T) {
	propose := func(ctx context.Context, n *Node) error {
		_, err := n.Propose(ctx, []byte("x"))
		return err
	}
	read := func(ctx context.Context, n *Node) error {
		_, err := n.ReadIndex(ctx)
		return err
	}
	// block prepares the cluster so that a request to the leader waits, and returns a function
	// that lets the node stop.
	isolate := func(c *testCluster, leader *Node) func() {
		c.isolate(leader.cfg.ID, true)
		return func() {}
	}
	isolateLong := func(c *testCluster, leader *Node) func() {
		c.isolate(leader.cfg.ID, true)
		eventually(c.t, "the leader steps down", func() bool { return leader.Leader() == 0 })
		return func() {}
	}
	blockApplier := func(c *testCluster, leader *Node) func() {
		gate := make(chan struct{})
		kv := c.kvs[leader.cfg.ID]
		kv.set(func() { kv.gate = gate })
		return func() { close(gate) }
	}
	blockApplierWithEntry := func(c *testCluster, leader *Node) func() {
		release := blockApplier(c, leader)
		go func() { _ = propose(c.t.Context(), leader) }()
		synctest.Wait()
		return release
	}
	for name, c := range map[string]struct {
		request        func(context.Context, *Node) error
		block          func(*testCluster, *Node) func()
		ended, stopped error
	}{
		"proposal without majority":      {propose, isolate, ErrOutcomeUnknown, ErrOutcomeUnknown},
		"proposal that is next to apply": {propose, blockApplierWithEntry, ErrOutcomeUnknown, ErrOutcomeUnknown},
		"proposal that is being applied": {propose, blockApplier, ErrOutcomeUnknown, ErrOutcomeUnknown},
		"read without leader":            {read, isolateLong, ErrNoQuorum, ErrStopped},
		"read without majority":          {read, isolate, ErrNoQuorum, ErrStopped},
		"read before the applier":        {read, blockApplierWithEntry, ErrNoQuorum, ErrStopped},
	} {
		for _, end := range []string{"deadline", "client gone", "stop"} {
			t.Run(name+", "+end, func(t *testing.T) {
				inBubble(t, func(t *testing.T) {
					cluster := newCluster(t, 3).start(nil)
					leader := cluster.leader()
					cluster.propose(leader, 1, "x")
					release := c.block(cluster, leader)
					client, leave := context.WithCancel(t.Context())
					defer leave()
					const wait = DefaultHeartbeat / 2 // no heartbeat wakes the node at the deadline
					timeout, want := time.Minute, []error{c.ended, context.Canceled}
					if end == "deadline" {
						timeout, want[1] = wait, context.DeadlineExceeded
					}
					ctx, cancel := context.WithTimeout(client, timeout)
					defer cancel()
					result := make(chan error, 1)
					go func() { result <- c.request(ctx, leader) }()
					time.Sleep(wait - 1)
					synctest.Wait()
					if len(result) > 0 {
						t.Fatalf("the request does not wait: %v", <-result)
					}
					stopped := make(chan struct{})
					switch end {
					case "client gone":
						leave()
					case "stop":
						want = []error{c.stopped}
						go func() { defer close(stopped); _ = leader.Stop() }()
					}
					time.Sleep(defaultTick + 1)
					synctest.Wait()
					if len(result) == 0 {
						t.Error("the request still waits")
					}
					release()
					err := <-result
					for _, w := range want {
						if !errors.Is(err, w) {
							t.Errorf("error %v, want %v", err, w)
						}
					}
					if end == "stop" {
						<-stopped
					}
				})
			})
		}
	}
}
