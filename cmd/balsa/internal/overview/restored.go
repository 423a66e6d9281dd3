package overview

import (
	"fmt"
	"slices"

	"balsa/api/wire"
	"balsa/gossip/autopilot"
)

// InitCommand returns the words of the command that creates a cluster from the nodes that wait. If they are too many
// for its voters, it leaves out those with the highest IDs, but never a restored one.
func InitCommand(members []wire.Member) []string {
	var restored, empty []uint64
	for _, m := range members {
		if m.Restored {
			restored = append(restored, m.ID)
		} else if m.Waiting {
			empty = append(empty, m.ID)
		}
	}
	ids := slices.Concat(restored, empty)
	words := []string{"init"}
	for _, id := range slices.Compact(slices.Sorted(slices.Values(ids[:min(len(ids), autopilot.DefaultMaxVoters)]))) {
		words = append(words, fmt.Sprint(id))
	}
	return words
}

// withRestoredAdvice names the restored nodes that wait for balsa init, and tells how to go on.
func (c *cluster) withRestoredAdvice(r conclusion) conclusion {
	restored := c.filter(func(n *node) bool { return n.Restored })
	if len(restored) == 0 {
		return r
	}
	waits := and(restored) + " " + verb(restored, "waits", "wait") + " for balsa init, after a restore or recovery"
	switch {
	case c.Self.ClusterID != "":
		return c.besideRestored(r, restored, waits)
	case c.Self.InitRefusal != "":
		r.reasons, r.advice = []string{waits, c.Self.InitRefusal}, nil
	default:
		r.reasons = []string{waits}
		r.advice = []wire.Advice{{
			Title: "Start the new cluster, if the old one is stopped for good",
			Text: fmt.Sprintf("It begins with the data of %s. "+
				"Start the other nodes first, with new data directories, and name them all.", and(restored)),
			Command: c.command(InitCommand(c.Self.Members)...),
		}}
	}
	return r
}

// besideRestored adds the advice of a cluster that still runs. Replacing the restored nodes loses nothing.
func (c *cluster) besideRestored(r conclusion, restored []*node, waits string) conclusion {
	r = r.needsAttention(waits)
	r.advice = append([]wire.Advice{{
		Title: fmt.Sprintf("If this cluster works, replace %s instead", and(restored)),
		Text: fmt.Sprintf("Stop %s, %s. Then run balsa status again.",
			and(restored), rejoin(and(restored), len(restored), c.self)),
	}}, r.advice...)
	if c.leader == nil {
		old := c.filter(func(n *node) bool { return n.isMember() && n.isRunning() && !n.Restored })
		r.advice = append(r.advice, wire.Advice{
			Title: fmt.Sprintf("To continue with the data of %s, stop %s for good", or(restored), and(old)),
			Text: "This gives up the writes that the restored data lacks. " +
				"Then restart the waiting nodes, and run balsa status again.",
		})
	}
	return r
}
