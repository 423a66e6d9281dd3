package simulation_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/kv"
	"balsa/linearizability_test/level"
	"balsa/raft"
	"balsa/raft/node"
)

const (
	// ageingMemTable is so small that each round flushes both stores.
	ageingMemTable = 32 << 10
	// youngRounds is enough to reach the stated limits: the log keeps up to 8 MiB of compacted entries, and a
	// configuration remembers 1,024 former members.
	youngRounds = 300
	// The figures rise and fall, so the test takes the highest of samples from the last measuredRounds.
	measuredRounds = 250
	sampleEvery    = 10
)

// This test ages a node quickly. With ten times the flushes, snapshots, restarts, terms, sessions and former members,
// but the same keys, it must need no more of anything. It measures the heap, so it must not be parallel.
func TestOldNodeNeedsNoMoreThanYoungOne(t *testing.T) {
	level.Night(t)
	synctest.Test(t, func(t *testing.T) {
		a := &ageing{t: t, disk: vfs.NewMem(), random: rand.NewChaCha8([32]byte{})}
		a.start()
		defer a.stop()
		young := a.live(youngRounds)
		old := a.live(9 * youngRounds)
		for _, name := range slices.Sorted(maps.Keys(old)) {
			t.Logf("%-28s %10d young %10d old", name, young[name], old[name])
			if old[name] > young[name]*3/2 {
				t.Errorf("%s: %d after %d rounds, and %d after ten times as many",
					name, young[name], youngRounds, old[name])
			}
		}
	})
}

// ageing is a node, and a second state that receives its snapshots.
type ageing struct {
	t      *testing.T
	disk   *vfs.MemFS
	random *rand.ChaCha8
	rounds int

	voter     onlyVoter
	follower  *kv.State
	stopClock func()
}

func (a *ageing) check(err error) {
	a.t.Helper()
	if err != nil {
		a.t.Fatalf("round %d: %v", a.rounds, err)
	}
}

// live runs the rounds, and returns the highest figures. The restarts come first, because they would hide a leak.
func (a *ageing) live(rounds int) map[string]int {
	for range rounds / 50 {
		a.round()
		a.stop()
		a.start()
	}
	highest := map[string]int{}
	for left := rounds; left > 0; left-- {
		a.round()
		if left <= measuredRounds && left%sampleEvery == 0 {
			for name, figure := range a.measure() {
				highest[name] = max(highest[name], figure)
			}
		}
	}
	return highest
}

func (a *ageing) start() {
	a.voter = onlyVoter{tick: 100 * time.Millisecond, memTable: ageingMemTable}
	a.check(a.voter.start(a.disk, func(err error) { panic(err) }))
	a.check(a.voter.store.ReadBarrier(a.t.Context(), 1))
	if a.rounds == 0 {
		configuration, _ := a.voter.node.Configuration()
		a.check(a.voter.store.RaiseVersion(a.t.Context(), kv.NewestVersion, configuration))
	}
	var err error
	a.follower, err = kv.OpenState("data/follower", kv.Options{
		Identity:      kv.Identity{Cluster: testCluster, Node: 2},
		FS:            a.disk,
		CacheBytes:    1 << 20,
		MemTableBytes: ageingMemTable,
	})
	a.check(err)

	status, err := a.voter.node.Status(a.t.Context())
	a.check(err)
	ctx, cancel := context.WithCancel(a.t.Context())
	var clock sync.WaitGroup
	clock.Go(func() { a.voter.store.RunClock(ctx, func(context.Context) raft.Term { return status.CurrentTerm }) })
	a.stopClock = func() {
		cancel()
		clock.Wait()
	}
}

func (a *ageing) stop() {
	a.stopClock()
	a.check(errors.Join(a.voter.stop(), a.follower.Close()))
}

