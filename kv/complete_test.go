package kv

import (
	"context"
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/raft"
)

// A new server applies the log from the beginning. Until it reaches the entry that has added
// it, keys that exist are missing from its state.
func TestLocalReadsFailUntilStateIsComplete(t *testing.T) {
	opts := testOptions(t, vfs.NewMem())
	opts.Instance = raft.InstanceID{9}
	l := logBuilder{term: 1}
	configure := func(instance raft.InstanceID) {
		self := raft.Member{ID: opts.Identity.Node, Instance: instance, Address: "127.0.0.1:1", Voter: true}
		l.add(raft.EntryConfiguration, raft.Configuration{Members: []raft.Member{self}}.Encode())
	}
	configure(raft.InstanceID{1}) // a server that this one has replaced
	l.command(put("b", "2"))
	configure(opts.Instance)
	l.command(put("a", "1"))

	s := mustOpen(t, opts)
	readAll := func() []error {
		n := &fakeNode{readIndex: func(ctx context.Context) (raft.Index, error) { return 0, ctx.Err() }}
		store, ended := NewStore(s, n, &fakeWire{}, StoreOptions{}), inTime(t)
		_, _, stale := store.Get([]byte("b"))
		_, _, recent := store.GetMinRevision(ended, []byte("b"), 0)
		_, list := store.List(ended, Query{Limit: 1})
		_, watch := store.Watch(ended, store.Applied(), everyKey)
		ended, cancel := context.WithCancel(ended)
		cancel()
		_, _, linearizable := store.LinearizableGet(ended, []byte("b"))
		_, backup := store.Backup(ended, "test")
		return []error{stale, recent, list, watch, linearizable, backup}
	}
	for i := range 3 {
		for path, err := range readAll() {
			if !errors.Is(err, ErrIncomplete) {
				t.Errorf("after entry %d, read %d: %v", i, path, err)
			}
		}
		mustApply(t, s, l.entries[i:i+1])
	}
	check := func() {
		t.Helper()
		for path, err := range readAll() {
			if path < 4 && err != nil || path >= 4 && !errors.Is(err, context.Canceled) {
				t.Errorf("read %d of a complete state: %v", path, err)
			}
		}
	}
	check()
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	s = mustOpen(t, opts) // a restarted server need not wait for a leader
	check()
}
