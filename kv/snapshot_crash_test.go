package kv

import (
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/linearizability_test/level"
	"balsa/raft"
)

// This test simulates a power failure before every operation that changes the file
// system, while a snapshot is received, finished and installed and later entries are
// applied. The transfer includes a broken connection and an earlier snapshot that is
// replaced. After each crash, the state must be either the old one or the new one as a
// whole, and describe itself correctly. Applying the rest of the log must lead to the
// same state as a serial replay. The transfer may resume or start again, but the result
// must be the same.
//
// Pitfall 53.
// Rules: snap.order.
func TestCrashWhileReceivingSnapshot(t *testing.T) {
	level.CI(t)
	const before, snapshotAt, after = 60, 200, 260
	entries := randomLog(7, after)
	hashes := hashesOf(t, entries)
	first := mustSnapshot(t, leaderAt(t, entries[:120]))
	src := mustSnapshot(t, leaderAt(t, entries[:snapshotAt]))
	want := src.Snapshot()
	firstOffer, offer := offerOf(first, 1), offerOf(src, 2)

	disk := vfs.NewCrashableMem()
	recorder := &crashRecorder{disk: disk, rng: rand.New(rand.NewPCG(1, 2))}
	s := smallTables(mustOpen(t, testOptions(t, recorder.record())))
	mustApply(t, s, entries[:before/2])
	if err := s.Flush(); err != nil {
		t.Fatal(err)
	}
	recorder.observed(before / 2)
	recorder.forget() // another test covers the creation of a store
	mustApply(t, s, entries[before/2:before])
	if _, err := send(first, mustReceive(t, s, firstOffer), 4); err != nil {
		t.Fatal(err)
	}
	if _, err := send(src, mustReceive(t, s, offer), 3); err != nil {
		t.Fatal(err)
	}
	s.receiver.tableBytes = 4 << 10 // tables of several chunks
	mustTransfer(t, src, s, offer)
	recorder.observed(snapshotAt)
	for i := snapshotAt; i < after; i += 10 {
		mustApply(t, s, entries[i:i+10])
		if i%30 == 0 {
			if err := s.Flush(); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}

	starts := map[raft.Index]int{}
	resumed := map[uint64]bool{}
	for i, p := range recorder.points {
		s, err := OpenState("state", testOptions(t, p.fs))
		if err != nil {
			t.Fatalf("crash point %d, at %s: %v", i, p.op, err)
		}
		from := appliedID(t, s).Index
		starts[from]++
		if from < p.flushed || from > before && from < snapshotAt {
			t.Errorf("applied is %d, but FlushedIndex was %d", from, p.flushed)
		}
		if contentHash(t, s) != hashes[from] {
			t.Errorf("the contents differ from those of a replay up to %d", from)
		}
		if from == snapshotAt {
			wantInstalled(t, s, &want)
		} else {
			wantInstalled(t, s, nil)
		}
		if i%2 == 0 && from < snapshotAt { // the log has been compacted: send the snapshot again
			k := mustReceive(t, s, offer)
			resumed[k.Position().Offset] = true
			mustTransfer(t, src, s, offer)
			wantInstalled(t, s, &want)
			from = snapshotAt
		}
		mustApply(t, s, entries[from:])
		if contentHash(t, s) != hashes[after] {
			t.Errorf("the contents differ after applying from %d", from+1)
		}
		if err := s.Close(); err != nil {
			t.Error(err)
		}
		if t.Failed() {
			t.Fatalf("crash point %d, at %s", i, p.op)
		}
	}
	t.Logf("%d crash points, applied indexes %v, resumed at %v", len(recorder.points), starts, resumed)
	if starts[before/2] == 0 || starts[snapshotAt] == 0 || len(starts) < 4 || len(resumed) < 4 {
		t.Error("the crashes left too few different states: the test proves little")
	}
}
