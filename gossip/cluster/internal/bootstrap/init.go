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
	// Seeds are the seeds of a node without a cluster that belong to one.
	Seeds []Seed
}

// Seed is a node that has just answered at the address of a seed.
type Seed struct {
	ID      uint64
	Cluster gossip.UUID
}

// Ask returns the answer of a node. With a plan, the node writes that first, unless [Answer.Check] fails.
type Ask func(ctx context.Context, node gossip.Member, plan *Plan) (Answer, error)

// Result describes the cluster of the named nodes.
type Result struct {
	Cluster gossip.UUID
	// Voters is a text such as "the voters 1, 2, 3".
	Voters string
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
			return cluster, nil, fmt.Errorf("two nodes have the ID %d, at %s and at %s: stop one of them",
				n.ID, nodes[i-1].RPCAddr, n.RPCAddr)
		case n.Cluster == gossip.UUID{}:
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

const joinOrStartOver = "new nodes join a cluster through their seeds. " +
	"To create another cluster, start its nodes with new data directories, and with each other as seeds"

// Check returns an error if the node must not write a plan. It returns nil if the node has written it.
func (a Answer) Check(plan Plan) error {
	cluster := plan.ClusterID()
	if a.Cluster == cluster {
		return nil
	}
	if a.Cluster != (gossip.UUID{}) {
		return fmt.Errorf("node %d belongs to cluster %s already: %s", a.ID, a.Cluster, joinOrStartOver)
	}
	if !slices.ContainsFunc(plan.Servers, func(s Server) bool { return s.ID == a.ID && s.InstanceID == a.InstanceID }) {
		return fmt.Errorf("cluster %s exists already, with another data directory for node %d: "+
			"start the node with that directory. "+
			"If it is lost, remove node %[2]d from the cluster, and it joins again. "+
			"If the cluster has never worked, start all nodes with new data directories instead", cluster, a.ID)
	}
	for _, seed := range a.Seeds {
		if seed.Cluster != cluster {
			return fmt.Errorf("node %d has node %d as a seed, which belongs to cluster %s already: %s",
				a.ID, seed.ID, seed.Cluster, joinOrStartOver)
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
	if err := a.Check(plan); err != nil || a.Cluster == plan.ClusterID() {
		return err
	}
	return fmt.Errorf("node %d could not write the first entry: see its log, and then repeat this call", m.ID)
}
