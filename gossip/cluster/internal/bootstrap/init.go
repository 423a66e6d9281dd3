package bootstrap

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"balsa/gossip"
)

// Answer is what a node tells about itself.
type Answer struct {
	Server
	// Cluster is zero if the node belongs to none.
	Cluster gossip.UUID
	// Plan has created that cluster. It is nil if the node's log lacks the first entry.
	Plan *Plan
	// Restored is true if this run of the node began with restored data, and Waits until Init has started it. Cluster
	// is set even then, so that a caller which ignores these fields does not take the node for an empty one.
	Restored, Waits bool
	// Seeds are those seeds of an empty or waiting node that belong to a cluster, or are restored and wait.
	Seeds []Seed
	// Caller is a node that has called a waiting one as a member of its cluster.
	Caller Seed `json:",omitzero"`
}

// Seed is the node that has last answered at the address of a seed. It may be down now.
type Seed struct {
	ID uint64
	// Cluster is zero if the node is restored and waits.
	Cluster gossip.UUID
}

// Ask returns the answer of a node. With a plan, the node writes that first, unless [Answer.Check] fails.
type Ask func(ctx context.Context, node gossip.Member, plan *Plan) (Answer, error)

// Result describes the cluster of the named nodes.
type Result struct {
	Cluster gossip.UUID
	// Voters is a text such as "the voters 1, 2, 3".
	Voters string
	// Restored is the ID of the node whose restored data the cluster has begun with, or 0.
	Restored uint64
	// Created is false if no node had to write anything.
	Created bool
}

// ErrUnreachable means that a later call of [Init] may succeed, because a node may still be starting.
var ErrUnreachable = errors.New("cannot reach node")

// Init makes one attempt to create or complete the cluster whose first voters have the given IDs. self is the ID
// of the calling node, and members are the nodes in its gossip.
func Init(ctx context.Context, ids []uint64, self uint64, members []gossip.Member, ask Ask) (Result, error) {
	ids = slices.Sorted(slices.Values(ids))
	if err := CheckIDs(ids); err != nil {
		return Result{}, err
	}
	nodes, failed := survey(ctx, ids, self, members, ask)
	restored, err := findRestored(nodes, ids)
	if err != nil {
		return Result{}, err
	}
	cluster, plan, err := findCluster(nodes, ids)
	if err != nil {
		return Result{}, err
	}
	for _, id := range ids {
		if err := checkReached(id, nodes, failed[id], members, cluster); err != nil {
			return Result{}, err
		}
	}
	nodes = slices.DeleteFunc(nodes, func(n node) bool { return !slices.Contains(ids, n.ID) })
	empty := slices.DeleteFunc(slices.Clone(nodes), func(n node) bool { return n.Cluster != gossip.UUID{} })
	switch {
	case restored != nil:
		return start(ctx, *restored, ask)
	case slices.ContainsFunc(nodes, func(n node) bool { return n.Restored }): // the empty ones may be joining it
		empty = nil
	case cluster == gossip.UUID{}:
		plan = new(Plan)
		for _, n := range nodes {
			plan.Servers = append(plan.Servers, n.Server)
		}
		cluster = plan.ClusterID()
	case plan == nil && len(empty) > 0:
		return Result{}, fmt.Errorf("cluster %s exists already, but node %d has none of its data: "+
			"start that node with its data directory, or let it join as a new node", cluster, empty[0].ID)
	}
	for _, n := range empty {
		if err := n.Check(*plan); err != nil {
			return Result{}, err
		}
	}
	for i, n := range empty {
		if err := write(ctx, n.member, *plan, ask); err != nil && i > 0 {
			return Result{}, fmt.Errorf("%w; the nodes before node %d belong to cluster %s now", err, n.ID, cluster)
		} else if err != nil {
			return Result{}, err
		}
	}
	return Result{Cluster: cluster, Voters: Describe(ids), Created: len(empty) > 0}, nil
}

// node is a node that has answered.
type node struct {
	Answer
	member gossip.Member
}

// survey asks the named nodes and the calling one, all at the same time. It returns those that have answered, in
// ascending order of ID, and the errors of the others.
func survey(
	ctx context.Context, ids []uint64, self uint64, members []gossip.Member, ask Ask,
) ([]node, map[uint64]error) {
	members = slices.DeleteFunc(slices.Clone(members), func(m gossip.Member) bool {
		return m.Status != gossip.StatusAlive || m.ID != self && !slices.Contains(ids, m.ID)
	})
	answers, errs := make([]Answer, len(members)), make([]error, len(members))
	var all sync.WaitGroup
	for i, m := range members {
		all.Go(func() { answers[i], errs[i] = ask(ctx, m, nil) })
	}
	all.Wait()
	var nodes []node
	failed := map[uint64]error{}
	for i, m := range members {
		if failed[m.ID] = errs[i]; errs[i] == nil {
			nodes = append(nodes, node{answers[i], m})
		}
	}
	slices.SortStableFunc(nodes, func(a, b node) int { return cmp.Compare(a.ID, b.ID) })
	return nodes, failed
}

// checkReached returns an error if a named node has not answered, unless gossip has seen it in the cluster.
func checkReached(id uint64, nodes []node, failure error, members []gossip.Member, cluster gossip.UUID) error {
	err := fmt.Errorf("%w %d: %v", ErrUnreachable, id, cmp.Or(failure, errNotInGossip))
	switch {
	case slices.ContainsFunc(nodes, func(n node) bool { return n.ID == id }):
		return nil
	case cluster == gossip.UUID{}:
		return err
	case slices.ContainsFunc(members, func(m gossip.Member) bool { return m.ID == id && m.ClusterID == cluster }):
		return nil
	}
	return fmt.Errorf("%w; cluster %s exists already, but may be incomplete", err, cluster)
}

