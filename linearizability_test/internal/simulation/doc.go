// Package simulation runs a cluster of complete servers in one process and in virtual time, and
// injects faults.
//
// Package raft/sim simulates only the algorithm. This one also includes the code around it: the
// handlers of api, the state in kv on Pebble, the goroutines of raft/node, the log in raft/logstore,
// and the checks of raft/logstore/divergence. Only three parts are simulated. The disk is Pebble's crashable
// in-memory file system. The network passes bytes between goroutines. The clock is that of a
// testing/synctest bubble, in which time jumps ahead as soon as all goroutines wait. A goroutine that
// waits for a mutex does not count, so a run hangs if a server sleeps while it holds a contended one.
// A channel belongs to one bubble, so the process also crashes if a server keeps channels in a global pool.
//
// There are two kinds of runs:
//
//   - A [Scenario] creates one situation on purpose, such as a leader that does not know of its successor.
//     Its servers use package rpc.
//   - [RandomFaults] searches for situations that nobody has thought of. In half of its runs, the network
//     replaces package rpc, so that it can also lose, duplicate and reorder single messages.
//
// A seed determines the random choices, but not the order in which goroutines run. Therefore the same seed
// may fail in one run and pass in the next. To reproduce a failure of TestServers, repeat its seed with
// "-hostseed" and "-hostseeds". A failed run prints its log.
//
// The package linearizability_test runs a few seeds on every change, and the tests here run more at night. Some runs
// contain a planted bug that a check must detect, and a batch of runs fails if too little happened in it.
//
// Porcupine checks the responses to clients, and checker.go, copies.go and states.go check the servers. Some
// clients check something themselves: that a repeated request takes effect only once (counter.go), and
// that no key expires too early (expiry.go).
//
// # Reading order
//
//	run.go             one run from start to end
//	process.go         how a server is assembled, and how it crashes
//	clients.go         the clients
//	scenario_power.go  three scenarios; scenario.go and sample.go have their building blocks
//	scenario_batch.go  every combination of a write's condition, owner, ttl and idempotency key
//	search.go          how a random run aims its faults; late.go holds back messages, and open_writes.go responses
//	faults.go          the random faults; operator.go has the actions of an operator
package simulation
