// Package mutants contains mutation tests for balsa: deliberate bugs, each of which breaks one rule of Raft
// with a change of a few lines, and the checks that must detect them. Where two checks back each other up,
// a mutant removes both. A passing test suite proves little unless it fails when a rule
// is broken. It is public because cmd imports it.
//
// Students can read the list to learn what goes wrong without each rule. Many of these
// bugs have occurred in real systems.
//
// # Reading order
//
//	mutant.go            what a mutant is, and what a check is
//	elections.go         elections and votes
//	durability.go        crashes, and disks that lose data
//	replication.go       replicating, committing and applying entries
//	reads.go             linearizable reads
//	members.go           snapshots, membership changes, leadership transfers
//	sessions.go          retried requests
//	hosts.go             bugs outside package raft: in the node, the log store, the store
//	runner.go            builds a program with a mutant and runs its checks
//	simulator_checks.go  checks of the simulator and the model checker beyond Figure 3
//	table.go             generates docs/design/mutants.md
//	runs                 scenarios: short runs that show the bugs of the exercises
//
// The programs that use the mutants are cmd/balsa-exercise and those in cmd/balsa-mutants.
//
// # Usage
//
//	go test ./raft/mutants                                          check that all apply
//	go test ./raft/mutants -rewrite                                 write docs/design/mutants.md
//	TEST_LEVEL=ci go test ./raft/mutants                            kill a few
//	TEST_LEVEL=night go test ./raft/mutants -timeout 0              kill all
//	TEST_LEVEL=night go test ./raft/mutants -run Killed/figure-8 -v kill one, and show the violation
//	TEST_LEVEL=night go test ./raft/mutants -run Killed//scenario   prove the exercises
//	go run ./cmd/balsa-mutants/matrix                               print which faults expose which bugs
//	go run ./cmd/balsa-mutants/run figure-8 ./cmd/balsa sim --trace
//
// # Checks
//
// A check is a program that passes on the real code and fails on the mutant, with the
// expected message. If it fails in another way or does not end, the mutant is not killed.
// A mutant with several checks must be killed by each of them.
//
// From the most to the least convincing, the kinds of checks are:
//
//   - A scenario violates a property: a few actions on a small cluster, which a reader can
//     follow step by step.
//   - The simulator finds a violation in a whole cluster: two leaders in one term, a read
//     that misses a write, a cluster that does not recover. It often reports the cause
//     before any harm is done, for example a vote that is sent before it is durable. Some
//     checks ignore such early violations, to show the harm itself.
//   - The model checker finds a violation that the simulator would need luck to find. It
//     explores every execution of a small cluster, and the simulator replays the shortest
//     one that leads to the violation.
//   - A test sets up the situation in which the bug shows.
//   - The trace of a script differs from the recorded one.
//
// # Changes that are not bugs
//
// These changes may alter a trace, but they violate no property, so they have no mutant:
//
//   - All servers switch to a configuration when they apply it, as in etcd, and not when they append it.
//   - A repeated vote is granted without a look at the log. After voting, a server accepts entries in that term
//     only from its candidate, so the result is the same.
//   - startElection does not reset the timer, which the PreVote has just reset.
//   - A new leader begins no round. It still sends its no-op at once.
//   - Only one of the rules snap.stale and snap.suffix is removed. Another check backs up each of them.
//   - The consistency check fails for entries before the start of the log. That costs only a round trip.
package mutants
