package pebblefs

import (
	"log/slog"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// longStall is the time after which a stall is logged. With small memtables, shorter ones are the
// usual way in which a store slows down its writer.
const longStall = time.Second

// LogStalls makes a listener log a warning when writes have waited long for a flush or a compaction,
// and another one when they continue.
func LogStalls(listener *pebble.EventListener, log *slog.Logger, stalled, continued string) {
	var timer *time.Timer // Pebble holds its mutex during both calls
	listener.WriteStallBegin = func(info pebble.WriteStallBeginInfo) {
		timer = time.AfterFunc(longStall, func() { log.Warn(stalled, "reason", info.Reason) })
	}
	listener.WriteStallEnd = func() {
		if timer != nil && !timer.Stop() {
			log.Warn(continued)
		}
	}
}
