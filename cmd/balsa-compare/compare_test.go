package main

import (
	"context"
	"debug/buildinfo"
	"fmt"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

func TestEachSystemAndOperationIsMeasured(t *testing.T) {
	o := options{rounds: 1, duration: 450 * time.Millisecond, keys: 100, shrink: 200, etcdClients: 1, data: t.TempDir(), programs: []string{""}}
	rows, err := selectRows("1,3-4,6,11-12,14-15,17-18,20,24,30") // the others differ only in their numbers
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range rows {
		t.Run(r.pair.title+", "+r.load.name, func(t *testing.T) {
			all, err := compare(t.Context(), o, []row{r})
			if err != nil {
				t.Fatal(err)
			}
			for _, got := range []result{all[0].ours[0], all[0].theirs[0]} {
				if got.memory < 1<<20 || got.allCPU < got.leaderCPU || got.median <= 0 || got.perSecond > 0 && got.p99 < got.median ||
					r.load == fill && got.slowest < got.p99 || (r.load == fill || r.load == smallWrites) && got.written < r.load.size {
					t.Errorf("result %#v", got)
				}
			}
		})
	}
	if info, err := buildinfo.ReadFile(o.programOf(balsaStore)); err != nil || !slices.Contains(info.Settings, debug.BuildSetting{Key: "CGO_ENABLED", Value: "0"}) {
		t.Errorf("balsa was not built like a release: %v, %v", info, err)
	}
}

func TestEachLoadIsMeasuredAcrossRegions(t *testing.T) {
	if err := checkRegions(); err != nil {
		t.Skip(err)
	}
	o := options{
		rounds:    1,
		duration:  450 * time.Millisecond,
		roundTrip: 60 * time.Millisecond,
		data:      t.TempDir(),
		programs:  []string{""},
	}
	rows, err := selectRows("26-29") // row 25 differs only in its numbers
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range rows {
		t.Run(r.load.name, func(t *testing.T) {
			all, err := compare(t.Context(), o, []row{r})
			if err != nil {
				t.Fatal(err)
			}
			for _, got := range []result{all[0].ours[0], all[0].theirs[0]} {
				if got.median < o.roundTrip || r.load == farWriters && got.roundTrips < 1 { // no machine can beat a round trip
					t.Errorf("result %#v", got)
				}
			}
		})
	}
}

func TestSyncsAreDelayed(t *testing.T) {
	if err := checkSlowSyncs(t.Context()); err != nil {
		t.Skip(err)
	}
	o := options{
		rounds:      1,
		duration:    450 * time.Millisecond,
		keys:        100,
		etcdClients: 1,
		data:        t.TempDir(),
		programs:    []string{""},
	}
	rows, err := selectRows("31") // row 32 differs only in its numbers
	if err != nil {
		t.Fatal(err)
	}
	all, err := compare(t.Context(), o, rows)
	if err != nil {
		t.Fatal(err)
	}
	// No machine can beat the delay.
	if ours, theirs := all[0].ours[0].median, all[0].theirs[0].median; ours < 2*syncDelay || theirs < syncDelay {
		t.Errorf("a write takes %s in balsa, and %s in etcd", ours, theirs)
	}
}

func TestTransferTimeIgnoresFailedAttempt(t *testing.T) {
	log := []byte(`{"ts":"2026-01-01T00:01:01.000000Z","msg":"sending database snapshot"}
{"ts":"2026-01-01T00:01:02.000000Z","msg":"sending database snapshot"}
{"ts":"2026-01-01T00:01:03.000000Z","msg":"sent database snapshot to writer"}
{"ts":"2026-01-01T01:01:07.000000+0100","msg":"sent database snapshot"}`)
	if got, err := transferTime(log); got != 5*time.Second {
		t.Errorf("got %s and error %v, want 5s", got, err)
	}
	if _, err := transferTime(nil); err == nil {
		t.Error("a round without a snapshot has not failed")
	}
}

func TestEachNumberSelectsOneRow(t *testing.T) {
	for number := 1; number <= len(table); number++ {
		if rows, err := selectRows(strconv.Itoa(number)); err != nil || len(rows) != 1 || rows[0].number != number {
			t.Errorf("-rows %d selects %v; error %v", number, rows, err)
		}
	}
}

// A program is a variant of the store only.
func TestVariantsAreComparedWithTheirLike(t *testing.T) {
	rows, err := selectRows("1,24")
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, c := range (options{programs: []string{"old", "new"}}).comparisons(rows) {
		got = append(got, fmt.Sprint(c.us, " / ", c.them))
	}
	if want := []string{
		"balsa's library / dragonboat", "balsa's store (old) / balsa's library", "balsa's store (new) / balsa's library",
	}; !slices.Equal(got, want) {
		t.Errorf("the comparisons are\n%s", strings.Join(got, "\n"))
	}
}

// oldValue is a store whose reads miss all writes.
type oldValue struct{}

func (oldValue) put(context.Context, string, string) error   { return nil }
func (oldValue) get(context.Context, string) (string, error) { return "old", nil }

func TestStaleReadIsAnError(t *testing.T) {
	w := worker{store: oldValue{}, keys: []string{"k"}, values: make([]string, 1)}
	if err := w.write(t.Context(), 0, 128); err != nil {
		t.Fatal(err)
	}
	if err := w.read(t.Context(), 0); err == nil || !strings.Contains(err.Error(), `"old"`) {
		t.Errorf("the read returned %v", err)
	}
}

// faulty is a database that accepts all writes, and returns the given keys and values.
type faulty struct {
	database
	items [][2]string
	// written receives a value for each write.
	written chan struct{}
}

func (f faulty) put(context.Context, string, string) error {
	f.written <- struct{}{}
	return nil
}

func (faulty) txn(context.Context, []string, []string, *uint64) (uint64, error) { return 1, nil }
func (faulty) getLocal(context.Context, string) (string, error)                 { return "", nil }

func (f faulty) list(_ context.Context, _ string, visit func(key, value []byte) error) error {
	return repeat(len(f.items), func(i int) error { return visit([]byte(f.items[i][0]), []byte(f.items[i][1])) })
}

func (f faulty) watch(ctx context.Context, _ string, began func(), changed func([]byte)) error {
	began()
	<-f.written
	changed([]byte("old"))
	<-ctx.Done()
	return nil
}

// sameToken is a lock whose token never grows.
type sameToken struct{ mutex }

func (*sameToken) lock(context.Context) (uint64, error) { return 1, nil }
func (*sameToken) unlock(context.Context) error         { return nil }

func TestWrongResultsAreErrors(t *testing.T) {
	ctx, state := t.Context(), contents{keys: 2, size: 128}
	want := func(text string, err error) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("got %v, want an error with %q", err, text)
		}
	}
	first, second := [2]string{keyName(0), state.value(0)}, [2]string{keyName(1), state.value(1)}
	for text, items := range map[string][][2]string{
		"has 1 keys": {first}, "item 0": {second, first}, "item 1": {first, {keyName(1), "old"}}, "item 2": {first, second, second},
	} {
		_, err := state.lister(faulty{items: items})(ctx)
		want(text, err)
	}
	want("on the new node", state.checkSample(ctx, faulty{}))

	s := swapper{newWorkers([]store{faulty{}}, 2)[0], 128, []uint64{5}}
	want("has not failed", s.check(ctx))

	db := faulty{written: make(chan struct{})}
	a := audience{writer: db, size: 128}
	if err := a.start(ctx, []database{db}); err != nil {
		t.Fatal(err)
	}
	want(`"old"`, a.write(ctx))
	a.stop()

	r := resource{last: use{token: 1}}
	_, err := r.use(ctx, &sameToken{})
	want("token 1 after 1", err)
	r.used.Lock()
	_, err = r.use(ctx, &sameToken{})
	want("two clients", err)
}
