package server

import (
	"fmt"
	"time"

	"balsa/raft"
)

// MaxMinRevision is the highest valid [OfflineConfig.MinRevision]. JavaScript represents integers
// exactly only up to 2^53, which leaves the new cluster 10^15 revisions.
const MaxMinRevision = 8_000_000_000_000_000

// clockTolerance is how far the clock may be behind that of another machine without a warning.
const clockTolerance = 2 * time.Second

// revisionTime returns the time from which the revisions of a new cluster continue: the current one,
// unless the clock is visibly wrong. The data ends with the given revision, and was written at the
// given time. what names it.
func (cfg OfflineConfig) revisionTime(now time.Time, what string, written time.Time, revision raft.Index) time.Time {
	const remedy = "new revisions and lock tokens may repeat or be lower than earlier ones. " +
		"Correct the clock, or set --min-revision above every revision that was ever assigned"
	clock := now.UTC().Format(time.RFC3339)
	if written.UnixMicro() > MaxMinRevision {
		written = time.Time{}
	}
	switch {
	case now.UnixMicro() > MaxMinRevision:
		// Revisions never fall, so this mistake could not be corrected later.
		cfg.Logger.Warn(fmt.Sprintf("the clock of this machine (%s) is too far ahead and is ignored: %s", clock, remedy))
		return written
	case now.Add(clockTolerance).Before(written):
		cfg.Logger.Warn(fmt.Sprintf("the clock of this machine (%s) is behind %s (%s): %s", clock, what, written.UTC().Format(time.RFC3339), remedy))
		return written
	case now.UnixMicro() <= 0 || raft.Index(now.UnixMicro()) <= revision:
		cfg.Logger.Warn(fmt.Sprintf("the clock of this machine (%s) is behind %s, whose revision %d is the result of another clock or of --min-revision: %s",
			clock, what, revision, remedy))
	}
	return now
}
