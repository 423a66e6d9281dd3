package changes

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"balsa/linearizability_test/level"
)

func open(t *testing.T, applied uint64, limit int) *History {
	t.Helper()
	h := New(applied, limit)
	t.Cleanup(h.Close)
	return h
}

func set(revision uint64, key, value string) Change {
	return Change{Revision: revision, Key: []byte(key), Value: []byte(value)}
}

func deletion(revision uint64, key string) Change {
	return Change{Revision: revision, Key: []byte(key), Deleted: true}
}

// add adds each change as a batch of its own.
func add(h *History, all ...Change) {
	for _, c := range all {
		h.Add([]Change{c}, c.Revision, len(c.Key)+len(c.Value))
	}
}

func watch(t *testing.T, h *History, after uint64, prefixes ...string) *Watcher {
	t.Helper()
	w, err := h.Watch(after, Selection{Prefixes: prefixes})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.Close)
	return w
}

// text returns changes as "revision key=value", or "revision key" for a deletion.
func text(all []Change) string {
	var lines []string
	for _, c := range all {
		line := fmt.Sprintf("%d %s", c.Revision, c.Key)
		if !c.Deleted {
			line += "=" + string(c.Value)
		}
		lines = append(lines, line)
	}
	return strings.Join(lines, ", ")
}

// wantRead reads once and checks the result.
func wantRead(t *testing.T, w *Watcher, want string, revision uint64) {
	t.Helper()
	got, at, err := w.Read(1 << 20)
	if text(got) != want || at != revision || err != nil {
		t.Errorf("Read returns %q up to revision %d, error %v; want %q up to %d", text(got), at, err, want, revision)
	}
}

func wantCompacted(t *testing.T, err error, oldest uint64) {
	t.Helper()
	if e, ok := errors.AsType[*CompactedError](err); !ok || e.Oldest != oldest {
		t.Errorf("error is %v, want a CompactedError with revision %d", err, oldest)
	}
}

func TestWatcherReadsSelectedChangesInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := open(t, 0, 1<<20)
		w, err := h.Watch(0, Selection{Prefixes: []string{"app/"}, Keys: []string{"one"}})
		if err != nil {
			t.Fatal(err)
		}
		defer w.Close()
		add(h, set(1, "app/a", "1"), set(2, "one", "1"), set(3, "one/more", "1"), set(4, "app", "1"), set(6, "app/a", "2"), deletion(7, "one"))
		h.Add(nil, 9, 100) // entries without changes
		<-w.Ready()
		synctest.Wait()
		wantRead(t, w, "1 app/a=1, 2 one=1, 6 app/a=2, 7 one", 9)
		wantRead(t, w, "", 9)
	})
}

// A watcher must be told of every change, and must not be woken for others.
func TestOnlyWatchersOfChangedKeysWakeUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := open(t, 0, 1<<20)
		everything, a, b := watch(t, h, 0, ""), watch(t, h, 0, "a"), watch(t, h, 0, "b", "cc")
		add(h, set(1, "c", "1"), set(2, "a1", "1"))
		synctest.Wait()
		for name, expected := range map[*Watcher]bool{everything: true, a: true, b: false} {
			woken := false
			select {
			case <-name.Ready():
				woken = true
			default:
			}
			if woken != expected {
				t.Errorf("watcher of %q is woken: %v, want %v", name.selection.Prefixes, woken, expected)
			}
		}
		wantRead(t, b, "", 2) // it can still tell how far it is
	})
}

// Rules: watch.complete.
func TestHistoryBoundary(t *testing.T) {
	h := open(t, 10, 4*(batchOverhead+changeOverhead+2))
	var late *Watcher
	for revision := uint64(11); revision <= 20; revision++ {
		if revision%2 == 0 {
			add(h, deletion(revision, "kk"))
		} else {
			add(h, set(revision, "k", "v"))
		}
		if revision == 15 {
			late = watch(t, h, 15, "")
		}
	}
	if h.Oldest() != 16 {
		t.Fatalf("the oldest revision is %d, want 16, after which there are four changes", h.Oldest())
	}
	wantRead(t, watch(t, h, 16, ""), "17 k=v, 18 kk, 19 k=v, 20 kk", 20)
	// The deletion at revision 16 is missing.
	_, err := h.Watch(15, Selection{Prefixes: []string{""}})
	wantCompacted(t, err, 16)
	<-late.Ready()
	_, _, err = late.Read(1 << 20)
	wantCompacted(t, err, 16)
}

