package kv

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"balsa/kv/changes"
	"balsa/raft"
	"balsa/raft/node"
)

var everyKey = changes.Selection{Prefixes: []string{""}}

func mustWatch(t testing.TB, s *State, after uint64) *changes.Watcher {
	t.Helper()
	w, err := s.changes.Watch(after, everyKey)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.Close)
	return w
}

// wantChanges checks the changes after a revision, written as "revision key=value", or
// "revision key" for a deletion.
func wantChanges(t testing.TB, s *State, after uint64, want ...string) {
	t.Helper()
	found, revision, err := mustWatch(t, s, after).Read(1 << 20)
	var got []string
	for _, c := range found {
		line := fmt.Sprintf("%d %s", c.Revision, c.Key)
		if !c.Deleted {
			line += "=" + string(c.Value)
		}
		got = append(got, line)
	}
	if strings.Join(got, ", ") != strings.Join(want, ", ") || revision != uint64(appliedID(t, s).Index) || err != nil {
		t.Errorf("the changes after revision %d are %q up to %d, error %v; want %q", after, got, revision, err, want)
	}
}

func wantCompacted(t testing.TB, s *State, after, oldest uint64) {
	t.Helper()
	_, err := s.changes.Watch(after, everyKey)
	if e, ok := errors.AsType[*changes.CompactedError](err); !ok || e.Oldest != oldest {
		t.Errorf("watch after revision %d: error %v, want that the oldest one is %d", after, err, oldest)
	}
}

// No command of balsa computes its value, so the test makes up the changes.
func TestHistoryIsChargedForEntriesOrValues(t *testing.T) {
	const large = 100 << 10
	for name, c := range map[string]struct{ inEntry, inChange int }{
		"a put":                      {large, large},
		"a short append":             {1, large},
		"a transaction with an else": {large, 1},
	} {
		t.Run(name, func(t *testing.T) {
			opts := testOptions(t, vfs.NewMem())
			opts.HistoryBytes = 10*large + large/2
			s := mustOpen(t, opts)
			for i := range uint64(30) {
				id := raft.EntryID{Term: 1, Index: raft.Index(i + 1)}
				s.batch.changes = []changes.Change{{Revision: i + 1, Key: []byte("k"), Value: make([]byte, c.inChange)}}
				s.publish([]raft.Entry{raft.NewEntry(id, raft.EntryCommand, make([]byte, c.inEntry))})
			}
			wantCompacted(t, s, 0, 20)
		})
	}
}

func TestOnlyEffectiveWritesAreChanges(t *testing.T) {
	s := openMem(t)
	once := in(1, 1, put("b", "once"))
	mustApply(t, s, logOf(
		opening, once, once, // a repeated request
		cas("a", 0, "1"), cas("a", 0, "no"), cad("a", 99), // failed comparisons
		del("never"), del("a"), del("a"), cad("a", 0), // deletions of nothing
		cad("b", 2), put("c", ""),
	))
	wantChanges(t, s, 0, "2 b=once", "4 a=1", "8 a", "11 b", "12 c=")
}

// The disk hangs and then fails in the middle of a commit. After a restart, the entry is
// not applied, although the log has it. A client that had been told of its change would
// then read an older value.
// Rules: watch.order.
func TestChangesArePublishedAfterCommit(t *testing.T) {
	stalled, release, once := make(chan struct{}), make(chan struct{}), sync.Once{}
	disk := failingDisk{toggle: &errorfs.Toggle{Injector: errorfs.InjectorFunc(func(op errorfs.Op) (err error) {
		if op.Kind == errorfs.OpCreate && strings.HasSuffix(op.Path, ".sst") {
			once.Do(func() { <-release; err = syscall.EIO })
		}
		return err
	})}}
	disk.FS = errorfs.Wrap(vfs.NewMem(), disk.toggle)
	opts := testOptions(t, disk)
	expectFailure(&opts)
	opts.Logger = slog.New(onMessage{"state store is slower", sync.OnceFunc(func() { close(stalled) })})
	s := mustOpen(t, opts)
	disk.toggle.On()

	failed := make(chan struct{})
	go func() {
		defer close(failed)
		data := put("a", strings.Repeat("x", 10<<10)).encode()
		for index := raft.Index(1); ; index++ {
			if _, err := s.Apply([]raft.Entry{raft.NewEntry(raft.EntryID{Term: 1, Index: index}, raft.EntryCommand, data)}); err != nil {
				return
			}
		}
	}()
	check := func(when string) {
		t.Helper()
		if published, applied := s.changes.Applied(), uint64(appliedID(t, s).Index); published != applied {
			t.Errorf("%s: the history ends at entry %d, want %d, the last one applied", when, published, applied)
		}
	}
	<-stalled
	check("while a commit hangs")
	close(release)
	<-failed
	check("after a failed commit")
}

