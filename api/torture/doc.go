// Package torture runs a workload on a cluster and checks that the results are linearizable. It is public
// for use in your own tests. A test needs only a few calls:
//
//   - [Start] starts the clients. It needs the addresses of a balsa cluster, or a
//     [Config.Driver] for any other store.
//   - [Run.Stop] stops them, finishes the checks, and returns a [Report].
//   - [Report.Err] returns nil if everything was checked and no violation was found.
//
// For example:
//
//	run, err := torture.Start(ctx, torture.Config{Addresses: addresses, Workload: "registers"})
//	if err != nil {
//		return err
//	}
//	// ... kill nodes, cut links ...
//	return run.Stop(ctx).Err()
//
// Here the caller injects the faults, and can add them to the recording with [Run.Recorder].
// Alternatively, [Config.Nemesis] contains commands that inject them. With [Config.Nodes], a
// run also starts the nodes, and kills, pauses and isolates them. With either field, wait until
// [Run.FaultsLeft] is 0 before you call Stop, as example_test.go does.
//
// README.md lists the files in reading order.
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
package torture
