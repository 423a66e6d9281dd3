package client

import (
	"context"
	"slices"
	"sync"
	"time"
)

// A client with one address cannot tell a slow node from a frozen one behind a load balancer. If it gave up an attempt
// early, a slow node would never succeed. If it only waited, a frozen one would use up all the time. So at half time,
// it sends a second copy on a new connection, while the first continues.

// sendFunc sends a request once, and returns a result for each of its operations.
type sendFunc func(context.Context, *connection) []operationResult

// withSecondCopy calls send with conn. It calls it again at half time, if r is small. The caller must set
// r.staysAtNode if r is not safe to repeat, as [Client.send] does.
func (c *Client) withSecondCopy(ctx context.Context, r request, conn *connection, send sendFunc) []operationResult {
	if len(c.nodes) > 1 || r.staysAtNode || uploadTime(len(r.body)) > 0 {
		return send(ctx, conn)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	sendOn := func(conn *connection) []operationResult {
		results := send(ctx, conn)
		if !slices.ContainsFunc(results, operationResult.mayChange) {
			cancel() // the other copy
		}
		return results
	}
	var second []operationResult
	var sending sync.WaitGroup
	halfTime := r.deadline
	halfTime.at = time.Now().Add(max(r.deadline.left()/2, responseTimeout))
	stop := halfTime.afterFunc(conn.credit, func() {
		// When an operation of a batch times out, [Client.await] learns only from conn whether it was sent.
		if conn.established.Load() {
			c.reconnect(conn.began)
			sending.Go(func() { second = sendOn(conn.node.newConnection(conn.lane)) })
		}
	})
	results := sendOn(conn)
	stop()
	sending.Wait()
	for i, other := range second {
		// The failure of one copy must not hide that the other has happened, or may have.
		if results[i].mayChange() && (!other.mayChange() || other.err != nil && other.err.Kind == ErrOutcomeUnknown) {
			results[i] = other
		}
	}
	return results
}

// mayChange reports whether another copy of the operation could get a different result.
func (r operationResult) mayChange() bool { return r.alone || r.err != nil && !r.err.isResult() }
