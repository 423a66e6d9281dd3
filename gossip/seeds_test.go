package gossip

import (
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"
)

// behindNAT leads calls of a public address to node 1. Like a load balancer, it leads the first call elsewhere.
type behindNAT struct {
	memberlist.Transport
	called atomic.Bool
}

const publicAddr = "192.0.2.1:7000"

func (n *behindNAT) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	if addr == publicAddr && !n.called.Swap(true) {
		addr = "10.0.0.2:7000"
	} else if addr == publicAddr {
		addr = "10.0.0.1:7000"
	}
	return n.Transport.DialTimeout(addr, timeout)
}

func TestSeedsAreTheNodesThatAnswer(t *testing.T) {
	for _, keys := range [][][]byte{nil, {make([]byte, 32)}} {
		inBubble(t, func(t *testing.T, n *memoryNetwork) {
			config := func(id uint64, seeds ...string) Config {
				c := testConfig(t, id)
				c.Keys = keys
				c.Seeds = seeds
				return c
			}
			c := config(2, publicAddr, "10.0.0.9:7000")
			c.Transport = &behindNAT{Transport: n.Listen(c.Bind)}
			g, err := Start(t.Context(), c)
			if err != nil {
				t.Fatal(err)
			}
			defer g.Close()
			n.start(t, config(3, c.Bind))
			seed := n.start(t, config(1, c.Bind)) // node 2 knows it before it has called it
			pass(time.Minute)
			seed.SetClusterID(UUID{7})
			pass(time.Minute)
			if seeds := g.Seeds(); len(seeds) != 1 || seeds[0].ID != 1 {
				t.Errorf("the seeds are %+v", seeds)
			}

			seed.Close()
			pass(time.Minute)
			g.CallSeeds(t.Context())
			if seeds := g.Seeds(); len(seeds) != 1 || seeds[0].ID != 1 || seeds[0].ClusterID != (UUID{7}) {
				t.Errorf("the seeds are %+v", seeds)
			}
		})
	}
}
