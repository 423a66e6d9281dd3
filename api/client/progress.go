package client

import (
	"io"
	"sync"
	"sync/atomic"
	"time"
)

// When an operation ends
//
// An operation that has no result ends at its deadline. If the caller has set one, with a context or
// Config.Timeout, nothing moves it. Otherwise, the deadline is Config.StallTimeout away, and is postponed by
// the operation's credit: the time up to its last progress. A slow link or a long queue thus causes no timeout.
//
// Until it is sent, an operation makes progress whenever those ahead of it do. It may wait for a session
// (sessionPool.served), for a batch (queue.served and queue.inFlight) and for a connection (node.served).
// Each wait has its own clock, or else successful reads would keep writes waiting in a cluster without a
// leader. Once the request is sent, only the transfer of its own bytes counts (connection.progress), plus
// an allowance for an upload that buffers hide (uploadTime).
//
// The other timeouts end only an attempt, so that the operation can try the next node: see connectTimeout,
// attemptDeadline and leaveIfSilent.

// progress records when something last advanced. It is safe for concurrent use.
type progress struct{ last atomic.Pointer[time.Time] }

func (p *progress) mark() { p.last.Store(new(time.Now())) }

// credit returns the time from began to the last progress, or 0 if there has been none since.
func (p *progress) credit(began time.Time) time.Duration {
	if last := p.last.Load(); last != nil {
		return max(0, last.Sub(began))
	}
	return 0
}

// maxRead limits each read of a body. net/http may return from a chunked one only when the buffer is
// full, which would hide the progress.
const maxRead = 32 << 10

// progressReader marks progress whenever it has read something.
type progressReader struct {
	io.ReadCloser
	progress *progress
}

func (r progressReader) Read(p []byte) (int, error) {
	n, err := r.ReadCloser.Read(p[:min(len(p), maxRead)])
	if err == nil {
		r.progress.mark()
	}
	return n, err
}

// deadline is a time that progress can postpone, up to a limit.
type deadline struct {
	at, limit time.Time
	// movable is set if the caller has chosen no limit.
	movable bool
}

// unlimited is the distance to the limit if the caller has set none.
const unlimited = 100 * 365 * 24 * time.Hour

// fixedDeadline returns a deadline that nothing postpones.
func fixedDeadline(at time.Time) deadline { return deadline{at: at, limit: at} }

// movableDeadline returns a deadline that passes after the given time without progress.
func movableDeadline(after time.Duration) deadline {
	now := time.Now()
	return deadline{now.Add(after), now.Add(max(after, unlimited)), true}
}

func (d deadline) postponed(credit time.Duration) deadline {
	if d.at = d.at.Add(credit); d.at.After(d.limit) {
		d.at = d.limit
	}
	return d
}

// orLater returns a deadline that passes before neither d nor other.
func (d deadline) orLater(other deadline) deadline {
	if other.at.After(d.at) {
		d.at = other.at
	}
	if other.limit.After(d.limit) {
		d.limit, d.movable = other.limit, other.movable
	}
	return d
}

// uploadTime returns how long bodies of this size may advance unseen. Under the caller's deadline, that time
// is not granted: a silent node would use up what the other nodes need.
func (d deadline) uploadTime(size int) time.Duration {
	if !d.movable {
		return 0
	}
	return uploadTime(size)
}

func (d deadline) left() time.Duration { return time.Until(d.at) }

// afterFunc calls f when the deadline has passed in spite of the credit, unless stop is called first.
func (d deadline) afterFunc(credit func() time.Duration, f func()) (stop func()) {
	if d.left() <= 0 {
		f() // a timer would let a request begin first
		return func() {}
	}
	var mu sync.Mutex
	var timer *time.Timer // nil after stop
	mu.Lock()
	defer mu.Unlock()
	timer = time.AfterFunc(d.left(), func() {
		mu.Lock()
		defer mu.Unlock()
		switch left := d.postponed(credit()).left(); {
		case timer == nil:
		case left > 0:
			timer.Reset(left)
		default:
			f()
		}
	})
	return func() {
		mu.Lock()
		defer mu.Unlock()
		timer.Stop()
		timer = nil
	}
}