func TestNewHistoryBeginsAtAppliedEntry(t *testing.T) {
	h := open(t, 10, 1<<20)
	_, err := h.Watch(9, Selection{Prefixes: []string{""}})
	wantCompacted(t, err, 10)
	w := watch(t, h, 10, "")
	add(h, set(11, "k", "v"))
	wantRead(t, watch(t, h, 10, ""), "11 k=v", 11)
	<-w.Ready()
	wantRead(t, w, "11 k=v", 11)
}

// A snapshot replaces the state, and its changes are unknown. A watcher that continued
// would miss them.
func TestWatcherEndsWhenSnapshotSkipsChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := open(t, 0, 1<<20)
		idle, behind := watch(t, h, 0, "other"), watch(t, h, 0, "k")
		add(h, set(1, "k", "1"))
		synctest.Wait()
		h.Reset(50)
		synctest.Wait()
		for _, w := range []*Watcher{idle, behind} {
			<-w.Ready()
			_, _, err := w.Read(1 << 20)
			wantCompacted(t, err, 50)
		}
		add(h, set(51, "k", "2"))
		wantRead(t, watch(t, h, 50, ""), "51 k=2", 51)
	})
}

// A watcher can come from a node that was ahead of this one.
func TestWatchFromFutureRevisionSkipsEarlierChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := open(t, 0, 1<<20)
		w := watch(t, h, 3, "")
		wantRead(t, w, "", 3)
		add(h, set(1, "k", "1"), set(2, "k", "2"), set(3, "k", "3"))
		synctest.Wait()
		wantRead(t, w, "", 3)
		add(h, set(4, "k", "4"))
		<-w.Ready()
		wantRead(t, w, "4 k=4", 4)
	})
}

func TestChangesOfOneRevisionStayTogether(t *testing.T) {
	h := open(t, 0, 1<<20)
	h.Add([]Change{set(1, "a", "1"), set(1, "b", "1"), set(2, "a", "2"), set(2, "b", "2")}, 2, 100)
	w := watch(t, h, 0, "")
	for revision := uint64(1); revision <= 2; revision++ {
		<-w.Ready()
		got, at, err := w.Read(1)
		if len(got) != 2 || got[0].Revision != revision || got[1].Revision != revision || at != revision || err != nil {
			t.Errorf("Read returns %q up to revision %d, error %v; want both changes of revision %d", text(got), at, err, revision)
		}
	}
	// The same applies when the number of changes ends a step.
	var many []Change
	for range maxVisited + 500 {
		many = append(many, set(3, "a", "3"))
	}
	h.Add(many, 3, 100)
	<-w.Ready()
	if got, _, _ := w.Read(1 << 20); len(got) != len(many) {
		t.Errorf("Read returns %d of the %d changes of a revision", len(got), len(many))
	}
}

// An idle watcher needs no attention, however much other clients write. One that does not
// read falls behind.
func TestIdleWatcherDoesNotFallBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := open(t, 0, 1000)
		idle, slow := watch(t, h, 0, "idle"), watch(t, h, 0, "busy")
		revision := uint64(0)
		for range 100 {
			revision++
			add(h, set(revision, "busy", "1"))
			synctest.Wait()
		}
		wantRead(t, idle, "", revision)
		add(h, set(revision+1, "idle", "1"))
		synctest.Wait()
		wantRead(t, idle, fmt.Sprintf("%d idle=1", revision+1), revision+1)
		<-slow.Ready()
		_, _, err := slow.Read(1 << 20)
		wantCompacted(t, err, h.Oldest())
	})
}

