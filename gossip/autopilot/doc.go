// Package autopilot manages cluster membership on the leader: it adds discovered nodes, promotes them to
// voters, and removes nodes that have left. It is public because users reach its settings through
// cluster.Config.
//
// A node that is started with the address of another one appears in gossip and becomes
// a voter some seconds later, without a command from an operator:
//
//	alive in gossip        --> added as a learner, which has no vote
//	caught up, and stable  --> promoted to voter, if there are too few
//	left                   --> demoted to learner, then removed
//	dead                   --> the same, if RemoveDeadAfter is set
//
// Every node runs an [Autopilot], but only the leader's acts. It makes one change at a
// time, each based on the configuration that it was computed from. [Autopilot.Report]
// returns what it is doing about each node, and what it is waiting for.
//
// # Gossip alone never changes a vote
//
// Gossip is a hint. It is wrong when a node is too busy to answer, when the network is
// partitioned, and when messages are forged. So gossip alone only adds learners, which
// do not count for any majority. A change of voters also requires evidence from Raft:
//
//   - A learner is promoted only after it has acknowledged nearly the whole log and has
//     kept up for the stabilization time.
//   - A voter is demoted only if it has not answered Raft for at least the
//     stabilization time. A node that answers stays a member, whatever gossip reports.
//   - A majority of the voters must be healthy according to Raft, both before and after
//     a change.
//   - A leader transfers leadership because of gossip only if it has announced its own
//     departure. Other nodes cannot announce it.
//
// # What forged gossip can do
//
// An attacker who has the gossip key, or who can reach the gossip port if there is no key,
// can make gossip report anything about any node except the leader itself:
//
//   - Invent nodes. They are not added, because they do not answer ([Config.Admit]). But
//     the leader waits for each of them again and again, which delays the adding of
//     others.
//   - Keep a node from being added or promoted, by reporting it as dead, as a member of
//     another cluster, or as a duplicate.
//   - Make the leader record a wrong address of a member. Gossip is asked for addresses
//     first in any case, and the node at the wrong address fails the rpc handshake.
//   - Report that a node has left which is only down. This is the worst case: the node
//     is removed once it has been silent for the stabilization time, and needs a new data
//     directory to rejoin. A node that answers is never removed, so forged messages
//     alone cannot cost the cluster a majority that is up. But repeated over several
//     outages, they can shrink the cluster, and with it the number of failures that it
//     survives.
//
// So without certificates and a gossip key, let only the nodes of the cluster reach the
// gossip and rpc ports, with a firewall or a private network.
//
// One case remains even without an attacker: a learner may die just as it is promoted
// to the second of two voters, before Raft notices. Then one of two voters is left, and
// the cluster stops until the other one returns.
//
// # What is left to operators
//
//   - The autopilot does not demote a member that is only slow or unreachable for a
//     while.
//   - It does not shrink a cluster with more voters than MaxVoters: if two nodes had
//     different settings, each change of leader would undo the other's work.
//   - It keeps both voters if one of two leaves: the change would need the vote of the
//     node that must be silent first. Remove such a node by hand before you stop it.
//
// README.md lists the files in reading order.
package autopilot
