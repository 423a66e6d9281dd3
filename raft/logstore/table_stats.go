package logstore

import (
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
)

// Pebble collects statistics about its tables in the background. The log has no use for them. But if they are
// disabled, Pebble keeps each new table in a list that nothing empties, and the process leaks memory.
//
// So Pebble reads the metadata of all tables after it has opened. Open waits for that, to return any damage as an
// error, like a missing table. A recovery does without the statistics, because it may not need the damaged table.

// watchStatistics returns a function that waits until Pebble has read all tables, or has found a damaged one.
func watchStatistics(o *pebble.Options) (wait func() error) {
	if o.DisableTableStats {
		return func() error { return nil }
	}
	result := make(chan error, 1)
	report := func(err error) {
		select {
		case result <- err:
		default: // the first one counts
		}
	}
	var loaded atomic.Bool
	o.EventListener.TableStatsLoaded = func(pebble.TableStatsInfo) {
		loaded.Store(true)
		report(nil)
	}
	fail := o.EventListener.BackgroundError
	o.EventListener.BackgroundError = func(err error) {
		if !loaded.Load() && pebble.IsCorruptionError(err) {
			report(err) // Pebble retries until Open closes it
		} else {
			fail(err)
		}
	}
	return func() error { return <-result }
}
