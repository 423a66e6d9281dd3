package logstore

import (
	"archive/zip"
	"bytes"
	"errors"
	"io/fs"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"balsa/raft"
	"balsa/raft/logstore/pebblefs"
)

// The archives in testdata/released are what a power failure has left of a store of each release.
// It had saved the entries of releasedContents one by one. The log of ce76c38 lacks the last of
// them: they are only in its tail marker.
var previousReleases = []string{"743903b", "ce76c38"}

func releasedContents() contents {
	return expected(raft.HardState{CurrentTerm: 2, VotedFor: 3}, append([]raft.Entry{configurationEntry(1, 1, 1, 2, 3)}, commands(2, 2, 45)...))
}

func releasedImage(t testing.TB, release string) diskImage {
	t.Helper()
	archive, err := zip.OpenReader("testdata/released/" + release + ".zip")
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	m := diskImage{}
	for _, f := range archive.File {
		if m[f.Name], err = fs.ReadFile(archive, f.Name); err != nil {
			t.Fatal(err)
		}
	}
	return m
}

// mustBeUpgraded opens a store, and checks that it has everything and only today's files.
func mustBeUpgraded(t testing.TB, disk *vfs.MemFS) {
	t.Helper()
	s := mustOpen(t, disk)
	mustEqual(t, s, releasedContents())
	format, err := mustReadRecord(s, formatKey, decodeFormat)
	if err := errors.Join(err, s.Close()); err != nil || format != formatVersion || s.Identity().ClusterID != [16]byte{0xa} {
		t.Fatalf("layout %d, %+v, %v", format, s.Identity(), err)
	}
	if m := imageOf(t, disk); m[oldMarkerName(testDir)] != nil || len(m[testMarker]) != markerSize {
		t.Fatalf("the old marker has %d bytes, the new one %d", len(m[oldMarkerName(testDir)]), len(m[testMarker]))
	}
}

// crashable returns a disk on which these files are durable.
func (m diskImage) crashable(t testing.TB) *vfs.MemFS {
	t.Helper()
	files, err := m.disk()
	if err != nil {
		t.Fatal(err)
	}
	disk := vfs.NewCrashableMem()
	_, err = vfs.Clone(files, disk, "data", "data", vfs.CloneSync)
	if err := errors.Join(err, pebblefs.SyncDirectory(disk, "/")); err != nil {
		t.Fatal(err)
	}
	return disk
}

// This test kills the process, and lets the power fail, before each write of the upgrade.
func TestCrashAtEveryWriteOfUpgrade(t *testing.T) {
	for _, release := range previousReleases {
		t.Run(release, func(t *testing.T) {
			disk, rng := releasedImage(t, release).crashable(t), rand.New(rand.NewPCG(1, 2))
			var mu sync.Mutex
			var crashes []*vfs.MemFS
			s := mustOpen(t, errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
				mu.Lock()
				defer mu.Unlock()
				if isCrashPoint(op) {
					for _, percent := range []int{0, 100} {
						crashes = append(crashes, disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: percent, RNG: rng}))
					}
				}
				return nil
			})))
			if restored := s.Stats().Entries > 0; restored != (release == "ce76c38") {
				t.Errorf("%d entries were taken from the marker", s.Stats().Entries)
			}
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			if len(crashes) < 40 {
				t.Fatalf("only %d crashes", len(crashes))
			}
			for _, crashed := range append(crashes, disk) {
				mustBeUpgraded(t, crashed)
			}
		})
	}
}

// An operator who only looks at a store converts it, and the node can still start with it.
func TestReleasedStoreOpensForRecovery(t *testing.T) {
	for _, release := range previousReleases {
		s, disk, err := openImage(t, releasedImage(t, release), true)
		if err != nil {
			t.Fatal(err)
		}
		mustEqual(t, s, releasedContents())
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		mustBeUpgraded(t, disk)
	}
}

// The readable slots of a damaged marker still tell the operator how much is lost.
func TestLookAtReleasedStoreUsesReadableSlots(t *testing.T) {
	m := releasedImage(t, "ce76c38")
	cut := m[testMarker][:version2Size-1]
	s, _, err := openImage(t, m.with(testMarker, cut), true)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	want := decodeMarkerVersion2("", cut).newest.state.last
	if got := s.marker.known.last; got != want || want.Index == 0 {
		t.Errorf("the marker ends with %v, want %v", got, want)
	}
}

