package client

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// net/http dials for every request that finds no idle connection, so a burst of 2,000 requests would
// begin 2,000 TLS handshakes. But a request also takes any connection that becomes idle during its dial.
// So the client lets only a few dials proceed, and drops the others when their requests have got a
// connection.
//
// A limit on the connections would be simpler. But watches could occupy all of them, and 64 connections
// to a node that is 160 ms away carry only 400 requests per second.

const (
	// maxDials limits the dials and handshakes in progress, for each node and lane. It is half the number of handshakes
	// that a node performs at a time.
	maxDials = 64
	// dialPause is the minimum time that a dial keeps its slot after connecting. On a fast network, the open
	// connections finish most bursts within that time, so no further dials are needed.
	dialPause = 100 * time.Millisecond
)

// lane is a class of requests whose dials do not wait for those of other classes.
type lane int

const (
	ordinaryLane lane = iota
	urgentLane        // renewals, and requests that other operations wait for
	waitingLane       // requests that wait for a revision
	streamLane        // watches and backups
	lanes
)

// dialer paces the new connections to one node.
type dialer struct {
	// admitted has an element for each request that waits for a connection within net/http, and
	// slots has one for each dial.
	admitted, slots [lanes]chan struct{}
	// failure is the latest reason to leave the node: it was unreachable, or silent while another led.
	failure atomic.Pointer[error]
	// fastest is the duration of the fastest dial, or 0.
	fastest atomic.Int64
}

func newDialer() *dialer {
	d := new(dialer)
	for i := range d.slots {
		d.admitted[i], d.slots[i] = make(chan struct{}, maxDials), make(chan struct{}, maxDials)
	}
	return d
}

// roundTrip returns the network's round-trip time to the node, or 0 before the first connection.
func (d *dialer) roundTrip() time.Duration { return time.Duration(d.fastest.Load()) }

// sendAdmitted waits until the dialer admits httpRequest, and sends it. The request's context must come from
// conn.trace, and leave must cancel that context.
//
// Most requests of a burst wait here, which is cheaper than inside net/http, where each needs extra goroutines and
// timers. If the node fails meanwhile, all waiting requests return that failure without dialing.
func (c *Client) sendAdmitted(at int, r request, httpRequest *http.Request, conn *connection, leave context.CancelCauseFunc) (*http.Response, error) {
	ctx, d := httpRequest.Context(), conn.node.dialer
	earlier := d.failure.Load()
	select {
	case d.admitted[conn.lane] <- struct{}{}:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	defer func() {
		if !conn.established.Load() {
			conn.admitNext()
		}
	}()
	if failure := d.failure.Load(); failure != earlier {
		return nil, *failure
	}
	// Without another address, or as a write that cannot be repeated, a request asks no other node whether to leave.
	if len(c.nodes) == 1 || r.staysAtNode && r.writes {
		conn.leaveHandshake = leave
	}
	defer c.leaveIfSilent(ctx, at, r, conn, leave)()
	response, err := c.http.Do(httpRequest)
	conn.node.silent.Store(err != nil)
	if err == nil {
		if s := conn.slot.Load(); s != nil && response.Close {
			s.free.Reset(0) // no request can share this connection, as behind a proxy without keep-alive
		}
		return response, nil
	}
	err = cmp.Or(context.Cause(ctx), err)
	if host := conn.lookingUp.Load(); host != nil && err == context.DeadlineExceeded && !conn.established.Load() {
		err = &net.DNSError{Name: *host, Err: "no answer from the name server", IsTimeout: true, UnwrapErr: err}
	}
	if _, left := err.(*otherLeader); left {
		d.failure.Store(new(err))
	}
	c.abortHandshake(conn, err)
	return nil, err
}

// admitNext is called when an admitted request has a connection, or has failed without one.
func (conn *connection) admitNext() { <-conn.node.dialer.admitted[conn.lane] }

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)
type lookupFunc = func(ctx context.Context, host string) ([]net.IPAddr, error)

var errDialNotNeeded = errors.New("the request no longer needs a connection")

// paced returns a function that connects when a slot is free. Its context must come from [connection.trace].
// It looks up the host itself, because net.Dialer has one timeout for the lookup and all addresses together.
func paced(lookup lookupFunc, dial dialFunc) dialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn := ctx.Value(connectionKey{}).(*connection)
		d := conn.node.dialer
		free, err := d.takeSlot(conn)
		if err != nil {
			return nil, err
		}
		began := time.Now()
		// If the request leaves, the dial continues, and a retry gets its connection. Streams never leave.
		if conn.lane != streamLane {
			defer time.AfterFunc(dialWait, func() { conn.stopWaiting(context.DeadlineExceeded) }).Stop()
		}
		host, port, _ := net.SplitHostPort(address)
		conn.lookingUp.Store(&host)
		ips, err := lookup(ctx, cmp.Or(host, "127.0.0.1"))
		conn.lookingUp.Store(nil)
		// Try IPv4 first, because broken IPv6 is common, and would cost each connection a timeout.
		slices.SortStableFunc(ips, func(a, b net.IPAddr) int { return len(b.IP.To4()) - len(a.IP.To4()) })
		var opened net.Conn
		for i := 0; i < len(ips) && opened == nil; i++ {
			var failed error
			began = time.Now()
			opened, failed = dial(ctx, network, net.JoinHostPort(ips[i].String(), port))
			err = cmp.Or(err, failed) // the last one may only mean that this machine has no IPv6
		}
		if opened == nil {
			if ctx.Err() == nil && conn.node.served.credit(began) == 0 {
				d.failure.Store(&err)
			}
			free()
			return nil, err
		}
		if took := time.Since(began); d.roundTrip() == 0 || took < d.roundTrip() {
			d.fastest.Store(int64(took))
		}
		// Free the slot after connectTimeout at the latest: if a proxy refuses the tunnel, net/http never calls
		// TLSHandshakeDone.
		conn.slot.Store(&slot{began, time.AfterFunc(connectTimeout, free), opened})
		if !strings.HasPrefix(conn.node.base, "https:") {
			conn.dialed()
		}
		return opened, nil
	}
}

// takeSlot waits until a request may dial.
func (d *dialer) takeSlot(conn *connection) (free func(), err error) {
	slots := d.slots[conn.lane]
	wanted := conn.wanted.Load()
	if wanted == nil {
		return nil, errDialNotNeeded
	}
	select {
	case slots <- struct{}{}:
	case <-*wanted:
		return nil, errDialNotNeeded
	case <-conn.ended:
		return nil, errDialNotNeeded
	}
	return sync.OnceFunc(func() { <-slots }), nil
}

// slot is a dial's permission to proceed.
type slot struct {
	taken  time.Time
	free   *time.Timer
	opened net.Conn
}

// dialed frees the slot of a request's dial after the handshake, or after a further pause.
func (conn *connection) dialed() {
	conn.inHandshake.Store(false)
	s := conn.slot.Load()
	if conn.lane == streamLane || conn.lane == urgentLane { // no pause: these lanes should not wait for an idle connection
		s.free.Reset(0)
		return
	}
	// TCP and TLS need a round trip each. Any further time means that a CPU or the network is
	// saturated, and more connections would only slow down the requests.
	excess := max(0, time.Since(s.taken)-2*conn.node.dialer.roundTrip())
	s.free.Reset(min(dialPause+4*excess, connectTimeout))
}
