package client

import (
	"io"
	"sync"
	"sync/atomic"
	"time"
)

// This file implements Config.StallTimeout: see "Timeouts" in the package comment. Each wait or transfer postpones an
// operation's deadline by a credit: the time from the start of that wait or transfer to its last progress.
//
// Before an operation is sent, it may wait for a session (sessionPool.served), a batch (queue.served, queue.inFlight)
// and a connection (node.served). It then earns credit from the requests that use the same pool, queue or node. With
// one clock for all three, successful stale reads would keep postponing the writes in a leaderless cluster. After
// sending, only the request's own transfer counts (connection.progress), plus an estimate for uploads that may still
// sit in buffers (creditWithUpload).
//
// connectTimeout, attemptDeadline and leaveIfSilent end only one attempt. Client.send passes a failed attempt's
// credit on to the operation.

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

// maxRead limits each Read of a body. On a chunked body, net/http's Read may block until the buffer is full, so a large
// buffer would hide a slow transfer's progress.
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

// fixedDeadline returns a deadline that nothing postpones.
func fixedDeadline(at time.Time) deadline { return deadline{at: at, limit: at} }

// movableDeadline returns a deadline that passes after the given time without progress.
func movableDeadline(after time.Duration) deadline {
	return deadline{at: time.Now().Add(after), movable: true}
}

func (d deadline) postponed(credit time.Duration) deadline {
	if d.at = d.at.Add(credit); !d.movable && d.at.After(d.limit) {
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
		d.limit = other.limit
	}
	d.movable = d.movable || other.movable
	return d
}

// uploadTime returns the extra time that an attempt gets for uploading size bytes. It is 0 if the deadline is fixed,
// because an attempt on a silent node would otherwise use up the time for trying the other nodes.
func (d deadline) uploadTime(size int) time.Duration {
	if !d.movable {
		return 0
	}
	return uploadTime(size)
}

func (d deadline) left() time.Duration { return time.Until(d.at) }

// afterFunc calls f once the deadline, postponed by credit(), has passed, unless stop is called first.
func (d deadline) afterFunc(credit func() time.Duration, f func()) (stop func()) {
	if d.left() <= 0 {
		f() // synchronously, or the caller could send a request before the timer fires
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
