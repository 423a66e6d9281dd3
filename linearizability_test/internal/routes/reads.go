package routes

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"balsa/api/wire"
	"balsa/kv/history"
)

var (
	notFound = history.Output{Outcome: history.OK}
	// noInformation is the output of a read whose response does not show the key's current value.
	noInformation = history.Output{Outcome: history.Failed}
)

func found(value string, revision uint64) history.Output {
	return history.Output{Outcome: history.OK, Found: true, Value: shorten(value), Revision: revision}
}

func readText(ctx context.Context, c call) (history.Output, error) {
	result, err := Call[wire.ReadResult](ctx, c.node, Request{Path: "/api/consistent_read/" + string(c.Key)})
	return found(result.Value, result.Revision), err
}

func readBytes(ctx context.Context, c call) (history.Output, error) {
	return c.get(ctx, Request{Path: c.path()})
}

func readWithLease(ctx context.Context, c call) (history.Output, error) {
	return c.get(ctx, Request{Path: c.path() + "?consistency=lease"})
}

func readStale(ctx context.Context, c call) (history.Output, error) {
	return c.get(ctx, Request{Path: fmt.Sprintf("%s?consistency=stale&min_revision=%d", c.path(), c.MinRevision)})
}

// readIfChanged sends an outdated revision in If-None-Match. A stale node would wrongly answer "not modified".
func readIfChanged(ctx context.Context, c call) (history.Output, error) {
	return c.get(ctx, Request{Path: c.path(), IfNoneMatch: tag(c.known.previous(c.Key).revision())})
}

// readIfUnchanged sends the latest revision in If-Match. A stale node would wrongly answer "precondition failed".
func readIfUnchanged(ctx context.Context, c call) (history.Output, error) {
	return c.get(ctx, Request{Path: c.path(), IfMatch: tag(c.known.latest(c.Key).revision())})
}

func readRevision(ctx context.Context, c call) (history.Output, error) {
	return c.get(ctx, Request{Method: http.MethodHead, Path: c.path()})
}

func tag(revision uint64) string { return fmt.Sprintf(`"%d"`, revision) }

func (c call) get(ctx context.Context, r Request) (history.Output, error) {
	response, err := c.node.Send(ctx, r)
	switch {
	case err != nil:
		return noInformation, err
	case response.Status == http.StatusNotFound: // the response to HEAD has no body with a problem
		return notFound, nil
	case response.Status == http.StatusServiceUnavailable, response.Status == http.StatusTooManyRequests:
		return noInformation, errors.New(http.StatusText(response.Status))
	case response.Status >= http.StatusBadRequest:
		return noInformation, wire.NewProblem(wire.Internal, "HEAD: "+http.StatusText(response.Status))
	}
	revision, err := strconv.ParseUint(strings.Trim(response.Header.Get("ETag"), `"`), 10, 64)
	switch {
	case err != nil:
		return noInformation, fmt.Errorf("%w: ETag: %v", ErrImpossible, err)
	case r.Method == http.MethodHead, response.Status == http.StatusNotModified:
		return c.known.read(c.Key, revision), nil
	}
	return found(string(response.Body), revision), nil
}

func listKeys(ctx context.Context, c call) (history.Output, error) {
	return c.list(ctx, "values=false&prefix="+string(c.Key))
}

func listNextPage(ctx context.Context, c call) (history.Output, error) {
	return c.list(ctx, fmt.Sprintf("limit=1&prefix=%s&after=%s", c.Key, c.Key[:len(c.Key)-1]))
}

// listNeighbors also lists the other keys that are in use, so that some of them change meanwhile.
func listNeighbors(ctx context.Context, c call) (history.Output, error) {
	return c.list(ctx, "prefix="+string(c.Key[:max(1, len(c.Key)-2)]))
}

// list reads c.Key by listing keys. The query must cover c.Key, because a key that is not listed counts as not found.
func (c call) list(ctx context.Context, query string) (history.Output, error) {
	page, err := Call[wire.Page](ctx, c.node, Request{Path: "/api/kv?" + query})
	c.known.addPage(c.node, page)
	i := slices.IndexFunc(page.Items, func(item wire.Item) bool { return item.Key == string(c.Key) })
	if i < 0 {
		return notFound, err
	}
	switch item := page.Items[i]; {
	case item.Revision > page.Revision:
		return noInformation, fmt.Errorf("%w: a list at revision %d has a key of revision %d", ErrImpossible, page.Revision, item.Revision)
	case item.Value == nil:
		return c.known.read(c.Key, item.Revision), err
	default:
		return found(*item.Value, item.Revision), err
	}
}

// compare learns the key's revision from a comparison, whether that holds or not.
func compare(ctx context.Context, c call) (history.Output, error) {
	revision := c.known.previous(c.Key).revision()
	_, err := c.txn(ctx, wire.Txn{If: []wire.Condition{{Key: string(c.Key), Revision: &revision}}})
	return c.known.read(c.Key, revision), err
}

// poll asks for the changes after an outdated version. An empty response claims that this version is still current, so
// it counts as a read. Other responses do not, because a lagging node may report only the changes that it has.
func poll(ctx context.Context, c call) (history.Output, error) {
	old := c.known.previous(c.Key)
	result, err := Call[wire.Changes](ctx, c.node, Request{Path: fmt.Sprintf("/api/watch?wait=0s&key=%s&after=%d", c.Key, old.index)})
	if len(result.Changes) > 0 || IsProblem(err, wire.Compacted) {
		return noInformation, nil
	}
	return c.known.read(c.Key, old.revision()), err
}
