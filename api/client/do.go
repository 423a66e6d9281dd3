package client

import (
	"bytes"
	"cmp"
	"context"
	jsonv1 "encoding/json"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"balsa/api/wire"
)

// request is one operation. It may be sent several times.
type request struct {
	method string
	// path may be empty if key is set: most operations with a key need none.
	path string
	// deadline is when the operation ends, with all its attempts. Its context need not end by
	// then: a timer for each operation would take a tenth of the client's CPU time.
	deadline    deadline
	body        []byte
	contentType string // of the body
	writes      bool
	// idempotent is set for a write whose copies have no further effect, so it needs no session.
	idempotent bool
	// key is set if the request can be an operation of a batch: see batch.go. A transaction sets steps instead.
	key   []byte
	steps int
	// expected, if not nil, is the revision that the key must have. 0 means that it must
	// not exist.
	expected *uint64
	// idempotencyKey, if it is set, makes a write take effect only once, however often
	// it is sent.
	idempotencyKey string
	// forLeader is set if other nodes need the leader for the request: they forward a write, and
	// ask whether a read is up to date. Writes with forLeader can use a session.
	forLeader bool
	// followed is the term of the last leader for which the request has left a silent node. It does so once per term,
	// because two addresses can lead to the same slow node. With staysAtNode, it never does.
	followed    uint64
	staysAtNode bool
	// alwaysSucceeds is set if even a node that serves no data responds with 200: see [Client.learnCluster].
	alwaysSucceeds bool
	// once is set if the caller has a better way than another attempt.
	once bool
	// needed, if set, ends when another copy has succeeded. Only an attempt that has a connection then continues.
	needed context.Context
	// firstAt is where a renewal's first copy is waiting. A later copy goes to the node that is skip places after it.
	firstAt *atomic.Int64
	skip    int
	// patient lets an attempt use all the time that is left. triesAll exempts r from [Client.isOverdue].
	patient, triesAll bool
	// answerSize is the likely length of a long response. To grow the buffer would take as long as to
	// receive it.
	answerSize int
	lane       lane
}

// repeatable reports whether it is safe to send the request again, even if an earlier
// attempt may have taken effect.
func (r request) repeatable() bool { return !r.writes || r.idempotent || r.idempotencyKey != "" }

// withJSON returns r with v as its body.
func (r request) withJSON(v any) request {
	var body bytes.Buffer
	encoder := jsonv1.NewEncoder(&body)
	encoder.SetEscapeHTML(false) // it would write each < as six bytes
	if err := encoder.Encode(v); err != nil {
		panic(err) // bodies contain only strings, numbers and booleans
	}
	r.body = bytes.TrimSpace(body.Bytes())
	r.contentType = "application/json"
	return r
}

// answer is a response that was read completely.
type answer struct {
	writes  bool // as in the request
	address string
	status  int
	header  http.Header
	body    []byte
	// result replaces body if the request was an operation of a batch.
	result *wire.BatchResult
}

// maxAnswer is the maximum length of a response body. It is enough for a list with the
// longest value (16 MiB), even if JSON needs six bytes for each of its bytes.
const maxAnswer = 100 << 20

// largeBody is the size from which the client asks whether the node wants a body before it
// sends it. An overloaded node could do nothing with it but discard it.
const largeBody = 256 << 10

// do sends r until it succeeds or fails with an error that a retry cannot change.
func (c *Client) do(ctx context.Context, r request) (*answer, error) {
	if r.deadline.at.IsZero() {
		r.deadline = c.deadline(ctx)
	}
	if r.writes && r.forLeader && !r.idempotent && !c.withoutSessions {
		return c.writeInSession(ctx, r)
	}
	return c.send(ctx, r)
}

// deadline returns when an operation that begins now must end.
func (c *Client) deadline(ctx context.Context) deadline {
	if at, limited := ctx.Deadline(); limited {
		return fixedDeadline(at)
	}
	if c.fixedTimeout {
		return fixedDeadline(time.Now().Add(c.timeout))
	}
	return movableDeadline(c.timeout)
}

