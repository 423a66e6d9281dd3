// Package linearizability contains only tests. They start real balsa processes, run clients
// with different workloads (package api/torture), inject faults, and check that the
// responses are linearizable. Others run whole nodes in virtual time, where the power can fail on
// any machine: see package [balsa/linearizability_test/internal/simulation].
//
//	go test ./linearizability_test                                1 to 3 minutes: kills, pauses, partitions, power, snapshots
//	go test ./linearizability_test -duration=4s                   also a sample of the other faults, and overload
//	go test ./linearizability_test -full -v                       under ten minutes: all faults
//	go test ./linearizability_test -full -v -timeout=0            all tests, also of memory and of planted bugs
//	go test ./linearizability_test -night=8h -timeout=0 -v        all tests repeatedly, with random seeds
//	go test ./linearizability_test -full -v -run '/leader_paused' tests with one nemesis
//
// Without flags, the clients are limited to 1,500 operations per second, and no time is judged, so the
// machine may be busy. The flags -duration, -leader-stops and -run imply TEST_LEVEL=ci, and -full and
// -night imply TEST_LEVEL=night (see package level). These levels need the whole machine. The seed is
// fixed, unless -fresh or -night is given.
//
// The nodes run as on a network that is not trusted: with TLS, a gossip key and access control.
// The flag -plain switches them off, for comparison.
//
// A nemesis injects one kind of fault (the term is Jepsen's). It has a name, the cluster
// layout that it needs, and a function that injects the fault. suite_test.go combines
// nemeses with workloads.
//
// A run fails if a response is wrong, or if a node lacks an acknowledged write at the end. Above the first
// level, it fails if no write succeeds for five seconds although a majority is healthy. It also fails if
// it proves nothing: most nemeses specify how many faults must occur while operations are in
// flight, how many of them must hit the leader, and how many elections must follow. A failed run
// prints the operations that contradict each other, and where it keeps the history, its HTML timeline and
// the logs of the nodes.
//
// Network faults come from proxies or from network namespaces. Proxies between the nodes need
// no privileges; they can cut, delay and corrupt each direction of a connection, and limit the
// bandwidth of a node. Namespaces need root on Linux and the programs nft and ip. Each node then
// has its own IP address, and single packets can be dropped.
//
// The disk faults of processes need FUSE, but no privileges. A node can have its own file system, which can lose all
// unsynced data, as in a power failure. It can also be full, slow or read-only, hang, or fail.
//
// Some tests build balsa with a changed line: either to make the wall clock jump, or to add a
// bug that the suite must detect.
//
// A test that lacks a program or a privilege is skipped, and prints what is missing.
//
// Package safeguards runs one table of faults against both the store and a program that embeds balsa.
//
// # Files
//
// README.md lists the files in reading order.
package linearizability
