// Package rpc is the transport between nodes. It carries Raft messages, snapshots, client commands
// forwarded to the leader, the bootstrap protocol, and status reports. It is public because users reach its
// settings through cluster.Config.
//
// It is built on the standard library's net/rpc, with a codec, a handshake and
// connection classes of its own.
//
// # Codec
//
// net/rpc uses gob by default, which is slow and not designed for input from unknown
// peers. This package implements both codec interfaces (codec.go) with length-prefixed,
// checksummed frames of bounded size (frame.go). Memory grows with the bytes that
// arrive, not with the length that a header claims (see [frameReader.body]).
//
// # Handshake
//
// Before the first frame, both sides send their protocol version, cluster ID, node ID
// and data directory ID (handshake.go). The handshake detects wrong addresses and wrong
// configurations. If a node rejects the connection, it sends a code and a message with a
// remedy. The dialling side returns them as a [*Refusal] (refusal.go).
//
// Only [Config.TLS] makes sure that the peer is the node that it claims to be, and encrypts
// the connection (tls.go). Without it, open the port only to the nodes of the cluster.
//
// A peer can also be rejected later, for example when it is removed from the cluster.
// [Transport.Recheck] then closes its connections, after sending the same code and
// message in a last frame (disconnect.go). So the peer is not mistaken for a crashed
// one: [Config.OnConnectionLost] is not called.
//
// # Connection classes
//
// Each connection serves one purpose, so that a large snapshot cannot delay other
// traffic. One listener accepts all classes:
//
//   - Raft messages. [Transport.Send] adds them to a queue. One goroutine per peer
//     (sender.go) sends everything in the queue as one call of Raft.Deliver. The
//     receiver serves the calls of one connection strictly in order, because reordering
//     would defeat the pipelining of AppendEntries. The reply to a call usually contains
//     the AppendEntriesReply. But no call waits long for it: if a disk is slow, the
//     AppendEntriesReply uses a later call (open_calls.go).
//   - Snapshots. [Transport.SendSnapshot] opens a connection for each snapshot. It
//     offers the snapshot, and the receiver replies with the position to start from.
//     Chunks follow, many of them in flight at a time, at no more than
//     [Config.SnapshotRate] bytes per second. The reply to the last call confirms that
//     the whole snapshot is on disk. Neither side holds more than one chunk in memory
//     (snapshot.go). The receiving node decides which chunks belong together, and
//     serves one request at a time (snapshot_server.go). After a disconnect, the sender
//     makes the same offer again.
//   - Forwarded commands: client commands ([Transport.Forward]) and membership changes
//     ([Transport.ForwardChange]). One connection carries many calls at a time
//     (forward.go). If a call fails, the caller learns whether the peer may have
//     received the command.
//   - Questions. [Transport.AskAdmission] and [Transport.AskBootstrap] are the only
//     calls that a node without a cluster may make. Each uses a connection of its own
//     (ask.go).
//   - Reports. [Transport.AskReport] asks another member, or a node that wants to become
//     one, for its state. It is a class of its own, so that the handshake rejects nodes
//     that are not members.
//
// # What net/rpc does not do
//
//   - It writes the reply when the method returns. Raft.Deliver returns before the
//     follower's disk has the entries, so the codec writes its reply later.
//   - It has no deadlines. This package closes a connection that makes no progress
//     (progress.go). A peer may be silent between frames, but not within one. It must read
//     what is written to it and reply to delivered messages. During a snapshot it must not be
//     silent either, but has more time, because it writes to disk. A call is abandoned on an
//     open connection only if it is a forwarded command; its reply object is never reused.
//   - It does not recover from a panic in a method, so each method here does.
//   - It starts a goroutine for each request, so the codec stops reading while too many
//     requests are in flight.
//   - Its accept loop ends at the first error, so this package has its own (accept.go).
//
// # Files
//
// README.md lists the files in reading order.
package rpc
