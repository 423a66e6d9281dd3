package gossip

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

func copyOf(c Config, generation uint64) Config {
	c.Generation = generation
	c.Bind, c.RPCAddr = "10.0.0.99:7000", "10.0.0.99:21000"
	return c
}

// mustStop reports whether a node takes itself for the copy.
func mustStop(g *Gossip) bool {
	return slices.ContainsFunc(g.Conflicts(), func(c Conflict) bool {
		return c.Kind == ConflictInstance && c.Addr == g.Self().GossipAddr
	})
}

// wantCopyStops checks that the copy finds out, and that the original at no time takes itself for it.
func wantCopyStops(t *testing.T, original, copied *Gossip) {
	t.Helper()
	for range 200 {
		pass(100 * time.Millisecond)
		if mustStop(original) {
			t.Fatalf("the original stops: %+v", original.Conflicts())
		}
	}
	if !mustStop(copied) {
		t.Fatalf("the copy continues: %+v", copied.Conflicts())
	}
}

func TestCopyStopsWhateverTheRestartCounters(t *testing.T) {
	for _, id := range []uint64{1, 2} { // node 1 is alone
		for _, generation := range []uint64{0, 2, 5, 9} {
			inBubble(t, func(t *testing.T, n *memoryNetwork) {
				var other *Gossip
				if id == 2 {
					other = n.start(t, testConfig(t, 1))
				}
				c := testConfig(t, id)
				c.Generation = 5
				original := n.start(t, c)
				pass(100 * time.Millisecond)
				wantCopyStops(t, original, n.start(t, copyOf(c, generation)))
				if other != nil && !slices.Equal(other.Addresses(id, c.InstanceID), []string{c.RPCAddr}) {
					t.Errorf("the cluster uses %q", other.Addresses(id, c.InstanceID))
				}
			})
		}
	}
}

func TestCopyThatRanInIsolationStops(t *testing.T) {
	inBubble(t, func(t *testing.T, n *memoryNetwork) {
		isolated := copyOf(testConfig(t, 2), 1)
		isolated.Seeds = nil
		copied := n.start(t, isolated)
		pass(time.Minute)
		nodes := n.cluster(t, 2)
		pass(time.Second)
		copied.Join(t.Context(), "10.0.0.1:7000")
		wantCopyStops(t, nodes[1], copied)
	})
}

// A machine freezes, its pod starts elsewhere with the same volume, and the machine wakes up.
func TestSuccessorContinuesWhenOriginalReturns(t *testing.T) {
	for _, away := range []time.Duration{7 * time.Second, 2 * time.Minute} {
		inBubble(t, func(t *testing.T, n *memoryNetwork) {
			original := n.cluster(t, 3)[2]
			pass(time.Minute)
			n.Split(original.Self().GossipAddr)
			successor := n.start(t, copyOf(testConfig(t, 3), 1))
			pass(away)
			n.Heal()
			wantCopyStops(t, successor, original)
		})
	}
}

func TestCopyStopsWhileAnotherNodeFails(t *testing.T) {
	for failed := time.Second; failed < 15*time.Second; failed += 3 * time.Second {
		inBubble(t, func(t *testing.T, n *memoryNetwork) {
			nodes := n.cluster(t, 3)
			n.Split(nodes[1].Self().GossipAddr)
			pass(failed)
			wantCopyStops(t, nodes[2], n.start(t, copyOf(testConfig(t, 3), 1)))
		})
	}
}

// The original hears nothing, but no copy has taken its place. The copy gets its first probe a little
// earlier or later than the original.
func TestCopyStopsIfBothWereSilent(t *testing.T) {
	for _, meetFirst := range []bool{false, true} {
		for _, silence := range []time.Duration{4 * time.Second, 6 * time.Second, 9 * time.Second, 20 * time.Second} {
			inBubble(t, func(t *testing.T, n *memoryNetwork) {
				nodes := n.cluster(t, 3)
				original, c := nodes[2], copyOf(testConfig(t, 3), 1)
				pass(10 * time.Second)
				n.Split(original.Self().GossipAddr, c.Bind)
				pass(silence)
				if meetFirst {
					c.Seeds = []string{original.Self().GossipAddr}
				} else {
					n.Heal()
				}
				wantCopyStops(t, original, n.start(t, c))
			})
		}
	}
}

// Two machines were cloned into another network, where they never lost contact with each other.
func TestCloneStopsAfterAnEarlierSilenceOfTheOriginal(t *testing.T) {
	inBubble(t, func(t *testing.T, n *memoryNetwork) {
		original := n.cluster(t, 3)[2]
		pass(time.Second)
		c, neighbor := copyOf(testConfig(t, 3), 1), testConfig(t, 4)
		c.Seeds, neighbor.Seeds = nil, []string{c.Bind}
		clone := n.start(t, c)
		n.start(t, neighbor)
		n.Split(original.Self().GossipAddr)
		pass(20 * time.Second)
		n.Heal()
		pass(2 * time.Minute)
		clone.Join(t.Context(), "10.0.0.1:7000")
		wantCopyStops(t, original, clone)
	})
}

// Nodes of the last release compare these numbers with those of their own runs.
func TestRunAnnouncesHighGenerationAndThreeDurations(t *testing.T) {
	inBubble(t, func(t *testing.T, n *memoryNetwork) {
		v := n.cluster(t, 2)[1].view
		if m, err := decodeMeta(v.encodeOwn()); err != nil || m.generation < 1<<40 {
			t.Errorf("the generation is %d: %v", m.generation, err)
		}
		var run string
		var contact, uptime, unbroken time.Duration
		if _, err := fmt.Sscanf(v.encodeSeniority(), "%s %d %d %d", &run, &contact, &uptime, &unbroken); err != nil {
			t.Errorf("the seniority is %q: %v", v.encodeSeniority(), err)
		}
	})
}
