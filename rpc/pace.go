package rpc

import (
	"time"
)

// pace limits the data rate of a snapshot, to leave capacity on the network, disks and
// processors for other work.
type pace struct {
	// rate is in bytes per second. A negative rate means no limit.
	rate int64
	// longest is the maximum length of a single pause. It keeps the receiver from
	// timing out, even if the rate is very low.
	longest time.Duration
	// due is when the next chunk may be sent.
	due time.Time
}

// maxCatchUp is how much lost time a snapshot may make up for. It is long enough that
// timers which fire late do not lower the rate, and short enough that a receiver is not
// flooded after it was busy.
const maxCatchUp = 10 * time.Millisecond

// pause returns how long to wait before a chunk of the given size is sent.
func (p *pace) pause(bytes int, now time.Time) time.Duration {
	if p.rate < 0 {
		return 0
	}
	if earliest := now.Add(-maxCatchUp); p.due.Before(earliest) {
		p.due = earliest
	}
	wait := min(p.due.Sub(now), p.longest)
	p.due = p.due.Add(time.Duration(int64(bytes) * int64(time.Second) / p.rate))
	return wait
}

// sleep waits for a pause, or until the connection breaks.
func (s *snapshotConn) sleep(pause time.Duration) error {
	if pause <= 0 {
		return nil
	}
	timer := time.NewTimer(pause)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-s.broken():
		return s.connectionLost()
	}
}
