package client

import (
	"context"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"balsa/api/wire"

	"github.com/go-json-experiment/json"
)

// A node that does not respond is suspended, cut off, or waits for its disk. Or the whole cluster is
// slow, and a second copy of the request would only make it slower. A timeout cannot tell these apart,
// but the other nodes can: the client leaves a silent node as soon as another one says that it leads.

// otherLeader is the cause of an attempt that the client has ended for that reason.
type otherLeader struct {
	at   int // the index of the leader in Client.nodes
	term uint64
}

func (l *otherLeader) Error() string {
	return fmt.Sprintf("no response, and another node leads in term %d", l.term)
}

// leaveIfSilent calls leave if the node at index at has not responded in time, and another node
// leads in a later term than r.followed. The caller must call responded when the wait is over.
func (c *Client) leaveIfSilent(ctx context.Context, at int, r request, conn *connection, leave context.CancelCauseFunc) (responded func()) {
	if len(c.nodes) == 1 || r.staysAtNode {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	ask := func(other int) {
		for ctx.Err() == nil {
			if term := c.awaitLead(ctx, other, r.cluster); term > r.followed && ctx.Err() == nil {
				leave(&otherLeader{other, term})
			}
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

// role is what a node has last said about itself. All waiting requests share it, so a node is
// asked at the same rate however many there are.
type role struct {
	// asking is a semaphore that is held during askRole and the pause after it.
	asking chan struct{}
	// next is completed when the node next reports that it leads. Requests sleep until then: if
	// thousands polled, they would leave no CPU time for their responses.
	next atomic.Pointer[lead]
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

// awaitLead waits until a node reports that it leads, and returns the term, or 0 if ctx ends first.
func (c *Client) awaitLead(ctx context.Context, at int, in *cluster) uint64 {
	role := c.nodes[at].role
	for next := role.next.Load(); ctx.Err() == nil; {
		select {
		case <-next.reported:
			return next.term
		case <-ctx.Done():
		case role.asking <- struct{}{}:
			c.spawn(func() {
				c.askRole(ctx, at, in)
				sleep(c.open, askInterval)
				<-role.asking
			})
		}
	}
	return 0
}

// askRole asks a node whether it leads. The query may continue for connectTimeout after waiting has ended. Cancelling
// it at once would close its connection, so each slow request would cost a new handshake.
func (c *Client) askRole(waiting context.Context, at int, in *cluster) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	defer context.AfterFunc(waiting, func() { time.AfterFunc(connectTimeout, cancel) })()
	r := request{method: http.MethodGet, path: "/api/cluster", deadline: movableDeadline(c.timeout), cluster: in,
		lane: urgentLane, staysAtNode: true}
	answer, err := c.attempt(ctx, at, r)
	var status wire.ClusterStatus
	if err == nil && json.Unmarshal(answer.body, &status) == nil && status.LeaderID == status.NodeID {
		next := c.nodes[at].role.next.Swap(newLead())
		next.term = status.Term
		close(next.reported)
	}
}

// instead returns the node to use after the one at index at has failed: the leader, if the client
// has left the node for it, or else the next.
func (c *Client) instead(at int, err *Error) int {
	if leader, ok := err.Cause.(*otherLeader); ok {
		return leader.at
	}
	return (at + 1) % len(c.nodes)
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