// A client reads a key, and watches from the applied index of that read. If the applied
// index advanced before the history, it would miss a change.
// Rules: watch.order.
func TestHistoryIsNeverBehindAppliedIndex(t *testing.T) {
	s := openMem(t)
	const last = 20_000
	var watching sync.WaitGroup
	watching.Go(func() {
		for applied := raft.Index(0); applied < last; {
			if err := s.awaitApplied(t.Context(), applied+1); err != nil {
				t.Error(err)
				return
			}
			applied = appliedID(t, s).Index
			if inHistory := s.changes.Applied(); inHistory < uint64(applied) {
				t.Errorf("entry %d is applied, but the history ends at %d", applied, inHistory)
				return
			}
		}
	})
	data := put("a", "1").encode()
	for index := raft.Index(1); index <= last; index++ {
		mustApply(t, s, []raft.Entry{raft.NewEntry(raft.EntryID{Term: 1, Index: index}, raft.EntryCommand, data)})
	}
	watching.Wait()
}

// After a crash, the history begins at the state on disk, and the entries that are
// applied again are changes again.
func TestHistoryAfterCrashBeginsAtFlushedEntry(t *testing.T) {
	disk := vfs.NewCrashableMem()
	s := mustOpen(t, testOptions(t, disk))
	l := logOf(put("a", "1"), put("b", "1"), del("a"), put("b", "2"))
	mustApply(t, s, l[:2])
	if err := s.Flush(); err != nil {
		t.Fatal(err)
	}
	mustApply(t, s, l[2:])
	s, _ = reopen(t, disk)
	wantCompacted(t, s, 1, 2)
	w := mustWatch(t, s, 2)
	mustApply(t, s, l[2:])
	wantChanges(t, s, 2, "3 a", "4 b=2")
	wantCompacted(t, s, 1, 2)
	<-w.Ready()
	if found, _, err := w.Read(1 << 20); len(found) != 2 || err != nil {
		t.Errorf("a watcher from before the replay got %d changes, error %v; want 2", len(found), err)
	}
}

// A watcher must not continue over an installed snapshot, which hides the changes that it
// contains.
func TestInstalledSnapshotEndsWatches(t *testing.T) {
	entries := logOf(put("a", "1"), put("a", "2"), put("a", "3"), put("a", "4"))
	s := openMem(t)
	l := logBuilder{term: 1}
	l.configuration(1)
	entries = append(l.entries, renumbered(entries, 1)...)
	mustApply(t, s, entries[:2])
	w := mustWatch(t, s, 2)
	src := mustSnapshot(t, leaderAt(t, entries[:4]))
	mustTransfer(t, src, s, offerOf(src, 1))
	<-w.Ready()
	if _, _, err := w.Read(1 << 20); !errors.As(err, new(*changes.CompactedError)) {
		t.Errorf("error is %v, want a CompactedError", err)
	}
	wantCompacted(t, s, 3, 4)
	mustApply(t, s, entries[4:])
	wantChanges(t, s, 4, "5 a=4")
}

// renumbered returns the entries with indexes that are higher by n.
func renumbered(entries []raft.Entry, n raft.Index) []raft.Entry {
	var moved []raft.Entry
	for _, e := range entries {
		moved = append(moved, raft.NewEntry(raft.EntryID{Term: e.Term, Index: e.Index + n}, e.Kind, e.Data))
	}
	return moved
}

