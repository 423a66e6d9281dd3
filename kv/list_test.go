package kv

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2"

	"balsa/raft"
)

// listed returns the keys in a page.
func listed(page *Page) []string {
	keys := []string{}
	for _, item := range page.Items {
		keys = append(keys, string(item.Key))
	}
	return keys
}

func mustList(t *testing.T, s *State, q Query) *Page {
	t.Helper()
	page, err := s.list(q)
	if err != nil {
		t.Fatal(err)
	}
	return page
}

// The keys include the types of other records, and bytes after which no greater byte exists.
func TestListSelectsKeys(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	text := func() string {
		b := make([]byte, rng.IntN(4))
		for i := range b {
			b[i] = "\x00akm\xfe\xff"[rng.IntN(6)]
		}
		return string(b)
	}
	s := openMem(t)
	var commands []command
	var keys []string
	for range 200 {
		if key := text(); key != "" {
			commands = append(commands, put(key, "value of "+key))
			keys = append(keys, key)
		}
	}
	commands = append(commands, opening) // a record of another type
	mustApply(t, s, logOf(commands...))
	slices.Sort(keys)
	keys = slices.Compact(keys)

	for range 5000 {
		prefix, after, limit := text(), text(), 1+rng.IntN(20)
		var want []string
		for _, key := range keys {
			if strings.HasPrefix(key, prefix) && key > after {
				want = append(want, key)
			}
		}
		page := mustList(t, s, Query{Prefix: []byte(prefix), After: []byte(after), Limit: limit})
		more := len(want) > limit
		want = want[:min(len(want), limit)]
		if got := listed(page); !slices.Equal(got, want) || page.More != more {
			t.Fatalf("%q after %q, limit %d: %q, more %v; want %q, more %v", prefix, after, limit, got, page.More, want, more)
		}
		for _, item := range page.Items {
			if string(item.Value) != "value of "+string(item.Key) {
				t.Fatalf("%q has the value %q", item.Key, item.Value)
			}
		}
	}
}

func TestListContainsRevisionsAndValues(t *testing.T) {
	s := openMem(t)
	mustApply(t, s, logOf(put("a", "1"), put("b", ""), put("c", "3"), put("a", "4"), del("c")))
	for keysOnly, want := range map[bool][]KeyValue{
		false: {{Key: []byte("a"), Value: []byte("4"), Revision: 4}, {Key: []byte("b"), Value: []byte{}, Revision: 2}},
		true:  {{Key: []byte("a"), Revision: 4}, {Key: []byte("b"), Revision: 2}},
	} {
		page := mustList(t, s, Query{Limit: 10, KeysOnly: keysOnly})
		if !reflect.DeepEqual(page.Items, want) || page.Revision != 5 || page.More {
			t.Errorf("keys only %v: %+v, want %+v at revision 5", keysOnly, page, want)
		}
	}
}

// A page with large values ends early, but contains at least one key. That is also true if the
// values are omitted, because they must be read.
func TestPageSizeIsLimited(t *testing.T) {
	s := openMem(t)
	var commands []command
	for i := range 10 {
		commands = append(commands, put(fmt.Sprint(i), strings.Repeat("v", maxPageBytes/3)))
	}
	commands = append(commands, put("9", strings.Repeat("v", 2*maxPageBytes)))
	mustApply(t, s, logOf(commands...))
	for _, keysOnly := range []bool{false, true} {
		q, pages := Query{Limit: 100, KeysOnly: keysOnly}, []int{}
		for more := true; more; {
			page := mustList(t, s, q)
			pages = append(pages, len(page.Items))
			q.After, more = page.Items[len(page.Items)-1].Key, page.More
		}
		if want := []int{2, 2, 2, 2, 1, 1}; !slices.Equal(pages, want) {
			t.Errorf("keys only %v: pages of %v keys, want %v", keysOnly, pages, want)
		}
	}
}

// Each entry writes both keys in turn, so the page must end with the entry that it names.
func TestPageIsExactAtItsRevision(t *testing.T) {
	s := openMem(t)
	mustApply(t, s, logOf(put("a", ""), put("b", "")))
	var enough atomic.Bool
	var writer sync.WaitGroup
	defer writer.Wait()
	defer enough.Store(true)
	writer.Go(func() {
		for index := raft.Index(3); !enough.Load(); index++ {
			id := raft.EntryID{Term: 1, Index: index}
			if _, err := s.Apply([]raft.Entry{raft.NewEntry(id, raft.EntryCommand, put([]string{"b", "a"}[index%2], "").encode())}); err != nil {
				t.Error(err)
				return
			}
		}
	})
	for revisions := map[uint64]bool{}; len(revisions) < 100; {
		page := mustList(t, s, Query{Limit: 10})
		a, b := page.Items[0].Revision, page.Items[1].Revision
		if max(a, b) != page.Revision || min(a, b) != page.Revision-1 {
			t.Fatalf("the page of revision %d contains the revisions %d and %d", page.Revision, a, b)
		}
		revisions[page.Revision] = true
	}
}

