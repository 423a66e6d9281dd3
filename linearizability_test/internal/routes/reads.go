package routes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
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
	return c.getText(ctx, "/api/read/"+string(c.Key))
}

func readConsistentText(ctx context.Context, c call) (history.Output, error) {
	return c.getText(ctx, "/api/consistent_read/"+string(c.Key))
}

func readStaleText(ctx context.Context, c call) (history.Output, error) {
	return c.getText(ctx, "/api/read/"+string(c.Key)+c.staleQuery())
}

func (c call) getText(ctx context.Context, path string) (history.Output, error) {
	result, err := Call[wire.ReadResult](ctx, c.node, Request{Path: path})
	return found(result.Value, result.Revision), err
}

func readBytes(ctx context.Context, c call) (history.Output, error) {
	return c.get(ctx, Request{Path: c.path()})
}

func readStale(ctx context.Context, c call) (history.Output, error) {
	return c.get(ctx, Request{Path: c.path() + c.staleQuery()})
}

func (c call) staleQuery() string {
	return fmt.Sprint("?consistency=stale&min_revision=", c.MinRevision)
}

// readIfChanged sends an outdated revision in If-None-Match. A stale node would wrongly answer "not modified".
func readIfChanged(ctx context.Context, c call) (history.Output, error) {
	return c.get(ctx, Request{Path: c.path(), IfNoneMatch: tag(c.known.previous(c.Key).revision())})
}

// readIfUnchanged sends the latest revision in If-Match. A stale node would wrongly answer "precondition failed".
func readIfUnchanged(ctx context.Context, c call) (history.Output, error) {
	return c.get(ctx, Request{Path: c.path(), IfMatch: tag(c.known.latest(c.Key).revision())})
}

// readNotModified sends the latest revision in If-None-Match, so that the header has an effect on a correct node.
func readNotModified(ctx context.Context, c call) (history.Output, error) {
	return c.get(ctx, Request{Path: c.path(), IfNoneMatch: tag(c.known.latest(c.Key).revision())})
}

// readFailingPrecondition sends an outdated revision in If-Match, for the same reason.
func readFailingPrecondition(ctx context.Context, c call) (history.Output, error) {
	return c.get(ctx, Request{Path: c.path(), IfMatch: tag(c.known.previous(c.Key).revision())})
}

func readRevision(ctx context.Context, c call) (history.Output, error) {
	return c.get(ctx, Request{Method: http.MethodHead, Path: c.path()})
}

func tag(revision uint64) string { return fmt.Sprintf(`"%d"`, revision) }

func (c call) get(ctx context.Context, r Request) (history.Output, error) {
	response, err := c.node.Send(ctx, r)
	problem, _ := errors.AsType[*wire.Problem](err)
	switch {
	case IsProblem(err, wire.PreconditionFailed) && problem.Revision != nil:
		return noInformation, cmp.Or(checkConditions(r, response.Status, *problem.Revision), err)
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
	if err != nil {
		return noInformation, fmt.Errorf("%w: ETag: %v", ErrImpossible, err)
	}
	if err := checkConditions(r, response.Status, revision); err != nil {
		return noInformation, err
	}
	if r.Method == http.MethodHead || response.Status == http.StatusNotModified {
		return c.known.read(c.Key, revision), nil
	}
	return found(string(response.Body), revision), nil
}

// checkConditions checks the status of a read that has found this revision. The history cannot, because it has no
// conditional reads.
func checkConditions(r Request, status int, revision uint64) error {
	want := http.StatusOK
	if r.IfMatch != "" && r.IfMatch != tag(revision) {
		want = http.StatusPreconditionFailed
	} else if r.IfNoneMatch == tag(revision) {
		want = http.StatusNotModified
	}
	if status != want {
		return fmt.Errorf("%w: status %d instead of %d for a key of revision %d, with the condition %s",
			ErrImpossible, status, want, revision, cmp.Or(r.IfMatch, r.IfNoneMatch, "missing"))
	}
	return nil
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
	if err == nil {
		err = c.checkPoll(old.index, result)
	}
	if err == nil && len(result.Changes) > 0 || IsProblem(err, wire.Compacted) {
		return noInformation, nil
	}
	return c.known.read(c.Key, old.revision()), err
}
