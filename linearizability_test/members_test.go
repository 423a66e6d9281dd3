package linearizability_test

import (
	"context"
	"fmt"
	"slices"
	"time"

	"balsa/api/load"
	"balsa/api/wire"
	"balsa/linearizability_test/testcluster"
)

// memberNemeses change the members while clients use the cluster.
var memberNemeses = []combination{
	{
		workload: "registers", sample: true,
		name: "leader replaced by a new node", nodes: 3, spares: 6,
		flags:    []string{"--stabilization-time", "700ms"},
		required: requirement{faults: 2, leaders: 2, elections: 2},
		inject:   replaceLeaders,
	},
	{
		workload: "followers",
		name:     "leader killed, with learners", nodes: 3, spares: 2,
		flags:    []string{"--stabilization-time", "700ms", "--max-voters", "3"},
		required: leaderKilled.required,
		inject:   leaderKilledWithLearners,
	},
}

// leaderKilledWithLearners adds two learners, which serve reads, too. Their reads must stay
// linearizable while leaders are killed.
func leaderKilledWithLearners(ctx context.Context, s *testRun) {
	for _, spare := range s.nodes[3:] {
		spare.start()
	}
	s.waitForMembers("two learners", func(m wire.Membership) bool { return len(m.Voters) == 3 && len(m.Learners) == 2 })
	leaderKilled.inject(ctx, s)
}

// replaceLeaders repeatedly starts a new node and removes the leader. The autopilot adds the
// new node as a learner and promotes it to voter.
func replaceLeaders(ctx context.Context, s *testRun) {
	for _, spare := range s.nodes[3:] {
		if ctx.Err() != nil {
			return
		}
		spare.start()
		s.waitForMembers("a new learner", func(m wire.Membership) bool { return slices.Contains(m.Learners, uint64(spare.ID)) })
		leader := s.waitForLeader()
		recovered := s.fault("removed", leader)
		s.remove(leader)
		leader.waitExit() // a removed node exits by itself
		s.waitForMembers("a new voter", func(m wire.Membership) bool {
			return m.Change == nil && len(m.Voters) == 3 && slices.Contains(m.Voters, uint64(spare.ID))
		})
		recovered()
	}
}

// members returns the membership according to the leader; other nodes may be outdated.
func (c *cluster) members(ctx context.Context) (wire.Membership, error) {
	var last error
	for _, p := range c.nodes {
		if !p.started {
			continue
		}
		attempt, cancel := context.WithTimeout(ctx, time.Second) // leaves time for the other nodes
		m, err := p.client.Members(attempt)
		cancel()
		if err == nil && m.LeaderID == m.NodeID {
			return m, nil
		}
		last = err
	}
	return wire.Membership{}, fmt.Errorf("no leader answers (%v)", last)
}

// waitForMembers waits until the membership satisfies want. The goal describes the wanted state
// in the error message.
func (c *cluster) waitForMembers(goal string, want func(wire.Membership) bool) wire.Membership {
	c.t.Helper()
	var m wire.Membership
	testcluster.Eventually(c.t, goal, func(ctx context.Context) (err error) {
		if m, err = c.members(ctx); err != nil || m.LeaderID == 0 || !want(m) {
			return fmt.Errorf("voters %v, learners %v, change %+v, error %v", m.Voters, m.Learners, m.Change, err)
		}
		return nil
	})
	return m
}

// remove removes a node from the cluster. It retries if another change is in progress. It
// removes only the current instance of the node: if the node has already joined again with a
// new data directory, remove returns.
func (c *cluster) remove(p *process) {
	c.t.Helper()
	isMember := func(m wire.Member) bool { return m.ID == uint64(p.ID) && m.Role != wire.RoleNone }
	before := c.waitForMembers("the member to remove", func(m wire.Membership) bool { return slices.ContainsFunc(m.Members, isMember) })
	old := before.Members[slices.IndexFunc(before.Members, isMember)]
	isOld := func(m wire.Member) bool { return isMember(m) && m.InstanceID == old.InstanceID }

	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	for {
		asked := c.waitForLeader()
		if asked == p {
			// Every node accepts the request, but the removed one may exit before it responds.
			for _, other := range c.nodes {
				if other != p && other.started {
					asked = other
				}
			}
		}
		_, err := asked.client.RemoveMember(ctx, uint64(p.ID))
		if err == nil {
			return
		}
		if m, merr := c.members(ctx); merr == nil && m.Change == nil && !slices.ContainsFunc(m.Members, isOld) {
			return
		}
		if ctx.Err() != nil {
			c.t.Fatalf("n%d was not removed: %v", p.ID, err)
		}
		load.Pause(ctx, 100*time.Millisecond)
	}
}
