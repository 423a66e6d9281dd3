package kv

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/raft"
)

// Without FreeSpace, a part of the deleted values stays on the disk until there are many more
// writes.
func TestFreeSpaceRemovesDeletedValues(t *testing.T) {
	s := openMem(t)
	used := func() uint64 {
		size, err := s.db.EstimateDiskUsage([]byte{0}, []byte{0xff})
		if err != nil {
			t.Fatal(err)
		}
		return size
	}
	r := rand.New(rand.NewPCG(1, 2))
	var next raft.Index
	apply := func(c command) {
		next++
		if _, err := s.Apply([]raft.Entry{raft.NewEntry(raft.EntryID{Term: 1, Index: next}, raft.EntryCommand, c.encode())}); err != nil {
			t.Fatal(err)
		}
	}
	const keys, size = 200, 20 << 10
	empty := used()
	for i := range keys {
		value := make([]byte, size)
		for j := range value {
			value[j] = byte(r.Uint32()) // so that it cannot be compressed
		}
		apply(put(fmt.Sprint(i), string(value)))
	}
	if err := s.Flush(); err != nil {
		t.Fatal(err)
	}
	full := used()
	for i := range keys {
		apply(del(fmt.Sprint(i)))
	}
	if err := s.FreeSpace(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := used(); full < empty+keys*size || got > empty+size {
		t.Errorf("the store has %d bytes, %d with all values, and %d after they were deleted", empty, full, got)
	}
}

func TestSizeMatchesFilesAcrossRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const keys, size = 20, 100 << 10
		fs, r := vfs.NewMem(), rand.NewChaCha8([32]byte{})
		s := mustOpen(t, testOptions(t, fs))
		compare := func(when string) {
			synctest.Wait()
			var want uint64
			names, _ := fs.List(s.dir)
			for _, name := range names {
				info, _ := fs.Stat(fs.PathJoin(s.dir, name))
				want += uint64(info.Size())
			}
			if got := s.Size(); max(got, want)-min(got, want) > size {
				t.Errorf("%s, the size is %d, but the files have %d bytes", when, got, want)
			}
		}
		for _, size := range []int{size, 1, size} {
			putRandom(t, s, r, keys, size)
			if err := s.FreeSpace(t.Context()); err != nil {
				t.Fatal(err)
			}
			compare(fmt.Sprintf("with values of %d bytes", size))
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			s = mustOpen(t, testOptions(t, fs))
			compare("after a restart")
		}
	})
}

// Deletions and sessions are always possible.
func TestFullClusterRejectsOnlyCommandsThatAddData(t *testing.T) {
	state := openMem(t)
	n := &fakeNode{leader: 1, room: raft.ErrNoRoom}
	n.answers = []answer{leads(t, state)}
	s := NewStore(state, n, &fakeWire{}, StoreOptions{})
	_, putErr := s.Write(inTime(t), Write{Key: []byte("k"), Value: []byte("v")})
	_, setErr := s.Write(inTime(t), Write{Key: []byte("k"), Value: []byte("v"), Expected: new(uint64(0))})
	wantError(t, putErr, raft.ErrNoRoom)
	wantError(t, setErr, raft.ErrNoRoom)
	if n.proposals != 0 {
		t.Errorf("%d commands were proposed", n.proposals)
	}
	if _, err := s.Write(inTime(t), Write{Key: []byte("k"), Delete: true}); err != nil {
		t.Error(err)
	}
	if _, err := s.OpenSession(inTime(t)); err != nil {
		t.Error(err)
	}
	// A follower passes the error on.
	follower := NewStore(state, &fakeNode{leader: 2}, &fakeWire{answers: []wireAnswer{executes(s)}}, StoreOptions{})
	_, err := follower.Write(inTime(t), Write{Key: []byte("k"), Value: []byte("v")})
	wantError(t, err, raft.ErrNoRoom)
}
