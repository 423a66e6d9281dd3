package routes

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"

	"balsa/api/wire"
	"balsa/kv/history"
)

func listKeys(ctx context.Context, c call) (history.Output, error) {
	return c.list(ctx, "values=false&prefix="+string(c.Key))
}

// listNextPage reads "k12" as one of the keys after "k1". The prefix is also "k1", because an after that precedes the
// prefix has no effect.
func listNextPage(ctx context.Context, c call) (history.Output, error) {
	return c.list(ctx, fmt.Sprintf("limit=2&prefix=%[1]s&after=%[1]s", c.Key[:len(c.Key)-1]))
}

// listNeighbors also lists the other keys that are in use, so that some of them change meanwhile.
func listNeighbors(ctx context.Context, c call) (history.Output, error) {
	return c.list(ctx, "prefix="+string(c.Key[:max(1, len(c.Key)-2)]))
}

// list reads c.Key by listing keys, up to the page on which it belongs. The query must cover c.Key, because a key that
// is not listed counts as not found.
func (c call) list(ctx context.Context, query string) (history.Output, error) {
	parameters, err := url.ParseQuery(query)
	if err != nil {
		return noInformation, err
	}
	for path := "/api/kv?" + query; path != "" && parameters.Get("after") < string(c.Key); {
		page, err := Call[wire.Page](ctx, c.node, Request{Path: path})
		if err != nil {
			return noInformation, err
		}
		if err := checkPage(parameters, page); err != nil {
			return noInformation, fmt.Errorf("%w to %s: %v", ErrImpossible, path, err)
		}
		c.known.addPage(c.node, page)
		if i := slices.IndexFunc(page.Items, func(item wire.Item) bool { return item.Key == string(c.Key) }); i >= 0 {
			return c.outputOf(page.Items[i]), nil
		}
		if path = page.Next; path != "" {
			last, _ := page.Items[len(page.Items)-1].Bytes()
			parameters.Set("after", string(last))
		}
	}
	return notFound, nil
}

func (c call) outputOf(item wire.Item) history.Output {
	if _, value := item.Bytes(); value != nil {
		return found(string(value), item.Revision)
	}
	return c.known.read(c.Key, item.Revision)
}

// checkPage returns an error if a page contains something that its parameters exclude. Only the history can show that
// it lacks a key.
func checkPage(parameters url.Values, page wire.Page) error {
	if limit, err := strconv.Atoi(parameters.Get("limit")); err == nil && len(page.Items) > limit {
		return fmt.Errorf("the page has %d keys, although the limit is %d", len(page.Items), limit)
	}
	if len(page.Items) == 0 && page.Next != "" {
		return errors.New("an empty page names a next one")
	}
	previous := []byte(parameters.Get("after"))
	wantsValues := parameters.Get("values") != "false"
	for _, item := range page.Items {
		key, value := item.Bytes()
		switch {
		case !bytes.HasPrefix(key, []byte(parameters.Get("prefix"))):
			return fmt.Errorf("%q does not begin with the prefix", key)
		case bytes.Compare(key, previous) <= 0:
			return fmt.Errorf("%q is listed after %q", key, previous)
		case wantsValues && value == nil:
			return fmt.Errorf("%q is listed without its value", key)
		case !wantsValues && value != nil:
			return fmt.Errorf("%q is listed with its value", key)
		case item.Revision > page.Revision:
			return fmt.Errorf("a list at revision %d has a key of revision %d", page.Revision, item.Revision)
		}
		previous = key
	}
	return nil
}
