package logstore

import (
	"errors"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/raft"
)

var (
	clusterA = [16]byte{0xaa, 1, 2, 3}
	clusterB = [16]byte{0xbb, 1, 2, 3}
)

func bootstrapped(t testing.TB) raft.Entry {
	t.Helper()
	e, err := raft.BootstrapEntry(configuration(1, 2, 3))
	if err != nil {
		t.Fatal(err)
	}
	return e
}

func TestInstanceIDIsPersistent(t *testing.T) {
	fs := vfs.NewMem()
	s := openForTest(t, fs)
	first := s.Identity()
	if first.NodeID != 1 || first.InstanceID == (raft.InstanceID{}) || first.ClusterID != [16]byte{} {
		t.Fatalf("identity of a new store: %+v", first)
	}
	if again := reopen(t, s, fs).Identity(); again != first {
		t.Fatalf("identity after reopening: %+v, was %+v", again, first)
	}
	if other := openForTest(t, vfs.NewMem()).Identity(); other.InstanceID == first.InstanceID {
		t.Fatal("two directories have the same instance id")
	}
}

func TestBootstrapIsDurableAndHappensOnce(t *testing.T) {
	fs := vfs.NewMem()
	s := openForTest(t, fs)
	if !s.Empty() {
		t.Fatal("a new store is not empty")
	}
	entries := []raft.Entry{bootstrapped(t)}
	syncs := s.Stats().Syncs
	if err := s.Bootstrap(clusterA, raft.BootstrapHardState(), entries); err != nil {
		t.Fatal(err)
	}
	if n := s.Stats().Syncs - syncs; n != 1 {
		t.Fatalf("Bootstrap took %d syncs, want one atomic operation", n)
	}
	for range 2 {
		if s.Empty() || s.Identity().ClusterID != clusterA {
			t.Fatalf("after Bootstrap: empty %v, %+v", s.Empty(), s.Identity())
		}
		mustContain(t, s, raft.BootstrapHardState(), entries)
		if err := s.Bootstrap(clusterB, raft.BootstrapHardState(), entries); !errors.Is(err, errNotEmpty) {
			t.Fatalf("a second Bootstrap: %v", err)
		}
		s = reopen(t, s, fs)
	}
}

// Pitfall 52.
func TestBootstrapRequiresEmptyStore(t *testing.T) {
	for name, prepare := range map[string]func(s *Store) error{
		"a cluster id": func(s *Store) error { return s.Join(clusterA) },
		"a term":       func(s *Store) error { return s.Save([]raft.Write{{HardState: inTerm(1)}}) },
		"entries":      func(s *Store) error { return s.Save([]raft.Write{{Entries: commands(1, 1, 1)}}) },
	} {
		t.Run(name, func(t *testing.T) {
			fs := vfs.NewMem()
			s := openForTest(t, fs)
			if err := prepare(s); err != nil {
				t.Fatal(err)
			}
			s = reopen(t, s, fs)
			if s.Empty() {
				t.Error("the store reports that it is empty")
			}
			before, err := read(s)
			if err != nil {
				t.Fatal(err)
			}
			if err := s.Bootstrap(clusterB, raft.BootstrapHardState(), []raft.Entry{bootstrapped(t)}); !errors.Is(err, errNotEmpty) {
				t.Fatalf("Bootstrap: %v", err)
			}
			after, err := read(reopen(t, s, fs))
			if err != nil || !after.equal(before) {
				t.Fatalf("the rejected Bootstrap left %s, %v", after, err)
			}
		})
	}
	s := compactedStore(t, vfs.NewMem(), raft.EntryID{Term: 1, Index: 4})
	if s.Empty() {
		t.Error("a store with a compacted log reports that it is empty")
	}
}

func TestJoinRejectsOtherCluster(t *testing.T) {
	fs := vfs.NewMem()
	s := openForTest(t, fs)
	if err := s.Join(clusterA); err != nil {
		t.Fatal(err)
	}
	s = reopen(t, s, fs)
	if s.Identity().ClusterID != clusterA || s.Empty() {
		t.Fatalf("after joining and reopening: %+v, empty %v", s.Identity(), s.Empty())
	}
	syncs := s.Stats().Syncs
	if err := s.Join(clusterA); err != nil || s.Stats().Syncs != syncs {
		t.Fatalf("joining the same cluster again: %v, %d syncs", err, s.Stats().Syncs-syncs)
	}
	wrong, ok := errors.AsType[*wrongClusterError](s.Join(clusterB))
	if !ok || wrong.stored != clusterA || wrong.given != clusterB ||
		!strings.Contains(wrong.Error(), "belongs to cluster aa010203-0000-0000-0000-000000000000") {
		t.Fatalf("joining another cluster: %v", wrong)
	}
	if s.Identity().ClusterID != clusterA {
		t.Fatal("the rejected join changed the cluster")
	}
}

func TestZeroClusterIDIsRejected(t *testing.T) {
	s := openForTest(t, vfs.NewMem())
	if err := s.Join([16]byte{}); err == nil {
		t.Error("joined cluster zero")
	}
	if err := s.Bootstrap([16]byte{}, raft.BootstrapHardState(), []raft.Entry{bootstrapped(t)}); err == nil {
		t.Error("bootstrapped cluster zero")
	}
	if !s.Empty() {
		t.Error("the rejected calls changed the store")
	}
}
