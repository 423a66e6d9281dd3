package kv

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"balsa/linearizability_test/level"
	"balsa/raft"
	"balsa/raft/node"
)

// openNewest returns a state that allows all commands.
func openNewest(t *testing.T) *State {
	t.Helper()
	s := openMem(t)
	if err := s.db.Set(versionKey, encodeVersion(NewestVersion), pebble.NoSync); err != nil {
		t.Fatal(err)
	}
	return s
}

// clockRunning runs RunClock for a while and returns how far it has advanced the
// replicated clock.
func clockRunning(t *testing.T, commands []command, while time.Duration, leading func(since time.Duration) bool) (passed time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		state := openNewest(t)
		mustApply(t, state, logOf(commands...))
		s := NewStore(state, &fakeNode{answers: []answer{leads(t, state)}}, &fakeWire{}, StoreOptions{})
		began := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), while)
		defer cancel()
		s.RunClock(ctx, func(context.Context) raft.Term {
			if leading(time.Since(began)) {
				return 1
			}
			return 0
		})
		clock, err := readClock(state.db)
		if err != nil {
			t.Error(err)
		}
		passed = clock.duration()
	})
	return passed
}

// Rules: session.expire, expiry.clock.
func TestLeaderAdvancesSessionClock(t *testing.T) {
	always := func(time.Duration) bool { return true }
	suspended := func(d time.Duration) bool {
		if d == 10*time.Minute {
			time.Sleep(40 * time.Minute)
		}
		return true
	}
	inChange := func(d time.Duration) bool { return int(d.Minutes())%10 < 5 }
	const hour = time.Hour + 30*time.Second + time.Millisecond
	month := opensFor(30 * 24 * sessionLifetime)
	for name, c := range map[string]struct {
		commands []command
		leads    func(time.Duration) bool
		want     time.Duration
	}{
		"a leader":             {[]command{opening}, always, time.Hour},
		"no sessions":          {nil, always, 0},
		"a follower":           {[]command{opening}, func(time.Duration) bool { return false }, 0},
		"a leader in change":   {[]command{opening}, inChange, 6 * 4 * time.Minute},
		"a suspended machine":  {[]command{opening}, suspended, 20 * time.Minute},
		"with a lifetime":      {[]command{month}, always, time.Hour + 29*time.Second},
		"changes, a lifetime":  {[]command{month}, inChange, 30*time.Minute + 23*time.Second},
		"suspended, lifetimes": {[]command{month}, suspended, 20*time.Minute + 30*time.Second},
	} {
		if got := clockRunning(t, c.commands, hour, c.leads); got != c.want {
			t.Errorf("%s: %v have passed, want %v", name, got, c.want)
		}
	}
}

// While keys are being deleted, each entry counts only a few milliseconds.
func TestClockKeepsFractionsOfMilliseconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newStepper(t, openMem(t), NewestVersion)
		p.do(opensFor(60_000))
		s, c := leaderStore(t, p.State), stopwatch{term: 1, counted: time.Now()}
		for range 100 {
			time.Sleep(1900 * time.Microsecond)
			s.advanceClock(t.Context(), &c, func(context.Context) raft.Term { return 1 })
		}
		if clock, err := readClock(p.db); clock != 190 || err != nil {
			t.Errorf("%d ms have passed, want 190; error %v", clock, err)
		}
	})
}

// clockCluster is a cluster whose nodes share one state. Its leaders change at random, and its
// nodes stop for seconds at random moments. All times are those of a synctest bubble.
type clockCluster struct {
	t     *testing.T
	state *State

	mu   sync.Mutex
	rng  *rand.Rand
	term raft.Term
	// leader is the present leader. A node that was replaced learns of it later.
	leader   raft.NodeID
	believes [4]raft.Term // the term in which each node believes that it leads
	began    time.Time
	// behind is the most by which the replicated clock has been behind the real one.
	behind time.Duration
}

// pause stops the caller like an overloaded machine: usually briefly, sometimes for seconds.
func (c *clockCluster) pause() {
	c.mu.Lock()
	d := time.Duration(c.rng.IntN(20)) * time.Millisecond
	if c.rng.IntN(10) == 0 {
		d = time.Duration(c.rng.IntN(6000)) * time.Millisecond
	}
	c.mu.Unlock()
	time.Sleep(d)
}

// elect replaces the leader.
func (c *clockCluster) elect() {
	c.mu.Lock()
	defer c.mu.Unlock()
	old, term := c.leader, c.term
	c.term++
	c.leader = raft.NodeID(1 + c.rng.IntN(3))
	c.believes[c.leader] = c.term
	time.AfterFunc(time.Duration(c.rng.IntN(4000))*time.Millisecond, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.believes[old] == term {
			c.believes[old] = 0
		}
	})
}