// The conversion must not replace a damaged marker, or the log would count as complete at the next start.
func TestLookAtReleasedStoreKeepsDamagedMarker(t *testing.T) {
	for _, c := range []struct {
		release, name string
		size          int
	}{{"743903b", oldMarkerName(testDir), 20}, {"ce76c38", testMarker, 20}, {"ce76c38", testMarker, version2Size - 1}} {
		m := releasedImage(t, c.release)
		s, disk, err := openImage(t, m.with(c.name, m[c.name][:c.size]), true)
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		looked := imageOf(t, disk)
		if _, _, err := openImage(t, looked, false); !errors.As(err, new(*MarkerError)) {
			t.Errorf("%s with %d bytes of its marker: %v", c.release, c.size, err)
		}
		// The operator can still find an intact copy, or recover the cluster.
		if disk, err = looked.with(c.name, m[c.name]).disk(); err != nil {
			t.Fatal(err)
		}
		mustBeUpgraded(t, disk)
		if s, disk, err = openImage(t, looked, true); err != nil {
			t.Fatal(err)
		}
		if err := s.Recover(clusterB, raft.Snapshot{}, false); err != nil {
			t.Fatal(err)
		}
		if got := reopen(t, s, disk).Identity().ClusterID; got != clusterB {
			t.Errorf("%s: the recovered store belongs to cluster %x", c.release, got)
		}
	}
}

func TestRecoverUpgradesReleasedStore(t *testing.T) {
	for _, release := range previousReleases {
		s, disk, err := openImage(t, releasedImage(t, release), true)
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(s.Recover(clusterB, raft.Snapshot{}, false), s.Close()); err != nil {
			t.Fatal(err)
		}
		s = mustOpen(t, disk)
		hard, log, err := s.State()
		if err := errors.Join(err, s.Close()); err != nil || hard.CurrentTerm != 3 || log.Last != 46 || s.Identity().ClusterID != clusterB {
			t.Fatalf("%s: %+v, last entry %d, %+v, %v", release, hard, log.Last, s.Identity(), err)
		}
	}
}

// The old marker still reveals what the old log has lost. No entries are restored after a gap.
func TestUpgradeKeepsLossOfEntries(t *testing.T) {
	for _, release := range previousReleases {
		m := releasedImage(t, release)
		wal := m[m.newestLog()]
		s, disk, err := openImage(t, m.with(m.newestLog(), wal[:len(wal)/4]), false)
		if err != nil {
			t.Fatal(err)
		}
		want := releasedContents()
		got, err := read(reopen(t, s, disk))
		if err != nil || got.Log.Marker != want.Log.Marker || got.Log.Last > want.Log.Last/2 || got.HardState != want.HardState {
			t.Errorf("%s: %s, %v", release, got, err)
		}
	}
}

// The marker of ce76c38 may have the only copy of acknowledged entries.
func TestDamagedMarkerOfReleaseIsReported(t *testing.T) {
	m := releasedImage(t, "ce76c38")
	marker := m[testMarker]
	newest := int(decodeMarkerVersion2("", marker).newest.number%version2Slots) * 2 * version2SlotSize
	zeros := bytes.Clone(marker)
	clear(zeros[newest : newest+2*version2SlotSize])
	for name, data := range map[string][]byte{"cut": marker[:newest], "zeros": zeros} {
		_, disk, err := openImage(t, m.with(testMarker, data), false)
		if _, ok := errors.AsType[*MarkerError](err); !ok || !strings.Contains(err.Error(), "may have stored the last entries") {
			t.Fatalf("%s: %v", name, err)
		}
		// The operator finds an intact copy.
		if disk, err = imageOf(t, disk).with(testMarker, marker).disk(); err != nil {
			t.Fatal(err)
		}
		mustBeUpgraded(t, disk)
	}
	// Each slot is stored twice, and a checksum covers its entries.
	for _, at := range []int{40, slotHeader + version2Fields + 3*checksumSize} {
		flipped := bytes.Clone(marker)
		flipped[newest+version2SlotSize+at] ^= 1
		disk, err := m.with(testMarker, flipped).disk()
		if err != nil {
			t.Fatal(err)
		}
		mustBeUpgraded(t, disk)
	}
}

// A marker of another log may fit this one exactly, because young clusters have the same
// terms and indexes.
func TestEntriesOfAnotherLogAreNotRestored(t *testing.T) {
	m, other := releasedImage(t, "743903b"), releasedImage(t, "ce76c38")
	wal := m[m.newestLog()]
	m = m.with(m.newestLog(), wal[:len(wal)-200])
	for _, recovery := range []bool{false, true} {
		_, disk, err := openImage(t, m.with(testMarker, other[testMarker]), recovery)
		if _, ok := errors.AsType[*MarkerError](err); !ok {
			t.Fatalf("with the marker of another log: %v", err)
		}
		// The operator restores the matching pair, as the error recommends.
		if disk, err = imageOf(t, disk).with(testMarker, nil).disk(); err != nil {
			t.Fatal(err)
		}
		if got, err := read(openForTest(t, disk)); err != nil || got.Log.Last >= got.Log.Marker.Index {
			t.Errorf("%s, %v", got, err)
		}
	}
}

func TestReleasedMarkerWithoutLogIsRejected(t *testing.T) {
	for release, name := range map[string]string{"743903b": oldMarkerName(testDir), "ce76c38": testMarker} {
		_, _, err := openImage(t, diskImage{name: releasedImage(t, release)[name]}, false)
		if wrong, ok := errors.AsType[*MarkerError](err); !ok || wrong.File != name {
			t.Errorf("%s: %v", release, err)
		}
	}
}
