package linearizability_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"time"

	"balsa/api/client"
	"balsa/api/load"
	"balsa/kv/history"
	"balsa/linearizability_test/internal/routes"
	"balsa/linearizability_test/testcluster"
)

// lifeNemeses put real processes through the life of a cluster: it is founded, stopped, restarted and enlarged, and
// its nodes are replaced. Only these runs reach what gossip, gossip/cluster and cmd/balsa do at such moments.
var lifeNemeses = []combination{
	{workload: "mixed", quick: true, nemesis: lifeOf("life of three founders", 3, 3, func(l *life) {
		steps := []func(){
			func() { l.outage(l.waitForLeader(), stopped, keptRunning) },
			func() { l.outage(l.anyVoter(), stopped, stopped) },
			func() { l.outage(l.anyVoter(), cutOff, powerLost) },
			func() { l.outage(l.anyVoter(), killed, diskLost) },
			l.recallLeader,
			func() { l.grow(); l.replaceVoter() },
		}
		for _, i := range l.rng.Perm(len(steps)) {
			steps[i]()
		}
	})},
	{workload: "registers", quick: true, nemesis: lifeOf("life of one founder", 1, 2, func(l *life) {
		l.restartAlone(stopped)
		l.restartAlone(powerLost)
		l.grow()
		l.promote(l.learners()...)
		l.outage(l.nodes[0], stopped, powerLost) // the founder returns with its settings for a cluster of one
	})},
	{workload: "mixed", sample: true, nemesis: lifeOf("mistaken restores", 3, 0, (*life).restoreByMistake)},
}

// life is a run in which the members change.
type life struct {
	*testRun
	voters []*process
	sample *sample
	// faultsEnd has a function for each fault from which the cluster has not recovered yet.
	faultsEnd []func()
}

// lifeOf returns a nemesis that calls live once, however long that takes. The founders are the seeds of all nodes.
func lifeOf(name string, founders, newcomers int, live func(*life)) nemesis {
	return nemesis{
		name: name, nodes: founders, spares: newcomers, stopsMajority: true, maxRate: 800,
		usesSample: true,
		timeout:    lightLoad.timeout, // the machine may become busy during such a long run
		// A short log makes nodes catch up from snapshots. The test promotes learners, not the autopilot.
		flags: []string{"--log-retention", "16", "--stabilization-time", "1h", "--shutdown-timeout", "300ms"},
		prepare: func(c *cluster) {
			behindProxies(c)
			withBadClientLinks(c)
			if missing := lacksFUSE(); missing != "" {
				c.t.Logf("the nodes are killed instead of losing power, which needs %s", missing)
				return
			}
			for _, p := range c.nodes[:3] { // FUSE is slow
				p.onItsOwnDisk()
			}
		},
		inject: func(_ context.Context, s *testRun) {
			var seeds []string
			for _, p := range s.nodes[:founders] {
				seeds = append(seeds, p.Gossip)
			}
			for _, p := range s.nodes {
				p.Seeds = seeds
			}
			if founders == 1 {
				s.nodes[0].Seeds = nil
			}
			live(&life{testRun: s, voters: slices.Clone(s.nodes[:founders]), sample: s.newSample()})
		},
	}
}

func (l *life) anyVoter() *process { return l.voters[l.rng.IntN(len(l.voters))] }

func (l *life) votersBesides(p *process) []*process {
	return slices.DeleteFunc(slices.Clone(l.voters), func(voter *process) bool { return voter == p })
}

// ending is a way in which nodes go away.
type ending string

const (
	keptRunning ending = "kept running"
	cutOff      ending = "cut off"
	stopped     ending = "stopped in good order"
	killed      ending = "killed"
	powerLost   ending = "lost power"
	diskLost    ending = "killed, and the first one has lost its disk"
)

