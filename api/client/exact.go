package client

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"time"
)

// Each page of a list is newer than the one before. A transaction that moves a key from the last page to the
// first could make it vanish from the list. Nodes keep no old versions, so an exact list shows a revision at
// its end instead: it watches the prefix from the first page on, until it has all changes up to the last page.
// A key that has changed appears as its latest change left it. Any other key is still as its page shows it.

// exactList is a list as of one revision. Its owner must call merge or close.
type exactList struct {
	client  *Client
	options ListOptions
	// earlier has the keys of all pages but the last, which is not copied because it is often the only one.
	earlier spool
	last    []Item
	changes *listChanges
}

// exactItems passes the keys of an exact list to yield, until that returns false.
func (c *Client) exactItems(ctx context.Context, prefix []byte, options ListOptions, yield func(Item) bool) error {
	const attempts = 3
	merge := func(l *exactList) error { return l.merge(ctx, yield) }
	return c.readExact(ctx, prefix, options, spoolMemory, attempts, merge)
}

// readExact reads a list and passes it to use. If either fails with ErrCompacted, it begins again, up to the given
// number of attempts. memory is the limit of the list's spools.
//
// Clients that share a link fall behind together. If they all listed at once, their lists would crowd out their
// watches, and they would fall behind again. So each one pauses, on average for as long as its last list took.
// The time in use counts towards the pause, so a watch that has run for a while is followed by none.
func (c *Client) readExact(
	ctx context.Context, prefix []byte, options ListOptions, memory, attempts int, use func(*exactList) error,
) error {
	pausing, cancel := c.untilClosed(ctx)
	defer cancel(nil)
	for attempt := 1; ; attempt++ {
		l := &exactList{client: c, options: options, earlier: spool{memory: memory}}
		l.changes = &listChanges{
			watch:   watch{client: c, prefix: prefix},
			options: options,
			log:     spool{memory: memory},
			latest:  map[string]int64{},
		}
		began := time.Now()
		err := l.read(ctx, prefix, attempt > 1)
		pauseEnd := time.Now().Add(rand.N(2*time.Since(began) + 1))
		// A busy node or link can also cut off a page. That is no outage if a node has just served the retry's watch.
		crowdedOut := errors.Is(err, ErrUnavailable) && attempt > 1 && l.changes.revision.Load() > 0
		if err == nil {
			err = use(l)
		} else {
			l.close()
		}
		if !errors.Is(err, ErrCompacted) && !crowdedOut || attempt == attempts || ctx.Err() != nil {
			return err
		}
		wait(pausing, time.Until(pauseEnd))
	}
}

// read reads the pages, and the changes in between. A slow first page can outlast the nodes' history, so a retry
// starts the watch before it. A first attempt does not, because most lists have one quick page and need no watch.
func (l *exactList) read(ctx context.Context, prefix []byte, isRetry bool) error {
	defer l.changes.stop()
	if isRetry {
		if err := l.changes.advance(ctx, 1); err != nil {
			return err
		}
		// A stale page from before the start of the watch would miss the changes in between.
		l.options.MinRevision = max(l.options.MinRevision, l.changes.revision.Load())
	}
	for page, err := range l.client.pages(ctx, prefix, l.options) {
		if err != nil {
			return err
		}
		l.changes.revision.CompareAndSwap(0, page.Revision) // the first page, unless the watch began earlier
		listed := l.earlier.count + len(page.Items)
		if !page.More || l.hasEnough(listed) {
			if err := l.changes.catchUp(ctx, page.Revision); err != nil {
				return err
			}
			if !page.More || l.hasEnough(listed-l.changes.deletedUpTo(page.Items[len(page.Items)-1].Key)) {
				l.last = page.Items
				break
			}
		}
		// A stale list must work without a leader. Nothing changes then, but a watch would fail.
		if !l.options.Stale || page.Revision > l.changes.revision.Load() {
			l.changes.start(ctx)
		}
		if err := l.changes.failure(page.Revision); err != nil {
			return err
		}
		for _, item := range page.Items {
			l.earlier.add(item)
		}
	}
	return nil
}

func (l *exactList) hasEnough(keys int) bool {
	return l.options.MaxKeys > 0 && keys >= l.options.MaxKeys
}

// merge passes the keys of the pages and of the changes to yield, in order, until that returns false.
func (l *exactList) merge(ctx context.Context, yield func(Item) bool) error {
	defer l.close()
	revision, changed := l.changes.revision.Load(), slices.Sorted(maps.Keys(l.changes.latest))
	earlier := bufio.NewReaderSize(l.earlier.from(0), 64<<10)
	var listed Item // the next key of the pages; its Key is nil if that is not read yet
	for unread, last := l.earlier.count, l.last; ; {
		var err error
		switch {
		case listed.Key != nil:
		case unread > 0:
			if listed, err = readItem(earlier); err != nil {
				return err
			}
			unread--
		case len(last) > 0:
			listed = last[0]
			last = last[1:]
		case len(changed) == 0:
			return nil
		}
		item := listed
		if len(changed) > 0 && (listed.Key == nil || changed[0] <= string(listed.Key)) {
			if item, err = l.changes.item(changed[0]); err != nil {
				return err
			}
			changed = changed[1:]
		}
		if bytes.Equal(item.Key, listed.Key) {
			listed = Item{}
		}
		if item.Revision == 0 {
			continue // it was deleted
		}
		if l.earlier.count > 0 && ctx.Err() != nil { // a long list can take a while even now
			address := l.client.nodes[l.client.lastWorking.Load()].base
			return (&Error{Kind: ErrUnavailable, Address: address, Cause: context.Cause(ctx)}).endedBy(ctx)
		}
		item.Applied = revision
		if !yield(item) {
			return nil
		}
	}
}

func (l *exactList) close() {
	l.earlier.close()
	l.changes.log.close()
}
