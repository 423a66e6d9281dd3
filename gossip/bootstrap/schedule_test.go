package bootstrap

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"balsa/gossip"
	"balsa/linearizability_test/level"
)

// scenario defines the number of nodes and the faults that may occur.
type scenario struct {
	servers, expect int
	crashes         bool
	wipes           bool // a crashed server may lose its disk
}

// TestNoScheduleBootstrapsOverlappingClusters runs random schedules. Nodes see others
// appear and disappear in gossip. Questions and answers are lost or delayed. Nodes
// crash at any point, even while they write the plan, and return, sometimes at another
// address. Afterwards the guarantees of the package comment must hold.
//
// Pitfall 52.
// Fault 58.
func TestNoScheduleBootstrapsOverlappingClusters(t *testing.T) {
	seeds := level.Pick[uint64](20, 200, 200)
	for _, sc := range []scenario{
		{servers: 3, expect: 3},
		{servers: 3, expect: 3, crashes: true},
		{servers: 3, expect: 3, crashes: true, wipes: true},
		{servers: 4, expect: 3},
		{servers: 4, expect: 3, crashes: true},
		{servers: 5, expect: 3},
		{servers: 5, expect: 3, crashes: true, wipes: true},
		{servers: 5, expect: 5, crashes: true},
		{servers: 6, expect: 2, crashes: true},
	} {
		t.Run(fmt.Sprintf("%+v", sc), func(t *testing.T) {
			plans, completed := 0, 0
			for seed := range seeds {
				synctest.Test(t, func(t *testing.T) {
					h := newHistory(t, sc, seed)
					h.run(60)
					plans += len(h.check())
					if sc.servers == sc.expect && !sc.wipes {
						h.recover()
						h.check()
						wantBootstrapped(t, h.world, h.world.all()...)
						completed++
					}
				})
				if t.Failed() {
					t.Fatalf("seed %d", seed)
				}
			}
			// A test without any bootstrap would prove nothing.
			if plans == 0 {
				t.Errorf("no plan succeeded in %d histories", seeds)
			}
			t.Logf("%d plans in %d histories, %d completed after recovery", plans, seeds, completed)
		})
	}
}

// history is one random run of a world.
type history struct {
	*world
	scenario scenario
	rng      *rand.Rand
	// written contains all plans that were ever written, by cluster ID, and wiped the
	// nodes whose disks were lost.
	written map[gossip.UUID]Plan
	wiped   []server
}

func newHistory(t *testing.T, sc scenario, seed uint64) *history {
	h := &history{world: newWorld(t), scenario: sc, rng: rand.New(rand.NewPCG(seed, 1)), written: make(map[gossip.UUID]Plan)}
	for id := range uint64(sc.servers) {
		h.add(id+1, sc.expect)
	}
	// Each link has its own random source, so that a run depends only on the seed, not
	// on the order of the goroutines.
	sources := make(map[[2]uint64]*rand.Rand)
	var mu sync.Mutex
	source := func(from, to uint64) *rand.Rand {
		key := [2]uint64{from, to}
		if sources[key] == nil {
			sources[key] = rand.New(rand.NewPCG(seed, 2+from<<8+to))
		}
		return sources[key]
	}
	h.link = func(from, to uint64) (there, back time.Duration, lost, answerLost bool) {
		mu.Lock()
		defer mu.Unlock()
		r := source(from, to)
		// Sometimes so late that the asking node has given up.
		return upTo(r, 300*time.Millisecond), upTo(r, 2*time.Second), r.IntN(10) == 0, r.IntN(10) == 0
	}
	h.write = func(ctx context.Context, id uint64) error {
		mu.Lock()
		r := source(id, id)
		takes, survives := upTo(r, 400*time.Millisecond), r.IntN(2) == 0
		mu.Unlock()
		if err := sleep(ctx, takes); err != nil && !survives {
			return err
		}
		return nil // even if the node crashed before it returned
	}
	return h
}

// upTo draws a duration below max.
func upTo(r *rand.Rand, max time.Duration) time.Duration {
	return time.Duration(r.Int64N(int64(max)))
}

