package overview

import (
	"cmp"
	"fmt"
	"slices"

	"balsa/api/wire"
)

// withReloadAdvice adds the files that nodes have refused to reload. It applies to every conclusion, because a
// refused certificate can be the cause of an outage, and other advice may be to restart the node.
func (c *cluster) withReloadAdvice(r conclusion) conclusion {
	affected := c.filter(func(n *node) bool { return n.responds && len(n.report.ReloadErrors) > 0 })
	if len(affected) == 0 {
		return r
	}
	for _, n := range affected {
		r = r.needsAttention(n.report.ReloadErrors...)
	}
	r.advice = append([]wire.Advice{{
		Title: "Correct the files of " + and(affected),
		Text: "A node reloads them within seconds. Until then, changes in those files may not take effect, " +
			"and a restart may fail.",
	}}, r.advice...)
	return r
}

// withClientsAdvice adds the nodes that have other clients than the rest, such as one that was down during a change.
func (c *cluster) withClientsAdvice(r conclusion) conclusion {
	differing := c.withOtherClients()
	if len(differing) == 0 {
		return r
	}
	r = r.needsAttention(fmt.Sprintf("the clients of %s differ from those of the other nodes", and(differing)))
	r.advice = append(r.advice, wire.Advice{
		Title: "Copy the current token file to all nodes",
		Text:  "Until then, some of them may accept a revoked token, or reject a new one.",
	})
	return r
}

// withOtherClients returns the nodes whose clients are not those of most nodes. One that reports none does not count.
func (c *cluster) withOtherClients() []*node {
	reporting := c.filter(func(n *node) bool { return n.responds && n.report.Clients != "" })
	if len(reporting) == 0 {
		return nil
	}
	nodes := map[string]int{}
	for _, n := range reporting {
		nodes[n.report.Clients]++
	}
	usual := slices.MaxFunc(reporting, func(a, b *node) int {
		return cmp.Compare(nodes[a.report.Clients], nodes[b.report.Clients])
	})
	return only(reporting, func(n *node) bool { return n.report.Clients != usual.report.Clients })
}
