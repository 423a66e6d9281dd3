package bootstrap

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"balsa/gossip"
)

// inBubble runs a test in virtual time with nodes 1 to count, which want to bootstrap a
// cluster of expect nodes. Initially they are down and see no other node.
func inBubble(t *testing.T, count, expect int, test func(t *testing.T, w *world, s []*server)) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		for id := range uint64(count) {
			w.add(id+1, expect)
		}
		test(t, w, w.all())
	})
}

// pass advances the virtual time and runs everything that is due.
func pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

func startAll(w *world, servers ...*server) {
	for _, s := range servers {
		w.start(s)
	}
}

// wantBootstrapped checks that the nodes have bootstrapped from the same plan, and that
// it names exactly these nodes.
func wantBootstrapped(t *testing.T, w *world, servers ...*server) {
	t.Helper()
	for _, s := range servers {
		plan := w.bootstrapped(s)
		switch {
		case plan == nil:
			t.Fatalf("n%d has not bootstrapped; its state is %q", s.id, w.state(s))
		case !plan.Equal(*w.bootstrapped(servers[0])):
			t.Fatalf("n%d bootstrapped from %+v, n%d from %+v", s.id, plan, servers[0].id, w.bootstrapped(servers[0]))
		case len(plan.Servers) != s.expect:
			t.Fatalf("n%d bootstrapped from %+v, want a plan of %d nodes", s.id, plan, s.expect)
		}
	}
}

// wantState checks that a node has not bootstrapped, and that its state contains a
// text.
func wantState(t *testing.T, w *world, s *server, text string) {
	t.Helper()
	if w.bootstrapped(s) != nil {
		t.Fatalf("n%d has bootstrapped", s.id)
	}
	if got := w.state(s); !strings.Contains(got, text) {
		t.Fatalf("the state of n%d is\n%q, which does not contain\n%q", s.id, got, text)
	}
}

func TestSingleServerBootstrapsAtOnce(t *testing.T) {
	inBubble(t, 1, 1, func(t *testing.T, w *world, s []*server) {
		before := time.Now()
		startAll(w, s...)
		synctest.Wait()
		wantBootstrapped(t, w, s...)
		if took := time.Since(before); took != 0 {
			t.Errorf("it took %v", took)
		}
		if got := w.state(s[0]); !strings.HasPrefix(got, "bootstrapped cluster "+w.bootstrapped(s[0]).ClusterID().String()) || strings.Contains(got, "has agreed") {
			t.Errorf("the state is %q", got)
		}
	})
}

func TestServersBootstrapIdenticalCluster(t *testing.T) {
	for _, size := range []int{3, 5, MaxServers} {
		inBubble(t, size, size, func(t *testing.T, w *world, s []*server) {
			startAll(w, s...)
			synctest.Wait()
			wantState(t, w, s[0], fmt.Sprintf("waiting for %d nodes to appear in gossip: have 1 (n1)", size))
			w.showAll()
			pass(2 * time.Second)
			wantBootstrapped(t, w, s...)
		})
	}
}

func TestSilentServerBlocksBootstrap(t *testing.T) {
	inBubble(t, 3, 3, func(t *testing.T, w *world, s []*server) {
		var deaf atomic.Bool
		deaf.Store(true)
		w.link = func(from, to uint64) (there, back time.Duration, lost, answerLost bool) {
			return 0, 0, deaf.Load() && to == 3, false
		}
		startAll(w, s...)
		w.showAll()
		// Node 3 gets every answer that it needs, but only once it sees the others.
		for id := uint64(1); id <= 2; id++ {
			s[2].view.lose(id)
		}
		pass(time.Hour)
		wantState(t, w, s[0], "waiting for all of n1, n2, n3 to agree; missing: n3: n3 did not answer (connection refused)")
		wantState(t, w, s[1], "missing: n3")
		deaf.Store(false)
		w.showAll()
		pass(5 * time.Second)
		wantBootstrapped(t, w, s...)
	})
}

