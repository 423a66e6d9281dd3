// Package bootstrap creates a cluster from the nodes that an operator names.
//
// An empty disk looks the same at the first start as after the loss of all data, and an unreachable cluster
// looks like one that does not exist. So no setting can tell a node when to create a cluster. The operator
// says so once, with a call of [Init] on one node:
//
//  1. That node finds the named nodes in gossip, and asks each for its [Answer].
//  2. It makes a [Plan], which lists their IDs, data directories and addresses. The plan determines the
//     first log entry and the ID of the cluster.
//  3. It has the nodes write the plan, one after the other, in ascending order of ID.
//
// # Why a call can be repeated
//
// A node writes at most one plan, and only one that names its data directory. So no directory ever belongs to
// two clusters, and a wiped disk never takes the place of one that may have voted.
//
// If a named node has a plan already, Init continues with that one. Two calls at the same time may make different
// plans for the same nodes, because an address has changed. But both begin with the same node, and the call
// that this node refuses stops there. So the nodes are never divided between the two plans.
//
// Calls that name different nodes can block each other. A cluster then lacks the voters that the other one
// has got first. Without a majority it commits nothing, and its directories can be emptied.
//
// # An existing cluster
//
// Init creates nothing if a named node belongs to another cluster, or if one of its seeds did when it last answered.
// Any other node in gossip does not count: it may be left over from an earlier cluster at these addresses.
//
// # A restored node
//
// A restore or a recovery leaves one node with the first entry of a new cluster. That node cannot tell whether the
// old cluster is gone, so it waits, too. Init starts it after the same checks, if it is the only one of its kind. The
// other named nodes write nothing, and join later.
//
// Read plan.go first, and then init.go and restored.go.
package bootstrap
