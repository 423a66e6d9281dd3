package simulation

import (
	"context"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"balsa/kv/history"
	"balsa/raft"
)

// Scenario leads a cluster into a situation that random faults seldom produce, and then checks its answers.
type Scenario struct {
	Name string
	// Shows describes the situation that a round must produce in order to count.
	Shows  string
	Rounds int
	// round begins and ends with a healthy cluster. It returns false if the situation did not arise, for
	// example because of an unexpected election. Such a round is repeated.
	round func(w *world, n int) bool
	// adjust changes the plan. It may be nil.
	adjust func(*plan)
}

// Scenarios lists all scenarios.
var Scenarios = slices.Concat(deposedScenarios, powerScenarios, snapshotScenarios, trafficScenarios, batchScenarios)

// Run runs the rounds of the scenario on one cluster.
func (s Scenario) Run(t *testing.T, seed uint64) Outcome {
	o := simulate(t, seed, s.plan, Bugs{}, func(w *world) {
		for done, tried := 0, 0; done < s.Rounds && !w.failed.Load(); tried++ {
			if tried == 20*s.Rounds {
				w.fail("this run proves nothing: in only %d of %d rounds, %s", done, tried, s.Shows)
			} else if w.play(s, done) {
				done++
			}
		}
	})
	if len(o.Failures) == 0 && o.Verdict.Result == history.Undecided {
		o.Failures = []string{"this run proves nothing: " + o.Verdict.String()}
	}
	return o
}

func (s Scenario) plan(rng *rand.Rand) plan {
	p := plan{
		voters: 3, fewestVoters: 2, clients: 12, keys: 3, thinkTime: 200 * time.Millisecond, largeValue: 600,
		duration:  10 * time.Minute, // only used for timeouts; the rounds decide how long a scenario runs
		network:   quality{delay: 200 * time.Microsecond, jitter: 600 * time.Microsecond},
		diskDelay: 500 * time.Microsecond, aftermath: 500 * time.Millisecond, memTable: 256 << 10, usesRPC: true,
		checkTimeout: 3 * time.Minute,
		limits:       raft.Config{CacheBytes: pick(rng, 1000, 0)},
	}
	if s.adjust != nil {
		s.adjust(&p)
	}
	return p
}

// play runs one round, and reports whether it counts. It has a goroutine of its own, so that await can end it.
func (w *world) play(s Scenario, n int) (counts bool) {
	var round sync.WaitGroup
	round.Go(func() {
		w.awaitHealth()
		counts = s.round(w, n)
	})
	round.Wait()
	return counts
}

// await waits until a condition holds. If it never does, await reports that and ends the round, like t.Fatal.
func (w *world) await(what string, holds func() bool) {
	for began := time.Now(); !holds(); time.Sleep(timeStep + time.Since(began)/20) {
		if time.Since(began) > testTimeout {
			w.fail("waited in vain for %s, for %v of virtual time", what, testTimeout)
			runtime.Goexit()
		}
	}
}

// awaitHealth waits until all servers run and answer linearizable reads.
func (w *world) awaitHealth() {
	for _, s := range w.all() {
		w.insist(fmt.Sprintf("n%d to answer a read", s.id), s.process, func(ctx context.Context, p *process) bool {
			return p.store.ReadBarrier(ctx, 1) == nil && !p.stopped.Load()
		})
	}
}

// insist repeats a request until it succeeds. choose returns the process for the next attempt, or nil.
func (w *world) insist(what string, choose func() *process, request func(context.Context, *process) bool) {
	w.await(what, func() bool {
		ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
		defer cancel()
		p := choose()
		return p != nil && request(ctx, p)
	})
}

// awaitLeader returns the leader, and the other running processes in random order.
func (w *world) awaitLeader() (leader *process, followers []*process) {
	w.await("a leader", func() bool {
		leader, followers = w.leader(), w.running()
		return leader != nil && len(followers) == len(w.all())
	})
	w.source().Shuffle(len(followers), func(i, j int) { followers[i], followers[j] = followers[j], followers[i] })
	return leader, slices.DeleteFunc(followers, func(p *process) bool { return p == leader })
}

// leaderBesides returns a function that finds a leader, but ignores the claim of one server.
func (w *world) leaderBesides(id raft.NodeID) func() *process {
	return func() *process {
		for _, p := range w.running() {
			if p.id != id && p.node.Leader() == p.id {
				return p
			}
		}
		return nil
	}
}

// awaitStart returns the process of a server, as soon as there is one.
func (w *world) awaitStart(id raft.NodeID) (p *process) {
	w.await(fmt.Sprintf("n%d to start", id), func() bool {
		p = w.server(id).process()
		return p != nil && !p.stopped.Load()
	})
	return p
}

// note adds a fault to the log and to the history.
func (w *world) note(p *process, fault string) (end func()) {
	w.logf("n%d: %s", p.id, fault)
	return w.recorder.Annotate(p.id.String(), fault)
}

// linksFrom returns the links from a group of processes to all other servers, and the links back.
func (w *world) linksFrom(group ...*process) (out, in []link) {
	for _, s := range w.all() {
		if !slices.ContainsFunc(group, func(p *process) bool { return p.id == s.id }) {
			for _, p := range group {
				out, in = append(out, link{p.id, s.id}), append(in, link{s.id, p.id})
			}
		}
	}
	return out, in
}

// isolate cuts a group of processes off from the other servers.
func (w *world) isolate(group ...*process) { w.net.setCuts(slices.Concat(w.linksFrom(group...))) }

// makeLeader transfers leadership to a server.
func (w *world) makeLeader(id raft.NodeID) {
	w.insist(fmt.Sprintf("n%d to lead", id), w.leader, func(ctx context.Context, p *process) bool {
		return p.id == id || p.node.TransferLeadership(ctx, id) == nil
	})
}