func TestInvalidAnswerIsNotYes(t *testing.T) {
	inBubble(t, 2, 2, func(t *testing.T, w *world, s []*server) {
		s1, s2 := s[0], s[1]
		plan := Plan{Servers: []Server{{1, s1.instance, s1.addr}, {2, s2.instance, s2.addr}}}
		other := plan
		other.Servers = []Server{plan.Servers[0], {3, s2.instance, s2.addr}}
		elsewhere := Plan{Servers: []Server{{2, s2.instance, s2.addr}}}
		yes := answer{id: 2, instance: s2.instance, code: answerYes, cluster: plan.ClusterID()}
		wrongID, wrongInstance, wrongPlan := yes, yes, yes
		wrongID.id, wrongInstance.instance, wrongPlan.cluster = 3, gossip.UUID{9}, other.ClusterID()
		for what, reply := range map[string][]byte{
			"nothing":                    {},
			"garbage":                    []byte("garbage"),
			"cut short":                  yes.encode()[:30],
			"a yes by another server":    wrongID.encode(),
			"a yes by another directory": wrongInstance.encode(),
			"a yes to another plan":      wrongPlan.encode(),
			"no":                         answer{id: 2, instance: s2.instance, code: answerNo, reason: "\x1b[2J"}.encode(),
			"bootstrapped, and does not know the plan": answer{id: 2, instance: s2.instance, code: answerBootstrapped, cluster: gossip.UUID{7}}.encode(),
			"bootstrapped without the asking node": answer{id: 2, instance: s2.instance, code: answerBootstrapped,
				cluster: elsewhere.ClusterID(), plan: &elsewhere}.encode(),
		} {
			f, err := Start(Config{
				ID: 1, InstanceID: s1.instance, Expect: 2, View: s1.view, Logger: w.log,
				Ask:       func(context.Context, string, gossip.UUID) ([]byte, error) { return reply, nil },
				Bootstrap: func(context.Context, Plan) error { t.Errorf("%s: bootstrapped", what); return nil },
			})
			if err != nil {
				t.Fatal(err)
			}
			w.mu.Lock()
			s1.coordinator, s2.coordinator = f, f // both count as up
			w.mu.Unlock()
			w.showAll()
			pass(time.Minute)
			if strings.ContainsRune(f.State(), '\x1b') {
				t.Errorf("%s: the state has control characters: %q", what, f.State())
			}
			f.Close()
		}
	})
}

func TestInconsistentGossipIsRejected(t *testing.T) {
	inBubble(t, 5, 3, func(t *testing.T, w *world, s []*server) {
		s[3].expect = 5
		joiner := s[4]
		joiner.expect = 0
		startAll(w, s...)
		wantState(t, w, joiner, "waiting to be added to a cluster")

		w.show(s[:3], s...)
		pass(time.Minute)
		wantState(t, w, s[0], "cannot bootstrap: n4 expects 5 nodes, and this node 3")

		w.crash(s[3])
		s[3].expect = 3
		w.start(s[3])
		w.show(s[:3], s...)
		pass(time.Minute)
		wantState(t, w, s[0], "cannot bootstrap: 4 nodes (n1, n2, n3, n4) take part, but 3 are expected")

		// The extra node dies. Its data directory is not part of the plan, and neither
		// is the node that only joins.
		w.crash(s[3])
		s[0].view.change(func() {
			s[0].view.conflicts = []gossip.Conflict{{Kind: gossip.ConflictID, ID: 2, Message: "two nodes claim ID 2"}}
		})
		w.show(s[:3], s...)
		pass(time.Minute)
		wantState(t, w, s[0], "cannot bootstrap: two nodes claim ID 2")
		s[0].view.change(func() { s[0].view.conflicts = nil })
		pass(5 * time.Second)
		wantBootstrapped(t, w, s[:3]...)
		if w.bootstrapped(joiner) != nil {
			t.Error("a node without --bootstrap-expect has bootstrapped")
		}
	})
}

func TestDuplicateIDPreventsPlan(t *testing.T) {
	members := []gossip.Member{
		{ID: 1, Name: "n1", InstanceID: gossip.UUID{1}, RPCAddr: "a:1", Expect: 2, Status: gossip.StatusAlive},
		{ID: 1, Name: "twin", InstanceID: gossip.UUID{2}, RPCAddr: "b:1", Expect: 2, Status: gossip.StatusAlive},
	}
	a := assessGossip(Server{ID: 1, InstanceID: gossip.UUID{1}}, 2, members, nil, gossip.UUID{})
	if a.plan != nil || !strings.Contains(a.state.text, "two nodes claim ID 1") {
		t.Errorf("concluded %+v", a)
	}
	// Gossip shows a node with the same ID and another data directory.
	members = members[1:]
	members[0].Expect = 1
	a = assessGossip(Server{ID: 1, InstanceID: gossip.UUID{1}}, 1, members, nil, gossip.UUID{})
	if a.plan != nil || !strings.Contains(a.state.text, "but not this node (n1) with its data directory") {
		t.Errorf("concluded %+v", a)
	}
}

// ask asks a node about a plan and returns the code of its answer.
func ask(t *testing.T, s *server, plan gossip.UUID) answerCode {
	t.Helper()
	a, err := decodeAnswer(s.coordinator.Answer(plan))
	if err != nil {
		t.Fatal(err)
	}
	return a.code
}