func (c *clockCluster) leadsIn(id raft.NodeID) raft.Term {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.believes[id]
}

// append applies a command, if the node leads.
func (c *clockCluster) append(id raft.NodeID, encoded []byte) node.Outcome {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.leader != id {
		return node.Outcome{Err: &raft.NotLeaderError{Leader: c.leader}}
	}
	c.behind = max(c.behind, c.lag())
	last, _ := c.state.Applied()
	entry := raft.NewEntry(raft.EntryID{Term: c.term, Index: last.Index + 1}, raft.EntryCommand, encoded)
	results, err := c.state.Apply([]raft.Entry{entry})
	if err != nil {
		c.t.Fatal(err)
	}
	// Between any two moments, the clock may gain only what a session gets in addition.
	if gained := c.behind - c.lag(); gained > maxStep.duration() {
		c.t.Errorf("the replicated clock has gained %v on the real one", gained)
	}
	return node.Outcome{Result: results[0]}
}

// lag returns by how much the replicated clock is behind the real one.
func (c *clockCluster) lag() time.Duration {
	clock, err := readClock(c.state.db)
	if err != nil {
		c.t.Error(err)
	}
	return time.Since(c.began) - clock.duration()
}

// clockNode is the proposer of one node.
type clockNode struct {
	*clockCluster
	id raft.NodeID
}

func (n clockNode) Leader() raft.NodeID { return n.id }
func (n clockNode) CheckRoom() error    { return nil }

func (n clockNode) Abandoned() (commands, bytes int) { return 0, 0 }

func (n clockNode) ProposeAll(_ context.Context, commands [][]byte) []node.Outcome {
	n.pause() // in the queue of the leader
	outcome := n.append(n.id, commands[0])
	n.pause() // until it is committed
	n.mu.Lock()
	defer n.mu.Unlock()
	if outcome.Err == nil && (n.believes[n.id] == 0 || n.rng.IntN(10) == 0) {
		outcome = node.Outcome{Err: node.ErrOutcomeUnknown} // although it was applied
	}
	return []node.Outcome{outcome}
}

func (n clockNode) ReadIndex(context.Context) (raft.Index, error) { return 0, nil }

// A client that renews its session in time must not lose it, whatever happens to the leaders.
// Rules: expiry.clock, expiry.margin, expiry.term.
func TestReplicatedTimeNeverRunsFast(t *testing.T) {
	level.CI(t)
	for seed := range uint64(120) {
		synctest.Test(t, func(t *testing.T) {
			c := &clockCluster{t: t, state: openNewest(t), rng: rand.New(rand.NewPCG(seed, 0)), began: time.Now()}
			c.elect()
			const lifetime = 3 * time.Second
			opened := c.append(c.leader, opensFor(inMilliseconds(lifetime)).encode()).Result.(*outcome)
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
			defer cancel()
			var nodes sync.WaitGroup
			for id := raft.NodeID(1); id <= 3; id++ {
				s := NewStore(c.state, clockNode{c, id}, &fakeWire{}, StoreOptions{})
				nodes.Go(func() { s.RunClock(ctx, func(context.Context) raft.Term { c.pause(); return c.leadsIn(id) }) })
			}
			nodes.Go(func() {
				for ctx.Err() == nil {
					time.Sleep(5 * time.Second)
					// A short term lets the same node lead again before it has noticed its loss.
					c.elect()
					time.Sleep(2500 * time.Millisecond)
					c.elect()
				}
			})
			c.renewInTime(ctx, uint64(opened.revision), lifetime)
			cancel()
			nodes.Wait()
		})
	}
}

// renewInTime renews a session again and again, just before its lifetime is over.
func (c *clockCluster) renewInTime(ctx context.Context, session uint64, lifetime time.Duration) {
	for renewed := time.Now(); ctx.Err() == nil; renewed = time.Now() {
		time.Sleep(lifetime - time.Millisecond)
		c.mu.Lock()
		leader := c.leader
		c.mu.Unlock()
		if o := c.append(leader, renewing(session).encode()).Result.(*outcome); o.code != outcomeApplied {
			c.t.Errorf("the session ended %v after its last renewal", time.Since(renewed))
			return
		}
	}
	if took := time.Since(c.began); c.lag() > took*9/10 {
		c.t.Errorf("after %v, the replicated clock is %v behind", took, c.lag())
	}
}
