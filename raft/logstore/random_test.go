package logstore

import (
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"balsa/linearizability_test/level"
	"balsa/raft"
)

// This test compares the store with the model during random histories of changes,
// restarts and crashes. After a crash, which can come at any moment, the history continues with
// the files that it has left.
//
// Rules: vote.persist.
func TestRandomWritesMatchModel(t *testing.T) {
	level.CI(t)
	crashes, lost := 0, 0
	for seed := range uint64(40) {
		synctest.Test(t, func(t *testing.T) {
			r := randomRun{
				t: t, rng: rand.New(rand.NewPCG(seed, 2)), disk: vfs.NewCrashableMem(), possible: make([]model, 1),
				h: history{rng: rand.New(rand.NewPCG(seed, 1))},
			}
			r.open()
			for range 100 {
				r.step()
				mustEqual(t, r.s, r.h.contents())
			}
			if err := r.s.Close(); err != nil {
				t.Fatal(err)
			}
			crashes, lost = crashes+r.crashes, lost+r.lost
		})
	}
	t.Logf("%d crashes, %d of them lost changes", crashes, lost)
	if lost == 0 || lost == crashes {
		t.Error("the crashes do not cover both outcomes")
	}
}

// randomRun is one random history.
type randomRun struct {
	t *testing.T
	s *Store
	h history
	// crashes counts the crashes, lost those that have undone changes.
	crashes, lost int

	mu   sync.Mutex
	rng  *rand.Rand
	disk *vfs.MemFS
	// possible are the states that a crash may leave at the moment.
	possible []model
	// left is the number of operations on the disk until the next crash. After that, crashed
	// is the disk that it has left, and allowed are the states that were possible then.
	left    int
	crashed *vfs.MemFS
	allowed []model
}

// open opens the store. The next crash may come before it is open.
func (r *randomRun) open() {
	r.left, r.crashed = 1+r.rng.IntN(150), nil
	fs := errorfs.Wrap(r.disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if isCrashPoint(op) {
			r.crash()
		}
		return nil
	}))
	var err error
	r.s, err = Open(testDir, Options{NodeID: 1, FS: fs, Fatal: func(message string) { panic(message) }})
	if err != nil {
		r.t.Fatal(err)
	}
}

// crash is called before each operation on the disk. When it is time for a crash, it copies the
// disk. The store does not notice.
func (r *randomRun) crash() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.left--; r.left == 0 {
		r.crashed = r.disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: max(0, r.rng.IntN(200)-99), RNG: r.rng})
		r.allowed = slices.Clone(r.possible)
	}
}

// step changes the store, and continues with the disk after a crash if there was one.
func (r *randomRun) step() {
	syncs := r.s.Stats().Syncs
	var err error
	durable := false
	switch r.h.rng.IntN(14) {
	case 0:
		if err = r.s.Close(); err == nil {
			r.open()
		}
		durable = true
	case 1:
		err = r.s.db.Flush()
		durable = true
	case 2:
		err = r.s.reclaim(0)
	case 3, 4, 5:
		id := r.h.compaction()
		r.setPossible(append(r.possible, r.h.model))
		err = r.s.Compact(id)
	default:
		err = r.save()
	}
	if err != nil {
		r.t.Fatal(err)
	}
	if durable || r.s.Stats().Syncs > syncs {
		r.setPossible([]model{r.h.model})
	}
	if r.hasCrashed() {
		r.restart()
	}
}

// save saves a few writes.
func (r *randomRun) save() error {
	var writes []raft.Write
	for range 1 + r.h.rng.IntN(3) {
		if r.h.rng.IntN(8) == 0 {
			writes = append(writes, r.h.reset())
		} else {
			writes = append(writes, r.h.nextWrite())
		}
	}
	var after []model
	for _, m := range r.possible { // a Save need not make an earlier compaction durable
		m.log = slices.Clone(m.log)
		for _, w := range writes {
			m.save(w)
		}
		after = append(after, m)
	}
	r.setPossible(slices.Concat(r.possible, after))
	err := r.s.Save(writes)
	r.setPossible(after)
	return err
}

func (r *randomRun) hasCrashed() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.crashed != nil
}

func (r *randomRun) setPossible(states []model) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.possible = states
}

// restart opens the store on the disk after the crash, and again if there is another crash in
// the meantime.
func (r *randomRun) restart() {
	for r.hasCrashed() {
		r.crashes++
		if err := r.s.Close(); err != nil {
			r.t.Fatal(err)
		}
		r.disk, r.possible = r.crashed, r.allowed
		r.open()
	}
	got, err := read(r.s)
	if err != nil {
		r.t.Fatal(err)
	}
	newest := r.h.contents()
	i := slices.IndexFunc(r.possible, func(m model) bool { return got.equal(m.contents()) })
	if i < 0 {
		r.t.Fatalf("after a crash, the store holds %s; the newest state was %s", got, newest)
	}
	if !got.equal(newest) {
		r.lost++
	}
	r.h.model = r.possible[i]
	r.setPossible([]model{r.h.model})
}
