package client

import (
	"bytes"
	"context"
	"sync/atomic"
)

// listChanges collects the changes during an [exactList]. Its watch runs while the pages are read. To poll
// between two pages would be simpler, but fast writers, even of other keys, would outrun a node's history.
//
// Between start and stop, log and latest belong to the goroutine of the watch.
type listChanges struct {
	// watch is the template for the watch and for polls.
	watch   watch
	options ListOptions
	// revision is the one up to which all changes are collected.
	revision atomic.Uint64
	// log has the written keys. latest has the offset in log of each changed key, or deletedKey.
	log    spool
	latest map[string]int64

	// cancel ends the watch. It is nil if that is not started.
	cancel context.CancelFunc
	// advanced gets a value when revision grows.
	advanced chan struct{}
	// ended is closed when the watch has ended, and err is set.
	ended chan struct{}
	err   error
}

const deletedKey = -1

// start starts the watch, unless it is started already. The caller must call stop.
func (c *listChanges) start(ctx context.Context) {
	if c.cancel != nil {
		return
	}
	ctx, c.cancel = context.WithCancel(ctx)
	c.advanced = make(chan struct{}, 1)
	c.ended = make(chan struct{})
	go func() {
		defer close(c.ended)
		w := c.watch
		w.after = c.revision.Load()
		w.yield = func(update Update, _ error) bool {
			c.add(update)
			return true
		}
		c.err = w.run(ctx)
	}()
}

func (c *listChanges) stop() {
	if c.cancel != nil {
		c.cancel()
		<-c.ended
		c.cancel = nil
		c.ended = nil
	}
}

// add collects the changes of one revision.
func (c *listChanges) add(update Update) {
	for _, change := range update.Changes {
		if bytes.Compare(change.Key, c.options.After) <= 0 {
			continue // the watch reports the whole prefix
		}
		if change.Deleted {
			c.latest[string(change.Key)] = deletedKey
			continue
		}
		if c.options.KeysOnly {
			change.Value = nil
		}
		if !c.options.Sessions {
			change.Session = 0
			change.TTL = 0
		}
		c.latest[string(change.Key)] = c.log.size()
		c.log.add(change.Item)
	}
	c.revision.Store(update.Revision)
	select {
	case c.advanced <- struct{}{}:
	default: // the last value has not been received yet
	}
}

// failure returns the error of the watch, if it has ended before a revision.
func (c *listChanges) failure(revision uint64) error {
	select {
	case <-c.ended:
		if c.revision.Load() < revision {
			return c.err
		}
	default:
	}
	return nil
}

// advance starts the watch, and waits for an update. It fails if the watch has ended before a revision.
func (c *listChanges) advance(ctx context.Context, revision uint64) error {
	c.start(ctx)
	select {
	case <-c.advanced:
	case <-c.ended:
	}
	return c.failure(revision)
}

// catchUp collects the changes up to a revision, or a later one, and stops the watch.
func (c *listChanges) catchUp(ctx context.Context, revision uint64) error {
	for c.revision.Load() < revision && !c.isQuietUpTo(ctx, revision) {
		if err := c.advance(ctx, revision); err != nil {
			return err
		}
	}
	c.stop()
	c.revision.Store(max(c.revision.Load(), revision))
	return nil
}

// isQuietUpTo reports whether a node confirms that no change up to a revision is missing. It only saves time:
// the watch reports the same with its next mark.
func (c *listChanges) isQuietUpTo(ctx context.Context, revision uint64) bool {
	w := c.watch
	w.after = c.revision.Load()
	w.shortcut = true
	update, err := w.poll(ctx, 0)
	return err == nil && len(update.Changes) == 0 && update.Revision >= revision
}

// deletedUpTo counts the deleted keys that do not sort after last.
func (c *listChanges) deletedUpTo(last []byte) (count int) {
	for key, offset := range c.latest {
		if offset == deletedKey && key <= string(last) {
			count++
		}
	}
	return count
}

// item returns a changed key. Its revision is 0 if it was deleted.
func (c *listChanges) item(key string) (Item, error) {
	offset := c.latest[key]
	if offset == deletedKey {
		return Item{Key: []byte(key)}, nil
	}
	return readItem(c.log.from(offset))
}
