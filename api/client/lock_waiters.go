package client

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"slices"

	"balsa/api/wire"
)

// This file names the keys of a lock's waiters, and finds the last one before a revision.

// queuePrefix returns what the keys of the waiters for a lock begin with. They are not next to the
// lock's key, where programs list and watch their own keys. They contain its beginning, so
// that the rights for the lock apply to them. The hash tells long keys apart.
func queuePrefix(lock []byte) []byte {
	return fmt.Appendf(nil, "%s/%x/", wire.WaitersPrefix(string(lock)), sha256.Sum256(lock))
}

// waiterKey returns the key for a waiter that has seen the given revision. Later waiters sort first.
// That only shortens the search in recentWaiter: the order of the queue is that of the revisions.
func waiterKey(lock []byte, seen uint64) []byte {
	return fmt.Appendf(queuePrefix(lock), "0%016x%s", ^seen, rand.Text())
}

// maxPolls limits the requests of recentWaiter. It needs more than one if the node is behind.
const maxPolls = 3

// recentWaiter is like lastWaiter, but does not list the queue. It reads the changes since the arrival
// of any earlier waiter. The result is zero if these do not show the last one, or cannot be read.
func (c *Client) recentWaiter(ctx context.Context, lock []byte, since, before uint64) (last Item) {
	w := watch{client: c, prefix: queuePrefix(lock), after: since - 1, shortcut: true}
	waiters := make(map[string]Item)
	for polls := 0; w.after < before; polls++ {
		if polls == maxPolls {
			return Item{}
		}
		update, err := w.poll(ctx, briefHold)
		if err != nil {
			return Item{}
		}
		for _, change := range update.Changes {
			if delete(waiters, string(change.Key)); !change.Deleted && change.Revision < before {
				waiters[string(change.Key)] = change.Item
			}
		}
	}
	for _, item := range waiters {
		if item.Revision > last.Revision {
			last = item
		}
	}
	if last.Session == 0 { // lastWaiter skips it
		return Item{}
	}
	last.Applied = w.after
	return last
}

// lastWaiter returns the key of the last waiter that arrived before a revision, if there is one.
func (c *Client) lastWaiter(ctx context.Context, lock []byte, before uint64) (last Item, found bool, err error) {
	var waiters []Item
	// An exact list would need a watch, which a busy node may refuse. Each key is checked again below.
	for item, err := range c.All(ctx, queuePrefix(lock), ListOptions{KeysOnly: true, Inexact: true}) {
		if err != nil {
			return Item{}, false, err
		}
		if item.Revision < before {
			waiters = append(waiters, item)
		}
	}
	slices.SortFunc(waiters, func(a, b Item) int { return cmp.Compare(b.Revision, a.Revision) })
	for _, listed := range waiters {
		item, err := c.Get(ctx, listed.Key)
		if err != nil && !errors.Is(err, ErrNotFound) {
			return Item{}, false, err
		}
		// A key without a session is a copy, for example from an import. It would never go away.
		if item.Revision == listed.Revision && item.Session != 0 {
			return item, true, nil
		}
	}
	return Item{}, false, nil
}

// hasWaiters reports whether any process waits for a lock.
func (c *Client) hasWaiters(ctx context.Context, lock []byte) (bool, error) {
	_, found, err := c.lastWaiter(ctx, lock, math.MaxUint64)
	return found, err
}
