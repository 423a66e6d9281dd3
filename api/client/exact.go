package client

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"math"
)

// Each page of a list is newer than the one before. A transaction that moves a key from the last page to the
// first could make it vanish from the list. Nodes keep no old versions, so an exact list shows a revision at
// its end instead: it watches the prefix from the first page on, until it has all changes up to the last page.
// A key that has changed appears as its latest change left it. Any other key is still as its page shows it.

// exactAttempts limits how often a list begins, if the nodes no longer have the changes that it needs.
const exactAttempts = 3

// exactList is a list as of one revision. Its owner must call close.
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
	l, err := c.readExact(ctx, prefix, options, spoolMemory)
	if err != nil {
		return err
	}
	defer l.close()
	return l.merge(ctx, yield)
}

// fullUpdate returns all keys for [Client.Follow]. They end up in memory anyway, so it uses no file.
func (c *Client) fullUpdate(ctx context.Context, prefix []byte) (Update, error) {
	l, err := c.readExact(ctx, prefix, ListOptions{}, math.MaxInt)
	if err != nil {
		return Update{}, err
	}
	defer l.close()
	full := Update{Revision: l.changes.revision.Load(), Full: true}
	full.Changes = make([]Change, 0, l.earlier.count+len(l.last))
	err = l.merge(ctx, func(item Item) bool {
		full.Changes = append(full.Changes, Change{Item: item})
		return true
	})
	return full, err
}

// readExact reads the pages of a list, and the changes in between. memory is the limit of its spools.
func (c *Client) readExact(ctx context.Context, prefix []byte, options ListOptions, memory int) (*exactList, error) {
	for attempt := 1; ; attempt++ {
		l := &exactList{client: c, options: options, earlier: spool{memory: memory}}
		l.changes = &listChanges{
			watch:   watch{client: c, prefix: prefix},
			options: options,
			log:     spool{memory: memory},
			latest:  map[string]int64{},
		}
		err := l.read(ctx, prefix)
		if err == nil {
			return l, nil
		}
		l.close()
		if !errors.Is(err, ErrCompacted) || attempt == exactAttempts {
			return nil, err
		}
	}
}

func (l *exactList) read(ctx context.Context, prefix []byte) error {
	defer l.changes.stop()
	for page, err := range l.client.pages(ctx, prefix, l.options) {
		if err != nil {
			return err
		}
		l.changes.revision.CompareAndSwap(0, page.Revision) // the first page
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
			if err := l.earlier.add(item); err != nil {
				return err
			}
		}
	}
	return nil
}

func (l *exactList) hasEnough(keys int) bool {
	return l.options.MaxKeys > 0 && keys >= l.options.MaxKeys
}

// merge passes the keys of the pages and of the changes to yield, in order, until that returns false.
func (l *exactList) merge(ctx context.Context, yield func(Item) bool) error {
	revision, changed := l.changes.revision.Load(), l.changes.keys()
	earlier := bufio.NewReader(l.earlier.from(0))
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
