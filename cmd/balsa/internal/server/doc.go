// Package server runs one balsa node. Package cluster forms the cluster, and has the safeguards
// that do not depend on keys, HTTP or flags. This package adds the key-value store,
// the HTTP API and all that operators need, and stops the parts in order.
//
// # Servers and members
//
// A server opens its log, takes part in gossip, answers other nodes and serves the API as
// soon as it starts. It becomes a member once it belongs to a cluster, that is, once its log
// contains a cluster ID and a first configuration. Only a member has a state store and a
// Raft node. Until then, requests fail with status 503, and /api/cluster reports what the
// server is waiting for.
//
// # Start and stop order
//
// The ports are opened first: a port in use is the most common mistake, and the server must
// detect it before it touches the data directory. The server opens those for HTTP, and [cluster.Prepare]
// the others and the log. Gossip, the transport and the API follow, and finally, for a member,
// the state store and the Raft node.
//
// No part may be left waiting for one that has already stopped. So the API completes its
// requests first. Then the Raft node, the transport and the two stores stop. No request needs
// gossip, so a member that is told to stop closes it at once: see [cluster.Server.BeginClose].
//
// Error messages name the flags of balsa serve, so that each contains its remedy.
//
// # Reading order
//
//	config.go      the settings and their validation
//	server.go      starting and stopping
//	raft_node.go   the Raft node and its store, once this server is a member
//	service.go     requests from other nodes
//	listen.go      opening the ports for HTTP
//	descriptors.go dividing the file descriptors among files and connections
//	memory.go      dividing the memory; garbage.go and malloc.go limit the process
//	state.go       opening the state store
//	log.go         a state whose log is gone
//	init.go        balsa init
//	members.go     membership changes and leadership transfers
//	diverged.go    a node whose log conflicts with the leader's
//	cluster.go     the status of the cluster; notes.go adds the autopilot's notes
//	readiness.go   logs why this node is not ready; systemd.go reports its start
//	overview.go    the overview for operators, from the reports of all members
//	leader_ready.go checking for the overview that the leader is ready
//	history.go     the recent past of this node, for its report; refusals.go adds refused connections
//	absences.go    records when other members did not respond
//	metrics.go     Prometheus metrics
//	health.go      the port for health checks and profiles
//	usage.go       disk space and number of keys, for the metrics
//	deleted_dir.go a node whose files are deleted while it runs
//	read_only.go   the store of such a node
//	wrong_cluster.go stopping a node that has created its cluster by mistake
//	room.go        the quota, and freeing space while the node has no room
//	ttl_limit.go   warnings about the limit on keys with a ttl
//	state_version.go raising the state version, and keeping old programs from joining
//	explaining_store.go advice in the errors of the store; damaged_read.go has that for damage
//	security.go    certificates and tokens; reload.go reads them again
//	recover.go     balsa recover; restore.go is balsa restore, and revisions.go checks the clock for both
//	advice.go      the flags and commands for the errors of the libraries
//	background.go  goroutines of the server
package server