// round adds a little of each kind of history.
func (a *ageing) round() {
	a.rounds++
	ctx, store := a.t.Context(), a.voter.store
	session, err := store.OpenSessionFor(ctx, fmt.Sprint("client", a.rounds), time.Minute)
	a.check(err)
	writes := []kv.Write{
		{Key: fmt.Append(nil, "lock/", a.rounds), Session: session},
		{Key: fmt.Append(nil, "cache/", a.rounds), Lifetime: 5 * time.Second},
		{Key: fmt.Append(nil, "queue/", a.rounds)},
		{Key: fmt.Append(nil, "queue/", a.rounds-1), Delete: true},
	}
	for i := range 8 { // small values stay in the tables, and large ones go to blob files
		value := make([]byte, 100+i%2*10_000)
		_, _ = a.random.Read(value)
		writes = append(writes, kv.Write{Key: fmt.Append(nil, "key", a.random.Uint64()%100), Value: value})
	}
	for _, outcome := range store.WriteAll(ctx, writes) {
		a.check(outcome.Err)
	}
	a.check(store.CloseSession(ctx, session))
	session, err = store.OpenSessionFor(ctx, fmt.Sprint("client", a.rounds), 0)
	a.check(err)
	a.check(store.CloseSession(ctx, session))

	a.replaceLearners()
	a.check(a.voter.state.Flush())
	if a.rounds%5 == 0 {
		a.sendSnapshot()
	}
	time.Sleep(time.Second)
}

// replaceLearners replaces four learners by new ones, none of which ever runs.
func (a *ageing) replaceLearners() {
	_, configuration := a.voter.node.Configuration()
	change := raft.Change{Remove: configuration.Learners()}
	for i := range 4 {
		learner := raft.Member{ID: raft.NodeID(4*a.rounds + i), Address: "nowhere"}
		_, _ = a.random.Read(learner.Instance[:])
		change.Set = append(change.Set, learner)
	}
	a.check(a.voter.node.ChangeMembers(a.t.Context(), change))
}

// sendSnapshot sends a snapshot to the follower. Every second one is never finished.
func (a *ageing) sendSnapshot() {
	source, err := a.voter.state.Snapshot()
	a.check(err)
	defer source.Close()
	offer := node.SnapshotOffer{From: 1, To: 2, Snapshot: source.Snapshot(), Size: source.Size()}
	_, _ = a.random.Read(offer.ID[:])
	sink, err := a.follower.Receive(offer)
	a.check(err)
	for chunk := (node.Chunk{}); !chunk.Last; {
		chunk, err = source.Next()
		a.check(err)
		a.check(sink.Write(chunk))
	}
	if a.rounds%10 == 0 {
		a.check(sink.Finish())
		a.check(a.follower.Install(sink))
	}
}

// measure returns what the node uses now, and the work of a start after a crash.
func (a *ageing) measure() map[string]int {
	synctest.Wait()
	figures := map[string]int{"goroutines": runtime.NumGoroutine()}
	heapOfFiles := a.measureFiles("data", figures)
	runtime.GC()
	runtime.GC() // empties the pools
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	figures["bytes of heap"] = int(before.HeapAlloc) - heapOfFiles

	copied := &readCounter{FS: vfs.NewMem()}
	_, err := vfs.Clone(a.disk, copied.FS, "data", "data")
	a.check(err)
	runtime.ReadMemStats(&before)
	restarted := onlyVoter{tick: a.voter.tick, memTable: ageingMemTable}
	a.check(restarted.start(copied, func(err error) { panic(err) }))
	synctest.Wait()
	runtime.ReadMemStats(&after)
	figures["bytes allocated by a start"] = int(after.TotalAlloc - before.TotalAlloc)
	figures["files opened by a start"] = int(copied.opened.Load())
	a.check(restarted.stop())
	return figures
}

// measureFiles adds up the files of a directory, and returns how much of the heap they take.
func (a *ageing) measureFiles(dir string, figures map[string]int) (heap int) {
	names, err := a.disk.List(dir)
	a.check(err)
	for _, name := range names {
		name = path.Join(dir, name)
		figures["files"]++
		info, err := a.disk.Stat(name)
		a.check(err)
		if info.IsDir() {
			heap += a.measureFiles(name, figures)
			continue
		}
		data, err := a.disk.UnsafeGetFileDataBuffer(name)
		a.check(err)
		figures["bytes in "+dir] += len(data)
		heap += cap(data)
	}
	return heap
}

// readCounter counts the files that are opened for reading.
type readCounter struct {
	vfs.FS
	opened atomic.Int64
}

func (r *readCounter) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	r.opened.Add(1)
	return r.FS.Open(name, opts...)
}
