// Package simulated contains only tests. They inject random faults into complete servers that run in
// one process and in virtual time: see package [balsa/linearizability_test/internal/simulation].
//
// The parent package runs a few seeds on every change. This one runs more at night. A seed determines the
// configuration of the cluster, the requests of the clients, and the faults. It does not determine
// the order in which goroutines run. To reproduce a failure, run the seed several times with
// "-hostseed" and "-hostseeds". A failed run prints its log.
//
// Some runs contain a planted bug, and the test fails if no check detects it. A batch of runs
// also fails if too little happened in it to prove anything.
package simulated
