package bootstrap

import (
	"context"
	"time"

	"balsa/gossip"
)

// seededView is a [View] that can look for an existing cluster.
type seededView interface {
	CallSeeds(ctx context.Context) (unreached []string)
	SeenCluster() gossip.UUID
}

var _ seededView = (*gossip.Gossip)(nil)

// seenCluster returns a cluster that this node has seen since it started, or zero.
func (c *Coordinator) seenCluster() gossip.UUID {
	if view, ok := c.config.View.(seededView); ok {
		return view.SeenCluster()
	}
	return gossip.UUID{}
}

// askSeeds returns when each seed has answered or failed. It is called once, when gossip first suggests
// a plan. At the node's start, the host names of its seeds might not resolve yet.
func (c *Coordinator) askSeeds(ctx context.Context) {
	defer close(c.seedsAsked)
	view, ok := c.config.View.(seededView)
	if !ok {
		return
	}
	if unreached := view.CallSeeds(ctx); len(unreached) > 0 {
		c.config.Logger.Info("bootstrap: some seeds do not answer, so this node cannot tell whether they belong to a cluster", "seeds", unreached)
	}
}

func (c *Coordinator) hasAskedSeeds() bool {
	select {
	case <-c.seedsAsked:
		return true
	default:
		return false
	}
}

// awaitSeeds gives askSeeds a moment to finish. All nodes see a plan at about the same time, so otherwise
// the first node to ask the others would get a no, and have to wait for its next attempt.
func (c *Coordinator) awaitSeeds() {
	select {
	case <-c.seedsAsked:
	case <-time.After(c.config.Retry):
	}
}
