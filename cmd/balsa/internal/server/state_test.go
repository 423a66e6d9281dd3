package server

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"balsa/kv"
	"balsa/raft"
)

func TestDamagedStateIsRebuiltFromLog(t *testing.T) {
	cfg := memberDir(t)
	s := offlineServer(t, cfg)
	manifests, err := fs.Glob(os.DirFS(s.stateDir()), "MANIFEST-*")
	if err != nil || len(manifests) == 0 {
		t.Fatal(manifests, err)
	}
	for _, path := range manifests {
		if err := os.Truncate(filepath.Join(s.stateDir(), path), 10); err != nil {
			t.Fatal(err)
		}
	}
	_, err = Recover(cfg, true)
	if !errors.Is(err, kv.ErrCorrupt) || !strings.Contains(err.Error(), "mv "+s.stateDir()) {
		t.Fatalf("the state is damaged: %v", err)
	}
	if err := os.RemoveAll(s.stateDir()); err != nil {
		t.Fatal(err)
	}
	r, err := Recover(cfg, true)
	if err != nil || r.Last.Index != 3 {
		t.Errorf("without the damaged state: %+v, %v", r, err)
	}
}

func TestRemedyForDamagedStateDependsOnCluster(t *testing.T) {
	s := OfflineConfig{ID: 1, DataDir: "data"}.server()
	alone := raft.Configuration{Members: threeVoters().Members[:1]}
	for _, c := range []struct {
		log  raft.Status
		want string
	}{
		{raft.Status{FirstIndex: 1, Configuration: threeVoters()}, `mv data/state `},
		{raft.Status{FirstIndex: 2, Configuration: threeVoters()}, `balsa remove 1`},
		{raft.Status{FirstIndex: 2, Configuration: alone}, `balsa restore`},
	} {
		if err := s.explainDamage(kv.ErrCorrupt, &c.log); !errors.Is(err, kv.ErrCorrupt) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v; want %s", c.log, err, c.want)
		}
	}
}
