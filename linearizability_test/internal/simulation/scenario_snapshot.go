package simulation

import (
	"context"
	"time"

	"balsa/raft"
	"balsa/raft/node"
)

const caughtUp = "a node missed changes and deletions, installed a snapshot, and was read through every route"

// snapshotScenarios keep a server away until the log no longer has the entries that it needs.
var snapshotScenarios = []Scenario{
	{Name: "snapshot", Shows: caughtUp, Rounds: 6, round: (*world).catchUp, adjust: func(p *plan) {
		shortLog(p)
		p.expiringKeys = 3
	}},
	{Name: "snapshot interrupted", Shows: caughtUp, Rounds: 3, round: (*world).catchUpWithBreaks, adjust: func(p *plan) {
		shortLog(p)
		p.largeValue, p.network.breaks, p.crashesInRecovery = 120_000, 0.3, true
	}},
}

func shortLog(p *plan) { p.tail, p.maxLog, p.audits = 10, 30, true }

// catchUpWithBreaks counts no round until a transfer has been interrupted.
func (w *world) catchUpWithBreaks(n int) bool {
	return w.catchUp(n) && w.seen.brokenSnapshots.Load() > 0
}

// catchUp isolates a server until it needs a snapshot. In odd rounds, that server is the leader, so it also has
// uncommitted entries that must be replaced.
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
	if n < 2 {
		time.Sleep(2 * node.DefaultElection) // until the isolated server no longer knows of a leader
		s.readBriefly(w.awaitStart(away.id))()
	}
	if n >= 4 {
		// A new leader takes a new snapshot. Without further writes, the reads wait only for its installation.
		w.load.quiet.Store(true)
		defer w.load.quiet.Store(false)
		w.insist("another leader", w.leaderBesides(away.id), func(ctx context.Context, p *process) bool {
			return p.node.TransferLeadership(ctx, raft.None) == nil
		})
		w.net.setLag(away.id, 10*time.Millisecond)
		defer w.net.setLag(away.id, 0)
	}
	installed := w.server(away.id).snapshots.Load()
	w.net.setCuts(nil)
	back()

	w.startBurst(30)
	s.read(w.awaitStart(away.id), s.changed, s.deleted, s.created)() // while it catches up
	if n%4 >= 2 {
		w.losePower(w.awaitStart(away.id))
		w.restorePower(away)
	}
	// The response to a write depends only on the leader's state, so make the server lead to test its state with writes.
	w.makeLeader(away.id)
	p := w.awaitStart(away.id)
	answered := s.readAll(p)()
	s.rewrite(p)()
	return answered && w.server(away.id).snapshots.Load() > installed
}