var errNotInGossip = errors.New("gossip has not found it; check that it runs, " +
	"and that its seeds and its cluster name are those of the others")

// findCluster returns the cluster to which some of the nodes belong, or zero, and its plan if one of them has that.
func findCluster(nodes []node, ids []uint64) (cluster gossip.UUID, plan *Plan, err error) {
	var first uint64
	for i, n := range nodes {
		switch {
		case i > 0 && n.ID == nodes[i-1].ID:
			return cluster, nil, sameID(nodes[i-1], n)
		case !n.isMember():
		case n.Plan != nil && !slices.Equal(n.Plan.IDs(), ids):
			return cluster, nil, fmt.Errorf("node %d belongs to cluster %s already, which began with %s: %s",
				n.ID, n.Cluster, Describe(n.Plan.IDs()), joinOrStartOver)
		case first != 0 && n.Cluster != cluster:
			return cluster, nil, fmt.Errorf("node %d belongs to cluster %s, and node %d to cluster %s: %s",
				first, cluster, n.ID, n.Cluster, joinOrStartOver)
		default:
			first = cmp.Or(first, n.ID)
			cluster = n.Cluster
			plan = cmp.Or(plan, n.Plan)
		}
	}
	return cluster, plan, nil
}

// isMember reports whether the node belongs to a cluster that has begun.
func (a Answer) isMember() bool { return a.Cluster != gossip.UUID{} && !a.Waits }

// sameID returns the error for two nodes with one ID. Nobody must be told to stop a member of a working cluster.
func sameID(a, b node) error {
	if b.isMember() {
		a, b = b, a
	}
	if !a.isMember() {
		return fmt.Errorf("two nodes have the ID %d, at %s and at %s: stop one of them", a.ID, a.RPCAddr, b.RPCAddr)
	}
	return fmt.Errorf("two nodes have the ID %d, at %s and at %s, and the first one belongs to cluster %s: "+
		"leave it running. To create a separate cluster, start its nodes with their own cluster name, "+
		"and with only each other as seeds", a.ID, a.RPCAddr, b.RPCAddr, a.Cluster)
}

const joinOrStartOver = "new nodes join a cluster through their seeds. " +
	"To create another cluster, start its nodes with new data directories, and with each other as seeds"

// Check returns an error if the node must not write a plan. It returns nil if the node has written it.
func (a Answer) Check(plan Plan) error {
	cluster := plan.ClusterID()
	switch {
	case a.Waits && a.Cluster == cluster:
		return a.CheckSeeds(a.ID, gossip.UUID{})
	case a.Cluster == cluster:
		return nil
	case a.Cluster != gossip.UUID{}:
		return fmt.Errorf("node %d belongs to cluster %s already: %s", a.ID, a.Cluster, joinOrStartOver)
	}
	isThis := func(s Server) bool { return s.ID == a.ID && s.InstanceID == a.InstanceID }
	if !slices.ContainsFunc(plan.Servers, isThis) || plan.Restored != (gossip.UUID{}) {
		return fmt.Errorf("cluster %s exists already, with another data directory for node %d: "+
			"start the node with that directory. "+
			"If it is lost, remove node %[2]d from the cluster, and it joins again. "+
			"If the cluster has never worked, start all nodes with new data directories instead", cluster, a.ID)
	}
	return a.CheckSeeds(0, cluster)
}

// CheckSeeds returns an error if a new cluster with this node could run beside another one, or leave restored data
// unused. restored is the ID of the node with the new cluster's data, or 0. The seeds may belong to cluster begun.
func (a Answer) CheckSeeds(restored uint64, begun gossip.UUID) error {
	if a.Caller != (Seed{}) {
		found := fmt.Sprintf("node %d has called it as a member of cluster %s", a.Caller.ID, a.Caller.Cluster)
		return replaceInstead(a.ID, found)
	}
	for _, seed := range a.Seeds {
		if seed.Cluster == begun || seed.Cluster == (gossip.UUID{}) {
			continue
		}
		found := fmt.Sprintf("node %d has node %d as a seed, which belongs to cluster %s already",
			a.ID, seed.ID, seed.Cluster)
		if restored != 0 {
			return replaceInstead(restored, found)
		}
		return fmt.Errorf("%s: new nodes join it by themselves. If it is down, start, recover or restore it. "+
			"To start over with an empty cluster, stop the old nodes for good, and restart the waiting ones. "+
			"For a separate cluster, give its nodes only each other as seeds", found)
	}
	for _, seed := range a.Seeds {
		if seed.Cluster == (gossip.UUID{}) && seed.ID != restored {
			return notNamed(seed.ID, restored)
		}
	}
	return nil
}

// write has one node write the plan.
func write(ctx context.Context, m gossip.Member, plan Plan, ask Ask) error {
	a, err := ask(ctx, m, &plan)
	if err != nil {
		return fmt.Errorf("%w %d, so the cluster may be incomplete until this call is repeated: %v",
			ErrUnreachable, m.ID, err)
	}
	if err := a.Check(plan); err != nil || a.isMember() {
		return err
	}
	return fmt.Errorf("node %d could not write the first entry: see its log, and then repeat this call", m.ID)
}
