package gossip

import (
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"

	"balsa/linearizability_test/level"
)

// TestLargeClusterConverges starts many nodes at once, and then stops a tenth of them
// without Leave. Each time, the tables of all nodes must become equal. Run it with -v
// to see how long that takes.
//
// It runs in virtual time. In real time, 200 nodes on two busy cores would not answer
// each other in time, and the test would fail because of the machine.
func TestLargeClusterConverges(t *testing.T) {
	inBubble(t, func(t *testing.T, n *memoryNetwork) {
		var servers []*Gossip
		begun := time.Now()
		for id := range level.Pick[uint64](20, 40, 200) {
			config := testConfig(t, id+1)
			config.InstanceID = UUID{byte(id >> 8), byte(id), 1}
			config.Logger = slog.New(slog.DiscardHandler)
			config.Timing = level.Pick(TimingLocal, TimingLocal, TimingLAN)
			servers = append(servers, n.start(t, config))
		}
		awaitAlive(t, servers, len(servers))
		t.Logf("all %d servers know each other after %v", len(servers), time.Since(begun))

		// The first node, which is the seed, keeps running.
		stays := len(servers) - len(servers)/10
		begun = time.Now()
		closeAll(servers[stays:])
		awaitAlive(t, servers[:stays], stays)
		t.Logf("all servers know that %d have died after %v", len(servers)-stays, time.Since(begun))
		closeAll(servers) // all at once, or those that remain would declare the others dead
	})
}

// awaitAlive waits until each node sees the given number of live nodes.
func awaitAlive(t *testing.T, servers []*Gossip, alive int) {
	t.Helper()
	for _, g := range servers {
		await(t, g, fmt.Sprintf("%d servers alive", alive), func() bool { return count(g, StatusAlive) == alive })
	}
}

func closeAll(servers []*Gossip) {
	var wg sync.WaitGroup
	for _, g := range servers {
		wg.Go(func() { g.Close() })
	}
	wg.Wait()
}
