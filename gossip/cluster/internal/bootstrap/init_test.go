package bootstrap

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
	"testing/synctest"
	"time"

	"balsa/gossip"
	"balsa/linearizability_test/level"
)

// world simulates nodes 1 to 5. Each has all the others as seeds.
type world struct {
	t  *testing.T
	mu sync.Mutex
	// lossy makes the network lose, delay and repeat messages, and gossip report old tables.
	lossy  bool
	rng    *rand.Rand
	nodes  map[uint64]*Answer
	down   map[uint64]bool
	tables [][]gossip.Member
	// written has the cluster of each directory that has ever written a plan.
	written map[gossip.UUID]gossip.UUID
	disks   byte
	tasks   sync.WaitGroup
}

func newWorld(t *testing.T, seed uint64) *world {
	w := &world{t: t, rng: rand.New(rand.NewPCG(seed, 0))}
	w.nodes = map[uint64]*Answer{}
	w.down = map[uint64]bool{}
	w.written = map[gossip.UUID]gossip.UUID{}
	for id := uint64(1); id <= 5; id++ {
		w.wipe(id)
	}
	return w
}

func (w *world) wipe(id uint64) {
	w.disks++
	w.nodes[id] = &Answer{Server: Server{id, gossip.UUID{w.disks}, fmt.Sprint("host", id, ":1")}}
}

func (w *world) table() []gossip.Member {
	w.mu.Lock()
	defer w.mu.Unlock()
	var table []gossip.Member
	for id := uint64(1); id <= 5; id++ {
		m := gossip.Member{ID: id, InstanceID: w.nodes[id].InstanceID, ClusterID: w.nodes[id].Cluster}
		if !w.down[id] {
			m.Status = gossip.StatusAlive
		}
		table = append(table, m)
	}
	if w.tables = append(w.tables, table); w.lossy && w.rng.IntN(4) == 0 {
		return w.tables[w.rng.IntN(len(w.tables))]
	}
	return table
}

// travel delays a message, and reports whether it arrives.
func (w *world) travel(limit time.Duration) bool {
	w.mu.Lock()
	lossy, delay, lost := w.lossy, time.Duration(w.rng.Int64N(int64(limit))), w.rng.IntN(10) == 0
	w.mu.Unlock()
	if lossy {
		time.Sleep(delay)
	}
	return !lossy || !lost
}

func (w *world) ask(_ context.Context, m gossip.Member, plan *Plan) (Answer, error) {
	if !w.travel(100 * time.Millisecond) {
		w.tasks.Go(func() { // it may still arrive, long after the caller has given up
			if w.travel(3 * time.Second) {
				_, _ = w.deliver(m, plan)
			}
		})
		return Answer{}, errors.New("timeout")
	}
	a, err := w.deliver(m, plan)
	if !w.travel(100 * time.Millisecond) {
		return Answer{}, errors.New("the answer was lost")
	}
	return a, err
}

// deliver relies on Check alone: unlike a real log, this one would accept a second plan.
func (w *world) deliver(m gossip.Member, plan *Plan) (Answer, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := w.nodes[m.ID]
	if w.down[m.ID] {
		return Answer{}, errors.New("connection refused")
	}
	if plan != nil && n.Check(*plan) == nil {
		if earlier, has := w.written[n.InstanceID]; has && earlier != plan.ClusterID() {
			w.t.Errorf("a directory of node %d belongs to two clusters", n.ID)
		}
		if plan.Servers[slices.Index(plan.IDs(), n.ID)].InstanceID != n.InstanceID {
			w.t.Errorf("a wiped disk of node %d was admitted", n.ID)
		}
		n.Cluster = plan.ClusterID()
		n.Plan = plan
		w.written[n.InstanceID] = n.Cluster
	}
	if n.InstanceID != m.InstanceID {
		return Answer{}, errors.New("another directory")
	}
	a := *n
	for _, seed := range w.nodes {
		if !w.down[seed.ID] && seed.Cluster != (gossip.UUID{}) {
			a.Seeds = append(a.Seeds, Seed{seed.ID, seed.Cluster})
		}
	}
	return a, nil
}

func (w *world) init(ids ...uint64) (Result, error) {
	return Init(w.t.Context(), ids, ids[0], w.table(), w.ask)
}

// injectFault crashes a node, restarts it, perhaps at another address, or wipes its disk.
func (w *world) injectFault(mayWipe bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch id := 1 + w.rng.Uint64N(5); w.rng.IntN(8) {
	case 0:
		w.down[id] = true
	case 1, 2:
		w.nodes[id].RPCAddr += "0"
	case 3:
		if mayWipe {
			w.wipe(id)
		}
	default:
		clear(w.down)
	}
}

