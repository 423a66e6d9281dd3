package logstore

import (
	"errors"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/raft"
)

// memberStore returns the store of a member of cluster A in term 6. Its log begins
// after entry 4 and ends with entry 9. The configuration has this server, 2, 3 and a
// learner; server 5 was removed.
func memberStore(t testing.TB, fs vfs.FS) (*Store, *model) {
	t.Helper()
	s := openForTest(t, fs)
	if err := s.Join(clusterA); err != nil {
		t.Fatal(err)
	}
	c := configuration(1, 2, 3)
	c.Members[0].Instance = s.Identity().InstanceID
	c.Members = append(c.Members, raft.Member{ID: 4, Instance: raft.InstanceID{4}, Address: "10.0.0.4:21001"})
	c.Removed = []raft.RemovedMember{{ID: 5, Instance: raft.InstanceID{5}}}
	m := new(model)
	for _, w := range []raft.Write{
		{HardState: inTerm(5), Reset: snapshotOf(5, 4)},
		{HardState: raft.HardState{CurrentTerm: 6, VotedFor: 2}, Entries: append(
			commands(5, 5, 7), raft.NewEntry(raft.EntryID{Term: 6, Index: 8}, raft.EntryConfiguration, c.Encode()), command(6, 9, "x"))},
	} {
		mustSave(t, s, w)
		m.save(w)
	}
	return s, m
}

// recovered returns the expected state of a member's log after Recover.
func recovered(m model, id Identity) model {
	configurations := m.configurations()
	c := soleVoterConfiguration(configurations[len(configurations)-1].Configuration, id)
	e := raft.EntryID{Term: m.hs.CurrentTerm + 1, Index: m.last() + 1}
	m.save(raft.Write{
		HardState: inTerm(e.Term),
		Entries:   []raft.Entry{raft.NewEntry(e, raft.EntryConfiguration, c.Encode())},
	})
	return m
}

func TestRecoverMakesSingleServerCluster(t *testing.T) {
	fs := vfs.NewMem()
	s, m := memberStore(t, fs)
	id := s.Identity()
	want := recovered(*m, id)
	syncs := s.Stats().Syncs
	if err := s.Recover(clusterB, raft.Snapshot{}, false); err != nil {
		t.Fatal(err)
	}
	if n := s.Stats().Syncs - syncs; n != 1 {
		t.Errorf("the recovery took %d syncs, want one atomic operation", n)
	}
	id.ClusterID = clusterB
	for range 2 {
		if got := s.Identity(); got != id {
			t.Fatalf("identity after the recovery: %+v, want %+v", got, id)
		}
		mustEqual(t, s, want.contents())
		s = reopen(t, s, fs)
	}

	hs, log, err := s.State()
	if err != nil {
		t.Fatal(err)
	}
	if hs != inTerm(7) || log.Last != 10 || log.Start.Index != 4 {
		t.Errorf("after the recovery: %+v, log %s to %d", hs, log.Start, log.Last)
	}
	last := log.Configurations[len(log.Configurations)-1]
	if last.Index != 10 || !reflect.DeepEqual(last.Configuration.Members, []raft.Member{
		{ID: 1, Instance: id.InstanceID, Address: "10.0.0.1:21001", Voter: true},
	}) {
		t.Errorf("configuration of entry %d: %+v", last.Index, last.Configuration)
	}
	for _, lost := range []raft.RemovedMember{{ID: 5, Instance: raft.InstanceID{5}}, {ID: 2}, {ID: 3}, {ID: 4, Instance: raft.InstanceID{4}}} {
		if !last.Configuration.WasRemoved(lost.ID, lost.Instance) {
			t.Errorf("%s can rejoin with its old data", lost.ID)
		}
	}
	if last.Configuration.WasRemoved(1, id.InstanceID) {
		t.Error("the survivor is removed")
	}
	// A server can start with the log.
	if _, err := raft.New(raft.Config{ID: 1, Random: rand.IntN}, raft.InitialState{HardState: hs, Log: log, State: raft.Snapshot{Last: log.Start}}); err != nil {
		t.Error(err)
	}
}

