package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"balsa/gossip"
	"balsa/linearizability_test/level"
	"balsa/raft"
)

// Six nodes have the settings of three founders, so any three empty ones are enough for a second cluster.
// A seed fixes the faults, but not the order of the goroutines, so use -count to repeat a failure.
func TestRandomFaults(t *testing.T) {
	for seed := range level.Pick[uint64](3, 8, 300) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			onMachines(t, func(t *testing.T, m *machines) {
				r := &randomRun{
					machines: m, rng: rand.New(rand.NewPCG(seed, 0)), began: time.Now(), all: ids(1, 2, 3, 4, 5, 6),
					contacts: map[[2]int]time.Time{}, couldKnow: map[int]bool{}, stopped: map[string]time.Time{}, clusters: map[gossip.UUID]bool{},
				}
				m.install(r.all, 3, r.all...)
				r.startNodes(r.pick(3))
				for range 14 {
					r.pause([]time.Duration{observeInterval, time.Second, 5 * time.Second, 20 * time.Second}[r.rng.IntN(4)])
					r.injectFault()
				}
				r.endFaults()
				r.awaitRest()
				r.replaceLostDisks()
				r.startOver()
			})
		})
	}
}

type randomRun struct {
	*machines
	rng   *rand.Rand
	began time.Time
	all   []int
	// side is one side of the current partition.
	side []int
	// contacts records since when a node could reach a member of a cluster without interruption.
	// The time is zero if it could from its start.
	contacts map[[2]int]time.Time
	// couldKnow lists the nodes that have had such a contact for noticeTime.
	couldKnow map[int]bool
	// stopped records when the node with a data directory last stopped.
	stopped  map[string]time.Time
	clusters map[gossip.UUID]bool
}

const (
	// observeInterval is the time between two calls of observe.
	observeInterval = 50 * time.Millisecond
	// noticeTime is ample for gossip to call a seed, and for a founder to finish an attempt.
	noticeTime = 12 * time.Second
)

func (r *randomRun) logf(format string, args ...any) {
	r.t.Helper()
	r.t.Logf("%6.2f s: %s", time.Since(r.began).Seconds(), fmt.Sprintf(format, args...))
}

func (r *randomRun) pick(n int) (nodes []int) {
	for _, i := range r.rng.Perm(len(r.all))[:n] {
		nodes = append(nodes, r.all[i])
	}
	return nodes
}

func (r *randomRun) pause(limit time.Duration) {
	for left := time.Duration(r.rng.Int64N(int64(limit))); left > 0; left -= observeInterval {
		time.Sleep(min(left, observeInterval))
		r.observe()
	}
}

func (r *randomRun) injectFault() {
	nodes := r.pick(1 + r.rng.IntN(3))
	switch r.rng.IntN(12) {
	case 0, 1, 2:
		r.startNodes(nodes)
	case 3, 4:
		r.stopNodes(nodes)
	case 5:
		r.stopNodes(nodes)
		r.logf("empty the disks of %v", nodes)
		r.loseDisk(nodes...)
		r.startNodes(nodes)
		if len(nodes) == 3 { // enough founders see the cluster, and then lose sight of it
			r.pause(3 * noticeTime)
			r.partition(nodes)
			r.pause(3 * noticeTime)
		}
	case 6:
		r.remove(nodes[0])
	case 7:
		r.partition(nodes)
	case 8:
		r.partition(nil)
	case 9:
		roundTrip := time.Duration(1+r.rng.IntN(180)) * time.Millisecond
		r.logf("move %v away from the others by a round trip of %v", nodes, roundTrip)
		r.setRoundTrip(nodes, r.except(nodes), roundTrip)
	default: // the easiest way to a second cluster
		nodes = r.except(slices.Collect(maps.Keys(r.nodes)))
		r.logf("move %v far away from the others", nodes)
		r.setRoundTrip(nodes, r.except(nodes), 160*time.Millisecond)
		if r.rng.IntN(4) == 0 {
			r.partition(nodes)
		}
		r.startNodes(nodes)
	}
	r.observe()
}

func (r *randomRun) except(nodes []int) []int {
	return slices.DeleteFunc(slices.Clone(r.all), func(id int) bool { return slices.Contains(nodes, id) })
}

