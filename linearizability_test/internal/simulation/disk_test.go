package simulation

import (
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"balsa/raft"
	"balsa/raft/logstore"
)

// An error that ends Pebble would end all simulated servers, and the test with them. Pebble begins
// new write-ahead logs here.
func TestPebbleSurvivesEveryInjectedFailureOfTheLog(t *testing.T) {
	failures := 0
	for saveUntilFailure(t, failures) != nil {
		failures++
	}
	if failures < 2 {
		t.Errorf("only %d operations failed", failures)
	}
}

// saveUntilFailure saves entries until a disk operation fails, after the given number of others
// that may fail. It returns the error, or nil if there are not so many.
func saveUntilFailure(t *testing.T, after int) error {
	d := newDisk(vfs.NewCrashableMem(), nil, false)
	log, err := logstore.Open("data/log", logstore.Options{NodeID: 1, FS: d.fs, Fatal: func(string) {}})
	if err != nil {
		t.Fatal(err)
	}
	d.set(&faultTrigger{part: "data/log", after: after, matches: mayFail, fire: func(errorfs.Op) error { return syscall.EIO }})
	for i := range raft.Index(6) {
		last := raft.EntryID{Term: 1, Index: i + 1}
		entry := raft.NewEntry(last, raft.EntryCommand, make([]byte, 200_000))
		if err := log.Save([]raft.Write{{HardState: raft.HardState{CurrentTerm: 1}, Marker: last, Entries: []raft.Entry{entry}}}); err != nil {
			return err
		}
	}
	return log.Close()
}