func TestRecoverLearner(t *testing.T) {
	id := Identity{NodeID: 1, InstanceID: raft.InstanceID{1}}
	for name, old := range map[string]raft.Configuration{
		"learner":                {Members: []raft.Member{{ID: 1, Instance: id.InstanceID, Address: "a"}, {ID: 2, Voter: true}}},
		"removed":                {Members: []raft.Member{{ID: 2, Voter: true}}, Removed: []raft.RemovedMember{{ID: 1, Instance: id.InstanceID}}},
		"leaving":                {Members: []raft.Member{{ID: 1, Instance: id.InstanceID, OldVoter: true, Removing: true}, {ID: 2, Voter: true}}},
		"another data directory": {Members: []raft.Member{{ID: 1, Instance: raft.InstanceID{9}, Voter: true}, {ID: 2, Voter: true}}},
		"empty configuration":    {},
	} {
		t.Run(name, func(t *testing.T) {
			c := soleVoterConfiguration(old, id)
			if len(c.Members) != 1 || c.Members[0].ID != 1 || c.Members[0].Instance != id.InstanceID || !c.Members[0].Voter {
				t.Errorf("members %+v", c.Members)
			}
			if c.Joint() || c.WasRemoved(1, id.InstanceID) {
				t.Errorf("configuration %+v", c)
			}
			for _, m := range old.Members {
				if m.Instance != id.InstanceID && !c.WasRemoved(m.ID, m.Instance) {
					t.Errorf("%s is not in the list of removed servers", m.ID)
				}
			}
			if _, err := raft.DecodeConfiguration(c.Encode()); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestRecoverBoundsRemovedServers(t *testing.T) {
	var old raft.Configuration
	for i := range raft.NodeID(raft.MaxRemoved) {
		old.Removed = append(old.Removed, raft.RemovedMember{ID: i + 10})
	}
	old.Members = []raft.Member{{ID: 2, Voter: true}, {ID: 3, Voter: true}}
	c := soleVoterConfiguration(old, Identity{NodeID: 1})
	if len(c.Removed) != raft.MaxRemoved || c.Removed[0].ID != 12 || !c.WasRemoved(3, raft.InstanceID{}) {
		t.Fatalf("%d removed servers, %s to %s", len(c.Removed), c.Removed[0].ID, c.Removed[len(c.Removed)-1].ID)
	}
	if len(old.Removed) != raft.MaxRemoved || old.Removed[0].ID != 10 {
		t.Fatal("the old configuration was changed")
	}
}

// This test recovers from a log that ends before an installed snapshot, after a crash
// during the installation.
func TestRecoverCompletesInstallation(t *testing.T) {
	for name, test := range map[string]struct {
		installed *raft.Snapshot
		reset     bool
	}{
		"beyond the log":     {snapshotOf(6, 100), true},
		"in conflict":        {snapshotOf(6, 7), true},
		"in the log already": {snapshotOf(6, 9), false},
		"where it begins":    {snapshotOf(5, 4), false},
		"before it":          {snapshotOf(5, 3), false},
	} {
		t.Run(name, func(t *testing.T) {
			fs := vfs.NewMem()
			s, want := memberStore(t, fs)
			if test.reset {
				want.save(raft.Write{HardState: want.hs, Reset: test.installed})
			}
			*want = recovered(*want, s.Identity())
			if err := s.Recover(clusterB, *test.installed, true); err != nil {
				t.Fatal(err)
			}
			mustEqual(t, s, want.contents())
			mustEqual(t, reopen(t, s, fs), want.contents())
		})
	}
}

// A state from a backup has no log. The address in its configuration is that of another
// data directory, perhaps on another machine.
func TestRecoverBeginsLogAfterRestoredState(t *testing.T) {
	fs := vfs.NewMem()
	s := openForTest(t, fs)
	state := *snapshotOf(6, 100)
	if err := s.Recover(clusterB, state, true); err != nil {
		t.Fatal(err)
	}
	s = reopen(t, s, fs)
	hs, log, err := s.State()
	if err != nil {
		t.Fatal(err)
	}
	if s.Identity().ClusterID != clusterB || hs != inTerm(7) || log.Start != state.Last || log.Last != 101 {
		t.Errorf("cluster %x, %+v, log %s to %d", s.Identity().ClusterID, hs, log.Start, log.Last)
	}
	want := []raft.Member{{ID: 1, Instance: s.Identity().InstanceID, Voter: true}}
	if last := log.Configurations[len(log.Configurations)-1]; last.Index != 101 || !reflect.DeepEqual(last.Configuration.Members, want) {
		t.Errorf("configuration of entry %d: %+v", last.Index, last.Configuration)
	}
	if _, err := raft.New(raft.Config{ID: 1, Random: rand.IntN}, raft.InitialState{HardState: hs, Log: log, State: state, Installed: true}); err != nil {
		t.Error(err)
	}
}

func TestRecoverIsRejected(t *testing.T) {
	for name, test := range map[string]struct {
		prepare func(s *Store) error
		cluster [16]byte
		state   raft.Snapshot
		want    error
	}{
		"for a store that is empty": {func(*Store) error { return nil }, clusterB, raft.Snapshot{}, ErrNothingToRecover},
		"for a store without a log": {func(s *Store) error { return s.Join(clusterA) }, clusterB, raft.Snapshot{}, ErrNothingToRecover},
		"under the same id":         {bootstrapA, clusterA, raft.Snapshot{}, errSameClusterID},
		"under no id":               {bootstrapA, [16]byte{}, raft.Snapshot{}, errNoClusterID},
		"with the state of another": {bootstrapA, clusterB, *snapshotOf(2, 50), raft.ErrStateBeyondLog},
	} {
		t.Run(name, func(t *testing.T) {
			s := openForTest(t, vfs.NewMem())
			if err := test.prepare(s); err != nil {
				t.Fatal(err)
			}
			before, err := read(s)
			if err != nil {
				t.Fatal(err)
			}
			id, syncs := s.Identity(), s.Stats().Syncs
			if err := s.Recover(test.cluster, test.state, true); !errors.Is(err, test.want) {
				t.Fatalf("Recover: %v, want %v", err, test.want)
			}
			mustEqual(t, s, before)
			if s.Identity() != id || s.Stats().Syncs != syncs {
				t.Fatal("the rejected recovery has changed the store")
			}
		})
	}
}

func bootstrapA(s *Store) error {
	e, err := raft.BootstrapEntry(configuration(1, 2, 3))
	if err != nil {
		return err
	}
	return s.Bootstrap(clusterA, raft.BootstrapHardState(), []raft.Entry{e})
}

func TestRecoveredServerCannotRejoinOldCluster(t *testing.T) {
	s, _ := memberStore(t, vfs.NewMem())
	if err := s.Recover(clusterB, raft.Snapshot{}, false); err != nil {
		t.Fatal(err)
	}
	if wrong, ok := errors.AsType[*wrongClusterError](s.Join(clusterA)); !ok || wrong.stored != clusterB {
		t.Fatalf("joining the old cluster: %v", wrong)
	}
}