func (r *randomRun) startNodes(nodes []int) {
	for _, id := range nodes {
		if _, started := r.nodes[id]; started {
			continue
		}
		r.logf("start %d", id)
		r.start(id)
		// Otherwise, another founder may still rely on the agreement of the previous run.
		if time.Since(r.stopped[r.configs[id].DataDir]) > noticeTime {
			r.updateContacts(id, time.Time{})
		}
	}
}

func (r *randomRun) stopNodes(nodes []int) {
	for _, id := range nodes {
		r.logf("stop %d", id)
		r.stop(id)
		r.stopped[r.configs[id].DataDir] = time.Now()
		delete(r.couldKnow, id)
		r.observe()
	}
}

func (r *randomRun) partition(side []int) {
	r.logf("cut off %v", side)
	r.side = side
	r.split(side...)
}

// remove asks a leader to remove a node. The faults often prevent that.
func (r *randomRun) remove(id int) {
	ctx, cancel := context.WithTimeout(r.t.Context(), 3*time.Second)
	defer cancel()
	for _, by := range r.all {
		if n := r.nodes[by]; r.runs(by) && n.hasStarted() && n.node.Leader() == raft.NodeID(by) {
			r.logf("remove %d through %d: %v", id, by, n.Remove(ctx, raft.NodeID(id)))
			return
		}
	}
}

func (r *randomRun) endFaults() {
	r.partition(nil)
	r.setRoundTrip(r.all, r.all, time.Millisecond)
	r.startNodes(r.all)
}

func (r *randomRun) runs(id int) bool {
	n, started := r.nodes[id]
	return started && n.running.Err() == nil
}

func (r *randomRun) isMember(id int) bool { return r.runs(id) && r.clusterOf(id) != gossip.UUID{} }

// updateContacts records the given time for each contact of a node that is new.
func (r *randomRun) updateContacts(id int, now time.Time) {
	for _, member := range r.except(ids(id)) {
		link := [2]int{id, member}
		switch since, known := r.contacts[link]; {
		case !r.runs(id) || !r.isMember(member) || slices.Contains(r.side, id) != slices.Contains(r.side, member):
			delete(r.contacts, link)
		case !known:
			r.contacts[link] = now
		case time.Since(since) > noticeTime && time.Since(r.nodes[id].server.Gossip.Self().Since) > noticeTime:
			r.couldKnow[id] = true
		}
	}
}

// observe fails the test if a new cluster has a founder that could have known of an earlier one.
func (r *randomRun) observe() {
	for _, id := range r.all {
		r.updateContacts(id, time.Now())
	}
	for _, id := range r.all {
		if !r.isMember(id) || r.clusters[r.clusterOf(id)] {
			continue
		}
		cluster := r.clusterOf(id)
		configuration, _ := r.nodes[id].server.configuration()
		if len(configuration.Members) == 0 {
			continue // another founder has the first entry
		}
		r.clusters[cluster] = true
		r.logf("%v have founded cluster %s", configuration.Voters(), cluster)
		for _, founder := range configuration.Members {
			if r.hasDisk(founder) && r.couldReachOther(int(founder.ID), cluster) {
				r.t.Fatalf("%s could have known of an earlier cluster", founder.ID)
			}
		}
	}
}

func (r *randomRun) couldReachOther(id int, cluster gossip.UUID) bool {
	return len(r.clusters) > 1 && r.couldKnow[id] || slices.ContainsFunc(r.all, func(member int) bool {
		since, known := r.contacts[[2]int{id, member}]
		return known && since.IsZero() && r.clusterOf(member) != cluster
	})
}

// hasDisk reports whether a member runs with the data directory that its configuration lists.
func (r *randomRun) hasDisk(m raft.Member) bool {
	return r.runs(int(m.ID)) && r.nodes[int(m.ID)].log.Identity().InstanceID == m.Instance
}

// awaitRest waits until each node serves, has exited, or has a good reason to wait.
func (r *randomRun) awaitRest() {
	for deadline := time.Now().Add(90 * time.Second); ; {
		for range 10 * time.Second / observeInterval {
			time.Sleep(observeInterval)
			r.observe()
		}
		err := r.checkRest()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			r.t.Fatal(err)
		}
	}
}

