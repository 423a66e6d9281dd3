package gossip

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestDuplicateIDIsReported(t *testing.T) {
	for _, name := range []string{"", "another-name"} {
		inBubble(t, func(t *testing.T, n *memoryNetwork) {
			var log logBuffer
			first := testConfig(t, 1)
			first.Logger = log.logger()
			a := n.start(t, first)
			b := n.start(t, testConfig(t, 2))
			await(t, a, "server 2", func() bool { return count(a, StatusAlive) == 2 })

			impostor := testConfig(t, 2)
			impostor.Name = name
			impostor.InstanceID = UUID{0xbb}
			impostor.Bind, impostor.RPCAddr = "10.0.0.99:7000", "10.0.0.99:21000"
			c := n.start(t, impostor)

			for _, g := range []*Gossip{a, b, c} {
				await(t, g, "a duplicate id", func() bool {
					cs := g.Conflicts()
					return len(cs) > 0 && cs[0].Kind == ConflictID && cs[0].ID == 2
				})
				if addrs := g.Addresses(2, UUID{}); len(addrs) > 0 {
					t.Errorf("Addresses of a duplicate ID = %q", addrs)
				}
				if addrs := g.Addresses(2, UUID{2}); !slices.Equal(addrs, []string{"10.0.0.2:21000"}) {
					t.Errorf("Addresses of the data directory of the member = %q", addrs)
				}
			}
			pass(5 * time.Minute)
			if len(a.Conflicts()) == 0 {
				t.Error("the conflict lasts, the report does not")
			}
			if got := log.count("two nodes claim ID 2"); got != 1 {
				t.Errorf("the conflict was logged %d times in five minutes, want once", got)
			}
			c.Close()
			await(t, a, "the end of the conflict", func() bool { return len(a.Conflicts()) == 0 })
			if addrs := a.Addresses(2, UUID{}); !slices.Equal(addrs, []string{"10.0.0.2:21000"}) {
				t.Errorf("after the impostor stopped, Addresses(2) = %q", addrs)
			}
		})
	}
}

func TestCopiedDataDirectoryIsReported(t *testing.T) {
	inBubble(t, func(t *testing.T, n *memoryNetwork) {
		servers := n.cluster(t, 2)
		twin := testConfig(t, 2)
		twin.Generation = 1
		twin.Bind, twin.RPCAddr = "10.0.0.99:7000", "10.0.0.99:21000"
		clone := n.start(t, twin)
		for _, g := range append(servers, clone) {
			await(t, g, "a copied data directory", func() bool {
				cs := g.Conflicts()
				return len(cs) == 1 && cs[0].Kind == ConflictInstance && strings.Contains(cs[0].Message, "at 10.0.0.99:7000")
			})
			if addrs := g.Addresses(2, UUID{2}); !slices.Equal(addrs, []string{"10.0.0.2:21000"}) {
				t.Errorf("the address of the original is %q", addrs)
			}
		}
		servers[1].Close()
		await(t, servers[0], "the copy, which is the only one now", func() bool {
			return slices.Equal(servers[0].Addresses(2, UUID{2}), []string{twin.RPCAddr})
		})
	})
}

// A node of another cluster has the ID of a member and its address, but not its data directory.
func TestForeignServerAtOldAddressDoesNotKeepMemberOut(t *testing.T) {
	inBubble(t, func(t *testing.T, n *memoryNetwork) {
		servers := n.cluster(t, 3)
		ours := UUID{0xc1}
		for _, g := range servers {
			g.SetClusterID(ours)
		}
		servers[2].Close()
		foreign := testConfig(t, 3)
		foreign.InstanceID, foreign.ClusterID = UUID{0xff}, UUID{0xc2}
		n.start(t, foreign)
		pass(time.Minute)
		c := testConfig(t, 3)
		c.ClusterID, c.Generation = ours, 1
		c.Bind, c.RPCAddr = "10.0.0.33:7000", "10.0.0.33:21000"
		n.start(t, c)
		for _, g := range servers[:2] {
			await(t, g, "server 3 at its new address", func() bool { return member(g, 3).GossipAddr == c.Bind && count(g, StatusAlive) == 3 })
		}
	})
}