func (l *life) end(how ending, nodes ...*process) {
	if how == keptRunning {
		return
	}
	if how == stopped && runtime.GOOS == "windows" { // it has no SIGTERM
		how = killed
	}
	l.faultsEnd = append(l.faultsEnd, l.fault(string(how), nodes...))
	if how == powerLost {
		cutPower(slices.DeleteFunc(slices.Clone(nodes), func(p *process) bool { return p.disk == nil }))
	}
	for _, p := range nodes {
		switch how {
		case cutOff:
			l.split([]*process{p}, l.others(p))
		case stopped:
			p.terminate()
		default:
			p.kill()
		}
	}
	if how == diskLost {
		nodes[0].wipe()
	}
}

// resume starts a node unless it runs, and asks it for the sample as soon as it listens.
func (l *life) resume(p *process) {
	if !p.started {
		l.run.Recorder().Annotate(fmt.Sprint("n", p.ID), "started")
		p.start()
	}
	l.sample.ask(p)
}

// outage lets the voter behind miss some writes, and then ends the other two voters. The nodes return in the worst
// order. First comes behind, which must not answer while it is alone, and then just one voter that stored the writes.
func (l *life) outage(behind *process, first, rest ending) {
	others, i := l.votersBesides(behind), l.rng.IntN(2)
	holder, last := others[i], others[1-i]
	l.sample.change()
	l.sample.ask(behind)
	l.end(first, behind)
	l.waitForWrites(l.load.writes)
	l.sample.change()
	l.end(rest, holder, last)
	clientsGiveUp := time.Now().Add(l.load.timeout)

	l.split([]*process{behind}, l.others(behind))
	l.resume(behind)
	l.links.heal()
	l.resume(holder)
	if rest == diskLost {
		// If holder voted with its empty disk, it and behind would elect a leader that lacks the writes.
		// Meanwhile, the writes that were in flight time out. last may have them, so their outcome is unknown.
		for end := time.Now().Add(time.Second); time.Now().Before(end) || time.Now().Before(clientsGiveUp); {
			l.sample.ask(behind)
		}
		l.resume(last)
		l.initByMistake(holder, behind, last)
		l.remove(holder)
		l.promote(holder)
	} else {
		l.waitUntilAnswers(behind)
		l.resume(last)
	}
	l.waitUntilRecovered()
}

// recallLeader lets another voter lead while the sample changes. The first leader then leads again, without a restart.
func (l *life) recallLeader() {
	first := l.waitForLeader()
	l.sample.ask(first)
	l.makeLeader(l.votersBesides(first)[0])
	l.sample.change()
	l.makeLeader(first)
	l.sample.ask(first)
}

func (l *life) makeLeader(p *process) {
	l.fault("asked to lead", p)()
	l.waitFor(fmt.Sprintf("n%d to lead", p.ID), func() bool {
		_, _ = p.client.TransferLeadership(l.t.Context(), uint64(p.ID)) // it also fails if the node leads already
		return l.leader() == p
	})
}

// restartAlone restarts the only node.
func (l *life) restartAlone(how ending) {
	l.waitForWrites(l.load.writes)
	l.sample.change()
	l.end(how, l.voters[0])
	l.resume(l.voters[0])
	l.waitUntilRecovered()
	l.sample.ask(l.voters...)
}

// waitUntilRecovered waits for all running nodes. The clients then read their old keys again.
func (l *life) waitUntilRecovered() {
	l.waitReady()
	for _, end := range l.faultsEnd {
		end()
	}
	l.faultsEnd = nil
}

// waitUntilAnswers asks a node for the sample as soon as it answers reads.
func (l *life) waitUntilAnswers(p *process) {
	l.t.Helper()
	l.waitFor(fmt.Sprintf("n%d to answer reads", p.ID), func() bool {
		read := history.Input{Kind: history.Get, Key: sampleKeys[0]}
		return l.routes.do(l.t.Context(), l.routes.endpoint(p), routes.RandomRoute(l.rng, read.Kind), read).Outcome == history.OK
	})
	l.sample.ask(p)
}