// checkWritten fails the test unless as many directories as there are named nodes belong to a cluster.
func (w *world) checkWritten(cluster gossip.UUID, named []uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	others := func(c gossip.UUID) bool { return c != cluster }
	if written := slices.DeleteFunc(slices.Collect(maps.Values(w.written)), others); len(written) != len(named) {
		w.t.Errorf("init %v has succeeded, but %d nodes have written the plan", named, len(written))
	}
}

// simulate runs the calls at random times, during faults, and then ends the faults.
func (w *world) simulate(mayWipe bool, calls ...[]uint64) {
	w.lossy = true
	for i := range 6 {
		w.tasks.Go(func() {
			w.travel(time.Second)
			named := calls[i%len(calls)]
			if result, err := w.init(named...); err == nil {
				w.checkWritten(result.Cluster, named)
			}
		})
	}
	for range 12 {
		w.travel(200 * time.Millisecond)
		w.injectFault(mayWipe)
	}
	w.tasks.Wait()
	w.lossy = false
	clear(w.down)
}

// Pitfall 52.
func TestSimulatedCallsAndFaults(t *testing.T) {
	var interrupted, blocked int
	for seed := range level.Pick[uint64](1000, 5000, 200_000) {
		synctest.Test(t, func(t *testing.T) {
			w, named := newWorld(t, seed), []uint64{1, 2, 3}
			if seed%3 == 0 {
				w.simulate(true, named, ids(4, 3, 2), ids(3, 5), ids(2))
				return // the calls may block each other
			}
			w.simulate(seed%3 == 1, named, ids(2, 3, 1), ids(3, 1, 2))
			allExist, begun := true, false
			for _, n := range w.nodes {
				for i := 0; n.Plan != nil && i < len(named); i++ {
					begun = true
					allExist = allExist && n.Plan.Servers[i].InstanceID == w.nodes[named[i]].InstanceID
				}
			}
			result, err := w.init(2, 1, 3)
			if (err == nil) != allExist {
				t.Fatalf("seed %d: all directories exist: %v; the repeat returns %v", seed, allExist, err)
			}
			if err != nil {
				blocked++
				return
			}
			for _, id := range named {
				if w.nodes[id].Cluster != result.Cluster {
					t.Errorf("seed %d: node %d belongs to %s, not to %s", seed, id, w.nodes[id].Cluster, result.Cluster)
				}
			}
			if begun && result.Created {
				interrupted++
			}
		})
	}
	if interrupted == 0 || blocked == 0 {
		t.Errorf("%d repeats have completed a cluster, and %d have met a wiped disk; want both", interrupted, blocked)
	}
}

func ids(list ...uint64) []uint64 { return list }

func TestInitWritesNothingUnlessItMay(t *testing.T) {
	found := func(w *world, ids ...uint64) {
		if _, err := w.init(ids...); err != nil {
			w.t.Fatal(err)
		}
	}
	forgetPlan := func(w *world) {
		for _, n := range w.nodes {
			n.Plan = nil
		}
	}
	for want, prepare := range map[string]func(w *world){
		"cannot reach node 3: gossip has not found it": func(w *world) { w.down[3] = true },
		"has node 5 as a seed, which belongs to":       func(w *world) { found(w, 5) },
		"node 3 belongs to cluster":                    func(w *world) { found(w, 3) },
		"which began with the voters 1, 2, 3, 4":       func(w *world) { found(w, 1, 2, 3, 4) },
		"with another data directory for node 1":       func(w *world) { found(w, 1, 2, 3); w.wipe(1) },
		"already, but node 2 has none of its data": func(w *world) {
			found(w, 1, 2, 3)
			w.wipe(2)
			forgetPlan(w)
		},
		"exists already, but node 1 has none of its dat": func(w *world) { found(w, 3); forgetPlan(w) },
		", and node 3 to cluster": func(w *world) {
			found(w, 2)
			w.down[2] = true
			found(w, 3)
			clear(w.down)
			forgetPlan(w)
		},
		"exists already, but may be incomplete": func(w *world) { found(w, 1, 2, 3); w.wipe(3); w.down[3] = true },
		"<nil>":                                 func(w *world) { found(w, 1, 2, 3); w.down[3] = true; forgetPlan(w) },
	} {
		w := newWorld(t, 0)
		prepare(w)
		before := len(w.written)
		result, err := w.init(1, 2, 3)
		if !strings.Contains(fmt.Sprint(err), want) || result.Created || len(w.written) != before {
			t.Errorf("got %+v, %v after %d writes; want %q", result, err, len(w.written)-before, want)
		}
		if errors.Is(err, ErrUnreachable) != strings.HasPrefix(fmt.Sprint(err), "cannot reach") {
			t.Errorf("the wrong kind of error: %v", err)
		}
	}
}
