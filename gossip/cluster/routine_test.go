package cluster

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"slices"
	"sync"
	"testing"
	"time"

	"balsa/raft"
)

// writeSteadily proposes empty commands, all of which must succeed, until its result is called.
func (r testReplica) writeSteadily() (stop func()) {
	ctx, cancel := context.WithCancel(r.t.Context())
	var writer sync.WaitGroup
	writer.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
			if _, err := r.Propose(r.t.Context(), nil); err != nil {
				r.t.Errorf("a write has failed: %v", err)
				return
			}
		}
	})
	return func() { cancel(); writer.Wait() }
}

func TestLeaderStaysDuringRoutineWork(t *testing.T) {
	for name, work := range map[string]func(all []testReplica){
		"backup": func(all []testReplica) {
			ctx, cancel := context.WithCancel(all[0].t.Context())
			_ = all[0].WhileLeader(ctx, func(ctx context.Context, _ raft.Term) {
				defer cancel()
				check(all[0].t, all[0].Backup(ctx, io.Discard))
			})
		},
		"snapshot": func(all []testReplica) { check(all[0].t, all[0].state.Flush()) },
		"join and removal": func(all []testReplica) {
			all[0].join(4, "")
			check(all[0].t, all[1].Remove(all[0].t.Context(), 4))
		},
		"restart of a follower": func(all []testReplica) {
			cfg := testConfig(all[2].t, all[2].server.cfg.ID)
			cfg.DataDir, cfg.Gossip.Cluster = all[2].server.cfg.DataDir, all[2].server.cfg.Gossip.Cluster
			cfg.Seeds = []string{all[0].server.Gossip.Self().GossipAddr}
			check(all[2].t, all[2].Close())
			start(all[2].t, cfg, new(text)).expect("")
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				all := startCluster(t, 3, nil)
				check(t, all[0].Read(t.Context(), func() { all[0].machine.marshalTime = 2 * time.Second }))
				term, stop := all[0].status().CurrentTerm, all[1].writeSteadily()
				time.Sleep(time.Second)
				work(all)
				time.Sleep(2 * time.Second)
				stop()
				if now := all[0].status().CurrentTerm; now != term {
					t.Errorf("there were %d elections", now-term)
				}
			})
		})
	}
}

func TestLeaderWhoseMarshalBinaryHangsTransfersLeadership(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		all := startCluster(t, 3, nil)
		check(t, all[0].Read(t.Context(), func() { all[0].machine.marshalTime = 25 * time.Second }))
		go all[0].state.Flush()
		time.Sleep(time.Second)
		go all[0].Propose(t.Context(), nil)
		time.Sleep(20 * time.Second)
		if all[0].status().Role == raft.Leader {
			t.Error("it still leads")
		}
		time.Sleep(5 * time.Second)
		check(t, all[0].Read(t.Context(), func() { all[0].machine.marshalTime = 0 }))
	})
}

func TestAllOldNodesLeaveTogether(t *testing.T) {
	const stabilization = 2 * time.Second
	for _, maxVoters := range []int{3, 5} {
		inBubble(t, func(t *testing.T) {
			name := rand.Text()
			settings := func(c *Config) {
				c.Gossip.Cluster, c.Autopilot.MaxVoters, c.Autopilot.StabilizationTime = name, maxVoters, stabilization
			}
			old := startCluster(t, 3, nil, settings)
			old[0].append("x", "x")
			var added testReplica
			for id := range raft.NodeID(3) {
				added = old[0].join(4+id, "x", settings)
			}
			term, began := added.status().CurrentTerm, time.Now()
			var leaving sync.WaitGroup
			for _, r := range old {
				leaving.Go(func() {
					if err := r.Remove(testContext(t), r.server.cfg.ID); err != nil || !errors.As(r.failure(), new(*RemovedError)) {
						t.Errorf("node %d: %v", r.server.cfg.ID, err)
					}
				})
			}
			leaving.Wait()
			took := time.Since(began)
			added.append("y", "xy")
			now := added.status()
			if voters := now.Configuration.Voters(); !slices.Equal(voters, []raft.NodeID{4, 5, 6}) || now.CurrentTerm > term+3 || took >= 2*stabilization {
				t.Errorf("at most %d voters: after %v and %d elections, the voters are %v", maxVoters, took, now.CurrentTerm-term, voters)
			}
		})
	}
}

// Otherwise two leaving nodes could pass leadership back and forth.
func TestNewLeaderThatLeavesRemovesItsPredecessorFirst(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		all := startCluster(t, 4, nil)
		old, next := all[0], all[1]
		check(t, old.node.TransferLeadership(t.Context(), next.server.cfg.ID))
		term, left := next.status().CurrentTerm, make(chan error, 1)
		go func() { left <- next.Remove(testContext(t), next.server.cfg.ID) }()
		time.Sleep(300 * time.Millisecond) // the longest pause between two attempts
		check(t, all[2].Remove(testContext(t), old.server.cfg.ID))
		if now := all[2].status().CurrentTerm; now != term {
			t.Errorf("there were %d elections", now-term)
		}
		check(t, <-left)
	})
}