// A new node has no state until it has received a snapshot or the log. It must not claim that
// there are no keys.
func TestListFailsWithoutState(t *testing.T) {
	s := storeWith(t, &fakeNode{}, nil)
	_, err := s.List(inTime(t), Query{Limit: 10})
	wantError(t, err, ErrIncomplete)
	mustApply(t, s.state, logOf(del("a")))
	page, err := s.List(inTime(t), Query{Limit: 10})
	if err != nil || len(page.Items) != 0 || page.Revision != 1 {
		t.Errorf("an empty store: %+v, %v", page, err)
	}
}

// Pebble removes deleted keys from its files when it compacts them, which it must do soon.
func TestListDoesNotReadDeletedKeys(t *testing.T) {
	const keys = 20_000
	s := openMem(t)
	var commands []command
	for _, write := range []func(key string) command{func(key string) command { return put(key, "") }, del} {
		for i := range keys {
			commands = append(commands, write(fmt.Sprint(i)))
		}
	}
	mustApply(t, s, logOf(commands...))
	if err := s.Flush(); err != nil {
		t.Fatal(err)
	}
	ctx := inTime(t)
	for read := keys; read > keys/10; {
		iter, err := s.db.NewIter(keyRange(Query{}))
		if err != nil {
			t.Fatal(err)
		}
		if iter.First() {
			t.Fatalf("%q still exists", iter.Key())
		}
		read = iter.Stats().ForwardStepCount[pebble.InternalIterCall]
		if err := errors.Join(iter.Close(), ctx.Err()); err != nil {
			t.Fatalf("a list still reads %d records: %v", read, err)
		}
	}
}

func TestListWaitsUntilStateIsRecent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state, l := openMem(t), logOf(put("a", "1"), put("b", "2"), put("c", "3"))
		mustApply(t, state, l[:1])
		s := NewStore(state, &fakeNode{readIndex: func(context.Context) (raft.Index, error) {
			mustApply(t, state, l[1:2]) // the node catches up to the read index
			return 2, nil
		}}, &fakeWire{}, StoreOptions{})
		for _, c := range []struct {
			q    Query
			want []string
			err  error
		}{
			{Query{}, []string{"a"}, nil},
			{Query{MinRevision: 1}, []string{"a"}, nil},
			{Query{Linearizable: true}, []string{"a", "b"}, nil},
			{Query{MinRevision: 2}, []string{"a", "b"}, nil},
		} {
			c.q.Limit = 10
			page, err := s.List(inTime(t), c.q)
			if err != nil || !slices.Equal(listed(page), c.want) {
				t.Errorf("%+v: %+v, %v; want %q", c.q, page, err, c.want)
			}
		}
		s = NewStore(state, &fakeNode{readIndex: func(ctx context.Context) (raft.Index, error) {
			<-ctx.Done()
			return 0, ctx.Err()
		}}, &fakeWire{}, StoreOptions{})
		_, err := s.List(inTime(t), Query{Limit: 10, MinRevision: 3})
		wantError(t, err, ErrRevisionNotReached)
	})
}

func TestConcurrentListsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := storeWith(t, &fakeNode{}, nil)
		mustApply(t, s.state, logOf(put("a", "1")))
		for range defaultMaxBytes / maxPageBytes {
			s.pages <- struct{}{} // as if a list had begun
		}
		_, err := s.List(inTime(t), Query{Limit: 1})
		wantError(t, err, raft.ErrBusy)
		if _, err := s.List(inTime(t), Query{Prefix: []byte(".balsa/waiters/lock/"), KeysOnly: true, Limit: 1}); err != nil {
			t.Errorf("the waiters for a lock: %v", err)
		}
		<-s.pages
		for range defaultMaxBytes / maxPageBytes {
			if _, err := s.List(inTime(t), Query{Limit: 1}); err != nil {
				t.Errorf("after one of them has ended: %v", err)
			}
		}
	})
}

func TestListRejectsLongParameters(t *testing.T) {
	s := storeWith(t, &fakeNode{}, nil)
	mustApply(t, s.state, logOf(put("a", "1")))
	long := make([]byte, MaxKey+1)
	for _, q := range []Query{{Prefix: long, Limit: 1}, {After: long, Limit: 1}} {
		if _, err := s.List(inTime(t), q); !errors.Is(err, raft.ErrTooLarge) {
			t.Errorf("error is %v, want ErrTooLarge", err)
		}
	}
}

func TestPageHasRemainingTimes(t *testing.T) {
	s := openMem(t)
	mustApply(t, s, logOf(
		opensFor(9000), ownedBy(1, put("lock", "")), put("plain", ""),
		expiringAfter(9000, put("long", "")), expiringAfter(9000, put("renewed", "")),
		expiringAfter(2000, put("due", "")), advancingClock(2000), renewing(5), advancingClock(500),
	))
	got := map[string]int64{}
	for _, item := range mustList(t, s, Query{Limit: 10, TTLs: true}).Items {
		got[string(item.Key)] = item.TTL.Milliseconds()
	}
	want := map[string]int64{"lock": 0, "plain": 0, "long": 6500, "renewed": 8500, "due": 1}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v, in milliseconds", got, want)
	}
}
