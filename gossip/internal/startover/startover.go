// Package startover has the advice for a node that has seen a cluster whose members are gone.
package startover

import (
	"fmt"
	"strings"

	"balsa/gossip"
)

// Advice names all live nodes, because one that keeps running would tell the new ones about the old cluster.
func Advice(members []gossip.Member) string {
	var running []string
	for _, m := range members {
		if m.Status == gossip.StatusAlive {
			running = append(running, fmt.Sprintf("n%d at %s", m.ID, m.GossipAddr))
		}
	}
	return "To start over with an empty cluster instead, stop all nodes first, and then start them with new data " +
		"directories. That includes " + strings.Join(running, ", ")
}