func (l *life) waitFor(goal string, isReached func() bool) {
	l.t.Helper()
	for end := time.Now().Add(readyTimeout); !isReached(); load.Pause(l.t.Context(), 2*l.load.pause) {
		for _, p := range l.nodes {
			if err := p.died(); err != nil {
				l.t.Fatal(err)
			}
		}
		if time.Now().After(end) {
			l.t.Fatalf("waited in vain for %s, for %v", goal, readyTimeout)
		}
	}
}

// grow starts all new nodes at the same time. At first, only gossip connects them with the members, so they
// could become another cluster. They must wait instead, and join this one.
func (l *life) grow() {
	newcomers := l.others(l.voters...)
	l.fault("new", newcomers...)()
	l.split(l.voters, newcomers)
	dead := testcluster.FreeAddresses(l.t, 1) // init must heed the other seeds, although this one never answers
	for _, p := range newcomers {
		p.Seeds = slices.Concat(p.Seeds, dead)
		p.start()
	}
	l.sample.ask(newcomers...)
	l.initByMistake(newcomers...)
	l.links.heal()
	for _, p := range newcomers {
		l.waitUntilAnswers(p)
		if ours, its := l.voters[0].client.ClusterID(), l.clusterOf(p); its != ours {
			l.t.Fatalf("n%d belongs to cluster %s, although its seeds belong to %s", p.ID, its, ours)
		}
	}
}

// initByMistake asks the first of the nodes, to create a cluster of them. It must refuse.
func (l *life) initByMistake(nodes ...*process) {
	var ids []uint64
	for _, p := range nodes {
		ids = append(ids, uint64(p.ID))
	}
	operator := nodes[0].newClient() // an earlier client would accept only a node of its cluster
	defer operator.Close()
	var err error
	l.waitFor(fmt.Sprintf("n%d to answer init", ids[0]), func() bool {
		_, err = operator.Init(l.t.Context(), ids...)
		return err == nil || errors.Is(err, client.ErrRejected)
	})
	if err == nil {
		l.waitUntilAnswers(nodes[0]) // so that the history shows the harm
		l.t.Fatalf("n%d has accepted init for the nodes %v", ids[0], ids)
	}
}

func (l *life) clusterOf(p *process) (id string) {
	l.waitFor(fmt.Sprintf("the status of n%d", p.ID), func() bool {
		status, _ := p.status(l.t.Context())
		id = status.ClusterID
		return id != ""
	})
	return id
}

// learners returns the running nodes that are no voters.
func (l *life) learners() []*process {
	return slices.DeleteFunc(l.others(l.voters...), func(p *process) bool { return !p.started })
}

// promote makes nodes voters, as soon as the autopilot has added them and they have caught up.
func (l *life) promote(nodes ...*process) {
	for _, p := range nodes {
		l.waitFor(fmt.Sprintf("n%d to become a voter", p.ID), func() bool {
			_, _ = l.waitForLeader().client.Promote(l.t.Context(), uint64(p.ID)) // the member list shows whether it worked
			m, err := l.members(l.t.Context())
			return err == nil && m.Change == nil && slices.Contains(m.Voters, uint64(p.ID))
		})
		if !slices.Contains(l.voters, p) {
			l.voters = append(l.voters, p)
		}
	}
}

// replaceVoter stops the leader and replaces it with a learner. The old leader then restarts from a state in which it is
// still a voter.
func (l *life) replaceVoter() {
	old := l.waitForLeader()
	l.end(stopped, old)
	l.promote(l.learners()[0])
	l.remove(old)
	l.voters = l.votersBesides(old)
	l.sample.change()
	l.resume(old)
	old.kill() // the node may already have learned of its removal and exited
	l.sample.ask(l.learners()...)
	l.end(killed, l.learners()[1:]...) // one suffices, and each costs time
	l.waitUntilRecovered()
}
