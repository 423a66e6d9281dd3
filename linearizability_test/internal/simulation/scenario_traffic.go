package simulation

import "time"

// trafficScenarios disturb many concurrent requests.
var trafficScenarios = []Scenario{
	{Name: "slow node", Rounds: 6, round: (*world).slowNode,
		Shows: "one node received or applied entries much later than the others"},
	{Name: "connections break", Rounds: 4, round: (*world).breakConnections,
		Shows: "connections broke, or damaged their data, while they carried requests"},
	{Name: "leadership moves", Rounds: 12, round: (*world).moveLeadership,
		Shows: "leadership was transferred during writes"},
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
