// Package sim is a deterministic simulator. It runs clusters of real Raft cores, injects every fault that
// Raft must tolerate, and checks Raft's guarantees after every step. It is public because cmd imports it. A
// test needs only a few calls:
//
//   - [Run] simulates one seed, and returns a [*Violation] if a check fails.
//   - [Record] also returns the run as a [Scenario], which [Shrink] shortens and [Replay] repeats.
//
// The cores are those of package raft, the same code that a server runs. The simulator
// replaces everything around them: time, the network, disks, state machines, snapshots,
// crashes, clients and operators. A run uses one goroutine, and its seed determines
// every random choice. So a failed run can be repeated event by event.
//
// The state machine here is small, because the simulator tests package raft. Transactions
// and expiring keys need that of package kv: linearizability_test/internal/simulation runs it with
// complete servers, whose clients use both.
//
// README.md lists the files in reading order.
//
// # What is checked
//
// The oracle checks the guarantees. It sees the whole cluster, shares no code with
// package raft, and tells the cores nothing. Checks that the model checker needs, too,
// are in package check.
//
// After every step:
//
//   - Elections: there is at most one leader in a term. It has the votes of a quorum of
//     disks that are members. Only voters start elections. A server votes once in a
//     term, according to its messages and its disk.
//   - Durability: no message contains a term, a vote or an acknowledgement that the
//     sender could forget in a crash.
//   - Figure 3: Leader Append-Only, Log Matching, Leader Completeness and State Machine
//     Safety, for committed and for applied entries. commitIndex and matchIndex never
//     decrease. matchIndex never exceeds the follower's disk. Committed entries are on a
//     quorum of disks and stay there.
//   - State machines: each state equals the result of applying the committed log
//     serially, even after a snapshot. A snapshot's description is correct. It is
//     installed only while the state machine is idle, and removes no later log entries.
//     A log is compacted only up to entries whose effects are on disk.
//   - Sessions: a client's request takes effect once, however often it is sent and
//     committed, and each response is that of the execution (thesis 6.3).
//   - Membership: there is at most one change in progress, by a leader that has committed
//     an entry in its term. Configurations that may be in use at the same time have
//     overlapping quorums (see configurations.go). Removed servers stay out, and lost
//     disks no longer count.
//   - Reads: a read sees everything that any server had committed before it. A quorum
//     that replied after its arrival has confirmed the leader.
//   - Transfers: leadership is transferred only to servers with the whole log, and only
//     such a transfer lets a server skip the usual checks before an election.
//   - Lost log entries: a server that has lost entries starts no elections until it has
//     them again, and its tail marker covers them.
//   - The core's own invariants.
//
// At the end, all faults stop, except that a tolerable number of servers may stay down,
// or send or receive nothing. The rest must elect a leader within 20 election timeouts,
// leave a joint configuration, bring every member up to date, commit a new command and
// answer reads. For another 20 election timeouts, no server may start an election. Then
// the remaining faults stop, and the same is checked for all servers. Finally, the
// cluster must complete a leadership transfer and a membership change.
//
// All this ignores speed. A separate test, TestSlownessDoesNotStopWrites, measures how many
// writes succeed while a disk or a link is slow, and counts the elections.
//
// Statistics counts how often each interesting event has happened, and the tests fail if
// one of them never did. Package linearizability_test/internal/algorithm checks the clients'
// histories again, independently.
//
// # Scenarios
//
// Every run can be described by its actions (a crash, a partition, a client's request)
// and by its overrides of defaults (this message is lost, that write takes three ticks).
// Everything else takes its default time and succeeds. A random run draws actions and
// overrides on the way, and can record them as a scenario; a scenario has them from the
// start. So a failure can be kept as a test even if the random generator changes, and
// shortened by removing lines. The scenarios in testdata/scenarios contain their expected
// results in the last line.
//
// # Disks that lose data
//
// While a server is down, its disk may lose the end of the log, corrupt an entry, or be
// replaced by an older copy. The server must then vote as if it still had the lost
// entries, so the oracle still counts them for elections and commitment. It checks that
// the server does so, and that the tail marker next to the log reveals the loss.
//
// If an old copy replaces the whole directory, the tail marker is old, too. The simulator
// does this only if the cluster does not need the lost data, because no protocol survives
// more. The fault "unsafe-restore" demonstrates that: runs with it end in violations.
//
// # How to run it
//
//	go test ./raft/sim                                      some fixed seeds
//	go test ./raft/sim -run TestSeeds -seeds=5000           new seeds
//	go test ./raft/sim -run 'TestSeed$' -seed=17 -v         one seed, with its whole trace
//	go test ./raft/sim -run Slowness -v                     slow disks and links
//	TEST_LEVEL=ci go test ./raft/sim -run Browser           the same runs under js/wasm
//	balsa sim --help                                        the simulator's command line
package sim
