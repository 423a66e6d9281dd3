package cluster

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"balsa/raft"
	"balsa/raft/node"
)

func quickPromotion(c *Config) { c.Autopilot.StabilizationTime = time.Second }

// join starts another node, and waits until it serves the state.
func (r testReplica) join(id raft.NodeID, state string, changes ...func(*Config)) testReplica {
	r.t.Helper()
	cfg := testConfig(r.t, id)
	cfg.Gossip.Cluster, cfg.Seeds = r.server.cfg.Gossip.Cluster, []string{r.server.Gossip.Self().GossipAddr}
	cfg.Node.Election = r.server.cfg.Node.Election
	for _, change := range changes {
		change(&cfg)
	}
	joined := start(r.t, cfg, new(text))
	joined.expect(state)
	return joined
}

func (r testReplica) status() raft.Status {
	r.t.Helper()
	status, err := r.Status(testContext(r.t))
	check(r.t, err)
	return status
}

func (r testReplica) awaitStatus(holds func(raft.Status) bool) {
	r.t.Helper()
	ctx := testContext(r.t)
	if node.Retry(ctx, func() bool { return !holds(r.status()) }); ctx.Err() != nil {
		r.t.Fatalf("the status is still %+v", r.status())
	}
}

func TestReplacingAllNodesKeepsThreeVoters(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		old, ctx := startCluster(t, 3, nil, quickPromotion), testContext(t)
		old[0].append("x", "x")
		// The leader removes itself, a follower does, and a learner removes the last node.
		var added []testReplica
		for i, r := range old {
			added = append(added, r.join(raft.NodeID(4+i), "x", quickPromotion))
			by := r
			if i == 2 {
				by = added[i]
			}
			check(t, by.Remove(ctx, r.server.cfg.ID))
			if err := r.failure(); !errors.As(err, new(*RemovedError)) {
				t.Fatalf("removal %d: %v", i, err)
			}
		}
		if voters := added[2].status().Configuration.Voters(); !slices.Equal(voters, []raft.NodeID{4, 5, 6}) {
			t.Errorf("the voters are %v", voters)
		}
		added[0].append("y", "xy")
		_, log, err := added[0].log.State()
		check(t, err)
		for _, c := range log.Configurations {
			if len(c.Configuration.Voters()) != 3 {
				t.Errorf("entry %d has the configuration %v", c.Index, c.Configuration)
			}
		}
	})
}

func TestRemoveWaitsOnlyToReplaceARunningVoter(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		slow := func(c *Config) { c.Autopilot.StabilizationTime = time.Hour }
		all := startCluster(t, 3, nil, slow)
		all[0].join(4, "", slow)
		id := all[2].server.cfg.ID
		for _, r := range all {
			var err error
			node.Retry(testContext(t), func() bool {
				ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
				defer cancel()
				err = r.Remove(ctx, id)
				return err != nil && !errors.Is(err, raft.ErrChangePending) // the time may end before the leader answers
			})
			wantError(t, err, "node 4 is not ready", context.DeadlineExceeded.Error())
		}
		if voters := all[0].status().Configuration.Voters(); len(voters) != 3 {
			t.Fatalf("the voters are %v", voters)
		}
		check(t, all[2].Close())
		check(t, all[1].Remove(testContext(t), id))
		if c := all[1].status().Configuration; len(c.Voters()) != 2 || !slices.Equal(c.Learners(), []raft.NodeID{4}) {
			t.Errorf("the configuration is %v", c)
		}
	})
}

func TestRemoveFailsWithItsSuccessor(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		slow := func(c *Config) { c.Autopilot.StabilizationTime = time.Hour }
		all := startCluster(t, 3, nil, slow)
		successor := all[0].join(4, "", slow)
		const id = 3
		node.Retry(testContext(t), func() bool { // until a leader has postponed the removal
			ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
			defer cancel()
			return !errors.Is(all[0].Remove(ctx, id), raft.ErrChangePending)
		})
		check(t, successor.Close())
		for _, r := range all {
			if err := r.Remove(testContext(t), id); !errors.Is(err, raft.ErrNoLiveMajority) {
				t.Fatalf("the error is %v", err)
			}
		}
		check(t, all[0].Remove(testContext(t), 4))
		check(t, all[0].Remove(testContext(t), id))
	})
}

func TestOnlyMemberIsNotRemoved(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		err := startCluster(t, 1, nil)[0].Remove(testContext(t), 1)
		if !errors.Is(err, raft.ErrInvalidChange) || !strings.Contains(err.Error(), "start its successor") {
			t.Errorf("the error is %v", err)
		}
	})
}

func TestOnlyVoterIsReplaced(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		for _, caller := range []int{0, 1} {
			all := startCluster(t, 1, nil, quickPromotion)
			all[0].append("x", "x")
			all = append(all, all[0].join(2, "x", quickPromotion))
			check(t, all[caller].Remove(testContext(t), 1))
			if err := all[0].failure(); !errors.As(err, new(*RemovedError)) {
				t.Fatal(err)
			}
			all[1].append("y", "xy")
		}
	})
}

// No leader answers such a node any more, so its own call would wait until its context ends.
func TestLeavingNodeThatIsRemovedMeanwhileStops(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		slow := func(c *Config) { c.Autopilot.StabilizationTime = time.Hour }
		all := startCluster(t, 3, nil, slow)
		all[0].join(4, "", slow)
		id, ctx := all[2].server.cfg.ID, testContext(t)
		time.AfterFunc(time.Second, func() { _ = all[0].node.ChangeMembers(ctx, raft.Change{Remove: []raft.NodeID{id}}) })
		if err := all[2].Remove(ctx, id); err != nil || ctx.Err() != nil || !errors.As(all[2].failure(), new(*RemovedError)) {
			t.Errorf("the error is %v, and that of the context %v", err, ctx.Err())
		}
	})
}