// run performs random steps, with pauses between them.
func (h *history) run(steps int) {
	servers := h.all()
	for _, s := range servers {
		h.start(s)
	}
	for range steps {
		s := servers[h.rng.IntN(len(servers))]
		other := servers[h.rng.IntN(len(servers))]
		switch what := h.rng.IntN(20); {
		case what < 3:
			h.show([]*server{s}, servers...)
		case what < 7:
			h.gather()
		case what < 13:
			h.show([]*server{s}, other)
		case what < 16 && other != s:
			s.view.lose(other.id)
		case what < 18 && h.scenario.crashes:
			h.end(s)
			if h.rng.IntN(4) == 0 {
				s.addr = fmt.Sprintf("10.0.%d.%d:21000", h.rng.IntN(200), s.id)
			}
			h.start(s)
		case what < 19 && h.scenario.wipes:
			h.end(s)
			h.wiped = append(h.wiped, server{id: s.id, instance: s.instance, plan: s.plan, restarts: s.restarts})
			h.wipe(s)
			h.start(s)
		}
		pass(upTo(h.rng, 400*time.Millisecond))
	}
}

// gather makes as many nodes as a cluster needs see each other, most of them without
// any other node.
func (h *history) gather() {
	servers := h.all()
	h.rng.Shuffle(len(servers), func(i, j int) { servers[i], servers[j] = servers[j], servers[i] })
	some, others := servers[:h.scenario.expect], servers[h.scenario.expect:]
	h.show(some, some...)
	for _, s := range some {
		for _, other := range others {
			if h.rng.IntN(8) > 0 {
				s.view.lose(other.id)
			}
		}
	}
}

// end stops a run of a node, and records what it wrote.
func (h *history) end(s *server) {
	h.crash(s)
	h.keep()
}

func (h *history) keep() {
	for _, s := range h.all() {
		if p := h.bootstrapped(s); p != nil {
			h.written[p.ClusterID()] = *p
		}
	}
}

// recover acts like an operator: it repairs everything, makes all nodes see each other,
// and restarts them, which releases them from plans that they had agreed to.
func (h *history) recover() {
	for _, s := range h.all() {
		h.crash(s)
	}
	h.world.mu.Lock()
	h.link, h.write = nil, nil
	h.world.mu.Unlock()
	for _, s := range h.all() {
		h.start(s)
	}
	h.showAll()
	for range 5 { // new clusters appear in gossip
		pass(2 * time.Second)
		h.showAll()
	}
}

// check checks the guarantees of the package, and returns the plans that succeeded.
func (h *history) check() map[gossip.UUID]Plan {
	h.keep()
	t := h.t
	for id, plan := range h.written {
		// The ID is a hash of the plan, so this is guarantee 1 together with the next
		// check.
		if plan.ClusterID() != id {
			t.Errorf("cluster %s has plan %v", id, plan)
		}
		for _, s := range plan.Servers {
			h.checkAgreed(plan, s)
		}
	}
	for _, s := range h.all() {
		if p := h.bootstrapped(s); p != nil {
			if part, ok := p.Server(s.id); !ok || part.InstanceID != s.instance {
				t.Errorf("n%d with %s bootstrapped from %+v, which does not name it", s.id, s.instance, p)
			}
		}
	}
	// Guarantee 2.
	if h.scenario.servers == h.scenario.expect && !h.scenario.wipes && len(h.written) > 1 {
		t.Errorf("%d plans for the same nodes succeeded: %v", len(h.written), h.written)
	}
	// Guarantee 3, if no node restarts.
	if !h.scenario.crashes {
		h.checkDisjoint()
	}
	return h.written
}

// checkAgreed checks that every node of a successful plan agreed to it in one of its
// runs. A node agrees to only one set of nodes per run. So if two successful plans with
// different nodes overlap, the common nodes agreed to them in different runs: guarantee 3.
func (h *history) checkAgreed(plan Plan, named Server) {
	runs := h.servers[named.ID].restarts
	if h.servers[named.ID].instance != named.InstanceID {
		runs = nil
		for _, s := range h.wiped {
			if s.id == named.ID && s.instance == named.InstanceID {
				runs = s.restarts
			}
		}
	}
	for _, f := range runs {
		f.mu.Lock()
		agreed := f.agreedPlan
		f.mu.Unlock()
		if agreed != nil && agreed.sameNodes(plan) {
			return
		}
	}
	h.t.Errorf("plan %+v succeeded, but n%d never agreed to it", plan, named.ID)
}

func (h *history) checkDisjoint() {
	owner := make(map[uint64]gossip.UUID)
	for id, plan := range h.written {
		for _, s := range plan.Servers {
			if other, taken := owner[s.ID]; taken {
				h.t.Errorf("n%d is part of two successful plans, %v and %v", s.ID, h.written[other], plan)
			}
			owner[s.ID] = id
		}
	}
}
