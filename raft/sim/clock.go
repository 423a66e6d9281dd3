package sim

// clock is a process's clock. It produces ticks at its own rate.
type clock struct {
	period Time // of a tick
	// next is when the next tick is due.
	next Time
	// waiting is true while a tick is in the inbox.
	waiting bool
}

// setClock draws a rate for the clock.
func (n *node) setClock() {
	slowest, fastest := n.w.faults.slowestClock, n.w.faults.fastestClock
	if slowest == 0 {
		slowest, fastest = 0.98, 1.02
	}
	n.clock.period = n.time(choiceClock, oneTick, func() Time {
		// The explicit conversion prevents a fused multiply-add, which some machines use
		// and which rounds differently.
		return Time(float64(oneTick) / (slowest + float64(n.random.Float64()*(fastest-slowest))))
	})
}

func (n *node) scheduleTick(delay Time) {
	n.clock.next = n.w.now + delay
	if n.w.hand == nil {
		n.later(delay, n.tick)
	}
}

// tick works like a [time.Ticker]: if the previous tick is still in the inbox, this one
// is dropped. So after a pause there is one tick at once, and the next one when it is
// due.
func (n *node) tick() {
	if !n.clock.waiting {
		n.clock.waiting = true
		n.receive(func() {
			n.clock.waiting = false
			n.tickCore()
		})
	}
	late := (n.w.now - n.clock.next) / n.clock.period
	n.scheduleTick(n.clock.next + (late+1)*n.clock.period - n.w.now)
}

// pause pauses the process. When it continues, it receives some of the missed ticks at
// once.
func (n *node) pause(length Time, missed int) {
	if n.w.now < n.pausedUntil {
		return
	}
	n.pausedUntil = n.w.now + length
	n.w.note(n, "is paused until %s", n.pausedUntil)
	n.w.stats.Pauses++
	n.later(0, func() {
		for range missed {
			n.receive(n.tickCore)
		}
	})
}

// tickCore passes a tick to the core.
func (n *node) tickCore() {
	a, before := Action{Verb: Ticks, node: n.id, count: 1}, n.campaigns
	if n.core.Tick(); n.campaigns > before {
		a.Verb, a.count = Timeout, 0
	}
	n.view.ticks++
	n.w.moved(a)
}
