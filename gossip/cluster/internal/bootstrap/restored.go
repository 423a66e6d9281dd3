package bootstrap

import (
	"context"
	"fmt"
	"slices"

	"balsa/gossip"
)

// findRestored returns the restored node that waits, or nil. It returns an error if that node must not start.
func findRestored(nodes []node, ids []uint64) (*node, error) {
	i := slices.IndexFunc(nodes, func(n node) bool { return n.Waits && slices.Contains(ids, n.ID) })
	if i < 0 {
		i = slices.IndexFunc(nodes, func(n node) bool { return n.Waits }) // the calling node
	}
	if i < 0 {
		return nil, nil
	}
	restored := &nodes[i]
	if i := slices.IndexFunc(nodes, node.isMember); i >= 0 {
		found := fmt.Sprintf("node %d belongs to cluster %s already", nodes[i].ID, nodes[i].Cluster)
		return nil, replaceInstead(restored.ID, found)
	}
	for _, n := range nodes {
		if err := n.CheckSeeds(restored.ID, gossip.UUID{}); err != nil {
			return nil, err
		}
		if n.Waits && n.ID != restored.ID {
			return nil, notNamed(n.ID, restored.ID)
		}
	}
	if !slices.Contains(ids, restored.ID) {
		return nil, notNamed(restored.ID, 0)
	}
	return restored, nil
}

// start has a restored node begin its cluster. The other named nodes then join it through their seeds.
func start(ctx context.Context, restored node, ask Ask) (Result, error) {
	plan := Plan{Servers: []Server{restored.Server}, Restored: restored.Cluster}
	if err := write(ctx, restored.member, plan, ask); err != nil {
		return Result{}, err
	}
	return Result{Cluster: restored.Cluster, Voters: Describe(plan.IDs()), Restored: restored.ID, Created: true}, nil
}

// replaceInstead returns the error for a restored node beside a cluster. The harmless advice comes first, because the
// usual cause is an attempt to repair one node with a backup.
func replaceInstead(restored uint64, found string) error {
	return fmt.Errorf("node %d was restored or recovered, but %s. "+
		"If that cluster works, replace node %[1]d instead: stop it, set its data directory aside, "+
		"remove it from that cluster, and start it with a member as a seed. "+
		"To give up that cluster and its later writes, stop the old nodes for good, and restart the waiting ones",
		restored, found)
}

// notNamed returns the error for a restored node whose data the new cluster would not use. chosen is the ID of
// another restored node, or 0.
func notNamed(id, chosen uint64) error {
	if chosen == 0 {
		return fmt.Errorf("node %d was restored or recovered, so name it, too: the cluster then begins with its data. "+
			"To do without that data, stop node %[1]d, set its data directory aside, and restart the waiting nodes", id)
	}
	return fmt.Errorf("node %d and node %d were both restored or recovered, and would be two clusters. "+
		"Choose one node, that with the latest writes. "+
		"Stop the other restored ones, set their data directories aside, and start them again",
		min(id, chosen), max(id, chosen))
}
