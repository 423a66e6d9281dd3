package client

import (
	"context"
	"encoding/json/v2"
	"fmt"
	"net/http"
	"runtime"
	"sync/atomic"
	"time"

	"balsa/api/wire"
)

// A node that does not respond is suspended, cut off, or waits for its disk. Or the whole cluster is
// slow, and a second copy of the request would only make it slower. A timeout cannot tell these apart,
// but the other nodes can: the client leaves a silent node when another one says that it leads.

// otherLeader is the cause of an attempt that the client has ended for that reason.
type otherLeader struct {
	at   int // the index of the leader in Client.nodes
	term uint64
}

func (l *otherLeader) Error() string {
	return fmt.Sprintf("no response, and another node leads in term %d", l.term)
}

// leaveIfSilent calls leave if the node at index at has not responded in time, and another node
// gives a reason to leave it. The caller must call responded when the wait is over.
func (c *Client) leaveIfSilent(ctx context.Context, at int, r request, conn *connection, leave context.CancelCauseFunc) (responded func()) {
	if len(c.nodes) == 1 || r.staysAtNode {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	ask := func(other int) {
		if conn.lane == streamLane {
			awaitSpareCPU(ctx)
		} else if c.nodes[other].role.slow.Load() {
			wait(ctx, c.latency.Load().took)
		}
		if reason := c.awaitReasonToLeave(ctx, other, r, conn); ctx.Err() == nil {
			leave(reason)
		}
	}
	stop := movableDeadline(responseTimeout+conn.node.dialer.roundTrip()).afterFunc(conn.credit, func() {
		for other := range c.nodes {
			if other != at {
				c.spawn(func() { ask(other) })
			}
		}
	})
	return func() {
		stop()
		cancel()
	}
}

// severeLag is a wait for a CPU that ordinary load does not cause: it takes ten busy goroutines for each core.
const severeLag = 100 * time.Millisecond

// awaitSpareCPU returns at once, unless the goroutines of this process wait long for a CPU, as they do when thousands
// of watches reconnect. The silence is then the client's own doing, and further handshakes would prolong it. A
// reconnection waits for the scheduler at each of its many steps, so the pause is a multiple of one such wait.
func awaitSpareCPU(ctx context.Context) {
	began := time.Now()
	runtime.Gosched()
	if lag := time.Since(began); lag >= severeLag {
		wait(ctx, min(20*lag, silence))
	}
}

// role is what a node has last said about itself. All waiting requests share it, so a node is
// asked at the same rate however many there are.
type role struct {
	// asking is a semaphore that is held during askRole and the pause after it.
	asking chan struct{}
	// next is completed when the node next reports that it leads. Requests sleep until then: if
	// thousands polled, they would leave no CPU time for their responses.
	next atomic.Pointer[lead]
	// slow is set if the last query was slow. Queries then probably share a bottleneck with the operations, and would
	// take their capacity. So only an operation that is later than usual asks.
	slow atomic.Bool
}

// lead is a node's report that it leads. term is valid when reported is closed.
type lead struct {
	reported chan struct{}
	term     uint64
}

func newLead() *lead { return &lead{reported: make(chan struct{})} }

func newRole() *role {
	r := &role{asking: make(chan struct{}, 1)}
	r.next.Store(newLead())
	return r
}

// awaitReasonToLeave asks the node at index other until it is a new leader, or until it has responded and r or
// the handshake of conn is overdue. It returns nil if ctx ends first.
//
// It asks less and less often. An election is soon over, so a longer silence usually means that the cluster is slow,
// and thousands of clients may be asking.
func (c *Client) awaitReasonToLeave(ctx context.Context, other int, r request, conn *connection) error {
	role, began := c.nodes[other].role, time.Now()
	asking := role.asking // nil from a query until the end of the pause after it
	asked := make(chan struct{}, 1)
	var pauseOver <-chan time.Time
	checkHandshake := time.After(askInterval) // a node that leads has answered by then, and is the better choice
	halfTime := time.After(time.Until(conn.began.Add(r.deadline.at.Sub(conn.began) / 2)))
	for next := role.next.Load(); ctx.Err() == nil; {
		select {
		case <-halfTime:
			if r.patient && c.isOverdue(time.Since(conn.began)) && c.nodes[other].served.credit(conn.began) > 0 {
				return context.DeadlineExceeded
			}
		case <-next.reported:
			// If the silent node has named this leader, it may only be waiting for it.
			isNew := c.nodes[other].leaderID.Load() != conn.node.leaderID.Load()
			if next.term > r.followed && (isNew || c.isOverdue(time.Since(conn.began))) {
				return &otherLeader{other, next.term}
			}
			next = role.next.Load()
		case <-ctx.Done():
		case asking <- struct{}{}:
			asking = nil
			c.spawn(func() {
				c.askRole(ctx, other, conn.lane)
				asked <- struct{}{}
				sleep(c.open, askInterval)
				<-role.asking
			})
		case <-asked:
			pauseOver = time.After(min(time.Since(began), lastPause))
		case <-pauseOver:
			asking = role.asking
		case <-checkHandshake:
			if conn.isHandshakeOverdue() && c.nodes[other].served.credit(conn.began) > 0 {
				return errSlowHandshake
			}
			if !conn.established.Load() {
				checkHandshake = time.After(askInterval)
			}
		}
	}
	return nil
}

// askRole asks a node whether it leads, for a request in lane l.
//
// The query may continue for connectTimeout after waiting has ended. Cancelling it at once would close its connection,
// so each slow request would cost a new handshake. But after a stream, usually no other request follows.
func (c *Client) askRole(waiting context.Context, at int, l lane) {
	ctx, cancel := context.WithCancelCause(context.Background())
	defer cancel(nil)
	defer context.AfterFunc(waiting, func() {
		if l == streamLane {
			cancel(errDialNotNeeded)
		} else {
			time.AfterFunc(connectTimeout, func() { cancel(errDialNotNeeded) })
		}
	})()
	r := request{method: http.MethodGet, path: "/api/cluster", deadline: movableDeadline(c.timeout),
		lane: urgentLane, staysAtNode: true, patient: true, alwaysSucceeds: true}
	conn := c.nodes[at].newConnection(r.lane)
	answer, err := c.attempt(ctx, at, r, conn)
	conn.node.role.slow.Store(err == nil && time.Since(conn.began) >= slowRequest+3*conn.node.dialer.roundTrip())
	var status wire.ClusterStatus
	if err != nil || json.Unmarshal(answer.body, &status) != nil {
		return
	}
	if conn.node.leaderID.Store(status.LeaderID); status.LeaderID == status.NodeID {
		next := conn.node.role.next.Swap(newLead())
		next.term = status.Term
		close(next.reported)
	}
}

// instead returns the node to use after the one at index at has failed: the leader that err names, or the next in line.
func (c *Client) instead(at int, err *Error) int {
	if leader, ok := err.Cause.(*otherLeader); ok {
		return leader.at
	}
	next := (at + 1 + err.skip) % len(c.nodes)
	// A busy node is better than a silent one. A query in the background finds out whether that one has recovered.
	busy := err.Problem != nil && err.Problem.Status == http.StatusTooManyRequests
	for ; busy && next != at && c.nodes[next].silent.Load(); next = (next + 1) % len(c.nodes) {
		ctx, cancel := context.WithTimeout(c.open, askInterval)
		other, conn := next, c.nodes[at].newConnection(urgentLane)
		c.spawn(func() { _ = c.awaitReasonToLeave(ctx, other, request{}, conn); cancel() })
	}
	return next
}

// moveOn switches all operations that prefer a node which has failed to another one. It returns
// the new value for request.followed.
func (c *Client) moveOn(at int, err *Error, followed uint64) uint64 {
	next := int64(c.instead(at, err))
	c.leader.CompareAndSwap(int64(at), next)
	c.lastWorking.CompareAndSwap(int64(at), next)
	if leader, ok := err.Cause.(*otherLeader); ok {
		return max(followed, leader.term)
	}
	return followed
}
