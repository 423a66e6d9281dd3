package raft

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"balsa/linearizability_test/level"
)

// group is a cluster whose disks and network take no time. Some links between its
// servers can be cut.
type group struct {
	cores   []*Core // of servers 1 to n
	network []Message
	// hears reports whether messages from one server to another arrive.
	hears func(from, to NodeID) bool
}

// newGroup returns a cluster with the given logs and terms.
func newGroup(t *testing.T, seed uint64, logs [][]Term, terms []Term) *group {
	g := &group{hears: func(NodeID, NodeID) bool { return true }}
	rng := rand.New(rand.NewPCG(seed, 1))
	for i, log := range logs {
		c := coreWithLog(t, NodeID(i+1), len(logs), terms[i], log)
		c.cfg.ElectionTicks, c.cfg.HeartbeatTicks, c.cfg.Random = 10, 3, rng.IntN
		c.resetElectionTimer()
		g.cores = append(g.cores, c)
	}
	return g
}

// tick advances time by one tick and delivers messages until there are none.
func (g *group) tick() {
	for _, c := range g.cores {
		c.Tick()
	}
	for busy := true; busy; {
		busy = false
		for _, c := range g.cores {
			busy = g.carryOut(c) || busy
		}
		arriving := g.network
		g.network = nil
		for _, m := range arriving {
			if g.hears(m.From, m.To) {
				g.cores[m.To-1].Step(m)
			}
		}
		busy = busy || len(arriving) > 0
	}
}

// carryOut carries out a core's output, and reports whether there was any. It
// makes up the entries that are not in memory from their terms.
func (g *group) carryOut(c *Core) bool {
	out := c.TakeOutput()
	if out.Write != nil {
		c.Written(out.Write.ID)
	}
	for _, m := range append(out.Send, out.SendAfterWrite...) {
		if m.To == c.id {
			c.Step(m)
		} else {
			g.network = append(g.network, m)
		}
	}
	for _, l := range out.Load {
		var entries []Entry
		for i := l.First; i <= l.Last; i++ {
			term, _ := c.TermAt(i)
			entries = append(entries, NewEntry(EntryID{term, i}, EntryNoop, nil))
		}
		c.Loaded(l.To, entries)
	}
	if out.Apply.First != 0 {
		c.Applied(out.Apply.Last)
	}
	return out.Write != nil || len(out.Load) > 0 || out.Apply.First != 0
}

// propose appends a command on every server that considers itself the leader.
func (g *group) propose() {
	for _, c := range g.cores {
		if c.Role() == Leader {
			_, _ = c.Propose([]byte("x"))
		}
	}
}

// committed returns the highest commitIndex of all servers.
func (g *group) committed() Index {
	var most Index
	for _, c := range g.cores {
		most = max(most, c.commitIndex)
	}
	return most
}

// Only a majority of the servers is running, and their logs and terms differ in any
// combination. The server with the most up-to-date log must be able to win, even if the
// others are in a later term that it does not know. PreVote must not prevent that.
//
// Pitfall 12.
// Rules: term.reject.
func TestLeaderIsElectedForAnyLogsAndTerms(t *testing.T) {
	for _, test := range []struct{ servers, alive int }{{3, 3}, {3, 2}, {5, 3}} {
		for combination := range 1 << (2 * test.alive) {
			logs, terms := make([][]Term, test.servers), make([]Term, test.servers)
			for i := range test.servers {
				logs[i], terms[i] = []Term{1, 2}, 2
				if combination&(1<<(2*i)) != 0 {
					logs[i] = []Term{1, 2, 2, 2}
				}
				if combination&(2<<(2*i)) != 0 {
					terms[i] = 7
				}
			}
			g := newGroup(t, uint64(combination), logs, terms)
			g.hears = func(from, to NodeID) bool { return int(from) <= test.alive && int(to) <= test.alive }
			ticks := 0
			for g.committed() == 0 && ticks < 100 {
				g.tick()
				ticks++
			}
			if ticks == 100 {
				t.Fatalf("%d of the servers with the logs %v in the terms %v: no leader that commits anything within ten election timeouts",
					test.alive, logs, terms)
			}
		}
	}
}

// If one server has working links in both directions to a majority, entries are
// committed, whatever other links are cut. A leader that can send but not receive, or
// that reaches only a minority, must not keep the others from electing a leader that
// works.
//
// Pitfall 17.
// Rules: timer.random.
func TestCommitWithPartiallyConnectedMajority(t *testing.T) {
	rng := rand.New(rand.NewPCG(7, 8))
	for graph := range uint(1 << 6) {
		mustCommit(t, 3, directed(3, graph))
	}
	graphs := level.Pick(10, 50, 50)
	for range graphs {
		mustCommit(t, 5, undirected(5, uint(rng.Uint64())))
		// In a random directed graph, few pairs of servers can communicate in both
		// directions. So most edges are present.
		mustCommit(t, 5, directed(5, uint(rng.Uint64()|rng.Uint64())))
	}
}

// edges[a][b] reports whether messages from server a to server b arrive.
type edges [6][6]bool

func directed(servers int, bits uint) edges {
	var e edges
	for from := 1; from <= servers; from++ {
		for to := 1; to <= servers; to++ {
			if from != to {
				e[from][to] = bits&1 != 0
				bits >>= 1
			}
		}
	}
	return e
}

func undirected(servers int, bits uint) edges {
	var e edges
	for a := 1; a <= servers; a++ {
		for b := a + 1; b <= servers; b++ {
			e[a][b], e[b][a] = bits&1 != 0, bits&1 != 0
			bits >>= 1
		}
	}
	return e
}

// String lists the links that work.
func (e edges) String() string {
	s := ""
	for from := range e {
		for to := range e {
			if e[from][to] {
				s += fmt.Sprintf(" %d>%d", from, to)
			}
		}
	}
	return s
}

// mustCommit starts a cluster with all links, and then cuts it down to the given ones.
// It fails if a working majority exists but nothing is committed.
func mustCommit(t *testing.T, servers int, e edges) {
	t.Helper()
	possible := false
	for a := 1; a <= servers; a++ {
		both := 1
		for b := 1; b <= servers; b++ {
			if e[a][b] && e[b][a] {
				both++
			}
		}
		possible = possible || both > servers/2
	}
	if !possible {
		return
	}
	logs, terms := make([][]Term, servers), make([]Term, servers)
	for i := range servers {
		logs[i], terms[i] = []Term{1}, 1
	}
	g := newGroup(t, 1, logs, terms)
	for range 40 {
		g.tick()
	}
	g.hears = func(from, to NodeID) bool { return e[from][to] }
	// Allow ten election timeouts to elect a leader. After that, entries must be
	// committed in every ten.
	for range 100 {
		g.tick()
	}
	for range 3 {
		before := g.committed()
		for range 10 {
			g.propose()
			for range 10 {
				g.tick()
			}
		}
		if g.committed() == before {
			t.Fatalf("nothing is committed in ten election timeouts, with these links:%s", e)
		}
	}
}
