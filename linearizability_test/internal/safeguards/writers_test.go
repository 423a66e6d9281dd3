//go:build unix

package safeguards

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

// startWriters starts clients that write to random members. Each attempt has a new key, so no later
// write can hide the loss of an earlier one.
func (c *busyCluster) startWriters() {
	ctx, cancel := context.WithCancel(c.Context())
	var writers sync.WaitGroup
	c.stopWriters = func() {
		cancel()
		writers.Wait()
	}
	c.Cleanup(c.stopWriters)
	for writer := range 4 {
		writers.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				if key := fmt.Sprintf("w%d-%d", writer, i); c.anyMember().tryWrite(ctx, key) == nil {
					c.mu.Lock()
					c.keys = append(c.keys, key)
					c.mu.Unlock()
				}
				<-time.After(10 * time.Millisecond) // leaves the processor to the nodes
			}
		})
	}
}

// acknowledged returns the keys of all writes that have been acknowledged so far.
func (c *busyCluster) acknowledged() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.keys)
}

// awaitWrites waits until further writes are acknowledged.
func (c *busyCluster) awaitWrites() {
	c.Helper()
	want := len(c.acknowledged()) + 20
	c.eventually("acknowledges writes", func() error {
		if len(c.acknowledged()) < want {
			return errors.New("there are too few")
		}
		return nil
	})
}
