package logstore

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/raft"
)

// When Save has returned, a power failure that drops all unsynced data drops nothing of
// it. The test checks the disk, not the store's count of syncs, because that count
// would not reveal a missing sync.
//
// Pitfalls 2, 5 and 31.
// Rules: vote.persist, log.persist.
func TestSavedStateSurvivesPowerFailure(t *testing.T) {
	disk := vfs.NewCrashableMem()
	s := openForTest(t, disk)
	for i, w := range []raft.Write{
		{HardState: inTerm(1), Entries: []raft.Entry{configurationEntry(1, 1, 1, 2, 3)}},
		{HardState: raft.HardState{CurrentTerm: 2, VotedFor: 1}},
		{HardState: raft.HardState{CurrentTerm: 2, VotedFor: 1}, Entries: commands(2, 2, 4)},
		{HardState: raft.HardState{CurrentTerm: 3}, TruncateFrom: 3},
		{HardState: raft.HardState{CurrentTerm: 3, VotedFor: 2}},
		{HardState: raft.HardState{CurrentTerm: 3, VotedFor: 2}, Entries: commands(3, 3, 3)},
	} {
		mustSave(t, s, w)
		want, err := read(s)
		if err != nil {
			t.Fatal(err)
		}
		reopened := openForTest(t, disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 0}))
		if reopened.Stats().Entries > 0 {
			t.Errorf("after write %d, only the tail marker has the entries", i)
		}
		got, err := read(reopened)
		if err != nil || !got.equal(want) || got.HardState != w.HardState {
			t.Errorf("after write %d the disk holds %s, %v; want %s", i, got, err, want)
		}
	}
}
