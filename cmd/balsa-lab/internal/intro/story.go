package intro

import (
	"fmt"

	"balsa/raft"
)

const (
	n1 raft.NodeID = iota + 1
	n2
	n3
	n4
	n5
)

// step is one sentence of the story, with the ticks that it describes.
type step struct {
	Section  string  `json:"section"`
	Sentence string  `json:"sentence"`
	Frames   []frame `json:"frames"`
}

// storyDraws are the random parts of the election timeouts in the story. They are far enough apart
// that each election has only one candidate.
var storyDraws = map[raft.NodeID]int{n1: 0, n2: 66, n3: 30, n4: 60, n5: 69}

// recorder turns what happens in a cluster into steps.
type recorder struct {
	*cluster
	section string
	steps   []step
}

// record runs the story. story_test.go checks each sentence against its frames.
func record() ([]step, error) {
	r := &recorder{}
	for _, part := range []struct {
		servers int
		tell    func()
	}{{5, r.opening}, {1, r.oneServer}, {5, r.fiveServers}} {
		var err error
		if r.cluster, err = newCluster(part.servers, func(id raft.NodeID) int { return storyDraws[id] }); err == nil {
			part.tell()
			err = r.err
		}
		if err != nil {
			return r.steps, fmt.Errorf("recording chapter 0: %w", err)
		}
	}
	return r.steps, nil
}

func (r *recorder) opening() {
	r.section = "Why replicate"
	r.runUntil(r.settled)
	r.write(n1)
	r.say("Raft makes several servers act as one server that keeps its data and goes on working when some of them fail.", r.after(45))
}

func (r *recorder) oneServer() {
	r.runUntil(r.settled)
	r.write(n1)
	r.say("Begin with a single server: a client sends it the write x=1, and the server stores it and answers “ok”.", r.answered(1))
	r.runUntil(r.after(lingerTicks))
	r.crash(n1)
	r.write(n1)
	r.say("When this one machine crashes, clients get no answer, and if its disk has died too, x is gone for good.", r.answered(2))
}

func (r *recorder) fiveServers() {
	r.say("So we run five servers, each with its own log, a list of writes, and Raft’s job is to make all five logs the same.", r.after(0))
	r.election()
	r.firstWrite()
	r.leaderCrashes()
	r.partition()
	r.repair()
}

func (r *recorder) election() {
	r.section = "An election"
	r.say("Every server starts as a follower, and waits a random time for a leader: the ring around it is its election timer.", r.after(50))
	r.say("n1’s timer runs out first, so it starts polling: it asks the others whether they would vote for it as their leader.", r.then(r.is(n1, raft.PreCandidate), 4))
	r.say("Most say yes, so n1 becomes a candidate: it begins term 2 (each election has a new term), votes for itself, and asks for votes.", r.then(r.is(n1, raft.Candidate), 2))
	r.say("Each server has only one vote per term, so a candidate with a majority, three of five, is the only leader of that term.", r.is(n1, raft.Leader))
	r.say("The leader keeps sending heartbeats, short messages that reset the followers’ timers, so nobody starts another election.", r.after(2*heartbeatTicks+4))
}

func (r *recorder) firstWrite() {
	r.section = "A write"
	r.write(n1)
	r.say("A client sends x=1 to the leader, which appends it to its log as a new entry, and sends a copy to every follower.", r.after(clientTicks+4))
	r.say("Once a majority has stored the entry, it is committed: the cluster will never lose it, although no server knows that yet.", r.then(func() bool { return r.committed(r.writes[0]) }, 3))
	r.say("The leader finds out from the replies, and only now does it mark the entry with ✓, set x to 1, and answer “ok”.", r.then(func() bool { return r.writes[0].outcome == ok }, 3))
	r.say("The followers find out from the leader’s next message, and set x to 1 as well.", r.settled)
}

func (r *recorder) leaderCrashes() {
	r.section = "A crash"
	r.crash(n1)
	r.say("Now the leader crashes, and without its heartbeats the timers keep running down, until n3’s runs out first.", r.is(n3, raft.PreCandidate))
	r.say("A server refuses to vote for a candidate whose log is behind its own, and any majority includes a server with x=1: n3 has x=1, and wins term 3.", r.is(n3, raft.Leader))
	r.write(n3)
	r.say("That is why nothing was lost, and since four servers still make a majority, the next write, x=2, is committed without n1.", r.then(r.answered(2), 5))
	r.start(n1)
	r.say("When n1 restarts, it is a follower, and the new leader sends it the entry that it has missed.", r.settled)
}

func (r *recorder) partition() {
	r.section = "A partition"
	r.split(n3)
	r.say("Now the network splits in two, and the leader and n4 are cut off from the other three.", r.after(heartbeatTicks))
	r.write(n3)
	r.say("n3 still accepts a write, x=3, but only two servers can store it, so it is not committed, and the client has to wait.", r.after(clientTicks+2*nearTicks))
	r.say("The other three are a majority, and elect n1 for term 4, while n3 still believes that it leads.", r.is(n1, raft.Leader))
	r.write(n1)
	r.say("Two leaders do no harm, because only one can reach a majority: n1 commits a new write, x=4, while x=3 is still waiting.", r.answered(4))
	r.say("After a while without replies from a majority, n3 gives up and becomes a follower.", r.then(r.is(n3, raft.Follower), 8))
}

func (r *recorder) repair() {
	r.section = "The repair"
	r.heal()
	r.say("The network heals, and n3 and n4 hear from the leader of a newer term, so they follow it.", func() bool {
		return r.server(n3).Core.Leader == n1 && r.server(n4).Core.Leader == n1
	})
	r.say("The leader’s log wins: x=3, which was never committed, gives way to x=4, and the client that sent x=3 learns that it failed.", r.answered(3))
	r.say("All five logs are the same again, and they contain every write that was answered with “ok”.", r.then(r.settled, lingerTicks))
}

// say adds a step, which lasts until done returns true.
func (r *recorder) say(sentence string, done func() bool) {
	s := step{Section: r.section, Sentence: sentence}
	r.runUntil(func() bool {
		s.Frames = append(s.Frames, r.frame())
		return done()
	})
	r.steps = append(r.steps, s)
}

// The conditions that end a step.

func (r *recorder) after(ticks int) func() bool {
	end := r.now + ticks
	return func() bool { return r.now >= end }
}

// then becomes true some ticks after another condition.
func (r *recorder) then(first func() bool, ticks int) func() bool {
	var later func() bool
	return func() bool {
		if later == nil && first() {
			later = r.after(ticks)
		}
		return later != nil && later()
	}
}

func (r *recorder) is(id raft.NodeID, role raft.Role) func() bool {
	return func() bool { return r.server(id).Core.Role == role }
}

// answered becomes true when the client that writes this value no longer waits.
func (r *recorder) answered(value int) func() bool {
	return func() bool { return r.writes[value-1].state(r.now) != waiting }
}
