package simulation

import (
	"context"
	"time"

	"balsa/raft"
	"balsa/raft/node"
)

const deposed = "a deposed leader that did not know it yet was asked through every route"

// deposedScenarios replace a leader without its knowledge. Each defeats a different shortcut for reads.
var deposedScenarios = []Scenario{
	{Name: "leader cut off with a follower", Shows: deposed, Rounds: 2, round: depose((*world).cutOffMinority), adjust: func(p *plan) { p.voters = 5 }},
	{Name: "leader misses its transfer", Shows: deposed, Rounds: 4, round: depose((*world).transferUnheard)},
	{Name: "leader paused", Shows: deposed, Rounds: 4, round: depose((*world).pauseLeader)},
	{Name: "leader gets late replies", Shows: deposed, Rounds: 2, round: depose((*world).delayReplies)},
}

// depose returns a round with a fault that makes the others elect a new leader. The fault returns the
// processes that do not learn of it.
func depose(fault func(w *world, leader *process, followers []*process) []*process) func(*world, int) bool {
	return func(w *world, n int) bool {
		// Some shortcuts apply only if no write is pending, and others only under load.
		w.load.quiet.Store(n%2 == 0)
		s := w.newSample()
		old, followers := w.awaitLeader()
		w.burst(30)
		s.fillCaches(old)
		w.startBurst(60)
		defer w.note(old, "replaced without its knowledge")()
		unaware := fault(w, old, followers)

		s.overwrite(w.leaderBesides(old.id))
		isUnaware := old.node.Leader() == old.id
		defer s.read(old, s.changed)()
		s.change(w.leaderBesides(old.id))
		for _, p := range unaware {
			defer s.readAll(p)()
		}
		old.paused.Store(false)
		time.Sleep(10 * time.Millisecond)
		defer s.readBriefly(old)()
		defer s.rewrite(old)()
		time.Sleep(lateReplies)
		w.net.setLag(old.id, 0)
		w.net.setCuts(nil)
		return isUnaware
	}
}

// cutOffMinority isolates the leader with one of its four followers. That follower's replies must not confirm a read.
func (w *world) cutOffMinority(leader *process, followers []*process) []*process {
	w.isolate(leader, followers[0])
	suspect(leader, followers[1:])
	return []*process{leader, followers[0]}
}

// suspect reports a broken connection to the followers, so that they need not wait for an election timeout.
func suspect(leader *process, followers []*process) {
	for _, p := range followers {
		p.node.ConnectionLost(leader.id)
	}
}

// transferUnheard cuts all links to the leader once it has told a follower to take over. The successor then commits a
// write only milliseconds after the old leader last heard from a quorum, so recent replies must not confirm a read.
func (w *world) transferUnheard(leader *process, _ []*process) []*process {
	_, in := w.linksFrom(leader)
	leader.onSend.Store(new(func(m raft.Message) {
		if _, ok := m.Body.(*raft.TimeoutNow); ok {
			leader.onSend.Store(nil)
			w.net.setCuts(in)
		}
	}))
	w.background.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
		defer cancel()
		_ = leader.node.TransferLeadership(ctx, raft.None) // it cannot learn the result
	})
	return []*process{leader}
}

// pauseLeader stops the leader's loop, and with it the ticks by which it measures time.
func (w *world) pauseLeader(leader *process, followers []*process) []*process {
	leader.paused.Store(true)
	w.isolate(leader)
	suspect(leader, followers)
	return []*process{leader}
}

// lateReplies is longer than the election after a broken connection, and shorter than an election timeout.
const lateReplies = 200 * time.Millisecond

// delayReplies delays the followers' replies until a new leader has been elected. The old leader must not use these
// replies to confirm a read that began after they were sent.
func (w *world) delayReplies(leader *process, followers []*process) []*process {
	w.net.setLag(leader.id, lateReplies)
	time.Sleep(node.DefaultHeartbeat + 10*time.Millisecond)
	out, _ := w.linksFrom(leader)
	w.net.setCuts(out)
	suspect(leader, followers)
	return []*process{leader}
}
