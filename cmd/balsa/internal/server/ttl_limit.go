package server

import (
	"log/slog"
	"time"

	"balsa/cmd/balsa/internal/overview"
	"balsa/kv"
)

const (
	// ttlReminder is the interval at which the warning is repeated, because the log may have been rotated.
	ttlReminder = 24 * time.Hour
	// ttlClearPercent is the usage below which the warning ends. It is lower than the one at which the warning
	// begins, because the count rises and falls all the time as keys are written and expire.
	ttlClearPercent = 70
)

// ttlUsage returns the zero value while the state has not counted its sessions.
func ttlUsage(state *kv.State) overview.TTLUsage {
	open, limit := state.ExpiringSessions()
	if open < 0 {
		return overview.TTLUsage{}
	}
	return overview.TTLUsage{
		Count: open,
		Limit: limit,
	}
}

// ttlWarner logs when the keys with a ttl approach their limit, when they reach it, and when the danger is over.
type ttlWarner struct {
	warnedAt   time.Time // zero if no warning is in effect
	warnedFull bool      // whether the last warning reported that the limit is reached
}

func (w *ttlWarner) observe(log *slog.Logger, now time.Time, usage overview.TTLUsage) {
	warned := !w.warnedAt.IsZero()
	switch {
	case usage.IsHigh() && (!warned || usage.IsFull() && !w.warnedFull || now.Sub(w.warnedAt) >= ttlReminder):
		log.Warn(usage.Problem() + "; " + overview.TTLRemedy)
		w.warnedAt = now
		w.warnedFull = usage.IsFull()
	case warned && 100*usage.Count < ttlClearPercent*usage.Limit:
		log.Info("the keys and sessions with a ttl are well below their limit again", "count", usage.Count)
		*w = ttlWarner{}
	}
}
