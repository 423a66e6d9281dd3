package linearizability_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"time"

	"balsa/api/torture"
)

// nemesis injects one kind of fault into a cluster that serves clients.
type nemesis struct {
	name string
	// needs returns what this machine lacks for the nemesis, or "". It is nil if the
	// nemesis runs on every machine.
	needs  func() (missing string)
	nodes  int      // initial nodes; 0 means 3
	spares int      // additional nodes, which the nemesis starts
	flags  []string // for every node
	// prepare can change the addresses and directories of the nodes before they start.
	prepare func(*cluster)
	// inject injects faults, usually until ctx ends. When it returns, it has started every voter
	// again and removed all faults. It runs on the goroutine of the test.
	inject func(ctx context.Context, s *testRun)
	// required must be achieved by then. On a slow machine, inject runs longer.
	required requirement
	// stopsMajority means that no write can succeed during the fault. Otherwise, the clients
	// must never wait longer than maxWriteGap for a successful write.
	stopsMajority bool
	// writesLargeValues means that inject calls writeLargeValues. The writes of the clients are
	// small, and wait behind several large ones in the log, so they may take longer than
	// maxWriteGap. Instead, writeLargeValues checks that the cluster accepts writes.
	writesLargeValues bool
	// usesSample means that inject needs the clients of all routes, which otherwise only quick runs have.
	usesSample bool
	// timeout limits the operations of the clients; 0 means 1 s. The default is short, because
	// a client that waits for a dead node does nothing else.
	timeout time.Duration
	// maxRate limits the clients' operations per second at every test level. 0 means that the nemesis sets no limit.
	maxRate int
}

// withoutMajority returns the nemesis with the field stopsMajority set.
func (n nemesis) withoutMajority() nemesis {
	n.stopsMajority = true
	return n
}

// requirement is the minimum that must happen for a run to prove anything.
type requirement struct {
	faults    int // faults that began while operations were in flight
	leaders   int // how many of these hit the leader
	elections int // elections won since the first fault
}

func (p requirement) metBy(done requirement) bool {
	return done.faults >= p.faults && done.leaders >= p.leaders && done.elections >= p.elections
}

func (p requirement) String() string {
	return fmt.Sprintf("%d faults with operations in flight, %d of them on the leader; %d elections", p.faults, p.leaders, p.elections)
}

// testRun is a cluster under load, with one nemesis.
type testRun struct {
	*cluster
	rng  *rand.Rand
	load clientLoad

	run             *torture.Run
	report          torture.Report // of run, when it has stopped
	routes          *routeClients  // nil unless the combination is quick, or uses the sample
	faults, leaders atomic.Int64
	electionsBefore int     // elections won before the first fault
	writesPerSecond float64 // successful ones while the nemesis ran
}

// fault records that a fault is about to hit the victims, and counts it if operations are in
// flight. Call it right before the fault, and call recovered when the fault is over.
func (s *testRun) fault(description string, victims ...*process) (recovered func()) {
	s.t.Helper()
	leader := s.leader()
	var names []string
	hitsLeader := false
	for _, p := range victims {
		names = append(names, fmt.Sprintf("n%d", p.ID))
		hitsLeader = hitsLeader || p == leader
	}
	if s.awaitOperation() {
		s.faults.Add(1)
		if hitsLeader {
			s.leaders.Add(1)
		}
	}
	end := s.run.Recorder().Annotate(strings.Join(names, " "), description)
	return func() {
		end()
		s.run.FaultEnded()
	}
}

// awaitOperation reports whether an operation is in flight. It waits briefly, because a light load has gaps.
func (s *testRun) awaitOperation() bool {
	for end := time.Now().Add(5 * s.load.pause); ; time.Sleep(100 * time.Microsecond) {
		if stats := s.run.Load(); stats.InFlight > 0 || time.Now().After(end) {
			return stats.InFlight > 0 && stats.Writes > 0
		}
	}
}

// achieved returns what has happened so far, to compare it with the requirement.
func (s *testRun) achieved() requirement {
	return requirement{faults: int(s.faults.Load()), leaders: int(s.leaders.Load()), elections: s.electionsWon() - s.electionsBefore}
}

// Victims of a nemesis.
func theLeader(s *testRun) []*process   { return []*process{s.waitForLeader()} }
func oneFollower(s *testRun) []*process { return s.others(s.waitForLeader())[:1] }
func allNodes(s *testRun) []*process    { return s.nodes }

// randomNodes returns n different random nodes.
func (s *testRun) randomNodes(n int) []*process {
	var chosen []*process
	for _, i := range s.rng.Perm(len(s.nodes))[:n] {
		chosen = append(chosen, s.nodes[i])
	}
	return chosen
}
