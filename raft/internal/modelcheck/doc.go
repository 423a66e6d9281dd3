// Package modelcheck is a model checker for package raft: it explores every possible
// execution of a small cluster, within given bounds.
//
// The simulator (package sim) draws random numbers: it tries millions of long runs of
// larger clusters with every kind of fault, and most of them exercise the same paths.
// This package explores all executions of a cluster with a few terms, a command or two,
// and a crash. If it finishes, then within these bounds no order of messages, timeouts,
// writes and crashes violates a guarantee. Almost all known bugs of Raft systems fit into
// such bounds, but need twenty events in the right order, which random runs rarely
// produce. And because the search is breadth-first, each counterexample is as short as
// possible.
//
// The cores are those of package raft, the same code that a server runs. There is no
// separate model that could be correct while the real code is wrong.
//
// README.md lists the files in reading order.
//
// # Why the search ends
//
// Time: a core counts ticks, but here time passes only because of an action: an election
// timeout elapses, a leader gets no replies for long enough, or it sends heartbeats. So
// the tick counters are not part of a state (raft.Core.AppendState omits them), and each
// timeout can occur at any moment. Before a server receives a vote request, so much time
// passes that it no longer ignores the request because of its leader. The case that it
// ignores the request is the same as a lost request.
//
// PreVote: a PreVote changes only the server that asks for it. So when an election timeout
// elapses, the server immediately receives every PreVote that would be granted at that
// moment. It then starts an election, or nothing happens. The scopes named pre-votes send
// these messages over the network instead.
//
// Disks: a write finishes before anything else happens, except that a crash can come
// before or after it. In the scopes named slow-disks, writes take time. In those named
// losses, a disk loses the end of its log, but not the tail marker next to it.
//
// Renaming: servers with the same initial role are interchangeable (rename.go). With
// three voters, six states become one.
//
// Dead messages: some messages can no longer have an effect, for example a vote that is
// already counted, an acknowledgement of entries known to match, or a message of a past
// term. States that differ only in such messages are treated as one (dead.go). This
// reduction has the largest effect. A message is dropped only if a rule explains why it
// stays useless, and if the real server does not change when it receives the message. So
// this does not hide a bug that makes a core react to such a message.
//
// Without renaming and dead messages, the 442 states of two terms without a command
// become 17,806. With one more command, the search does not finish.
//
// No effect: a message that would change nothing now is not delivered now. Past events
// that can no longer be contradicted are removed from the history.
//
// Rejections: rejected votes and replies to messages of an older term are lost, except in
// some scopes. At most, they would inform the receiver of a newer term.
//
// The tests in reduce_test.go check that no reduction hides a violation. They explore small
// scopes with and without reductions and compare which combinations of server states occur.
// They also check that servers with equal encodings behave the same. Finally, package
// mutants adds bugs to the core that the model checker must find.
//
// # Why the search is fast
//
// The result of an action depends only on the server and the action. So the core runs
// once for each such pair, a few thousand times in a scope with a hundred thousand states;
// everything else is table lookups. A state consists of a few numbers that identify its
// servers, messages and history. Its fingerprint has 64 bits and is the sum of their
// hashes, which are precomputed. One core of a small machine visits 100,000 to 200,000 new
// states per second, and looks at more than 400,000. With a hundred million states, the
// probability that two of them share a fingerprint is one in four thousand.
//
// # How to run it
//
//	go test ./raft/internal/modelcheck -effort=quick                              the quick scopes
//	go test ./raft/internal/modelcheck -run TestScope -v -effort=thorough -timeout 30m
//	go test ./raft/internal/modelcheck -run TestScope -v -effort=nightly -timeout 0
//	TEST_LEVEL=night go test ./raft/mutants -run Killed//model           bugs that must be found
//	go test ./raft/internal/modelcheck -run NONE -bench .                         states per second
package modelcheck
