package balsatest

import (
	"testing"

	"balsa/cmd/balsa/internal/e2e/portrace"
)

func TestPortsOfStoppedNodesStayFree(t *testing.T) {
	t.Parallel()
	c := Start(t, 3)
	var addresses []string
	for _, n := range c.nodes {
		n.halt()
		addresses = append(addresses, n.cfg.APIAddr, n.cfg.RPCAddr, n.cfg.GossipAddr)
	}
	portrace.TryToTake(t, addresses...)
}