// TestAgreedPlanExcludesOthersUntilRestart runs the example of the package comment.
func TestAgreedPlanExcludesOthersUntilRestart(t *testing.T) {
	inBubble(t, 4, 3, func(t *testing.T, w *world, s []*server) {
		var plans [2]Plan // {n1, n2, n3} and {n2, n3, n4}
		for i := range plans {
			for _, m := range s[i : i+3] {
				plans[i].Servers = append(plans[i].Servers, Server{m.id, m.instance, m.addr})
			}
		}
		a, b := plans[0].ClusterID(), plans[1].ClusterID()
		w.link = func(from, to uint64) (there, back time.Duration, lost, answerLost bool) {
			return 0, 0, true, false // only this test asks
		}
		startAll(w, s...)
		w.show(s[1:3], s[:3]...)
		if ask(t, s[1], a) != answerYes || ask(t, s[2], a) != answerYes {
			t.Fatal("no yes to what they see")
		}
		for _, m := range s[1:3] {
			m.view.lose(1)
		}
		w.show(s[1:3], s[3])
		if ask(t, s[1], b) != answerNo || ask(t, s[2], b) != answerNo {
			t.Fatal("yes to a second plan")
		}
		if ask(t, s[1], a) != answerYes {
			t.Fatal("the agreement does not hold")
		}
		pass(time.Minute)
		wantState(t, w, s[1], "gossip now shows n2, n3, n4, but this node has agreed to another plan (this node has agreed to bootstrap with n1, n2, n3; if that plan cannot succeed, restart this node to release it)")
		w.restart(s[1])
		w.show(s[1:2], s[2:]...)
		if ask(t, s[1], b) != answerYes || ask(t, s[1], a) != answerNo {
			t.Fatal("a restart does not release the node from the plan")
		}
	})
}

func TestYesRequiresIdenticalPlan(t *testing.T) {
	inBubble(t, 2, 2, func(t *testing.T, w *world, s []*server) {
		w.link = func(from, to uint64) (there, back time.Duration, lost, answerLost bool) { return 0, 0, true, false }
		startAll(w, s...)
		servers := []Server{{1, s[0].instance, s[0].addr}, {2, s[1].instance, s[1].addr}}
		if ask(t, s[1], Plan{Servers: servers}.ClusterID()) != answerNo {
			t.Error("yes by a server that does not see the plan")
		}
		w.show(s[1:], s[0])
		moved := []Server{{1, s[0].instance, "10.9.9.9:1"}, servers[1]}
		if ask(t, s[1], Plan{Servers: moved}.ClusterID()) != answerNo {
			t.Error("yes to another address")
		}
		if ask(t, s[1], gossip.UUID{}) != answerNo {
			t.Error("yes to no plan at all")
		}
		s[1].coordinator.Close()
		if ask(t, s[1], Plan{Servers: servers}.ClusterID()) != answerNo {
			t.Error("yes by a server that is closed")
		}
	})
}

func TestBootstrapCompletesAfterCrash(t *testing.T) {
	inBubble(t, 3, 3, func(t *testing.T, w *world, s []*server) {
		w.setWrite(func(ctx context.Context, id uint64) error {
			if id == 3 {
				<-ctx.Done() // the disk is slow, and the crash comes first
				return ctx.Err()
			}
			return nil
		})
		startAll(w, s...)
		w.showAll()
		pass(5 * time.Second)
		wantBootstrapped(t, w, s[:2]...)
		w.crash(s[2])
		w.setWrite(nil)
		if w.bootstrapped(s[2]) != nil {
			t.Fatal("the plan was written")
		}
		// It returns at another address and sees only one of the two others, which has
		// restarted as well. The plan still has its old address.
		w.restart(s[0])
		s[2].addr = "10.0.0.33:21000"
		w.start(s[2])
		w.show(s[2:], s[0])
		pass(5 * time.Second)
		wantBootstrapped(t, w, s...)
		if got := w.bootstrapped(s[2]).Servers[2].RPCAddr; got != "10.0.0.3:21000" {
			t.Errorf("it bootstrapped at %s", got)
		}
	})
}

// Pitfall 52.
func TestWipedServerNeverBootstraps(t *testing.T) {
	inBubble(t, 3, 3, func(t *testing.T, w *world, s []*server) {
		startAll(w, s...)
		w.showAll()
		pass(5 * time.Second)
		wantBootstrapped(t, w, s...)
		w.crash(s[2])
		w.wipe(s[2])
		w.start(s[2])
		w.showAll()
		pass(time.Hour)
		wantState(t, w, s[2], "remove n3 from the cluster, which can then add this node")
	})
}

