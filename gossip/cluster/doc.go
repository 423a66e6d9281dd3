// Package cluster forms a Raft cluster. It connects the log, gossip, the transport, the Raft node
// and the autopilot.
//
// [Replicate] runs a state machine with three methods on it: see docs/use/embedding.md. [Server] is the
// layer below, for a program that brings its own log and [node.StateMachine], as balsa serve does.
//
// If the disk of the log fails, the process ends: see [logstore.Options].Fatal.
//
// # Bootstrap or join
//
//   - If the data directory belongs to a cluster, the server rejoins it, whatever the
//     settings say.
//   - If it is empty, and there are neither seeds nor BootstrapExpect, the server bootstraps
//     a new single-node cluster. With BootstrapExpect, it bootstraps a cluster of that many
//     nodes. But if it finds an existing cluster first, it waits to join instead.
//   - If it is empty, and there are only seeds, the server waits to join. It never creates a
//     cluster: an unreachable cluster looks the same as one that does not exist.
//
// # Reading order
//
//	replica.go    starting and stopping a replica; data_dir.go has its files
//	              slow_machine.go limits how long both wait for the user's code
//	requests.go   its requests, and how they reach the leader
//	remove.go     removing and replacing a member
//	local.go      what it answers without a majority
//	leading.go    work that only the leader does
//	backup.go     backups; restore.go creates a cluster from one, or from a node's directory (survivor.go)
//	config.go     the settings; advice.go names them in errors
//	server.go     starting and stopping gossip and the transport
//	bootstrap.go  creating a cluster; initial_state.go and founders.go are a replica's part
//	join.go       joining an existing cluster; waiting.go tells operators what delays that
//	member.go     the Raft node and the autopilot, once this server belongs to a cluster
//	peers.go      messages and requests from other nodes
//	              connections.go connects voters in advance; distance.go measures round trips
//	              random.go picks the few members that a node contacts in each round
//	leave.go      leaving the cluster, and removing a member from it; removed.go stops a removed node
//	copied.go     stopping a copy of another node; restored_twice.go stops a second restore
//
// The safeguards, which the store and a replica share:
//
//	guarded.go          what they need from the owner of a server; replica_disk.go is a replica's part
//	report.go           what they need from other nodes
//	missing_members.go  finding members that gossip has lost
//	other_cluster.go    a cluster that was created by mistake
//	former_leader.go    requests that wait for a node which no longer leads
//	deleted_dir.go      files that are deleted while the node runs
//	room.go             the free space on the disk
//	permissions.go      the permissions of existing data; owner_unix.go explains files of another user
//	listen.go           addresses and host names that do not exist yet
//	loopback.go         addresses that other machines cannot reach
//
// Package raft/divergence detects diverged logs.
package cluster
