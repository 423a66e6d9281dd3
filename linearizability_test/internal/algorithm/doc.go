// Package algorithm contains only tests. They run the simulated clusters of package
// raft/sim, and check with Porcupine whether the responses to the clients are
// linearizable.
//
// The simulator has checks of its own, which see the state of every server. This one
// sees only what clients see. It can therefore find a bug that the other checks share
// with the code.
//
//	go test ./linearizability_test/internal/algorithm -seeds=5000 -v
package algorithm
