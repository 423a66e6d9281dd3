package node

import (
	"context"
	"math/rand/v2"
	"time"
)

// Pauses between attempts double from minPause to maxPause. An election takes a few
// hundred milliseconds, so longer pauses would only delay the client.
const (
	minPause = 5 * time.Millisecond
	maxPause = 160 * time.Millisecond
)

// Retry calls attempt, and repeats that after a pause as long as it returns true and ctx has not
// ended. It lets a request wait for a leader. attempt must not return true after [ErrOutcomeUnknown],
// unless a second copy of the request has no effect.
func Retry(ctx context.Context, attempt func() (again bool)) {
	for failures := 0; Backoff(ctx, failures) && attempt(); failures++ {
	}
}

// Backoff waits before the next attempt, the longer the more have failed, and returns false if ctx ends first. Before
// the first attempt, it returns true at once.
func Backoff(ctx context.Context, failures int) bool {
	if failures == 0 {
		return true
	}
	pause := min(minPause<<min(failures-1, 10), maxPause)
	// The jitter prevents all clients of a failed leader from retrying at the same moment.
	timer := time.NewTimer(pause/2 + rand.N(pause))
	defer timer.Stop()
	select {
	case <-timer.C:
		return ctx.Err() == nil
	case <-ctx.Done():
		return false
	}
}
