package simulation

const caughtUp = "a node missed changes and deletions, installed a snapshot, and was read through every route"

// snapshotScenarios keep a server away until the log no longer has the entries that it needs.
var snapshotScenarios = []Scenario{
	{Name: "snapshot", Shows: caughtUp, Rounds: 4, round: (*world).catchUp, adjust: func(p *plan) {
		shortLog(p)
		p.expiringKeys = 3
	}},
	{Name: "snapshot interrupted", Shows: caughtUp, Rounds: 3, round: (*world).catchUp, adjust: func(p *plan) {
		shortLog(p)
		p.largeValue, p.network.breaks, p.crashesInRecovery = 120_000, 0.3, true
	}},
}

func shortLog(p *plan) { p.tail, p.maxLog, p.audits = 10, 30, true }

// catchUp isolates a follower or the leader, which also has entries that must be replaced.
func (w *world) catchUp(n int) bool {
	s := w.newSample()
	away, followers := w.awaitLeader()
	if n%2 == 0 {
		away = followers[0]
	}
	s.fillCaches(away)
	back := w.note(away, "cut off")
	w.startBurst(30)
	w.isolate(away)
	w.net.reset(away.id)
	s.change(w.leaderBesides(away.id))
	w.burst(150)
	installed := w.server(away.id).snapshots.Load()
	w.net.setCuts(nil)
	back()

	w.startBurst(30)
	s.readAll(w.awaitStart(away.id))() // while it catches up
	if n%4 >= 2 {
		w.losePower(w.awaitStart(away.id))
		w.restorePower(away)
	}
	// Only the leader's state decides the response to a write.
	w.makeLeader(away.id)
	p := w.awaitStart(away.id)
	answered := s.readAll(p)()
	s.rewrite(p)()
	return answered && w.server(away.id).snapshots.Load() > installed
}
