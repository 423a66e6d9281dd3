package bootstrap

import (
	"context"
	"time"
)

// askSeeds returns when each seed has answered or failed. It is called once, when gossip first suggests
// a plan. At the node's start, the host names of its seeds might not resolve yet.
func (c *Coordinator) askSeeds(ctx context.Context) {
	defer close(c.seedsAsked)
	if unreached := c.config.View.CallSeeds(ctx); len(unreached) > 0 {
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
