package client

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
)

// contents returns all keys that begin with prefix, in the order of their bytes, as of one
// revision. See [ListOptions.Exact].
func (c *Client) contents(ctx context.Context, prefix []byte, options ListOptions) ([]Item, uint64, error) {
	for attempt := 1; ; attempt++ {
		l := &exactList{client: c, prefix: prefix, options: options, after: options.After, items: map[string]Item{}}
		err := l.read(ctx)
		if errors.Is(err, ErrCompacted) && attempt < 3 {
			continue // a page took longer than the history of the nodes
		}
		return l.sorted(), l.revision, err
	}
}

// exactList builds a list from several pages. Each page is newer than the one before, so the
// earlier keys must be brought up to date. That needs no old versions on the server: after
// each page, the list applies the changes up to its revision to the keys that it has.
type exactList struct {
	client  *Client
	prefix  []byte
	options ListOptions
	// after is the caller's ListOptions.After. options.After moves on with each page.
	after []byte
	// items has the keys between after and options.After, as of revision.
	items    map[string]Item
	revision uint64
}

func (l *exactList) read(ctx context.Context) error {
	for first, more := true, true; more; first = false {
		page, err := l.client.List(ctx, l.prefix, l.options)
		if err != nil {
			return err
		}
		for _, item := range page.Items {
			l.items[string(item.Key)] = item
			l.options.After = item.Key
		}
		more = page.More
		if !more {
			l.options.After = nil // later keys belong to the list, too
		}
		if first {
			l.revision = page.Revision
		} else if err := l.update(ctx, page.Revision, more); err != nil {
			return err
		}
		// The next page must not be older than the changes.
		l.options.MinRevision = l.revision
	}
	return nil
}

// update applies the changes up to a revision, or a later one.
func (l *exactList) update(ctx context.Context, revision uint64, more bool) error {
	for l.revision < revision {
		w := watch{client: l.client, prefix: l.prefix, after: l.revision}
		changes, err := w.poll(ctx, 0)
		if err != nil {
			return err
		}
		for _, change := range changes.Changes {
			l.apply(change, more)
		}
		if changes.Revision == l.revision {
			sleep(ctx, firstPause) // this node is behind the one that served the page
		}
		l.revision = changes.Revision
	}
	return nil
}

func (l *exactList) apply(change Change, more bool) {
	switch {
	case bytes.Compare(change.Key, l.after) <= 0:
		// The watch reports the whole prefix.
	case more && bytes.Compare(change.Key, l.options.After) > 0:
		// The next page contains the key as it is then.
	case change.Deleted:
		delete(l.items, string(change.Key))
	default:
		if l.options.KeysOnly {
			change.Value = nil
		}
		if !l.options.Sessions {
			change.Session = 0
		}
		l.items[string(change.Key)] = change.Item
	}
}

func (l *exactList) sorted() []Item {
	items := make([]Item, 0, len(l.items))
	for _, item := range l.items {
		item.Applied = l.revision
		items = append(items, item)
	}
	slices.SortFunc(items, func(a, b Item) int { return cmp.Compare(string(a.Key), string(b.Key)) })
	return items
}
