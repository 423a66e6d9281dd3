package sim

import "balsa/raft"

// randomCore draws limits that are small enough to be reached: one entry per message, one
// message in the window, no entries in memory.
func randomCore(r random) raft.Config {
	cfg := raft.Config{
		MaxMessageBytes:   pick(r, 1, 60, 200, 1000, 0),
		MaxWindowMessages: pick(r, 1, 2, 3, 8, 0),
		MaxWindowBytes:    pick(r, 1, 100, 1000, 0),
		MaxUnappliedBytes: pick(r, 100, 1000, 0),
		MaxApplyBytes:     pick(r, 1, 100, 1000, 0),
		CacheBytes:        pick(r, 1, 50, 500, 5000, 0),
	}
	cfg.ElectionTicks = pick(r, 10, 10, 10, 20)
	cfg.HeartbeatTicks = pick(r, cfg.ElectionTicks/10, cfg.ElectionTicks/5, cfg.ElectionTicks/2)
	cfg.MaxPromotionLag = pick(r, 1, 10, 0)
	cfg.SendAtOnce = r.coin()
	return cfg
}

func randomWorkload(r random) Workload {
	return Workload{
		Clients:    1 + r.IntN(8),
		Keys:       1 + r.IntN(5),
		Reads:      pick(r, 0.2, 0.5, 0.8),
		ThinkTicks: pick(r, 1, 1, 3, 10),
		maxPadding: pick(r, 0, 20, 200),
	}
}

// isCalm selects the runs that have few kinds of faults, so that nothing interrupts a long series
// of events. Only these runs arrange the return of a former leader.
func isCalm(seed uint64) bool { return seed%8 == 7 }

// randomFaults draws which kinds of faults a run has, and how severe they are. kinds
// forces some of them on or off. On average, a run has half of the kinds (swarm testing).
func randomFaults(r random, seed uint64, core raft.Config, kinds map[string]bool) Faults {
	f := Faults{
		maxDelay:  oneTick / 4,
		downTicks: pick(r, core.ElectionTicks/3, core.ElectionTicks, 4*core.ElectionTicks),
	}
	calm := newRandom(seed, "calm")
	for _, kind := range faultKinds {
		// Draw every kind, so that switching one of them off does not change the others.
		with, on := f, r.IntN(kind.oneIn) == 0
		kind.draw(r, &with, core)
		switch {
		case kind.name == formerLeaderKind:
			on = isCalm(seed)
		case isCalm(seed) && calm.IntN(4) > 0:
			on = false
		}
		if forced, known := kinds[kind.name]; known {
			on = forced
		}
		if on && !(kind.onlyIfAsked && !kinds[kind.name]) {
			f = with
		}
	}
	return f
}

// settleTime is how long after the end of the faults a delayed message can still arrive,
// or a paused process continue.
func (o Options) settleTime() Time {
	f := o.Faults
	longest := max(f.lateTicks+f.duplicateTicks+f.timeoutNowTicks, 2*f.clogTicks, 2*f.pauseTicks,
		2*f.throttleTicks, 2*f.syncTicks, f.diskTicks, f.applyTicks, f.loadTicks, f.reportTicks, 2*f.diskFullTicks)
	if f.leaderFailure > 0 {
		longest = max(longest, 2*o.leaderDownTicks())
	}
	if f.throttleEvery > 0 {
		longest = max(longest, maxQueueing*o.core.ElectionTicks)
	}
	return ticks(longest) + f.maxDelay + f.linkDelay + f.maxWake
}

// leaderDownTicks is the mean time for which a failed new leader is paused or
// disconnected: long enough for another one to be elected.
func (o Options) leaderDownTicks() int { return max(2*o.core.ElectionTicks, o.Faults.downTicks) }
