package kv

import (
	"sync"
	"time"
)

const (
	// maxWait is how long a write may wait for those before it. It is far below the usual
	// timeout of 5 s, after which a client may repeat the write and add to the load.
	maxWait = time.Second
	// freeBytes may always wait. About this much is on its way through the log, the
	// network and the state at the same time.
	freeBytes = 4 << 20
	// smallWrites may always wait beside the longest command, so that a client that writes large
	// values one after the other does not keep out all others.
	smallWrites = 256 << 10
	// stepBytes is the least that a comparison or write in a transaction counts. With short keys, freeBytes
	// could otherwise hold 300,000 of them, and a renewal would wait behind these for seconds.
	stepBytes = 256
)

// limiter limits the number and the total size of the requests that wait in a store.
// Requests beyond the limits are rejected at once, unless they may use the [reserve].
//
// Only as many bytes may wait as the cluster completes within maxWait. With a constant
// limit, an overloaded cluster can stop serving its clients. Example: 64 MiB may wait,
// and the cluster completes 10 MiB per second. Each write then takes more than 6 s, but
// its client gives up after 5 s, so the cluster works only on writes that have failed.
//
// Writes measure the speed of the cluster. Example: a write of 1 MiB arrives while 7 MiB
// wait, and it is complete after 0.5 s. The cluster thus completes 16 MiB per second.
type limiter struct {
	maxRequests, maxBytes int
	minBytes              int // the lowest limit, however slow the cluster is
	// abandoned returns the writes that no longer wait here, but still in the log.
	abandoned func() (requests, bytes int)
	// shareOf is [State.shareOf].
	shareOf func(encoded []byte) (share, bool)
	reserve reserve

	mu              sync.Mutex
	requests, bytes int
	limit           int // for bytes: what the cluster completes within maxWait
}

// newLimiter returns a limiter that lets a burst of 16 MiB wait before it has measured the
// speed of the cluster.
func newLimiter(maxRequests, maxBytes int) *limiter {
	return &limiter{
		maxRequests: maxRequests, maxBytes: maxBytes, minBytes: freeBytes, limit: min(4*freeBytes, maxBytes),
		abandoned: func() (int, int) { return 0, 0 },
	}
}

// allowFor raises the limit, as far as maxBytes permits, so that it never falls below one command of
// the given length and some small ones.
func (l *limiter) allowFor(longest int) {
	l.minBytes = max(freeBytes, longest+smallWrites)
	l.limit = min(max(l.limit, l.minBytes), l.maxBytes)
}

// admission is the commands of one request that the limiter has accepted.
type admission struct {
	submissions []*submission
	// queue is the total size of the writes that waited at the time began, including these.
	queue int
	began time.Time
}

// admit accepts as many commands as fit, within the limits or in the reserve, and rejects the others as busy. Each
// counts as a request of its own, even if they arrived together. The caller must call release.
func (l *limiter) admit(submissions []*submission) (a admission) {
	a.submissions = make([]*submission, 0, len(submissions))
	for _, s := range submissions {
		s.alone = len(submissions) == 1
		size := max(1, len(s.encoded), stepBytes*transactionSteps(s.encoded))
		if queue, fits := l.enter(1, size); fits {
			s.counted = size
			a.queue = queue
		} else if !l.enterReserve(s) {
			s.outcome = outcome{code: outcomeBusy}
			continue
		}
		a.submissions = append(a.submissions, s)
	}
	a.began = time.Now()
	return a
}

// release removes commands that have ended, and learns from the time that they took.
func (l *limiter) release(a admission) {
	if a.queue >= freeBytes/2 { // a shorter queue does not show the speed: its time goes into fsyncs and round trips
		last := a.submissions[len(a.submissions)-1]
		if o := last.outcome; last.reserved == nil && (o.wasApplied() || o.code == outcomeUnknown) {
			l.measured(a.queue, time.Since(a.began), o.wasApplied())
		}
	}
	for _, s := range a.submissions {
		l.uncount(s)
		if s.reserved != nil {
			l.reserve.leave(*s.reserved)
		}
	}
}

// uncount removes a command from the waiting requests, if it is among them.
func (l *limiter) uncount(s *submission) {
	if s.counted > 0 {
		l.leave(1, s.counted)
		s.counted = 0
	}
}

// enter adds requests and returns the total size of the waiting ones. If it returns
// true, the caller must call leave.
func (l *limiter) enter(requests, bytes int) (queue int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.accepts(requests, bytes) {
		return 0, false
	}
	l.requests += min(requests, l.maxRequests) // otherwise a larger group could never be executed
	l.bytes += bytes
	_, abandoned := l.abandoned()
	return l.bytes + abandoned, true
}

// accepts reports whether there is space for more requests. The caller must hold l.mu.
func (l *limiter) accepts(requests, bytes int) bool {
	switch {
	case bytes == 0 && requests == 1:
		// A client reads a lock and its queue before it takes the lock. So single reads have some
		// space that neither writes nor batches can fill.
		return l.requests < l.maxRequests+l.maxRequests/4
	case bytes == 0: // reads add nothing to the log
		return l.requests+min(requests, l.maxRequests) <= l.maxRequests
	}
	waiting, queue := l.abandoned()
	waiting, queue = waiting+l.requests, queue+l.bytes
	// A write that exceeds the whole limit is accepted when little else waits; otherwise it could
	// never be executed.
	return waiting+requests <= l.maxRequests && (queue+bytes <= l.limit || queue <= l.limit/8)
}

func (l *limiter) leave(requests, bytes int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.requests -= min(requests, l.maxRequests)
	l.bytes -= bytes
}

// measured adjusts the limit after a write has waited for a queue for the given time. If its client
// has given up before it was complete, that can only show that the limit is too high.
func (l *limiter) measured(queue int, took time.Duration, complete bool) {
	completes := float64(queue) * float64(maxWait) / float64(max(took, 1))
	l.mu.Lock()
	defer l.mu.Unlock()
	if limit := int(min(max(float64(l.minBytes), completes), float64(l.maxBytes))); complete || limit < l.limit {
		l.limit = limit
	}
}

// Accepts reports whether a write of the given size would be accepted now, and not fail
// with [raft.ErrBusy]. It lets the caller reject a write before it receives the value.
func (s *Store) Accepts(bytes int) bool {
	s.waiting.mu.Lock()
	defer s.waiting.mu.Unlock()
	return s.waiting.accepts(1, bytes)
}
