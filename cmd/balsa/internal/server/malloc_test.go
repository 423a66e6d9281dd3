//go:build cgo && linux && !race

package server

import (
	"fmt"
	"runtime/debug"
	"testing"

	"github.com/cockroachdb/pebble/v2"

	"balsa/linearizability_test/level"
)

// leaveFreePages fills the caches of two stores in turns, and closes one of them. The blocks of the
// other one keep malloc from shrinking its heap.
func leaveFreePages(t *testing.T, bytes int) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	value := make([]byte, 64<<10)
	key := func(n int) []byte { return fmt.Appendf(nil, "%06d", n) }
	var stores [2]*pebble.DB
	for i := range stores {
		db, err := pebble.Open(t.TempDir(), &pebble.Options{CacheSize: int64(4 * bytes), DisableWAL: true, DisableAutomaticCompactions: true, MemTableSize: uint64(bytes)})
		check(err)
		for n := range bytes / len(value) {
			check(db.Set(key(n), value, pebble.NoSync))
		}
		check(db.Flush())
		stores[i] = db
	}
	for n := range bytes / len(value) {
		for _, db := range stores {
			_, closer, err := db.Get(key(n))
			check(err)
			check(closer.Close())
		}
	}
	check(stores[0].Close())
	t.Cleanup(func() { check(stores[1].Close()) })
}

func TestFreePagesAreReturnedOnlyNearBudget(t *testing.T) {
	level.Alone(t)
	const free = 32 * mib
	leaveFreePages(t, free)
	debug.FreeOSMemory()
	returned := func(total int) int {
		before := residentMemory()
		budget{total: total}.trimMalloc()
		return before - residentMemory()
	}
	if got := returned(1 << 30); got > free/2 {
		t.Errorf("far below the budget, malloc has returned %d bytes", got)
	}
	if got := returned(minMemory); got < free/2 {
		t.Errorf("near the budget, malloc has returned %d of %d free bytes", got, free)
	}
}
