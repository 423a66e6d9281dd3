// Package gossip discovers the other nodes, tracks which of them are alive, and distributes their
// addresses. It is built on HashiCorp's memberlist, which implements the SWIM protocol with the Lifeguard
// extensions. It is public for use in your own programs.
//
// On top of memberlist, this package provides:
//
//   - a table of all known nodes ([Gossip.Members]) that is safe to read at any time.
//     It keeps nodes that died or left for a day; memberlist forgets them after half a
//     minute;
//   - a signal when the table changes ([Gossip.Watch]);
//   - the RPC addresses of a node ([Gossip.Addresses]);
//   - a loop that keeps contacting seeds and dead nodes, so that a partition heals
//     however long it lasted;
//   - a report when two nodes claim the same ID, or when two clusters meet
//     ([Gossip.Conflicts]).
//
// # Gossip is a hint
//
// Gossip is fast and cheap, but sometimes wrong. A node that is busy for a few seconds
// looks dead. And messages can be forged: without [Config.Keys] by any process that can
// reach the gossip port, with them by any node of the cluster. memberlist authenticates the
// key, not the sender.
//
// Gossip therefore never decides who votes or who leads: Raft does. Package rpc checks
// in a handshake which node it has reached, and then tries the next address. So a wrong
// address costs time but delivers no message to the wrong node. Package gossip/autopilot
// lists what forged gossip can do to the membership.
//
// # A run is a member
//
// For memberlist, each start of a node is a new member: its name contains a random number.
// With the same name, memberlist would reject a node that returns at another address until
// the old one has been dead for a while. And if another process used the old address and
// answered to the name, it would reject the node for as long as that process runs.
//
// Several runs can therefore claim one ID. After a restart, the newer run counts immediately. If
// two copies of a data directory are in use, the run that joined first counts, unless the other one
// has taken its place or has log entries that are needed. Nodes with different data directories are
// both listed. [Gossip.Conflicts] reports the last two cases.
//
// # Replacing the key
//
// All nodes share one key. It is replaced in three steps, without a restart. In each step, pass
// these keys to [Gossip.SetKeys] on every node before you begin the next:
//
//	old, new    every node can decrypt the new key
//	new, old    every node encrypts with the new key, and can still decrypt the old one
//	new         no node accepts the old key
//
// # Files
//
// README.md lists the files in reading order.
//
// # Pitfalls of memberlist
//
//   - It calls the callbacks while it holds its own lock. They only copy data into the
//     table: a call back into memberlist would deadlock.
//   - Its Members method returns pointers to live state, which cannot be read without a
//     data race. That is why this package has a table of its own.
//   - Its events do not tell whether a node died or left; see leave.go.
//   - It does not report suspicion. A node is alive until it is declared dead, which
//     takes about five seconds, and about ten in a cluster of hundreds.
//   - It believes the sizes in the messages that it receives; see transport.go.
//   - A recorded message with one changed byte can crash it; see keys.go.
package gossip
