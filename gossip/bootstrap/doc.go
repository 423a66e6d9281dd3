// Package bootstrap creates a cluster from N new nodes, without a coordinator and
// without relying on timeouts.
//
// Every node is started with --bootstrap-expect N. When a node sees exactly N such
// nodes in gossip, itself included, it makes a [Plan]: the list of these nodes in
// ascending order of ID. The plan determines the cluster ID and the first log entry, so
// nodes with the same plan need not agree on anything else. The node then asks all
// nodes of the plan, itself included: "is your data directory empty, and do you see
// this plan?" Only if all agree does it bootstrap: it writes the first entry and starts
// Raft. Every other node does the same on its own.
//
// A timeout counts as a no. So does an error, a malformed answer, or an answer from
// another node than the plan names.
//
// # An existing cluster
//
// Nodes that have lost their disks look like new ones. If they created a second cluster,
// its clients would find their data gone. So until a node has asked its seeds, and once it
// has seen a cluster, it neither proposes a new plan nor agrees to one. It can still join
// that cluster, or complete the plan from which the cluster was bootstrapped.
//
// This rule has two limits. The nodes forget the cluster if all of them stop, which lets an
// operator start over. And a seed that does not answer delays the bootstrap by only a few
// seconds, because that seed may never have run.
//
// # Agreement is binding
//
// Gossip is not consensus: nodes see different sets of nodes, and the sets change.
// Suppose that four nodes were started with N = 3 by mistake, and that n1 and n4 cannot
// reach each other:
//
//	n1 sees n1, n2, n3:   plan A. At first n2 and n3 see it as well. If n1
//	                      asks them now, both could truthfully say yes.
//	n4 sees n2, n3, n4:   plan B. A moment later n2 and n3 discover n4, and
//	                      take n1 for dead because a packet was lost. If n4
//	                      asks them now, both could truthfully say yes.
//
// If an answer only described the current view, n1 would get every yes that it needs
// for plan A, and n4 every yes for plan B. Both would bootstrap a cluster, and each
// would count n2 and n3 as its voters.
//
// Therefore a node that has agreed to one plan rejects plans with other nodes until it
// restarts. n2 and n3 can agree to A or to B, but not to both, and a plan fails if any
// of its nodes chose the other. Both plans may fail. [Coordinator.State] then tells the
// operator why: stop one of the four nodes, and restart those that had agreed to a plan
// with it.
//
// # Crashes
//
// The agreement is not written to disk, so that a restart releases a node from a plan
// that cannot succeed. A node may therefore agree, crash, and forget that it agreed,
// while another node bootstraps relying on it. When the first node returns, its data
// directory is still empty. But the others answer that they have bootstrapped, and
// include the plan, which names this node and this data directory. The node then
// bootstraps from the same plan. This is safe: the others already count it as a voter,
// and its log is as empty as if it had bootstrapped in time.
//
// If the node returns at another address before any node has bootstrapped, the plan is
// outdated. Each of the other nodes then agrees to the plan with the new address instead,
// between two of its own attempts. That is as safe as dropping the agreement by a restart.
//
// If the plan names its ID with another data directory, the disk was lost or replaced.
// The node then never bootstraps: it may have voted with the old disk.
//
// # Guarantees
//
// A node bootstraps at most once: the host makes the first entry durable before it
// counts, and refuses a second one. Together with the binding agreement this guarantees
// the following, whichever messages are lost or delayed and whichever nodes crash:
//
//  1. All nodes that bootstrap a cluster with the same ID write the identical
//     first entry. The ID is a hash of everything in the entry.
//  2. If exactly the N intended nodes exist, at most one plan succeeds.
//     Suppose that x bootstraps plan A, y bootstraps plan B, and both plans
//     name both nodes. Each node agreed to its own plan before it asked the
//     others, and from then on rejects any other plan or answers that it has
//     bootstrapped. So y must have agreed to A before it agreed to B, in an
//     earlier attempt, and x to B before A. Each would have to have started
//     asking before the other, which is impossible.
//  3. If more than N nodes exist, two plans can both succeed only if every
//     node that both plans name restarted between its two agreements. The
//     result is two clusters with different IDs. No data is at risk: each
//     node belongs to only one of them, connections carry the cluster ID,
//     and each majority consists of nodes of one cluster. An operator has to
//     wipe the nodes of one cluster and let them join the other.
//
// README.md lists the files in reading order.
package bootstrap
