package gossip

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestServersMeetThroughOneSeed(t *testing.T) {
	inBubble(t, func(t *testing.T, n *memoryNetwork) {
		servers := n.cluster(t, 5)
		for _, g := range servers {
			for i, m := range g.Members() {
				id := uint64(i + 1)
				want := testConfig(t, id)
				if m.ID != id || m.InstanceID != want.InstanceID || m.RPCAddr != want.RPCAddr || m.APIAddr != want.APIAddr || m.GossipAddr != want.Bind {
					t.Fatalf("member %d is %+v", i, m)
				}
			}
			if addrs := g.Addresses(4, UUID{}); !slices.Equal(addrs, []string{"10.0.0.4:21000"}) {
				t.Fatalf("Addresses(4) = %q", addrs)
			}
			if addrs := g.Addresses(9, UUID{}); len(addrs) > 0 {
				t.Fatalf("Addresses of an unknown server = %q", addrs)
			}
		}
	})
}

func TestOthersLearnTheGenerationOfEachStart(t *testing.T) {
	inBubble(t, func(t *testing.T, n *memoryNetwork) {
		a := n.start(t, testConfig(t, 1))
		for generation := range uint64(3) {
			c := testConfig(t, 2)
			c.Generation = generation + 1
			b := n.start(t, c)
			await(t, a, "the new generation", func() bool {
				a.view.mu.Lock()
				defer a.view.mu.Unlock()
				return slices.ContainsFunc(a.view.current(), func(r *record) bool { return r.id == 2 && r.alive && r.generation == announcedGeneration(generation+1) })
			})
			b.Close()
		}
	})
}

func TestStartDoesNotWaitForSeeds(t *testing.T) {
	inBubble(t, func(t *testing.T, n *memoryNetwork) {
		var log logBuffer
		c := testConfig(t, 2)
		c.Logger = log.logger()
		before := time.Now()
		late := n.start(t, c)
		if waited := time.Since(before); waited != 0 {
			t.Fatalf("Start waited for %v", waited)
		}
		pass(5 * time.Minute)
		if got := log.count("cannot reach seed"); got != 1 {
			t.Errorf("the missing seed was logged %d times in five minutes, want once", got)
		}
		n.start(t, testConfig(t, 1))
		await(t, late, "the seed that started late", func() bool { return count(late, StatusAlive) == 2 })
		pass(time.Minute)
		if got := log.count("node is considered alive"); got != 1 {
			t.Errorf("the seed's start was logged %d times, want once", got)
		}
	})
}

// fakeResolver returns the addresses that the test has set.
type fakeResolver struct {
	mu  sync.Mutex
	ips []netip.Addr
}

func (r *fakeResolver) LookupNetIP(context.Context, string, string) ([]netip.Addr, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.ips, nil
}

func TestSeedNamesAreLookedUpAgain(t *testing.T) {
	inBubble(t, func(t *testing.T, n *memoryNetwork) {
		n.start(t, testConfig(t, 1))
		resolver := &fakeResolver{ips: []netip.Addr{netip.MustParseAddr("10.9.9.9")}}
		c := testConfig(t, 2)
		c.Seeds = []string{"seed.example:7000"}
		c.Resolver = resolver
		g := n.start(t, c)
		pass(time.Minute)
		if got := count(g, StatusAlive); got != 1 {
			t.Fatalf("%d servers alive, want 1", got)
		}
		resolver.mu.Lock()
		// The name now has two addresses, and nothing listens on the first one.
		resolver.ips = []netip.Addr{netip.MustParseAddr("10.9.9.8"), netip.MustParseAddr("10.0.0.1")}
		resolver.mu.Unlock()
		await(t, g, "the seed at its new address", func() bool { return count(g, StatusAlive) == 2 })
	})
}

// silentResolver is a name service that does not answer.
type silentResolver struct{}

