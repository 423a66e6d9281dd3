package node

import (
	"time"

	"balsa/raft"
)

// clock produces the ticks of the loop. It drops ticks if the loop is late, as a [time.Ticker]
// does: if this process was paused, the core must not believe that the leader was silent in
// the meantime.
//
// Unlike a Ticker, it can sleep for several ticks. A node at rest spends most of its CPU time
// on waking up, so it should do that rarely.
type clock struct {
	tick  time.Duration
	next  time.Time // when the next tick is due
	timer *time.Timer
	sleep int // the number of ticks until the timer fires
}

func newClock(tick time.Duration) *clock {
	return &clock{tick: tick, next: time.Now().Add(tick), timer: time.NewTimer(tick), sleep: 1}
}

// passed returns how many ticks have passed since the last call, except for the one at which
// the timer fires. The second result reports whether that one has passed, too.
func (c *clock) passed() (early int, due bool) {
	late := time.Since(c.next)
	if late < 0 {
		return 0, false
	}
	ticks := 1 + int(late/c.tick)
	c.next = c.next.Add(time.Duration(ticks) * c.tick)
	if ticks < c.sleep {
		c.sleep -= ticks
		return ticks, false
	}
	early, c.sleep = c.sleep-1, 0
	return early, true
}

// set makes the timer fire after the given number of ticks, at least one, or earlier.
//
// It postpones a timer that would fire much earlier, so that a follower at rest wakes up only
// for the messages of its leader. But it does not postpone one that fires at the next tick: a
// client whose requests follow each other would change it twice for each of them, and that can
// need a system call.
func (c *clock) set(ticks int) {
	if ticks < c.sleep || 2*c.sleep < ticks && c.sleep != 1 {
		c.sleep = ticks
		c.timer.Reset(time.Until(c.next) + time.Duration(ticks-1)*c.tick)
	}
}

// quietTicks returns how many of the next ticks have no effect, so that the loop can sleep
// until the one after them.
//
// After a pause of this process, the core gets all of these ticks at once, although the
// leader's heartbeats may still be on their way to the inbox. So the loop sleeps for only half
// of the time until an election: otherwise, a busy machine would cause elections.
func (l *loop) quietTicks() int {
	switch quiet := l.core.QuietTicks(); {
	case l.clientsWait():
		return 0 // each tick ends those whose contexts have ended
	case l.core.Role() == raft.Leader:
		return quiet
	default:
		return quiet / 2
	}
}

func (l *loop) tick() {
	l.now++
	l.core.Tick()
}

// afterTicks does the work that depends on time: it ends or repeats requests, and checks the state machine
// and the disk.
func (l *loop) afterTicks() {
	l.waiters.endIfDone(&l.node.abandoned, l.waitsFor)
	l.reads.endIfDone(l.waitsFor)
	l.reads.ask(l.core)
	l.reads.refuse(l.core)
	l.checkMachine()
	l.checkFullDisk()
}
