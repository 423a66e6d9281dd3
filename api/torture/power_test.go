//go:build unix

package torture

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"balsa/api/torture/internal/volatile"
	"balsa/linearizability_test/level"
)

func needFUSE(t *testing.T) {
	t.Helper()
	if err := volatile.Available(); err != nil {
		t.Skip("this test cannot cut the power, because ", err)
	}
}

func TestOnlyDriversThatOpenFilesLosePower(t *testing.T) {
	level.CI(t)
	t.Parallel()
	needFUSE(t)
	for opens, restarts := range map[string]bool{"": false, "echo >>{dir1}/log; ": true} {
		starts := filepath.Join(t.TempDir(), "starts")
		s, logs := storeOfNode(t)
		r := startSlowly(t, Config{
			Workload: "registers", Driver: opens + "echo >>" + starts + "; " + driverFor(t, s), LogPrefix: logs,
			Faults: []string{powerLoss},
			Nodes:  []string{"while :; do echo >>{dir}/log; sleep 0.01; done"}, FaultInterval: 400 * time.Millisecond,
		})
		until(t, r, func() bool { return r.FaultsLeft() == 0 })
		report := r.Stop(t.Context())
		const usual = 4 // two for the first requests, and one for each client
		if log, _ := os.ReadFile(starts); len(log) > usual != restarts || report.Err() != nil {
			t.Errorf("%q: the drivers have started %d times:\n%v", opens, len(log), report)
		}
	}
}

// The power nearly always fails between the rename and the sync of the directory.
func TestOnlyOmittedSyncIsReservation(t *testing.T) {
	level.Alone(t)
	needFUSE(t)
	for steps, want := range map[string]string{
		"sync new; mv new vote; sleep 0.05; sync .": `[]`,
		"sync new; mv new vote; sleep 0.05":         `[no directory sync followed the rename to "vote"]`,
		"mv new vote; sleep 0.05; sync .":           `[renamed but never synced: "vote"]`,
	} {
		s, logs := storeOfNode(t)
		r := startSlowly(t, Config{
			Workload: "registers", Driver: driverFor(t, s), LogPrefix: logs,
			Faults: []string{powerLoss}, FaultInterval: 2 * time.Second,
			Nodes: []string{"cd {dir}; while :; do echo 1 >new; " + steps + "; done"},
		})
		until(t, r, func() bool { return r.FaultsLeft() == 0 })
		report := r.Stop(t.Context())
		if got := fmt.Sprint(report.Reservations); got != want || report.Err() != nil {
			t.Errorf("%s: want the reservations %s:\n%v", steps, want, report)
		}
	}
}

// The store syncs its directory after a deletion, but not after a put.
func TestOmissionOfLastWriteIsFoundAmongConcurrentRequests(t *testing.T) {
	level.Alone(t)
	needFUSE(t)
	const driver = `cd {dir1}; while read -r request; do
	case $request in
	*'"put"'*) echo 1 >new$$; sync new$$; mv new$$ value;;
	*'"delete"'*) sync .;;
	esac
	echo "$request"
done | `
	r := startSlowly(t, Config{
		Workload: "registers", Driver: driver + driverFor(t, &valueStore{}), Clients: 8,
		Nodes: []string{"sleep 600"}, Faults: []string{powerLoss}, FaultInterval: 400 * time.Millisecond,
	})
	until(t, r, func() bool { return r.FaultsLeft() == 0 })
	wantLines(t, r.Stop(t.Context()), `linearizable, .*the rename to "value"`)
}