// A watcher that does not read must not prevent the history from removing changes. The
// limit also counts entries without changes, because they can share memory with others.
func TestHistoryIsBounded(t *testing.T) {
	h := open(t, 0, 1<<20)
	watch(t, h, 0, "")
	revision := uint64(0)
	for range 1000 {
		revision += 2
		h.Add([]Change{set(revision-1, "k", "v")}, revision, 10<<10)
	}
	if n := h.batches.length; n < 90 || n > 110 {
		t.Errorf("a history of 1 MiB keeps %d changes, which arrived with 10 KiB each", n)
	}
	h.Add([]Change{set(revision+1, "k", "large")}, revision+1, 4<<20)
	wantRead(t, watch(t, h, revision, ""), fmt.Sprintf("%d k=large", revision+1), revision+1)
}

func TestClosedHistoryEndsWatchers(t *testing.T) {
	h := New(0, 1<<20)
	w := watch(t, h, 0, "")
	h.Close()
	h.Close()
	<-w.Ready()
	if _, _, err := w.Read(1); !errors.Is(err, ErrClosed) {
		t.Errorf("error is %v, want ErrClosed", err)
	}
	if _, err := h.Watch(0, Selection{}); !errors.Is(err, ErrClosed) {
		t.Errorf("error is %v, want ErrClosed", err)
	}
}

// Watchers read at their own pace while changes are added. Each must get exactly the
// changes of its keys, or be told that it is too late.
func TestConcurrentWatchersMissNothing(t *testing.T) {
	const last = 20_000
	random := rand.New(rand.NewPCG(1, 1))
	all := make([]Change, last)
	for i := range all {
		all[i] = set(uint64(i+1), fmt.Sprintf("%c%c", 'a'+random.IntN(5), 'a'+random.IntN(5)), fmt.Sprint(i))
	}
	all[last-1].Key = []byte("end")
	h := open(t, 0, 500_000)
	var running sync.WaitGroup
	for _, prefixes := range [][]string{{""}, {"a"}, {"ab"}, {"b", "ca", "cb"}, {"never"}} {
		for _, maxBytes := range []int{1, 100, 1 << 20} {
			running.Go(func() { follow(t, h, Selection{Prefixes: prefixes, Keys: []string{"end"}}, maxBytes, all) })
		}
	}
	for rest := all; len(rest) > 0; {
		n := min(len(rest), 1+random.IntN(20))
		h.Add(rest[:n], rest[n-1].Revision, n)
		rest = rest[n:]
	}
	running.Wait()
}

// follow reads until the key "end" changes, and compares the result with the changes. If
// it is too late, it starts again at the oldest revision, as a client would after a list.
func follow(t *testing.T, h *History, selection Selection, maxBytes int, all []Change) {
	for {
		begin := h.Oldest()
		w, err := h.Watch(begin, selection)
		if err != nil {
			continue
		}
		got, err := readToEnd(w, maxBytes)
		w.Close()
		if err != nil {
			continue
		}
		want := slices.DeleteFunc(slices.Clone(all), func(c Change) bool { return c.Revision <= begin || !selection.includes(c.Key) })
		if !reflect.DeepEqual(got, want) {
			t.Errorf("a watcher of %q after revision %d got %d changes, want %d", selection.Prefixes, begin, len(got), len(want))
		}
		return
	}
}

func readToEnd(w *Watcher, maxBytes int) (got []Change, err error) {
	for len(got) == 0 || string(got[len(got)-1].Key) != "end" {
		<-w.Ready()
		changes, _, err := w.Read(maxBytes)
		if err != nil {
			return nil, err
		}
		got = append(got, changes...)
	}
	return got, nil
}

