package logstore

import (
	"errors"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/raft"
)

// withoutMiddle returns the files of a store whose MANIFEST has lost its end. So Pebble forgets
// the writes of lost, which are in a table file, but has those before and after them.
func withoutMiddle(t *testing.T, before, lost, after raft.Write) diskImage {
	t.Helper()
	fs := vfs.NewMem()
	s := openForTest(t, fs)
	flushed := func(w raft.Write) diskImage {
		mustSave(t, s, w)
		if err := s.db.Flush(); err != nil {
			t.Fatal(err)
		}
		return imageOf(t, fs)
	}
	early := flushed(before)
	flushed(lost)
	mustSave(t, s, after)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	desc, err := pebble.Peek(testDir, fs)
	if err != nil {
		t.Fatal(err)
	}
	m := imageOf(t, fs).with(desc.ManifestFilename, early[desc.ManifestFilename])
	return m.with(early.newestLog(), nil) // Pebble keeps it for a while, to reuse the file
}

// Rules: recover.notice.
func TestLostBatchesAreDetected(t *testing.T) {
	intact := append([]raft.Entry{configurationEntry(1, 1, 1, 2, 3)}, commands(1, 2, 5)...)
	replaced := write(commands(2, 3, 5)...)
	replaced.TruncateFrom = 3
	for name, test := range map[string]struct{ lost, after raft.Write }{
		"a configuration": {write(configurationEntry(1, 6, 1, 2, 3, 4, 5)), write(commands(1, 7, 8)...)},
		"a truncation":    {replaced, write(commands(2, 6, 8)...)}, // the log has no gap
	} {
		t.Run(name, func(t *testing.T) {
			s, fs, err := openImage(t, withoutMiddle(t, write(intact...), test.lost, test.after), false)
			if err != nil {
				t.Fatal(err)
			}
			want := expected(test.after.HardState, intact)
			want.Log.Marker = test.after.Marker
			mustEqual(t, s, want)

			// The leader sends the entries again, and the loss is forgotten.
			mustSave(t, s, test.lost, test.after)
			all := slices.Concat(intact[:test.lost.Entries[0].Index-1], test.lost.Entries, test.after.Entries)
			mustContain(t, reopen(t, s, fs), test.after.HardState, all)
		})
	}
}

func TestLostBatchesOfOnlyVoterNeedRecovery(t *testing.T) {
	m := withoutMiddle(t, write(configurationEntry(1, 1, 1), command(1, 2, "")), write(commands(1, 3, 4)...), write(commands(1, 5, 6)...))
	_, fs, err := openImage(t, m, false)
	if corrupt := mustBeCorrupt(t, err, 3); corrupt.remedy != remedyAlone {
		t.Fatal(err)
	}
	s, err := Open(testDir, Options{NodeID: 1, FS: fs, ForRecovery: true})
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Recover(clusterB, raft.Snapshot{}, false); err != nil {
		t.Fatal(err)
	}
	if got, err := read(reopen(t, s, fs)); err != nil || got.Log.Marker != (raft.EntryID{Term: 2, Index: 3}) || len(got.Entries) != 3 {
		t.Errorf("after the recovery: %s, %v", got, err)
	}
}

// If later batches have replaced the last entry before the loss, nothing tells which entries are valid.
func TestLostBatchesBeforeTruncationAreReported(t *testing.T) {
	lost, after := write(commands(2, 3, 5)...), write(commands(3, 5, 6)...)
	lost.TruncateFrom, after.TruncateFrom = 3, 5
	first := append([]raft.Entry{configurationEntry(1, 1, 1, 2, 3)}, commands(1, 2, 5)...)
	_, _, err := openImage(t, withoutMiddle(t, write(first...), lost, after), false)
	if mustBeCorrupt(t, err, 0); !errors.Is(err, errBatchesLost) {
		t.Error(err)
	}
}