// reasonsToWait may last as long as no cluster serves.
var reasonsToWait = []string{
	"has seen cluster",         // all its members have lost their disks
	notAddedYet,                // the cluster has lost its majority
	changeInProgress,           // it lost the majority during a membership change
	"but 3 are expected",       // more than three founders met before there was a cluster
	"agreed to bootstrap with", // a founder lost its disk after the others had agreed
}

func (r *randomRun) checkRest() (problems error) {
	failures, serving := r.tryRequests()
	for _, id := range r.all {
		n := r.nodes[id]
		var err error
		var allowed bool
		switch {
		case !r.runs(id):
			err = context.Cause(n.running)
			allowed = errors.As(err, new(*RemovedError))
		case r.isMember(id):
			var tried bool
			err, tried = failures[id]
			allowed = tried && (err == nil || !serving[r.clusterOf(id)] && !r.hasMajority(r.clusterOf(id)))
		default:
			err = n.notJoined()
			says := func(reason string) bool { return strings.Contains(err.Error(), reason) }
			allowed = errors.Is(err, ErrIDInUse) || len(serving) > 1 && says("two clusters") ||
				!slices.Contains(slices.Collect(maps.Values(serving)), true) && slices.ContainsFunc(reasonsToWait, says)
		}
		if !allowed {
			problems = errors.Join(problems, fmt.Errorf("node %d: %w", id, err))
		}
	}
	return problems
}

// tryRequests writes and reads through each member, and also reports for each cluster whether any member serves.
func (r *randomRun) tryRequests() (failures map[int]error, serving map[gossip.UUID]bool) {
	failures, serving = map[int]error{}, map[gossip.UUID]bool{}
	for _, id := range r.all {
		if !r.isMember(id) {
			continue
		}
		ctx, cancel := context.WithTimeout(r.t.Context(), time.Second)
		_, err := r.nodes[id].Propose(ctx, nil)
		failures[id] = errors.Join(err, r.nodes[id].Read(ctx, func() {}))
		cancel()
		serving[r.clusterOf(id)] = serving[r.clusterOf(id)] || failures[id] == nil
	}
	return failures, serving
}

// hasMajority reports whether a majority survives in each configuration that a member of the cluster has.
func (r *randomRun) hasMajority(cluster gossip.UUID) (has bool) {
	for _, id := range r.all {
		if !r.isMember(id) || r.clusterOf(id) != cluster {
			continue
		}
		configuration, _ := r.nodes[id].server.configuration()
		var lead, oldLead int // of the surviving voters over the lost ones
		for _, m := range configuration.Members {
			vote := -1
			if r.hasDisk(m) && (!r.isMember(int(m.ID)) || r.clusterOf(int(m.ID)) == cluster) {
				vote = 1
			}
			if m.Voter {
				lead += vote
			}
			if m.OldVoter {
				oldLead += vote
			}
		}
		if len(configuration.Members) > 0 && (lead <= 0 || configuration.Joint() && oldLead <= 0) {
			return false
		}
		has = has || configuration.IsVoter(raft.NodeID(id))
	}
	return has
}

// replaceLostDisks follows the advice of the nodes that still wait beside one working cluster.
func (r *randomRun) replaceLostDisks() {
	failures, serving := r.tryRequests()
	r.logf("%d members; serving: %v", len(failures), serving)
	for by, err := range failures {
		for _, id := range r.all {
			if err == nil && len(serving) == 1 && r.runs(id) && !r.isMember(id) {
				r.logf("replace %d", id)
				check(r.t, r.nodes[by].Remove(testContext(r.t), raft.NodeID(id)))
				r.expect("", id)
			}
		}
	}
}

// startOver resets all nodes at once, in whatever state the faults have left them. Three of them return. In half
// of the runs, each of those is set to be the only founder by mistake.
func (r *randomRun) startOver() {
	founders := r.pick(3)
	if r.rng.IntN(2) == 0 {
		r.logf("reset all nodes, and start %v", founders)
		r.resetAtOnce(founders...)
		r.expect("", founders...)
		return
	}
	r.logf("reset all nodes, and start %v as single founders", founders)
	r.resetAtOnce()
	r.install(founders, 1, r.all...)
	r.startAtOnce(founders...)
	r.expectWaiting(founders, "stop the extra ones")
}
