package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"balsa/gossip"
	"balsa/linearizability_test/level"
	"balsa/raft"
)

// Calls of Init meet crashes, partitions and lost disks, on six real replicas that have each other as seeds.
// A seed fixes the faults, but not the order of the goroutines, so use -count to repeat a failure.
func TestRandomFaults(t *testing.T) {
	for seed := range level.Pick[uint64](3, 8, 300) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			onMachines(t, func(t *testing.T, m *machines) {
				r := &randomRun{
					machines: m, rng: rand.New(rand.NewPCG(seed, 0)), began: time.Now(), all: ids(1, 2, 3, 4, 5, 6),
					clusters: map[raft.InstanceID]gossip.UUID{},
				}
				m.install(r.all, r.all...)
				r.founders = slices.Sorted(slices.Values(r.pick(3)))
				r.startNodes(r.founders)
				r.beginInit(r.founders)
				for range 14 {
					r.pause([]time.Duration{observeInterval, time.Second, 5 * time.Second, 20 * time.Second}[r.rng.IntN(4)])
					r.injectFault()
				}
				r.endFaults()
				r.repeatInit()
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
	// founders are the nodes that most calls of Init name.
	founders []int
	calls    sync.WaitGroup
	// clusters has the cluster of each data directory that has had one.
	clusters map[raft.InstanceID]gossip.UUID
}

// observeInterval is the time between two calls of observe.
const observeInterval = 50 * time.Millisecond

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
	switch r.rng.IntN(13) {
	case 0, 1, 2:
		r.startNodes(nodes)
	case 3, 4:
		r.stopNodes(nodes)
	case 5:
		r.stopNodes(nodes)
		r.logf("empty the disks of %v", nodes)
		r.loseDisk(nodes...)
		r.startNodes(nodes)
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
	case 10:
		r.beginInit(slices.Sorted(slices.Values(nodes)))
	default:
		r.beginInit(r.founders)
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
	}
}

func (r *randomRun) stopNodes(nodes []int) {
	for _, id := range nodes {
		r.logf("stop %d", id)
		r.stop(id)
		r.observe()
	}
}

func (r *randomRun) partition(side []int) {
	r.logf("cut off %v", side)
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
	r.calls.Wait()
}

// beginInit starts a call that the next faults meet, or that is interrupted.
func (r *randomRun) beginInit(nodes []int) {
	if n, started := r.nodes[nodes[0]]; started {
		r.logf("init %v", nodes)
		ctx, cancel := context.WithTimeout(r.t.Context(), time.Millisecond<<r.rng.IntN(15))
		r.calls.Go(func() {
			defer cancel()
			r.logf("init %v returns %v", nodes, n.Init(ctx, nodeIDs(nodes)...))
		})
	}
}

// repeatInit checks that a repeat completes the cluster, if it is the only one, and all its directories exist.
func (r *randomRun) repeatInit() {
	r.pause(time.Minute)
	first := r.nodes[r.founders[0]]
	if !r.isMember(r.founders[0]) {
		return
	}
	plan, err := first.server.bootstrapPlan()
	check(r.t, err)
	isOther := func(cluster gossip.UUID) bool { return cluster != first.server.clusterID() }
	if plan == nil || plan.Servers[0].ID != uint64(r.founders[0]) ||
		slices.ContainsFunc(slices.Collect(maps.Values(r.clusters)), isOther) {
		return
	}
	var named []int
	for _, s := range plan.Servers {
		if !r.hasDisk(raft.Member{ID: raft.NodeID(s.ID), Instance: raft.InstanceID(s.InstanceID)}) {
			return
		}
		named = append(named, int(s.ID))
	}
	r.logf("repeat init %v", named)
	r.init(named...)
}

func (r *randomRun) runs(id int) bool {
	n, started := r.nodes[id]
	return started && n.running.Err() == nil
}

func (r *randomRun) isMember(id int) bool { return r.runs(id) && r.clusterOf(id) != gossip.UUID{} }

// observe fails the test if a data directory has changed its cluster.
func (r *randomRun) observe() {
	for _, id := range slices.DeleteFunc(slices.Clone(r.all), func(id int) bool { return !r.isMember(id) }) {
		dir, cluster := r.nodes[id].log.Identity().InstanceID, r.clusterOf(id)
		if earlier, known := r.clusters[dir]; known && earlier != cluster {
			r.t.Fatalf("the directory of node %d belongs to cluster %s, and belonged to %s", id, cluster, earlier)
		}
		r.clusters[dir] = cluster
	}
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
	"no seed belongs", // no call of Init has written anything, or all members have lost their disks
	notAddedYet,       // the cluster has lost its majority
	noLeaderYet,       // it lost the majority during a membership change, or never had one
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
			err = n.server.NotJoined()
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

// startOver resets all nodes at once, in whatever state the faults have left them. Three of them return.
func (r *randomRun) startOver() {
	r.logf("reset all nodes, and start %v", r.founders)
	r.resetAtOnce(r.founders...)
	r.expectWaiting(r.founders)
	r.init(r.founders...)
	r.expect("", r.founders...)
}