// send implements do. r must have a deadline.
func (c *Client) send(ctx context.Context, r request) (*answer, error) {
	// Requests that cannot be repeated go to a node that is known to work, even if it
	// is not the leader.
	preferred := &c.lastWorking
	if r.forLeader && r.repeatable() {
		preferred = &c.leader
	}
	r.staysAtNode = r.staysAtNode || !r.repeatable()
	if c.isClosed() {
		return nil, transportError(r, c.nodes[preferred.Load()].base, false, ErrClosed)
	}
	if ctx.Err() != nil { // a batch would send the operation for its other callers
		return nil, transportError(r, c.nodes[preferred.Load()].base, false, context.Cause(ctx)).endedBy(ctx)
	}
	least := reserve(r.deadline.left(), c.nodes[preferred.Load()].dialer.roundTrip())
	pause := firstPause
	var reason *Error // of the last attempt that got a response
	var lost *Error   // of the last attempt with an unknown outcome
	untrusted := 0    // attempts that a certificate has prevented
	var others otherClusters
	inTime := func() bool { return cmp.Or(r.needed, ctx).Err() == nil && !c.isClosed() && r.deadline.left() > 0 }
	for attempt := 1; ; attempt++ {
		at := int(preferred.Load())
		if r.skip > 0 {
			at = (int(r.firstAt.Load()) + r.skip) % len(c.nodes)
		} else if r.firstAt != nil {
			r.firstAt.Store(int64(at))
		}
		answer, err := c.attemptInTime(ctx, at, r, attempt > 1)
		if err == nil {
			return answer, nil
		}
		if attempt <= len(c.nodes) { // otherwise, a transfer that always breaks would be retried forever
			r.deadline = r.deadline.postponed(err.credit)
		}
		r.triesAll = r.triesAll || err.Kind == ErrOtherCluster // for isReplaced
		if err.retryable || err.Kind == ErrOutcomeUnknown {
			r.followed = c.moveOn(at, err, r.followed)
		}
		if inTime() && c.isReplaced(&others, at, err) {
			err.retryable = false
		}
		if r.once {
			return nil, err
		}
		if _, cut := err.Cause.(incomplete); cut || err.Problem != nil {
			reason = err
		}
		if err.Kind == ErrOutcomeUnknown {
			lost = err
		}
		if err.HandshakeFailed() {
			if untrusted++; untrusted == len(c.nodes) {
				return nil, cmp.Or(lost, err) // certificates do not change while the client waits
			}
		}
		if err.Problem != nil && err.Problem.Type == wire.Busy {
			r.steps = 0 // a transaction may be that of a lock, and can use the node's reserve only if it is alone
			c.pause(ctx, busyPause, r.deadline)
		} else if err.retryable && attempt%len(c.nodes) == 0 {
			c.pause(ctx, pause, r.deadline)
			pause = min(2*pause, lastPause)
		}
		switch {
		case c.isClosed() && (err.retryable || err == lost):
			return nil, closedError(cmp.Or(lost, err))
		case !err.retryable && err == lost:
			return nil, err.endedBy(ctx)
		case !err.retryable && lost != nil:
			return nil, err.afterLostAttempt()
		case !err.retryable:
			return nil, err
		case !inTime() || r.deadline.left() < err.needs || reason != nil && r.deadline.left() < least:
			// A timeout alone does not explain why the operation failed. Prefer an
			// earlier error that does. For the same reason, a last attempt for which hardly
			// any time is left is not worth it: it could only turn a write that certainly
			// has not happened into one with an unknown outcome.
			return nil, cmp.Or(lost, reason, err).endedBy(ctx)
		}
	}
}

// attempt sends r to one node, in a request of its own. r must have a deadline.
func (c *Client) attempt(ctx context.Context, at int, r request, conn *connection) (*answer, *Error) {
	ctx, cancel := c.untilClosed(ctx)
	defer cancel(nil)
	r.deadline = c.attemptDeadline(r)
	return c.exchange(ctx, at, r, conn)
}

