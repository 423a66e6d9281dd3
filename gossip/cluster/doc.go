// Package cluster replicates your own state machine with Raft. It is public for use in your own programs. A
// program implements the three methods of [node.Machine], and then needs only a few calls:
//
//   - [Replicate] starts a node, and [Replica.Init] creates a cluster from such nodes.
//   - [Replica.Propose] replicates a command, and returns the result of applying it.
//   - [Replica.Read] calls a function that reads the state. The read is linearizable.
//   - [Replica.Close] stops the node, and [Replica.Failed] reports that it has stopped by itself.
//
// These lines run a single-node cluster. The full program, which checks the errors, is in example_test.go.
//
//	cfg := cluster.Config{ID: 1, DataDir: "n1", RPCAddr: "127.0.0.1:7101", GossipAddr: "127.0.0.1:7201"}
//	state := orders{} // your state machine
//	replica, err := cluster.Replicate(ctx, cfg, state)
//	defer replica.Close()
//	result, err := replica.Propose(ctx, []byte("apples"))
//	err = replica.Read(ctx, func() { count = state["apples"] })
//
// For three nodes, give each its own ID, directory and addresses, and list their gossip addresses in Seeds.
// Then call Init(ctx, 1, 2, 3) on node 1, once, and on request only. Any node accepts any request.
//
// Apply must be deterministic, UnmarshalBinary must replace the whole state, and the program may
// read the state only inside Read or ReadLocal. The guide is docs/use/embedding.md.
//
// If the disk of the log fails, the process ends: see [logstore.Options].Fatal.
//
// [Server] is the layer below a replica. It connects the log, gossip, the transport, the Raft node and
// the autopilot, for a program that brings its own log and [node.StateMachine], as balsa serve does.
//
// README.md lists the files in reading order.
//
// # Bootstrap or join
//
//   - If the data directory belongs to a cluster, the server rejoins it, whatever the
//     settings say.
//   - If it is empty, the server waits to join the cluster of its seeds, or for Init. It cannot decide by itself
//     to create a cluster, because one that is unreachable looks the same as one that does not exist.
//   - The exception is for a first try: without seeds, and with an RPC address on loopback, the server
//     creates a single-node cluster.
//   - If it was restored, the server waits for Init, too. The same exception applies, but not to a replica.
package cluster
