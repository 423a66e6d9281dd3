// Package raft implements the Raft consensus algorithm as a deterministic state machine, [Core]. It is
// public for use in your own programs. The program that drives a core, its host, needs only a few calls:
//
//   - [New] creates the core from the state on disk.
//   - [Core.Tick] reports that time has passed, and [Core.Step] that a message has arrived.
//   - [Core.Propose] begins a write, and [Core.ReadIndex] a linearizable read.
//   - [Core.TakeOutput] returns the resulting work: what to store, send and apply.
//   - [Core.Written] and [Core.Applied] report that this work is done.
//
// A core starts no goroutines and has no clock, disk, network or random source of its
// own. The smallest host is in example_test.go. Package node is the host in a real
// server; packages sim and modelcheck are hosts for testing. Package mutants checks the
// tests: it plants one bug per rule, and a test must fail.
//
// README.md lists the files in reading order, and docs/book/11-core.md explains
// how a core and its host work together.
//
// # Raft in one page
//
// A cluster of servers replicates a log of commands. Each server applies the commands,
// in the order of the log, to its own copy of a state machine. Equal logs therefore
// give equal state machines. Raft keeps the logs equal although messages are lost and
// servers crash:
//
//   - Time is divided into terms. Each server has one vote per term, and a candidate
//     needs a majority, so there is at most one leader per term (§5.2).
//   - Only the leader appends new entries; the other servers copy them. An entry of the
//     leader's own term is committed, with all entries before it, once a majority has
//     it on disk. A committed entry is never lost (§5.3, §5.4.2).
//   - A server votes only for a candidate whose log is at least as up-to-date as its
//     own. The winner of an election therefore has every committed entry (§5.4.1).
//
// These rules give Raft the five properties of Figure 3. Package check defines the
// properties in code, and packages sim and modelcheck check them.
//
// References such as §5.2 and Figure 2 are to the extended version of the Raft paper;
// "thesis 4.2.3" is a section of Diego Ongaro's dissertation.
//
// # Words that the paper does not use
//
//   - A learner is a member that receives the log but has no vote: the thesis calls it
//     a non-voting member (thesis 4.2.1). It still answers vote requests, because the
//     candidate may have a newer configuration.
//   - An entry is durable on a server when its disk has it, after an fsync.
//   - A round is the AppendEntries messages that carry the same round number. The leader
//     increments the number for each heartbeat and each group of reads, and then sends to
//     at least a quorum. Replies from a quorum prove that it was still the leader when the
//     round began: see confirm.go.
//   - An instance ID identifies a data directory. A server whose disk was replaced
//     comes back with the same node ID and a new instance ID.
//   - The tail marker is a file next to the log that records the last entry of
//     the log. It reveals that a disk has lost the end of the log: see recovering.go.
//
// # Finding a rule
//
// To look up a line of the paper's Figure 2, see docs/book/figure-2.md. A line of code
// that implements a rule is tagged with the rule's name, as in "rule:vote.once";
// docs/design/rules.md lists all rules with their tests. "Pitfall 7" is a mistake that other
// implementations made: see docs/course/pitfalls.md.
//
// The scripts in testdata/scripts show the algorithm step by step. Scripts figure-7 and
// figure-8 replay the paper's figures.
//
// # Disk writes are asynchronous
//
// The core never waits for a disk. It returns the data to write as part of its [Output]
// and continues; later, the host reports that the write is durable ([Core.Written]).
// Some messages must wait until the write is durable: votes, acknowledgements, and vote
// requests, because a candidate also votes for itself. The core returns them separately
// ([Output].SendAfterWrite), and the host sends them when the write is durable.
//
// The leader sends new entries to its followers while its own disk is still writing
// them, and it counts its own copy like any other: when the disk has it (thesis
// 10.2.1). So a leader with a slow disk does not delay commitIndex if a majority of the
// voters has faster disks. It does delay its clients: the leader applies an entry, and
// answers the client, only when its own disk has the entry, too. If its disk is much
// slower than those of a majority, it transfers leadership (own_disk.go).
//
// # Differences from the paper
//
//   - Every election begins with a PreVote (thesis 9.6), unless the leader itself asked
//     for the election.
//   - A leader steps down if it gets no replies from a quorum (CheckQuorum, thesis
//     6.2).
//   - A server ignores vote requests for one minimum election timeout after it last
//     heard from the leader (thesis 4.2.3).
//   - A follower that loses the connection to the leader does not wait for the election
//     timeout. The followers start elections one after the other, in the order of their
//     IDs: see [Core.ConnectionLost].
//   - The first configuration is entry 1 of term 1. Every server that bootstraps the
//     cluster starts with this entry in its log: see [BootstrapEntry].
//   - When a follower rejects AppendEntries, the leader skips back by whole terms, not
//     by single entries. §5.3 mentions this optimization.
//   - A server applies an entry when it is committed and on the server's own disk, and
//     the current term is durable.
//   - The hosts transfer a snapshot in chunks; the core receives one InstallSnapshot
//     message when it is complete. It accepts a snapshot from any leader, even a
//     deposed one.
//   - Every change of the voters uses a joint configuration, even the change of a
//     single server. The leader rejects a change if too few of the new voters respond.
//   - A learner receives only committed entries (Core.lastIndexFor).
//   - A server that detects that its disk lost the end of the log starts no elections,
//     and votes only for candidates that have the lost entries.
//   - AppendEntries repeats what the follower has acknowledged in this term (Match), so
//     that a follower whose disk has lost entries notices it.
//   - A follower serves a read only from entries that it has compared with those of the
//     current leader. If its committed entries conflict with them, it stops (diverged.go).
//   - Replies to AppendEntries report how much room a server has on its disk. A server
//     without room stores no more data, but it still votes (room.go).
//   - A follower can learn from the reply to a read that entries are committed: see
//     [ReadIndexReply].
package raft