// exchange sends r once, and reads the response until r's deadline. It fills in conn before it sends
// anything.
func (c *Client) exchange(ctx context.Context, at int, r request, conn *connection) (_ *answer, failed *Error) {
	defer func() {
		c.reconnectAfter(failed, conn, conn.began)
		if isServed(failed) {
			conn.node.served.mark()
		} else {
			failed.credit = conn.credit()
		}
	}()
	base := conn.node.base
	ctx, leave := context.WithCancelCause(ctx)
	defer leave(nil)
	credit := func() time.Duration { return conn.creditWithUpload(r.deadline) }
	defer r.deadline.afterFunc(credit, func() { leave(context.DeadlineExceeded) })()
	if r.needed != nil {
		defer context.AfterFunc(r.needed, func() { // another copy was faster, so this node may be frozen
			c.moveOn(at, new(Error), 0)
			if !conn.established.Load() {
				leave(errDialNotNeeded)
			}
		})()
	}
	var httpRequest *http.Request
	setTimeout := func() { // runs again on GotConn, when the wait and the round-trip time are known
		left := r.deadline.postponed(conn.credit() + r.deadline.uploadTime(len(r.body))).left()
		kept := reserve(left, conn.node.dialer.roundTrip())
		if !c.isOverdue(left / 2) {
			kept = min(kept, left/20+conn.node.dialer.roundTrip()) // a slow cluster may need nearly all of the time
		}
		httpRequest.Header.Set(wire.HeaderTimeout, strconv.FormatInt(max(1, (left-kept).Milliseconds()), 10))
	}
	httpRequest, err := c.newRequest(conn.trace(ctx, r, setTimeout), r, base)
	if err != nil {
		return nil, &Error{Kind: ErrRejected, Address: base, Cause: err}
	}
	setTimeout()
	if uploadTime(len(r.body)) > 0 { // wrap only large bodies: the wrapper costs net/http an extra system call
		httpRequest.Body = progressReader{httpRequest.Body, &conn.progress}
		conn.node.uploading.Add(int64(len(r.body)))
		defer conn.node.uploading.Add(-int64(len(r.body)))
	}
	response, err := c.sendAdmitted(at, r, httpRequest, conn, leave)
	if err != nil {
		return nil, transportError(r, base, conn.established.Load(), err)
	}
	defer response.Body.Close()
	got := &answer{writes: r.writes, address: base, status: response.StatusCode, header: response.Header}
	if err := c.checkCluster(got, hasData(got.status) && !r.alwaysSucceeds); err != nil {
		return nil, err
	}
	if response.StatusCode == http.StatusOK {
		conn.progress.mark()
		conn.buffered.Store(false)
		response.Body = progressReader{response.Body, &conn.progress}
	}
	if r.patient && c.isOverdue(r.deadline.left()/2) { // leaveIfSilent has ended, but the node can still freeze
		halfTime := c.attemptDeadline(request{deadline: r.deadline, writes: !r.repeatable()})
		defer halfTime.afterFunc(credit, func() { leave(context.DeadlineExceeded) })()
	}
	var body bytes.Buffer
	body.Grow(max(r.answerSize, int(min(response.ContentLength, largeBody))) + bytes.MinRead) // usually, that is enough
	_, err = body.ReadFrom(io.LimitReader(response.Body, maxAnswer+1))
	got.body = body.Bytes()
	switch {
	case len(got.body) > maxAnswer:
		return nil, got.malformed(fmt.Errorf("it is longer than %d bytes", maxAnswer))
	case err != nil:
		return nil, transportError(r, base, conn.established.Load(), incomplete{cmp.Or(context.Cause(ctx), err)})
	}
	if response.StatusCode != http.StatusOK && response.StatusCode != http.StatusAccepted {
		failed = responseError(r, base, got.problem())
		failed.applied, _ = strconv.ParseUint(got.header.Get(wire.HeaderAppliedIndex), 10, 64) // only reads have it
		return nil, failed
	}
	c.learnLeader(int64(at), r, got.header)
	return got, nil
}

func (c *Client) newRequest(ctx context.Context, r request, base string) (*http.Request, error) {
	if r.path == "" {
		r.path = keyPath(r.key)
	}
	httpRequest, err := http.NewRequestWithContext(ctx, r.method, base+r.path, bytes.NewReader(r.body))
	if err != nil {
		return nil, err
	}
	guardKey(httpRequest.Header, r.path)
	if id := c.ClusterID(); id != "" {
		httpRequest.Header.Set(wire.HeaderCluster, id)
	}
	if c.authorization != "" {
		httpRequest.Header.Set("Authorization", c.authorization)
	}
	if r.expected != nil && *r.expected == 0 {
		httpRequest.Header.Set("If-None-Match", "*")
	} else if r.expected != nil {
		httpRequest.Header.Set("If-Match", etag(*r.expected))
	}
	if r.idempotencyKey != "" {
		// The lower-case name stops net/http from repeating the request silently after
		// a broken connection, which it does if the header has its canonical name. The
		// client must know that an earlier copy may have arrived: see afterLostAttempt.
		httpRequest.Header[strings.ToLower(wire.HeaderIdempotencyKey)] = []string{r.idempotencyKey}
	}
	if r.contentType != "" {
		httpRequest.Header.Set("Content-Type", r.contentType)
	}
	if len(r.body) > largeBody {
		httpRequest.Header.Set("Expect", "100-continue")
	}
	return httpRequest, nil
}

// problem returns the problem in an unsuccessful response. If the body is not a problem
// document, it creates one from the status and the first line.
func (a *answer) problem() *wire.Problem {
	problem := new(wire.Problem)
	if json.Unmarshal(a.body, problem) != nil || problem.Type == "" {
		*problem = wire.Problem{Title: http.StatusText(a.status), Detail: a.foreignDetail()}
	}
	problem.Status = a.status
	return problem
}

// malformed returns the error for a successful response with invalid content. If the
// request was a write, it has probably happened.
func (a *answer) malformed(err error) *Error {
	cause := errors.New("the response does not come from balsa's API: check the address")
	if err != nil {
		cause = fmt.Errorf("%w (%w)", cause, err)
	}
	kind := ErrUnavailable
	if a.writes {
		kind = ErrOutcomeUnknown
	}
	return &Error{Kind: kind, Address: a.address, Cause: cause}
}

// pause is like sleep, but also ends at the deadline and with Close.
func (c *Client) pause(ctx context.Context, pause time.Duration, d deadline) {
	ctx, stop := c.untilClosed(ctx)
	defer stop(nil)
	ctx, cancel := context.WithDeadline(ctx, d.at)
	defer cancel()
	sleep(ctx, pause)
}

// sleep waits for about the given time, or until ctx ends. The jitter spreads the
// retries of clients that failed at the same moment.
func sleep(ctx context.Context, pause time.Duration) { wait(ctx, pause/2+rand.N(pause)) }

// wait is like sleep, without the jitter.
func wait(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
