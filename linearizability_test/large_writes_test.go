package linearizability_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"balsa/linearizability_test/level"
)

// 16 clients write 1 MiB each at the same time, over links of 40 Mbit/s. The leader has to send
// 16 MiB to each follower, which takes longer than an election timeout. The followers must not
// take it for dead, and no client may time out. Both timeouts are longer than the defaults,
// because the nodes may get no CPU time for a while.
func TestLargeWritesOverSlowLinksSucceed(t *testing.T) {
	level.Alone(t)
	const clients = 16
	c := prepareCluster(t, 3, "--election-timeout", "2s", "--request-timeout", "25s")
	behindProxies(c)
	c.bootstrap(3)
	c.links.(*proxies).limitBandwidth(40, c.nodes...)

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	elections, began := c.electionsWon(), time.Now()
	errs := make([]error, clients)
	var writers sync.WaitGroup
	for i := range clients {
		writers.Go(func() {
			_, errs[i] = c.nodes[i%len(c.nodes)].client.Put(ctx, fmt.Appendf(nil, "large/%d", i), make([]byte, 1<<20))
		})
	}
	writers.Wait()
	elections = c.electionsWon() - elections
	succeeded := 0
	for _, err := range errs {
		if err == nil {
			succeeded++
		} else {
			t.Error(err)
		}
	}
	t.Logf("%d of %d writes succeeded within %v; %d elections", succeeded, clients, time.Since(began).Round(time.Millisecond), elections)
	if elections > 0 {
		t.Errorf("%d elections, want none", elections)
	}
}
