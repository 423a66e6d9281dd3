// Package simulated contains only tests. They run a cluster of complete servers in one
// process and in virtual time, and inject faults.
//
// Package raft/sim simulates only the algorithm. These tests also include the code
// around it: the goroutines of raft/node, the log in raft/logstore, the checks of
// raft/divergence, and the state in kv on Pebble,
// with its flushes, compactions and snapshots. Only three parts are
// simulated. The disk is Pebble's crashable in-memory file system. The network passes
// encoded messages between goroutines. The clock is that of a testing/synctest bubble,
// in which time jumps ahead as soon as all goroutines wait.
//
// A seed determines the configuration of the cluster, the requests of the clients, and
// the faults and their times: power failures at a given time or at the n-th operation
// on a disk; disks that fail, fill up or are slow; state machines that stall; killed and
// stopped processes; partitions; messages that are lost, delayed, duplicated or reordered; membership
// changes and leadership transfers. It does not determine the order in which goroutines
// run. Therefore the same seed may fail in one run and pass in the next. To reproduce a
// failure, run the seed several times with "-hostseed" and "-hostseeds". A failed run
// prints its log.
//
// The checks are in checker_test.go. Porcupine checks the responses to clients, including
// those of transactions (transactions_test.go). Some clients check something themselves:
// that a repeated request takes effect only once (counter_test.go), and that no key
// expires too early (expiry_test.go). Some runs contain a planted bug, and the test fails
// if no check detects it. A batch of runs also fails if too little happened in it to
// prove anything.
package simulated
