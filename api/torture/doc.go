// Package torture runs a workload on a cluster and checks that the results are
// linearizable. It needs only the addresses of the cluster's API, or a driver for another
// store than balsa. The caller injects the faults, and can add them to the recording with
// [Run.Recorder]. Alternatively, [Config.Nemesis] contains commands that inject them.
// With [Config.Nodes], a run also starts the nodes, and kills, pauses and isolates them.
//
//	run, err := torture.Start(ctx, torture.Config{Addresses: addresses, Workload: "registers"})
//	// ... kill nodes, cut links ...
//	err = run.Stop(ctx).Err() // nil: everything was checked, and no violation was found
//
// # Long runs
//
// The time to check a history for linearizability can grow exponentially with its
// length, while many short histories are easy. Therefore the clients use each key for
// only a few hundred operations, and then switch to a new one. The history of the old
// key is checked while they continue, and then discarded. This keeps both memory and
// the time to check bounded, even in runs of several hours.
//
// A store may also lose a key that no client uses any more. So a random sample of such old keys
// remains, and is read again after each fault and at the end.
//
// # Runs without a result
//
// [Report.Err] returns [ErrInconclusive] if a run found no violation, but:
//
//   - none of its reads or none of its writes succeeded;
//   - the setup or the store did not work within [Config.RecoveryTimeout];
//   - isolating one node stopped all writes for [Config.FailoverTimeout];
//   - a requested fault was never injected, such as a partition that cut no connection;
//   - a node exited on its own, the driver broke the protocol, or the run was interrupted;
//   - the check of one key took more than 20 seconds.
//
// Reading order: run.go (start and end of a run), workloads.go (what the clients do),
// transfers.go, locks.go, expiry.go, worker.go (one client), key.go, old_keys.go, tasks.go,
// checks.go (checks of the final values), checker.go, report.go, tally.go, nodes.go, balsa.go.
// Watches: streams.go, stream_findings.go. Other stores: driver.go, check_driver.go, await.go, setup.go.
// Faults: nemesis.go. These run commands with process.go and stderr.go. What a fault did: writes.go,
// effects.go, reservations.go. Nodes that a run starts: cluster.go, placeholders.go, node_faults.go,
// recovery.go, partitions.go, leaks.go, proxy.go, sockets.go, power.go, driver_set.go, unsynced.go,
// procfs.go, watchdog.go. Package load counts the requests.
package torture
