package client

import (
	"bytes"
	"context"
	"iter"
	"net/http"
	"net/url"
	"strconv"
	"sync"
)

// ListOptions select the keys of a list. The zero value selects the first 1,000 keys with
// their values.
type ListOptions struct {
	// After selects only later keys, in the order of their bytes. It need not exist.
	After []byte
	// Limit is the maximum number of keys in a page, at most 10,000. Default 1,000. A long list is
	// faster with the maximum.
	Limit int
	// KeysOnly omits the values.
	KeysOnly bool
	// Sessions sets Item.Session and Item.TTL, which tell the keys that expire from the others.
	Sessions bool
	// Stale reads the local state of one node. It works without a leader, but may miss
	// recent writes. The node first waits until its state contains the write with the
	// revision MinRevision, which is ignored without Stale.
	Stale       bool
	MinRevision uint64
	// Inexact makes All return each page as soon as it arrives. The list contains every key that
	// exists all the time, but may reflect only a part of a transaction that happens meanwhile.
	Inexact bool
	// MaxKeys makes All end after this many keys, unless it is 0. Leaving the loop early is slower,
	// because an exact list is read to its end before the loop begins.
	MaxKeys int
}

// Page is a part of a list of keys. It is exact at one revision.
type Page struct {
	Items []Item
	// Revision is the last log entry that the page reflects.
	Revision uint64
	// More reports whether there are more keys. To get them, set ListOptions.After to the
	// last key of this page.
	More bool
}

// List returns the keys that begin with prefix, in the order of their bytes. It returns fewer
// keys than the limit if the page would exceed 4 MiB. Unless it is stale, the page reflects
// every write that any node acknowledged before the call.
func (c *Client) List(ctx context.Context, prefix []byte, options ListOptions) (Page, error) {
	answer, err := c.do(ctx, options.request(prefix))
	if err != nil {
		return Page{}, err
	}
	return decodePage(answer)
}

func (options ListOptions) request(prefix []byte) request {
	query := url.Values{"prefix": {string(prefix)}, "after": {string(options.After)}}
	if options.Limit != 0 {
		query.Set("limit", strconv.Itoa(options.Limit))
	}
	if options.KeysOnly {
		query.Set("values", "false")
	}
	if options.Sessions {
		query.Set("sessions", "true")
	}
	r := request{method: http.MethodGet}
	if options.Stale {
		r.lane = waitingLane
		query.Set("consistency", "stale")
		query.Set("min_revision", strconv.FormatUint(options.MinRevision, 10))
	}
	r.path = "/api/kv?" + query.Encode()
	return r
}

// All returns all keys that begin with prefix, in the order of their bytes and as of one revision,
// which is their Item.Applied. An error ends the list.
//
// If there is more than one page, All watches the prefix while it reads them, and returns the first key
// after the last page has arrived. It keeps more than 8 MiB of keys and values in a private file in
// [os.TempDir], or in memory if it cannot write there. It fails with [ErrCompacted] if
// writers outrun the watch three times. ListOptions.Inexact needs neither the watch nor the file.
//
// The timeouts in Config apply to each page. A deadline of ctx limits the whole list.
func (c *Client) All(ctx context.Context, prefix []byte, options ListOptions) iter.Seq2[Item, error] {
	list := c.exactItems
	if options.Inexact {
		list = c.inexactItems
	}
	return func(yield func(Item, error) bool) {
		count := 0
		err := list(ctx, prefix, options, func(item Item) bool {
			count++
			return yield(item, nil) && count != options.MaxKeys
		})
		if err != nil {
			yield(Item{}, err)
		}
	}
}

// inexactItems passes the keys of each page to yield, until that returns false.
func (c *Client) inexactItems(ctx context.Context, prefix []byte, options ListOptions, yield func(Item) bool) error {
	for page, err := range c.pages(ctx, prefix, options) {
		if err != nil {
			return err
		}
		for _, item := range page.Items {
			if !yield(item) {
				return nil
			}
		}
	}
	return nil
}

// pages returns the pages of a list. In a long one, the node reads the next page while the client
// decodes this one, which takes about as long.
func (c *Client) pages(ctx context.Context, prefix []byte, options ListOptions) iter.Seq2[Page, error] {
	return func(yield func(Page, error) bool) {
		var reading sync.WaitGroup
		defer reading.Wait()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		var ahead struct {
			request request
			answer  *answer
			err     error
		}
		for first := true; ; first = false {
			reading.Wait()
			answer, err := ahead.answer, ahead.err
			if r := options.request(prefix); r.path != ahead.request.path || ctx.Err() != nil {
				answer, err = c.do(ctx, r)
			}
			if err != nil {
				yield(Page{}, err)
				return
			}
			ahead.request = request{}
			if next, found := guessNext(answer, options); found && !first { // many callers want only the beginning
				ahead.request = next.request(prefix)
				ahead.request.answerSize = len(answer.body) + len(answer.body)/16
				reading.Go(func() { ahead.answer, ahead.err = c.do(ctx, ahead.request) })
			}
			page, err := decodePage(answer)
			if page.More {
				// Another node may serve the next page. It must not be behind this one.
				options.After, options.MinRevision = bytes.Clone(page.Items[len(page.Items)-1].Key), page.Revision
			}
			if !yield(page, err) || !page.More {
				return
			}
		}
	}
}
