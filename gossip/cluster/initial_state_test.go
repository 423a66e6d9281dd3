package cluster

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"balsa/raft/logstore"
)

// crashImages returns copies of a data directory from before each sync of the log, until Replicate has returned.
func crashImages(t *testing.T, initial string) (dirs []string) {
	cfg := testConfig(t, 1)
	var mu sync.Mutex
	done := false
	take := func() {
		mu.Lock()
		defer mu.Unlock()
		if dir := filepath.Join(t.TempDir(), "data"); !done && os.CopyFS(dir, os.DirFS(cfg.DataDir)) == nil {
			dirs = append(dirs, dir)
		}
	}
	cfg.Log.FS = errorfs.Wrap(withoutSyncs(vfs.Default), errorfs.InjectorFunc(func(op errorfs.Op) error {
		// A new marker takes hundreds of writes, and counts only after its sync.
		isWrite := op.Kind == errorfs.OpFileWrite && !strings.HasSuffix(op.Path, ".marker.new")
		if isWrite || op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData {
			take()
		}
		return nil
	}))
	start(t, cfg, &text{b: []byte(initial)})
	take()
	mu.Lock()
	defer mu.Unlock()
	done = true
	return dirs
}

func TestFounderHasItsInitialStateOrHasFoundedNothing(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var founded, savedOnly int
		for _, dir := range crashImages(t, "imported") {
			cfg, want := testConfig(t, 1), "imported"
			cfg.DataDir = dir
			log, err := logstore.Open(filepath.Join(dir, "log"), logstore.Options{NodeID: 1, FS: withoutSyncs(vfs.Default)})
			check(t, err)
			_, noSnapshot := os.Stat(filepath.Join(dir, "snapshot"))
			switch {
			case !log.Empty():
				founded++
			case noSnapshot == nil:
				savedOnly++
				fallthrough
			default:
				want = "another"
			}
			check(t, log.Close())
			r := start(t, cfg, &text{b: []byte("another")})
			r.expect(want)
			check(t, r.Close())
		}
		if founded == 0 || savedOnly == 0 {
			t.Errorf("%d crashes came after the bootstrap, and %d directly before it", founded, savedOnly)
		}
	})
}

func TestInitialStateWhoseLogWasDeletedIsRefused(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		images, cfg := crashImages(t, "imported"), testConfig(t, 1)
		cfg.DataDir = images[len(images)-1]
		check(t, errors.Join(os.RemoveAll(filepath.Join(cfg.DataDir, "log")), os.Remove(filepath.Join(cfg.DataDir, "log.marker"))))
		for range 2 { // the first attempt creates an empty log
			_, err := Replicate(t.Context(), inMemory(cfg), new(text))
			wantError(t, err, "the log was deleted")
		}
	})
}

func TestNoClusterIsFoundedWithoutItsInitialState(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t, 1)
		_, err := Replicate(t.Context(), inMemory(cfg), new(unsaved))
		wantError(t, err, "no cluster was created", "no snapshot")
		start(t, cfg, &text{b: []byte("imported")}).expect("imported")
	})
}