func (silentResolver) LookupNetIP(ctx context.Context, _, _ string) ([]netip.Addr, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestSilentNameServiceDoesNotDelayOtherSeeds(t *testing.T) {
	inBubble(t, func(t *testing.T, n *memoryNetwork) {
		n.start(t, testConfig(t, 1))
		c := testConfig(t, 2)
		c.Seeds = []string{"silent.example:7000", "10.0.0.1:7000"}
		c.Resolver = silentResolver{}
		before := time.Now()
		g := n.start(t, c)
		await(t, g, "server 1", func() bool { return count(g, StatusAlive) == 2 })
		if took := time.Since(before); took > time.Second {
			t.Errorf("the other seed was reached after %v", took)
		}
	})
}

func TestLeaveIsNotFailure(t *testing.T) {
	for _, timing := range []Timing{TimingLAN, TimingLocal} {
		inBubble(t, func(t *testing.T, n *memoryNetwork) {
			var servers []*Gossip
			for id := range uint64(6) {
				c := testConfig(t, id+1)
				c.Timing = timing
				servers = append(servers, n.start(t, c))
			}
			for _, g := range servers {
				await(t, g, "all", func() bool { return count(g, StatusAlive) == 6 })
			}
			if err := servers[4].Leave(t.Context()); err != nil {
				t.Fatal(err)
			}
			if err := servers[4].Close(); err != nil {
				t.Fatal(err)
			}
			servers[5].Close() // without Leave, which looks like a crash
			for _, g := range servers[:4] {
				await(t, g, "server 5 gone and server 6 dead", func() bool {
					return member(g, 5).Status != StatusAlive && member(g, 6).Status == StatusDead
				})
				if got := member(g, 5).Status; got != StatusLeft {
					t.Errorf("server %d sees the server that left as %s", g.Self().ID, got)
				}
			}
			// memberlist forgets both nodes; the table does not.
			pass(2 * time.Minute)
			for _, g := range servers[:4] {
				if member(g, 5).Status != StatusLeft || member(g, 6).Status != StatusDead {
					t.Errorf("after two minutes server %d sees %+v", g.Self().ID, g.Members())
				}
			}
		})
	}
}

func TestIsolatedServerLearnsOfLeaveLater(t *testing.T) {
	inBubble(t, func(t *testing.T, n *memoryNetwork) {
		servers := n.cluster(t, 4)
		n.Split("10.0.0.2:7000")
		if err := servers[3].Leave(t.Context()); err == nil {
			t.Error("Leave told server 2, which is cut off")
		}
		servers[3].Close()
		cutOff := servers[1]
		await(t, cutOff, "all others dead", func() bool { return count(cutOff, StatusDead) == 3 })
		n.Heal()
		await(t, cutOff, "server 4 as left", func() bool { return member(cutOff, 4).Status == StatusLeft })
		await(t, cutOff, "the others alive", func() bool { return count(cutOff, StatusAlive) == 3 })
	})
}

func TestLeftServerCanReturnAndCrash(t *testing.T) {
	inBubble(t, func(t *testing.T, n *memoryNetwork) {
		servers := n.cluster(t, 3)
		a, b := servers[0], servers[1]
		if err := servers[2].Leave(t.Context()); err != nil {
			t.Fatal(err)
		}
		servers[2].Close()
		await(t, a, "server 3 as left", func() bool { return member(a, 3).Status == StatusLeft })
		again := n.start(t, testConfig(t, 3))
		for _, g := range []*Gossip{a, b} {
			await(t, g, "server 3 back", func() bool { return member(g, 3).Status == StatusAlive })
		}
		again.Close()
		for _, g := range []*Gossip{a, b} {
			await(t, g, "server 3 gone", func() bool { return member(g, 3).Status != StatusAlive })
			pass(time.Minute) // push/pull exchanges distribute the leaves
			if got := member(g, 3).Status; got != StatusDead {
				t.Errorf("node %d reports a crash after an earlier leave as %q", g.Self().ID, got)
			}
		}
	})
}

func TestLongPartitionHeals(t *testing.T) {
	for _, seedIsGone := range []bool{false, true} {
		inBubble(t, func(t *testing.T, n *memoryNetwork) {
			servers := n.cluster(t, 5)
			if seedIsGone {
				// Then neither half knows the other one except from its own table.
				servers[0].Close()
				servers = servers[1:]
			}
			half := len(servers) / 2
			var side []string
			for _, g := range servers[:half] {
				side = append(side, g.Self().GossipAddr)
			}
			n.Split(side...)
			for i, g := range servers {
				want := half
				if i >= half {
					want = len(servers) - half
				}
				await(t, g, "its own side only", func() bool { return count(g, StatusAlive) == want })
			}
			pass(5 * time.Minute) // memberlist gives up on dead nodes after half a minute
			n.Heal()
			healed := time.Now()
			for _, g := range servers {
				await(t, g, "all nodes", func() bool { return count(g, StatusAlive) == len(servers) })
			}
			if took := time.Since(healed); took > 30*time.Second {
				t.Errorf("healing took %v", took)
			}
		})
	}
}

// The others still consider the previous process alive when the server returns. An address that
// no process uses any longer must not keep it out.
func TestCrashedServerIsFoundAtNewAddressAtOnce(t *testing.T) {
	inBubble(t, func(t *testing.T, n *memoryNetwork) {
		servers := n.cluster(t, 3)
		servers[2].Close()
		c := testConfig(t, 3)
		c.Generation = 1
		c.Bind, c.RPCAddr = "10.0.0.33:7000", "10.0.0.33:21000"
		back := n.start(t, c)
		restarted := time.Now()
		for _, g := range []*Gossip{servers[0], servers[1], back} {
			await(t, g, "server 3 at its new address", func() bool {
				return slices.Equal(g.Addresses(3, c.InstanceID), []string{c.RPCAddr}) && count(g, StatusAlive) == 3
			})
		}
		// memberlist needs five seconds to declare a node dead.
		if took := time.Since(restarted); took > time.Second {
			t.Errorf("the others knew after %v", took)
		}
		pass(time.Minute)
		for _, g := range []*Gossip{servers[0], servers[1], back} {
			if len(g.Conflicts()) > 0 || len(g.Members()) != 3 || count(g, StatusAlive) != 3 {
				t.Errorf("a minute after a move: members %+v, conflicts %+v", g.Members(), g.Conflicts())
			}
		}
	})
}

func TestWatchCoalescesAndNeverBlocks(t *testing.T) {
	inBubble(t, func(t *testing.T, n *memoryNetwork) {
		a := n.start(t, testConfig(t, 1))
		pass(time.Second)
		changed, stop := a.Watch() // not read for a while
		for id := range uint64(10) {
			n.start(t, testConfig(t, id+2))
		}
		await(t, a, "eleven servers", func() bool { return count(a, StatusAlive) == 11 })
		<-changed
		select {
		case <-changed:
			t.Error("ten changes gave more than one signal to a reader that was away")
		default:
		}
		stop()
		n.start(t, testConfig(t, 99))
		await(t, a, "one more", func() bool { return count(a, StatusAlive) == 12 })
		select {
		case <-changed:
			t.Error("a signal after stop")
		default:
		}
	})
}

func TestLeaveAndCloseInAnyOrder(t *testing.T) {
	inBubble(t, func(t *testing.T, n *memoryNetwork) {
		servers := n.cluster(t, 3)
		var wg sync.WaitGroup
		for range 4 {
			wg.Go(func() { servers[2].Leave(t.Context()) })
			wg.Go(func() { servers[2].Close() })
			wg.Go(func() { servers[2].SetClusterID(UUID{1}) })
		}
		wg.Wait()
		if err := servers[2].Leave(t.Context()); err != nil {
			t.Errorf("Leave after Close: %v", err)
		}
		if err := servers[2].Close(); err != nil {
			t.Errorf("Close after Close: %v", err)
		}
		if len(servers[2].Members()) != 3 {
			t.Errorf("the table of a stopped server: %+v", servers[2].Members())
		}
	})
}

// A node can stop while another one calls it, which then stops as well.
func TestCloseDoesNotWaitForSeedThatHasStopped(t *testing.T) {
	inBubble(t, func(t *testing.T, n *memoryNetwork) {
		n.Listen("10.0.0.1:7000") // nothing accepts its connections
		g := n.start(t, testConfig(t, 2))
		synctest.Wait()
		g.Close()
	})
}

func TestLeaveTimesOut(t *testing.T) {
	inBubble(t, func(t *testing.T, n *memoryNetwork) {
		servers := n.cluster(t, 3)
		n.Split("10.0.0.3:7000")
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		before := time.Now()
		if err := servers[2].Leave(ctx); err == nil {
			t.Error("no node could be reached, but Leave returned no error")
		}
		if took := time.Since(before); took > 6*time.Second {
			t.Errorf("Leave took %v", took)
		}
	})
}
