package simulation

import (
	"time"
)

// machineStalls stops one state machine, or all of them, for up to five seconds. Disks and heartbeats continue.
func (w *world) machineStalls(victim *process) {
	stalled, length := w.running(), w.upTo(5*time.Second)
	if w.below(4) > 0 {
		stalled = []*process{victim}
	}
	for _, p := range stalled {
		p.stall(length)
	}
}

func (p *process) stall(length time.Duration) {
	p.w.logf("n%d applies nothing for %v", p.id, length)
	p.w.seen.stalls.Add(1)
	p.stalledUntil.Store(time.Now().Add(length).UnixNano())
}

func (p *process) waitWhileStalled() {
	for time.Now().UnixNano() < p.stalledUntil.Load() && !p.stopping.Load() {
		time.Sleep(10 * time.Millisecond)
	}
}
