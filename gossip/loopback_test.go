package gossip

import (
	"errors"
	"net"
	"net/netip"
	"testing"

	"balsa/linearizability_test/level"
)

// loopbackConfig returns the configuration of a node with a real port, which the system
// chooses.
func loopbackConfig(t *testing.T, id uint64) Config {
	c := testConfig(t, id)
	c.Bind = "127.0.0.1:0"
	c.Seeds = nil
	// TimingLocal would end a connection after a second without CPU time.
	return c
}

// TestOverRealSockets runs the package over UDP and TCP in real time.
func TestOverRealSockets(t *testing.T) {
	a, err := Start(t.Context(), loopbackConfig(t, 1))
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	_, port, err := net.SplitHostPort(a.Self().GossipAddr)
	if err != nil || port == "0" {
		t.Fatalf("the port that was opened is %q, %v", port, err)
	}
	c := loopbackConfig(t, 2)
	c.Seeds = []string{net.JoinHostPort("localhost", port)}
	b, err := Start(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()

	both := func(g *Gossip) func() bool { return func() bool { return count(g, StatusAlive) == 2 } }
	await(t, a, "server 2", both(a))
	await(t, b, "server 1", both(b))

	b.SetClusterID(UUID{0xcc})
	await(t, a, "the cluster of server 2", func() bool { return member(a, 2).ClusterID == UUID{0xcc} })

	c = loopbackConfig(t, 3)
	c.Cluster = "another"
	c.Seeds = []string{a.Self().GossipAddr}
	unknown, err := Start(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	want := `it closed the connection without an answer: most likely it has another cluster name; this node's is "another"`
	if err := unknown.join(t.Context(), c.Seeds)[c.Seeds[0]]; err == nil || err.Error() != want {
		t.Errorf("joining with another cluster name: %v", err)
	}
	if err := unknown.Close(); err != nil {
		t.Error(err)
	}

	if err := b.Leave(t.Context()); err != nil {
		t.Error(err)
	}
	if err := b.Close(); err != nil {
		t.Error(err)
	}
	await(t, a, "server 2 as left", func() bool { return member(a, 2).Status == StatusLeft })
}

func TestServerWaitsUntilItsOwnNameResolves(t *testing.T) {
	level.CI(t)
	a, err := Start(t.Context(), loopbackConfig(t, 1))
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	c := loopbackConfig(t, 2)
	resolver := &fakeResolver{}
	c.Bind, c.Resolver, c.Seeds = "node2.example:0", resolver, []string{a.Self().GossipAddr}
	b, err := Start(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	if got := b.Members(); len(got) != 1 || got[0].ID != 2 {
		t.Errorf("meanwhile it knows %+v", got)
	}
	b.SetClusterID(UUID{0xcc})
	resolver.mu.Lock()
	resolver.ips = []netip.Addr{netip.MustParseAddr("127.0.0.1")}
	resolver.mu.Unlock()
	await(t, a, "server 2 in its cluster", func() bool { return member(a, 2).ClusterID == UUID{0xcc} })

	resolver.mu.Lock()
	resolver.ips = nil
	resolver.mu.Unlock()
	c = loopbackConfig(t, 3)
	c.Bind, c.Resolver = "node3.example:0", resolver
	never, err := Start(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(never.Leave(t.Context()), never.Close()); err != nil {
		t.Errorf("stopping a server that has no address: %v", err)
	}
}