func TestClustersWithDifferentNamesDoNotMeet(t *testing.T) {
	inBubble(t, func(t *testing.T, n *memoryNetwork) {
		a := n.start(t, testConfig(t, 1))
		var log logBuffer
		c := testConfig(t, 2)
		c.Cluster = "another"
		c.Logger = log.logger()
		b := n.start(t, c)
		pass(time.Minute)
		if len(a.Members()) != 1 || len(b.Members()) != 1 {
			t.Fatalf("they see %+v and %+v", a.Members(), b.Members())
		}
		if log.count("most likely it has another cluster name") != 1 {
			t.Errorf("the reason why the seed does not answer was not logged exactly once:\n%s", log.buf.String())
		}
	})
}

func TestClustersThatMeetStayApart(t *testing.T) {
	inBubble(t, func(t *testing.T, n *memoryNetwork) {
		// Two clusters with the same name and, as usual, the same IDs.
		var clusters [2][]*Gossip
		for i := range clusters {
			for id := range uint64(3) {
				c := testConfig(t, id+1)
				c.ClusterID = UUID{0xc0 + byte(i)}
				c.InstanceID = UUID{byte(id + 1), byte(i)}
				c.Bind = fmt.Sprintf("10.%d.0.%d:7000", i, id+1)
				c.RPCAddr = fmt.Sprintf("10.%d.0.%d:21000", i, id+1)
				c.Seeds = []string{fmt.Sprintf("10.%d.0.1:7000", i)}
				if i == 1 && id == 2 {
					c.Seeds = append(c.Seeds, "10.0.0.1:7000") // the mistake
				}
				clusters[i] = append(clusters[i], n.start(t, c))
			}
		}
		pass(3 * time.Minute)
		for i, cluster := range clusters {
			for _, g := range cluster {
				if count(g, StatusAlive) != 3 || len(g.Members()) != 3 {
					t.Fatalf("a server of cluster %d sees %+v", i, g.Members())
				}
				for _, m := range g.Members() {
					if m.ClusterID != (UUID{0xc0 + byte(i)}) {
						t.Fatalf("a server of cluster %d lists %+v", i, m)
					}
				}
				if addrs := g.Addresses(2, UUID{}); !slices.Equal(addrs, []string{fmt.Sprintf("10.%d.0.2:21000", i)}) {
					t.Fatalf("a server of cluster %d finds server 2 at %q", i, addrs)
				}
			}
		}
		for _, g := range []*Gossip{clusters[0][0], clusters[1][2]} {
			cs := g.Conflicts()
			if len(cs) == 0 || cs[0].Kind != ConflictCluster {
				t.Errorf("the meeting is not reported: %+v", cs)
			}
		}
	})
}

func TestServerWithoutClusterSeesMembers(t *testing.T) {
	inBubble(t, func(t *testing.T, n *memoryNetwork) {
		servers := n.cluster(t, 3)
		id := UUID{0xc1}
		servers[0].SetClusterID(id)
		for _, g := range servers {
			await(t, g, "the cluster id of server 1", func() bool { return member(g, 1).ClusterID == id })
		}
		if got := servers[0].Self().ClusterID; got != id {
			t.Errorf("Self().ClusterID = %v", got)
		}
		// Node 2 joins the same cluster, node 3 has bootstrapped another one.
		servers[1].SetClusterID(id)
		servers[2].SetClusterID(UUID{0xc2})
		for _, g := range servers[:2] {
			await(t, g, "node 3 as a node of another cluster", func() bool { return len(g.Members()) == 2 && len(g.Conflicts()) == 1 })
			if addrs := g.Addresses(3, UUID{}); len(addrs) > 0 {
				t.Errorf("Addresses of a server of another cluster = %q", addrs)
			}
		}
		await(t, servers[2], "no other node", func() bool { return len(servers[2].Members()) == 1 })
	})
}