func TestExtraServerWaitsToBeAdded(t *testing.T) {
	inBubble(t, 4, 3, func(t *testing.T, w *world, s []*server) {
		startAll(w, s[:3]...)
		w.showAll()
		pass(5 * time.Second)
		wantBootstrapped(t, w, s[:3]...)
		w.start(s[3])
		w.showAll()
		pass(time.Hour)
		wantState(t, w, s[3], "which n1, n2, n3 bootstrapped without this node")

		// The same if the nodes that it sees do not know the plan of their cluster.
		for _, m := range s[:3] {
			m.coordinator.mu.Lock()
			m.coordinator.plan = nil
			m.coordinator.mu.Unlock()
		}
		pass(5 * time.Second)
		wantState(t, w, s[3], "does not know the plan that the cluster was bootstrapped from")

		// Or if they do not answer at all.
		for _, m := range s[:3] {
			w.crash(m)
		}
		pass(5 * time.Second)
		wantState(t, w, s[3], "waiting for an answer from nodes that already belong to a cluster: n1, n2, n3")
	})
}

func TestServerExpectedByTwoClustersRefusesBoth(t *testing.T) {
	self := Server{ID: 3, InstanceID: gossip.UUID{3}}
	settled := func(with uint64) reply {
		plan := Plan{Servers: []Server{
			{ID: with, InstanceID: gossip.UUID{byte(with)}, RPCAddr: "a:1"}, {ID: 3, InstanceID: self.InstanceID, RPCAddr: "c:1"},
		}}
		return reply{from: plan.Servers[0], answer: answer{code: answerBootstrapped, cluster: plan.ClusterID(), plan: &plan}}
	}
	one := decide(self, nil, []reply{settled(1), {err: errors.New("no answer")}, settled(1)})
	if one.plan == nil {
		t.Errorf("one cluster names it, and the state is %q", one.state)
	}
	two := decide(self, nil, []reply{settled(1), settled(2)})
	if two.plan != nil || !strings.Contains(two.state.text, "2 clusters were bootstrapped with this node") {
		t.Errorf("two clusters name it: %+v", two)
	}
}

func TestFailedBootstrapWriteIsRetried(t *testing.T) {
	inBubble(t, 3, 3, func(t *testing.T, w *world, s []*server) {
		full := errors.New("disk full")
		w.setWrite(func(ctx context.Context, id uint64) error {
			if id == 2 {
				return full
			}
			return nil
		})
		startAll(w, s...)
		w.showAll()
		pass(time.Minute)
		wantState(t, w, s[1], "has not written the new cluster to the data directory yet; trying again: disk full")
		w.setWrite(nil)
		pass(5 * time.Second)
		wantBootstrapped(t, w, s...)
	})
}

func TestAgreementFollowsNodeThatMoves(t *testing.T) {
	inBubble(t, 3, 3, func(t *testing.T, w *world, s []*server) {
		w.setWrite(func(context.Context, uint64) error { return errors.New("not yet") })
		startAll(w, s...)
		w.showAll()
		pass(1500 * time.Millisecond)
		w.crash(s[0])
		s[0].addr = "10.0.1.1:21000"
		w.setWrite(nil)
		w.start(s[0])
		w.showAll()
		pass(5 * time.Second)
		wantBootstrapped(t, w, s...)
	})
}

func TestEachStateIsLoggedOnce(t *testing.T) {
	inBubble(t, 3, 3, func(t *testing.T, w *world, s []*server) {
		var log bytes.Buffer
		w.log = slog.New(slog.NewTextHandler(&log, nil))
		var calls atomic.Int64
		w.link = func(from, to uint64) (there, back time.Duration, lost, answerLost bool) {
			return 0, 0, to == 3, calls.Add(1)%2 == 0 // refused or reset, in turn
		}
		w.start(s[0])
		w.mu.Lock()
		for _, m := range s[1:] { // up, as far as gossip can tell
			m.coordinator = s[0].coordinator
		}
		w.mu.Unlock()
		w.show(s[:1], s...)
		pass(10 * time.Minute)
		for _, text := range []string{"to agree; missing: n2, n3", "agreed to bootstrap with"} {
			if got := strings.Count(log.String(), text); got != 1 {
				t.Errorf("%q was logged %d times in ten minutes", text, got)
			}
		}
	})
}

func TestInvalidConfigurationsAreRejected(t *testing.T) {
	good := Config{ID: 1, InstanceID: gossip.UUID{1}, Logger: slog.New(slog.DiscardHandler)}
	for what, alter := range map[string]func(c *Config){
		"too many servers":          func(c *Config) { c.Expect = MaxServers + 1 },
		"a negative number":         func(c *Config) { c.Expect = -1 },
		"no id":                     func(c *Config) { c.ID = 0 },
		"no instance":               func(c *Config) { c.InstanceID = gossip.UUID{} },
		"no logger":                 func(c *Config) { c.Logger = nil },
		"a plan of another cluster": func(c *Config) { c.Plan = &Plan{}; c.ClusterID = gossip.UUID{1} },
	} {
		c := good
		alter(&c)
		if f, err := Start(c); err == nil {
			f.Close()
			t.Errorf("%s: accepted", what)
		}
	}
}
