package client

import (
	"context"
	"slices"
	"time"

	"balsa/api/wire"
)

// This file has the times for which the client waits for a node. They depend on each other: if one
// node of three fails in any way, the client must have reached another one before a program has to
// give up its session. With a lifetime of 10 s, counted from the last successful renewal:
//
//	3.3 s  renewAfter   the next renewal is sent
//	5.1 s  due          without a response, a second one goes to the next node; in a slow cluster, at 4.2 s
//	6.0 s  stopAfter    the program must begin to stop
//	9.0 s  endAfter     the session counts as gone

// lifetime is the lifetime of a session.
type lifetime time.Duration

func (l lifetime) renewAfter() time.Duration { return time.Duration(l) / 3 }
func (l lifetime) stopAfter() time.Duration  { return time.Duration(l) / 10 * 6 }

// endAfter allows the clocks of the client and of the leader to differ in speed by 10 %.
func (l lifetime) endAfter() time.Duration { return time.Duration(l) / 10 * 9 }

// renewAgain is the least time until the second copy of a renewal: a third of what is left until the program must stop.
func (l lifetime) renewAgain() time.Duration { return (l.stopAfter() - l.renewAfter()) / 3 }

// due returns when to send a renewal after n others of the same round. A pause of all nodes looks like a frozen
// leader, but the responses to all copies then crowd the link. So each copy is sent as late as it can still help.
func (s *Session) due(n int, lastSent time.Time) time.Time {
	last, again, nodes := s.renewed.Load(), s.ttl.renewAgain(), len(s.client.nodes)
	switch planned := last.sent.Add(s.ttl.renewAfter()); {
	case n == 0: // a late copy of the previous round may still succeed, and would count as this renewal
		return planned.Add(min(max(0, lastSent.Add(last.took).Sub(planned)), again*3/4))
	case n == 1: // this copy must get past a frozen leader before the program stops, so a slow cluster needs it sooner
		return lastSent.Add(max(again, 2*(again-last.usual)))
	case 2*n < nodes || n == 2 && nodes == 1: // a minority may be frozen, or a load balancer chose one node twice
		return lastSent.Add(max(again/2, again*3/4-last.usual, last.took)) // leaves three round trips, as TLS needs
	case n == 2: // only the session is left to save, and a new connection adds load, above all with TLS
		return lastSent.Add(max(3*again, last.took))
	}
	return lastSent.Add(max(2*again, last.took)) // any later, and a crowded link delays it past the session's end
}

const (
	// responseTimeout is the time without a response after which the client asks the other nodes whether
	// one of them leads. With the default election timeout, they need 300 to 600 ms to replace a
	// silent leader. The round trip to the node is added.
	responseTimeout = 400 * time.Millisecond
	// askInterval is the least time until it asks them again.
	askInterval = 150 * time.Millisecond
	// connectTimeout limits the time to connect to one IP address. It is also how long a request waits for the TLS
	// handshake before it may leave the node: see handshake.go.
	connectTimeout = 2 * time.Second
	// dialWait is how long it waits for a whole dial, with the lookup: enough to get past one silent address.
	dialWait = connectTimeout + 200*time.Millisecond
	// handshakeTimeout limits the handshake itself.
	handshakeTimeout = 10 * time.Second
	// silence is how long a node may send nothing during a watch. A node that runs sends a mark, or
	// ends the watch, in less time.
	silence = 3 * wire.MarkInterval
	// stallTimeout is the same for a backup. It includes the time that the node needs to begin.
	stallTimeout = 30 * time.Second
)

// The client pauses after it has tried all addresses. The first pause lasts about
// firstPause, and each further one twice as long, up to about lastPause.
const (
	firstPause = 20 * time.Millisecond
	lastPause  = 640 * time.Millisecond
	// busyPause follows every response that a node is busy, like its Retry-After header:
	// another node would pass the request on to the same leader.
	busyPause = time.Second
)

