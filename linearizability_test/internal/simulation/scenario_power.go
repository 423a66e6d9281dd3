package simulation

import (
	"time"

	"balsa/raft"
)

// powerScenarios lose all data that was not synced.
var powerScenarios = []Scenario{
	{Name: "power fails everywhere", Rounds: 8, round: (*world).blackout,
		Shows: "all nodes lost power right after writes, and only one of those that had them came back"},
	{Name: "power fails at the leader", Rounds: 4, round: (*world).loseLeader,
		Shows: "the leader lost power right after a write, and the others were read during the election"},
	{Name: "power fails at a vote", Rounds: 4, round: (*world).loseVoter,
		Shows: "a node lost power right after its vote"},
}

// losePower crashes processes, and keeps their servers down until restorePower.
func (w *world) losePower(processes ...*process) {
	for _, p := range processes {
		w.note(p, "lost power")
		w.server(p.id).staysDown.Store(true)
		p.crash(0)
	}
}

func (w *world) restorePower(p *process) *process {
	w.server(p.id).staysDown.Store(false)
	return w.awaitStart(p.id)
}

// blackout makes the last writes depend on one disk. Two of three servers acknowledge them. After the power
// failure, only one of the two comes back, and forms a majority with the third.
func (w *world) blackout(n int) bool {
	s := w.newSample()
	leader, followers := w.awaitLeader()
	survivor, absent, behind := leader, followers[0], followers[1]
	if n%2 == 1 {
		survivor, absent = absent, survivor
	}
	w.isolate(behind)
	w.load.quiet.Store(n%8 >= 6) // then each batch has only one entry
	w.startBurst(80)
	s.change(w.leader)
	if n%4 < 2 {
		// A sync takes no virtual time, so only a disk that hangs shows whether the server waits for it.
		survivor.hangs.Store(true)
		w.startBurst(40)
		time.Sleep(20 * time.Millisecond)
	}
	w.losePower(leader, followers[0], behind)
	w.net.setCuts(nil)

	first, second := s.readAll(w.restorePower(survivor)), s.read(w.restorePower(behind), s.changed)
	answered := first() && second()
	w.restorePower(absent)
	return answered && !survivor.hangs.Load() // hangs is still set if no write reached the survivor's disk in time
}

// loseLeader crashes the leader before the followers know that its last entry is committed. Their disks are
// slow, so the next leader hears from a quorum long before it has committed an entry of its own.
func (w *world) loseLeader(n int) bool {
	w.load.quiet.Store(n%2 == 0)
	s := w.newSample()
	leader, followers := w.awaitLeader()
	w.startBurst(60)
	s.change(w.leader)
	w.losePower(leader)
	w.net.reset(leader.id)
	for _, p := range followers {
		p.slow.Store(int64(20 * time.Millisecond))
		defer p.slow.Store(int64(w.plan.diskDelay))
	}
	first, second := s.readAll(followers[0]), s.readAll(followers[1])
	answered := first() && second()
	return s.readAll(w.restorePower(leader))() && answered
}

// loseVoter crashes a follower as soon as it has sent a vote.
func (w *world) loseVoter(int) bool {
	_, followers := w.awaitLeader()
	voter := followers[0]
	voter.onSend.Store(new(func(m raft.Message) {
		if isVote(m) {
			w.note(voter, "lost power")
			voter.crash(0)
		}
	}))
	defer voter.onSend.Store(nil)
	w.burst(30)
	w.makeLeader(followers[1].id)
	time.Sleep(10 * time.Millisecond)
	return voter.stopped.Load()
}