func TestNewestChangeOfKey(t *testing.T) {
	h := open(t, 0, 2000)
	add(h, set(1, "a", "old"), set(2, "b", "x"), set(3, "a", "new"), deletion(4, "b"))
	want := func(key, change string) {
		t.Helper()
		got, ok := h.Newest([]byte(key), h.Applied())
		if ok != (change != "") || ok && text([]Change{got}) != change {
			t.Errorf("the newest change of %s is %q, %v; want %q", key, text([]Change{got}), ok, change)
		}
	}
	want("a", "3 a=new")
	want("b", "4 b")
	want("c", "")
	if _, ok := h.Newest([]byte("a"), 5); ok {
		t.Error("a may have changed at revision 5, which the history has not reached")
	}
	for i := range uint64(100) { // more than the limit
		add(h, set(5+i, "c", strings.Repeat("v", 100)))
	}
	want("a", "")
	want("b", "")
	if len(h.newest) != 1 {
		t.Errorf("the index refers to %d keys after the history has forgotten all but one", len(h.newest))
	}
	h.Reset(200)
	want("c", "")
}

func TestReadCountsStructuresOfShortChanges(t *testing.T) {
	h := open(t, 0, 1<<20)
	for revision := range uint64(1000) {
		add(h, set(revision+1, "k", ""))
	}
	const maxBytes = 1000
	if found, _, err := watch(t, h, 0, "").Read(maxBytes); err != nil || len(found) == 0 || (len(found)-1)*changeSize > maxBytes {
		t.Errorf("a read of %d bytes returns %d changes, error %v", maxBytes, len(found), err)
	}
}

// withRevisionOf returns a history whose only revision has the given number of changes.
func withRevisionOf(t *testing.T, count int) *History {
	h := open(t, 0, DefaultLimit)
	h.Add(slices.Repeat([]Change{set(1, "k", "")}, count), 1, count)
	return h
}

func TestReadAllocatesLittleBesidesItsResult(t *testing.T) {
	w := watch(t, withRevisionOf(t, 1000), 0, "")
	allocations := testing.AllocsPerRun(200, func() {
		if found, _, err := w.collect(0, 1, 1); len(found) != 1000 || err != nil {
			t.Fatalf("got %d changes, error %v", len(found), err)
		}
	})
	if allocations > 6 { // one, except with the race detector
		t.Errorf("a read allocates %v times", allocations)
	}
}

func TestLargeReadLeavesNoBuffer(t *testing.T) {
	level.Alone(t)
	const count = 100_000
	w := watch(t, withRevisionOf(t, count), 0, "")
	before := liveHeap()
	if found, _, err := w.Read(1); len(found) != count || err != nil {
		t.Fatalf("got %d changes, error %v", len(found), err)
	}
	if kept := liveHeap() - before; kept > count*changeSize/2 {
		t.Errorf("%d bytes remain in use", kept)
	}
}

func liveHeap() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

func TestHistoryOfShortChangesStaysWithinItsLimit(t *testing.T) {
	level.Alone(t)
	for _, limit := range []int{2 << 20, 3 << 20, 4 << 20} { // the index grows in steps
		before, h := liveHeap(), open(t, 0, limit)
		for revision := range uint64(200) {
			const count, keySize = 512, 8
			keys, batch := make([]byte, 0, count*keySize), make([]Change, count)
			for i := range batch {
				keys = fmt.Appendf(keys, "%03d/%04d", revision, i)
				batch[i] = Change{Revision: revision + 1, Key: keys[i*keySize:]}
			}
			h.Add(batch, revision+1, len(keys))
		}
		if used := liveHeap() - before; used > limit*11/10 {
			t.Errorf("a history of %d bytes uses %d", limit, used)
		}
	}
}

func TestWatchedKeysNeedLittleMemory(t *testing.T) {
	level.Alone(t)
	const watchers, keys = 100, 100
	before, h := liveHeap(), open(t, 0, 1<<20)
	for w := range watchers {
		var selected []string
		for k := range keys {
			selected = append(selected, fmt.Sprint(w, "/", k))
		}
		watch(t, h, 0, selected...)
	}
	if used := (liveHeap() - before) / (watchers * keys); used > 150 {
		t.Errorf("each key needs %d bytes", used)
	}
}