func TestWatchWaitsForRevision(t *testing.T) {
	s := openMem(t)
	unreachable := func(context.Context) (raft.Index, error) { return 0, node.ErrNoQuorum }
	store := NewStore(s, &fakeNode{readIndex: unreachable}, &fakeWire{}, StoreOptions{})
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := store.Watch(ended, 1, everyKey)
	wantError(t, err, ErrRevisionNotReached)

	var watching sync.WaitGroup
	watching.Go(func() {
		w, err := store.Watch(t.Context(), 1, everyKey)
		if err != nil {
			t.Error(err)
			return
		}
		defer w.Close()
		<-w.Ready()
		if found, _, err := w.Read(1 << 20); len(found) != 1 || found[0].Revision != 2 {
			t.Errorf("got %v, error %v; want the change at revision 2", found, err)
		}
	})
	l := logOf(put("a", "1"), put("a", "2"))
	mustApply(t, s, l[:1])
	mustApply(t, s, l[1:])
	watching.Wait()
}

// The state at a revision plus the changes since then is the current state, whatever the
// entries, batches, restarts and snapshots. A replica that followed the changes from
// another revision has the same state.
func TestStatePlusChangesIsLaterState(t *testing.T) {
	for seed := range uint64(5) {
		entries := randomLog(seed, 2000)
		rng := rand.New(rand.NewPCG(seed, 1))
		opts := testOptions(t, vfs.NewMem())
		opts.HistoryBytes = 10_000
		s := mustOpen(t, opts)
		mirrors := make([]mirror, 3)
		followed := 0
		for rest := entries; len(rest) > 0; {
			n := min(1+rng.IntN(30), len(rest))
			mustApply(t, s, rest[:n])
			rest = rest[n:]
			if rng.IntN(50) == 0 {
				if err := s.Close(); err != nil {
					t.Fatal(err)
				}
				s = mustOpen(t, opts)
			}
			for i := range mirrors {
				if rng.IntN(1+2*i) == 0 && mirrors[i].update(t, s) {
					followed++
				}
			}
		}
		if followed < 50 {
			t.Errorf("seed %d: only %d updates used changes: the test proves little", seed, followed)
		}
	}
}

// mirror is a copy of the keys and values of a state.
type mirror struct {
	revision uint64
	items    map[string]string
}

// update brings the mirror up to date, with changes if that is possible.
func (m *mirror) update(t *testing.T, s *State) (withChanges bool) {
	t.Helper()
	want := itemsOf(t, s)
	w, err := s.changes.Watch(m.revision, everyKey)
	if errors.As(err, new(*changes.CompactedError)) || m.items == nil {
		m.items, m.revision = want, uint64(appliedID(t, s).Index)
		return false
	}
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	found, revision, err := w.Read(1 << 20)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range found {
		if c.Deleted {
			delete(m.items, string(c.Key))
		} else {
			m.items[string(c.Key)] = fmt.Sprintf("%d %s", c.Revision, c.Value)
		}
	}
	if !maps.Equal(m.items, want) {
		t.Fatalf("with the changes from revision %d to %d, the state is\n%v\nwant\n%v", m.revision, revision, m.items, want)
	}
	m.revision = revision
	return true
}

// itemsOf returns all keys with their revisions and values.
func itemsOf(t *testing.T, s *State) map[string]string {
	t.Helper()
	iter, err := s.db.NewIter(&pebble.IterOptions{LowerBound: []byte{prefixKey}, UpperBound: []byte{prefixKey + 1}})
	if err != nil {
		t.Fatal(err)
	}
	defer iter.Close()
	items := map[string]string{}
	for ok := iter.First(); ok; ok = iter.Next() {
		written, value, err := decodeValue(iter.Key(), iter.Value())
		if err != nil {
			t.Fatal(err)
		}
		items[string(iter.Key()[1:])] = fmt.Sprintf("%d %s", written.revision, value)
	}
	return items
}