// reserve returns how much of the given time the client keeps for the way of the response.
// The node stops waiting for the cluster that much earlier, so that the client learns the
// reason and not only that the time is up.
func reserve(left, roundTrip time.Duration) time.Duration {
	return min(left/4, 250*time.Millisecond+roundTrip)
}

// slowUpload is the rate, in bytes per second, that uploadTime assumes.
const slowUpload = 64 << 10

// uploadTime returns how long a body may need to reach the node, in whole seconds. The client sees only
// how fast the kernel accepts it, and kernels and proxies can buffer megabytes.
func uploadTime(size int) time.Duration { return time.Duration(size/slowUpload) * time.Second }

// isOverdue is the rule for sending an unanswered operation again. A slow cluster looks like a failed node, but a copy
// makes it slower still. Once every operation is sent twice, none may finish in time, even after the cause has gone.
// So, like TCP, the client measures how long its attempts take, including those that time out. Unless there is a new
// leader, it gives up an attempt only after waiting four times that long.
func (c *Client) isOverdue(wait time.Duration) bool { return wait >= 4*c.latency.Load().took }

// latency describes the slowest recent attempt. A minute after until, the client forgets it.
type latency struct {
	took time.Duration
	// until is the attempt's end plus took. Quick reads before then must not hide a slow write.
	until      time.Time
	timedOutAt *node // nil if the node has served the attempt
}

// attemptInTime makes one attempt under that rule, and measures it.
func (c *Client) attemptInTime(ctx context.Context, at int, r request, isRetry bool) (*answer, *Error) {
	if r.lane == urgentLane || r.triesAll { // renewals keep their own schedule
		return c.attemptTogether(ctx, at, r)
	}
	if time.Since(c.latency.Load().until) > time.Minute {
		c.latency.Store(new(latency))
	}
	// Without a measurement, a read leaves at half time only if another node has responded: see awaitReasonToLeave.
	usual, half := c.latency.Load(), r.deadline.left()/2
	r.patient = !c.isOverdue(half) || usual.until.IsZero() && !r.writes && half > 2*responseTimeout
	began, planned := time.Now(), c.attemptDeadline(r)
	answer, err := c.attemptTogether(ctx, at, r)
	measured := latency{took: time.Since(began), until: time.Now().Add(time.Since(began))}
	if !isServed(err) {
		// An upload may have made the attempt longer than planned. The next node must not get less time for that.
		err.credit = max(err.credit, -planned.left())
		if p := err.Problem; p != nil && (p.Type == wire.OutcomeUnknown || p.Type == wire.NoQuorum) {
			// The node has timed out. A copy with much less time than this attempt would only add load.
			err.needs = max(2*reserve(planned.at.Sub(began), 0), min(usual.took, measured.took-err.credit)*3/4)
		} else if planned.left() > 0 && err.Cause != context.DeadlineExceeded {
			return nil, err // a refusal or a broken connection says nothing about the latency
		}
		measured.timedOutAt = c.nodes[at]
		// The next attempt may be the last, so prefer a node that has responded meanwhile, if only to a query.
		others := slices.Concat(c.nodes[at+1:], c.nodes[:at])
		err.skip = max(0, slices.IndexFunc(others, func(n *node) bool { return n.served.credit(began) > 0 }))
	}
	if measured.until.After(c.latency.Load().until) || isRetry && isServed(err) { // a successful retry ends the backoff
		c.latency.Store(new(measured))
	}
	return answer, err
}

// attemptDeadline returns the deadline of one attempt. Unless r is patient, it is at half time, so that a node that
// never responds leaves time for the others. A write without a session could not use that time.
func (c *Client) attemptDeadline(r request) deadline {
	if r.patient || !r.repeatable() || len(c.nodes) == 1 {
		return r.deadline
	}
	const least = 250 * time.Millisecond
	left := r.deadline.left()
	r.deadline.at = time.Now().Add(min(left, max(left/2, least)))
	return r.deadline
}
