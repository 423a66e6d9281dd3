package simulation

import (
	"sync/atomic"
	"time"

	"balsa/linearizability_test/internal/routes"
	"balsa/raft"
	"balsa/raft/node"
)

// trafficScenarios disturb many concurrent requests.
var trafficScenarios = []Scenario{
	{Name: "slow node", Rounds: 6, round: (*world).slowNode, adjust: func(p *plan) { p.audits = true },
		Shows: "one node received or applied entries much later than the others"},
	{Name: "connections break", Rounds: 4, round: (*world).breakConnections,
		Shows: "connections broke, or damaged their data, while they carried requests"},
	{Name: "leadership moves", Rounds: 12, round: (*world).moveLeadership,
		Shows: "leadership was transferred during writes"},
	{Name: "leader replaced during writes", Rounds: 6, round: (*world).replaceBusyLeader, adjust: func(p *plan) { p.audits = true },
		Shows: "a leader was replaced while it received writes"},
	{Name: "overwritten entries return", Rounds: 2, round: (*world).reviveEntries, adjust: func(p *plan) { p.voters = 5 },
		Shows: "a second leader reached only the first, whose pending entries survived on the third leader"},
	{Name: "members change", Rounds: 1, round: (*world).changeMembers, adjust: func(p *plan) { p.spares, p.tail, p.maxLog = 2, 50, 100 },
		Shows: "a series of membership changes was committed during writes"},
}

func (w *world) slowNode(n int) bool {
	slow, followers := w.awaitLeader()
	if n%3 > 0 {
		slow = followers[0]
	}
	if n%3 < 2 {
		defer w.note(slow, "slow disk")()
		slow.slow.Store(int64(10 * time.Millisecond))
		defer slow.slow.Store(int64(w.plan.diskDelay))
	} else {
		defer w.note(slow, "slow link")()
		w.net.setLag(slow.id, 10*time.Millisecond)
		defer w.net.setLag(slow.id, 0)
	}
	w.burst(400)
	return true
}

func (w *world) breakConnections(n int) bool {
	if n == 3 {
		// After a damaged length, a receiver waits for the rest of the frame for longer than a request may take.
		defer w.net.resetIf(func(*connection) bool { return true })
		w.net.setFlips(0.02)
		defer w.net.setFlips(0)
	}
	for range 12 {
		_, followers := w.awaitLeader()
		w.burst(40)
		w.note(followers[0], "connections broken")
		w.net.reset(followers[0].id)
	}
	return true
}

func (w *world) moveLeadership(int) bool {
	_, followers := w.awaitLeader()
	w.burst(30)
	w.startBurst(40)
	w.makeLeader(followers[0].id)
	return true
}

// replaceBusyLeader cuts off a leader that has uncommitted entries. Its successor commits some and replaces the rest. In
// every second round, the entries have not even reached the old leader's own disk.
func (w *world) replaceBusyLeader(n int) bool {
	old, followers := w.awaitLeader()
	w.burst(20)
	defer w.note(old, "cut off")()
	if n%2 == 0 {
		old.slow.Store(int64(400 * time.Millisecond))
		defer old.slow.Store(int64(w.plan.diskDelay))
	}
	w.startBurst(60)
	w.sendSome(old)
	w.isolate(old)
	w.sendSome(old)
	suspect(old, followers)
	w.await("a new leader", func() bool { return w.leaderBesides(old.id)() != nil })
	w.net.setCuts(nil)
	w.burst(40)
	return true
}

// reviveEntries follows the paper's Figure 8. The first leader must not report its writes as failed when they
// vanish from its log, because one follower still has them.
func (w *world) reviveEntries(int) bool {
	w.load.quiet.Store(true)
	first, followers := w.awaitLeader()
	third, others := followers[0], followers[1:]
	defer w.note(first, "in a minority")()
	w.isolate(first, third)
	w.sendSome(first)
	w.sendSome(first)
	var second atomic.Pointer[process]
	for _, p := range others {
		p.onSend.Store(new(func(m raft.Message) {
			if _, leads := m.Body.(*raft.AppendEntries); leads && second.CompareAndSwap(nil, p) {
				w.isolate(first, p)
			}
		}))
		defer p.onSend.Store(nil)
	}
	w.await("a second leader", func() bool { return second.Load() != nil })
	time.Sleep(5 * node.DefaultElection)
	isRevived := third.node.Leader() == third.id
	w.net.setCuts(nil)
	time.Sleep(node.DefaultElection)
	return isRevived
}

// sendSome sends a few operations. It uses no sessions, because their deduplication would hide a write that is submitted
// twice. It waits until the entries have reached the followers, but not for the replies.
func (w *world) sendSome(p *process) {
	c := w.newClient(0)
	for range 4 {
		in := c.randomOperation()
		route := routes.RandomRoute(c.rng, in.Kind)
		w.clients.Go(func() { w.send(p, route, in) })
	}
	time.Sleep(w.plan.network.delay + w.plan.network.jitter + 2*timeStep)
}

func (w *world) changeMembers(int) bool {
	w.await("six membership changes", func() bool {
		w.membersChange()
		w.burst(30)
		return w.seen.changes.Load() >= 6
	})
	return true
}
