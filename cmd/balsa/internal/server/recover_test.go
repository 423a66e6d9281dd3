package server

import (
	"errors"
	"log/slog"
	"os"
	"testing"
	"time"

	"balsa/gossip/cluster"
	"balsa/raft"
	"balsa/raft/logstore"
)

func offline(t *testing.T, dir string) OfflineConfig {
	return OfflineConfig{ID: 1, DataDir: dir, Logger: slog.New(slog.DiscardHandler), Fatal: func(message string) { t.Error(message) }}
}

func openLogStore(t *testing.T, s *server) *logstore.Store {
	t.Helper()
	store, err := logstore.Open(s.logDir(), logstore.Options{NodeID: 1, Fatal: s.cfg.Log.Fatal})
	if err != nil {
		t.Fatal(err)
	}
	return store
}

// memberDir returns the data directory of node 1 in a cluster of three. Its log has three
// entries, and its state contains the effects of the first two.
func memberDir(t *testing.T) OfflineConfig {
	t.Helper()
	cfg := offline(t, t.TempDir())
	s := offlineServer(t, cfg)
	store := openLogStore(t, s)
	c := threeVoters()
	c.Members[0].Instance = store.Identity().InstanceID
	first, err := raft.BootstrapEntry(c)
	if err != nil {
		t.Fatal(err)
	}
	noop := func(i raft.Index) raft.Entry {
		return raft.NewEntry(raft.EntryID{Term: 1, Index: i}, raft.EntryNoop, nil)
	}
	entries := []raft.Entry{first, noop(2), noop(3)}
	cluster := [16]byte{1}
	if err := store.Bootstrap(cluster, raft.BootstrapHardState(), entries); err != nil {
		t.Fatal(err)
	}
	state, err := s.openState(store, cluster)
	if err == nil {
		_, err = state.Apply(entries[:2])
	}
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(state.Close(), store.Close()); err != nil {
		t.Fatal(err)
	}
	return cfg
}

// appliedTo returns the last entry that the state contains.
func appliedTo(t *testing.T, s *server, cluster [16]byte) raft.EntryID {
	t.Helper()
	store := openLogStore(t, s)
	defer store.Close()
	state, err := s.openState(store, cluster)
	if err != nil {
		t.Fatal(err)
	}
	defer state.Close()
	last, err := state.Applied()
	if err != nil {
		t.Fatal(err)
	}
	return last
}

// Recover is interrupted after each of its steps, and called again. Each time, revisions continue from the
// time at which the state became that of the new cluster.
func TestInterruptedRecoverIsCompleted(t *testing.T) {
	member := memberDir(t).DataDir
	for step := range 4 {
		var want raft.EntryID
		cfg := offline(t, t.TempDir())
		if err := os.CopyFS(cfg.DataDir, os.DirFS(member)); err != nil { // the new cluster gets the same ID each time
			t.Fatal(err)
		}
		s := offlineServer(t, cfg)
		before, err := Recover(cfg, false)
		if err != nil || before.Last.Index != 3 {
			t.Fatalf("%+v, %v", before, err)
		}
		earliest := raft.Index(time.Now().UnixMicro())
		store := openLogStore(t, s)
		switch step {
		case 1: // the remaining entries were applied
			state, err := s.openState(store, before.Cluster)
			if err == nil {
				_, err = cluster.ReplayLog(t.Context(), store, state)
				err = errors.Join(err, state.Close())
			}
			if err != nil {
				t.Fatal(err)
			}
		case 3: // like 2, but with a release whose IDs have no origin
			copy(before.NewCluster[len(before.NewCluster)-len("random"):], "random")
			fallthrough
		case 2: // the state belongs to the new cluster
			state, err := s.openState(store, before.Cluster)
			if err == nil {
				_, err = cluster.ReplayLog(t.Context(), store, state)
				err = errors.Join(err, state.BeginCluster(before.NewCluster, time.Now()))
			}
			if err == nil {
				want, err = state.Applied()
				err = errors.Join(err, state.Close())
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
		r, err := Recover(cfg, true)
		if err != nil || r.NewCluster != before.NewCluster {
			t.Fatalf("after step %d: %+v, %v; want cluster %s", step, r, err, before.NewCluster)
		}
		got := appliedTo(t, s, r.NewCluster)
		if step == 2 && got != want {
			t.Errorf("the state ends with entry %s, and did with %s before the interruption", got, want)
		}
		if latest := raft.Index(time.Now().UnixMicro()); got.Index < earliest || got.Index > latest {
			t.Errorf("after step %d: the state ends with entry %s, want from %d to %d", step, got, earliest, latest)
		}
		store = openLogStore(t, s)
		if _, log, err := store.State(); err != nil || log.Start != got || log.Last != got.Index+1 {
			t.Errorf("after step %d: %v, the log goes from %s to %d", step, err, log.Start, log.Last)
		}
		if err := store.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// The first call was interrupted after the state had become that of the new cluster.
func TestRepeatedRecoverHonorsMinRevision(t *testing.T) {
	cfg := memberDir(t)
	s := offlineServer(t, cfg)
	before, err := Recover(cfg, false)
	if err != nil {
		t.Fatal(err)
	}
	store := openLogStore(t, s)
	state, err := s.openState(store, before.Cluster)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(state.BeginCluster(before.NewCluster, time.Now()), state.Close(), store.Close()); err != nil {
		t.Fatal(err)
	}
	cfg.MinRevision = MaxMinRevision
	if _, err := Recover(cfg, true); err != nil {
		t.Fatal(err)
	}
	if last := appliedTo(t, s, before.NewCluster); last.Index != MaxMinRevision {
		t.Errorf("the state ends with entry %s", last)
	}
}

// The state can be rebuilt if the log is complete.
func TestRecoverWithoutState(t *testing.T) {
	cfg := memberDir(t)
	if err := os.RemoveAll(offlineServer(t, cfg).stateDir()); err != nil {
		t.Fatal(err)
	}
	r, err := Recover(cfg, true)
	if err != nil {
		t.Fatal(err)
	}
	if last := appliedTo(t, offlineServer(t, cfg), r.NewCluster); last.Index < 1_000_000 {
		t.Errorf("the state ends with entry %s", last)
	}
}

func offlineServer(t *testing.T, cfg OfflineConfig) *server {
	s := cfg.server()
	t.Cleanup(s.closeDisk)
	return s
}
