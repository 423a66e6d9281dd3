package client

import (
	"context"
	"encoding/json/v2"
	"errors"
	"net/http"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"balsa/api/wire"
)

// maxBatched is the length of the longest key and value that are sent in a batch. Other
// operations would wait too long for longer ones.
const maxBatched = 64 << 10

// minTxnsInBatch defines a small transaction: a batch has room for this many like it.
const minTxnsInBatch = 64

// queue collects the operations for a node while a request with others is in flight. An
// operation that is alone is sent at once.
type queue struct {
	mu sync.Mutex
	// busy is set while a request is in flight or about to be sent. Its sender must call
	// [Client.begin], which decides when the next one may follow.
	busy    bool
	waiting []*operation
	// last is the number of operations in the last request.
	last int
	// fastest is the latency of the fastest recent small request. Each queue measures its own, because reads can be
	// much faster than writes. overlapping is the total weight of the requests in flight that let the next request
	// begin early: see overlap.go.
	fastest     time.Duration
	overlapping int
	// alarm is closed at alarmAt. It is nil if that has passed.
	alarm   chan struct{}
	alarmAt time.Time
	// served is when the node last served a request from this queue, and inFlight tracks the current request. Progress
	// on either postpones the deadlines of the waiting operations.
	served   progress
	inFlight atomic.Pointer[connection]
}

// operation is a request that may be sent together with others.
type operation struct {
	request request
	// deadline is when the goroutine that waits for the result gives up.
	deadline deadline
	began    time.Time
	result   chan operationResult // receives one result
	// sentIn is the batch that contains the operation. It is nil until the batch is sent,
	// and protected by queue.mu.
	sentIn *batch
	// queueCredit is the credit for the wait in the queue. It is set together with sentIn.
	queueCredit time.Duration
}

// operationPool contains operations that have ended, for reuse.
var operationPool = sync.Pool{New: func() any { return &operation{result: make(chan operationResult, 1)} }}

type operationResult struct {
	answer *answer
	err    *Error
	// alone means that the operation was not executed, and must be sent in a request of its
	// own. If next is set, the operation also takes the place of a batch: call
	// [Client.begin] for it.
	alone, next bool
	// batchRejected means that the whole batch was rejected.
	batchRejected bool
}

// batch is a request with several operations.
type batch struct {
	operations []*operation
	// count is what they count toward [wire.MaxBatchOperations].
	count int
	// request is that of the whole batch.
	request request
	ctx     context.Context
	cancel  context.CancelFunc
	// callers is the number of goroutines that still wait for a result.
	callers atomic.Int64
	conn    *connection
}

// attemptTogether sends r to one node. If other goroutines send operations to the same node,
// it sends them in one request.
func (c *Client) attemptTogether(ctx context.Context, at int, r request) (*answer, *Error) {
	n := c.nodes[at]
	q := &n.reads
	if r.writes {
		q = &n.writes
	}
	if !q.accepts(r) || c.withoutBatches || n.withoutBatches.Load() {
		return c.attempt(ctx, at, r, n.newConnection(r.lane))
	}
	o := operationPool.Get().(*operation)
	began := time.Now()
	o.request, o.deadline, o.began = r, c.attemptDeadline(r), began
	if q.add(o) {
		q.gather()
		c.sendWaiting(at, q)
	}
	result := c.await(ctx, at, q, o)
	if result.next {
		ended := c.begin(at, q, 1, len(r.body))
		defer func() { ended(isServed(result.err)) }()
	}
	credit := q.served.credit(began)
	if result.alone {
		r.deadline = r.deadline.postponed(credit)
		conn := n.newConnection(r.lane)
		if result.next {
			conn.lane = urgentLane
			q.inFlight.Store(conn)
		}
		if result.answer, result.err = c.attempt(ctx, at, r, conn); isServed(result.err) {
			q.served.mark()
		}
		// A gateway without a backend rejects single operations, too. That must not end batching for good.
		if result.batchRejected && (result.err == nil || isServed(result.err) && !isFromProxy(result.err)) {
			n.withoutBatches.Store(true)
		}
		q.leaveWith(result.err)
	}
	if result.err != nil {
		result.err.credit += credit
	}
	return result.answer, result.err
}

// accepts reports whether r may wait for a batch. A few transactions can fill one, and a queue sends only one full
// batch per round trip. So a transaction goes alone if a batch has no room for as many like it as are waiting.
func (q *queue) accepts(r request) bool {
	if r.steps == 0 {
		return r.key != nil && len(r.key)+len(r.body) <= maxBatched
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	n := max(len(q.waiting)+1, minTxnsInBatch)
	return r.steps <= wire.MaxBatchOperations/n && len(r.body) <= wire.MaxBatchBytes/n
}

// deadlineOf returns the deadline of an operation, postponed by the queue's progress. The caller must
// hold queue.mu.
func (q *queue) deadlineOf(o *operation) deadline {
	if o.sentIn != nil { // ignore the queue's later progress: this batch may be lost while others are served
		return o.deadline.postponed(o.queueCredit + o.sentIn.conn.creditWithUpload(o.deadline))
	}
	credit := q.served.credit(o.began)
	if conn := q.inFlight.Load(); conn != nil {
		credit += conn.creditWithUpload(o.deadline)
	}
	return o.deadline.postponed(credit)
}

// await returns the result of an operation, or an error when its time is up. The batch then
// continues without it.
func (c *Client) await(ctx context.Context, at int, q *queue, o *operation) operationResult {
	var cause error
	for d := o.deadline; cause == nil; {
		select {
		case result := <-o.result:
			o.request, o.sentIn = request{}, nil
			operationPool.Put(o) // after the result, no other goroutine uses it
			return result
		case <-q.wakeUp(d.at):
			q.mu.Lock()
			d = q.deadlineOf(o)
			q.mu.Unlock()
			if d.left() <= 0 {
				cause = context.DeadlineExceeded
			}
		case <-ctx.Done():
			cause = context.Cause(ctx)
		}
	}
	sentIn, removed := q.leave(o)
	if sentIn == nil && !removed {
		return <-o.result // it was about to be sent alone, or to leave
	}
	connected := false
	if sentIn != nil && sentIn.callers.Add(-1) > 0 {
		connected = true // or will be: the batch continues for the others, with this operation
	} else if sentIn != nil {
		sentIn.cancel()
		<-o.result // from now on, the batch sends nothing
		connected = sentIn.conn.established.Load()
	}
	return operationResult{err: transportError(o.request, c.nodes[at].base, connected, cause)}
}

// add adds an operation. It returns true if no request is in flight. Then the caller must call
// sendWaiting.
func (q *queue) add(o *operation) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting = append(q.waiting, o)
	idle := !q.busy
	q.busy = true
	return idle
}

// wakeUp returns a channel that is closed at the deadline or earlier. Operations share it, because
// a timer for each would take a tenth of the client's CPU time.
func (q *queue) wakeUp(deadline time.Time) <-chan struct{} {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.alarm == nil || q.alarmAt.After(deadline) {
		alarm := make(chan struct{})
		q.alarm, q.alarmAt = alarm, deadline
		time.AfterFunc(time.Until(deadline), func() {
			q.mu.Lock()
			defer q.mu.Unlock()
			close(alarm)
			if q.alarm == alarm {
				q.alarm = nil
			}
		})
	}
	return q.alarm
}

// maxYields limits how often gather yields. If no other goroutine can run, that takes about
// 10 µs.
const maxYields = 50

// gather lets other goroutines run, until as many operations wait as the last request had: its
// callers have just got their results, and usually begin the next operations at once. Those
// that come too late would wait for a whole request.
func (q *queue) gather() {
	for range maxYields {
		runtime.Gosched()
		q.mu.Lock()
		complete := len(q.waiting) >= q.last
		q.mu.Unlock()
		if complete {
			return
		}
	}
}

// leave removes an operation that has not been sent, or returns its batch.
func (q *queue) leave(o *operation) (sentIn *batch, removed bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	i := slices.Index(q.waiting, o)
	if i >= 0 {
		q.waiting = slices.Delete(q.waiting, i, i+1)
	}
	return o.sentIn, i >= 0
}

// leaveWith ends the attempts of the waiting operations if err says that a request has left the
// node for another leader. They have not been sent, and would wait as long again.
func (q *queue) leaveWith(err *Error) {
	if err == nil {
		return
	}
	if _, left := err.Cause.(*otherLeader); !left {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, o := range q.waiting {
		o.result <- operationResult{err: transportError(o.request, err.Address, false, err.Cause)}
	}
	q.waiting = nil
}

// take removes the operations for the next request: a single one, or a batch. If there are
// none, the queue is no longer busy.
func (q *queue) take(n *node) (*operation, *batch) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.last = min(len(q.waiting), wire.MaxBatchOperations)
	switch len(q.waiting) {
	case 0:
		q.busy = false
		return nil, nil
	case 1:
		o := q.waiting[0]
		q.waiting = q.waiting[:0]
		return o, nil
	}
	b := q.newBatch(n)
	q.inFlight.Store(b.conn)
	q.waiting = slices.Delete(q.waiting, 0, len(b.operations))
	return nil, b
}

// newBatch returns a batch with the first operations: as many as fit. The caller must hold
// queue.mu. The goroutine of an operation can then not leave before its value is encoded, and
// change the value.
func (q *queue) newBatch(n *node) *batch {
	first := q.waiting[0].request
	b := &batch{request: request{method: http.MethodPost, path: "/api/batch", contentType: "application/json",
		writes: first.writes, staysAtNode: first.staysAtNode, patient: first.patient}}
	b.request.alwaysSucceeds = true // each operation has its own status
	b.conn = n.newConnection(urgentLane)
	body := []byte(`{"operations":[`)
	for i, o := range q.waiting {
		before, count := len(body), b.count+max(1, o.request.steps)
		if i > 0 {
			body = append(body, ',')
		}
		body = o.request.appendOperation(body)
		if len(body)+len("]}") > wire.MaxBatchBytes || count > wire.MaxBatchOperations {
			body = body[:before]
			break
		}
		b.count = count
		o.sentIn, b.operations = b, append(b.operations, o)
		o.queueCredit = q.served.credit(o.began)
		b.request.followed = max(b.request.followed, o.request.followed)
		b.request.deadline = b.request.deadline.orLater(q.deadlineOf(o))
	}
	b.request.body = append(body, "]}"...)
	b.callers.Store(int64(len(b.operations)))
	b.ctx, b.cancel = context.WithCancel(context.Background())
	return b
}

// sendWaiting sends the operations that wait, without waiting for the response.
func (c *Client) sendWaiting(at int, q *queue) {
	alone, b := q.take(c.nodes[at])
	switch {
	case alone != nil:
		alone.result <- operationResult{alone: true, next: true}
	case b != nil:
		c.spawn(func() {
			ended := c.begin(at, q, b.count, len(b.request.body))
			ended(c.sendBatch(at, q, b))
		})
	}
}

// next is called when another request may follow. It sends the operations that have arrived in the
// meantime.
func (c *Client) next(at int, q *queue) {
	q.inFlight.Store(nil)
	q.mu.Lock()
	q.busy = len(q.waiting) > 0
	more := q.busy
	q.mu.Unlock()
	if more {
		c.spawn(func() {
			q.gather()
			c.sendWaiting(at, q)
		})
	}
}

// sendBatch sends a batch and distributes the results. It reports whether the node has served any.
func (c *Client) sendBatch(at int, q *queue, b *batch) (served bool) {
	defer b.cancel()
	ctx, cancel := c.untilClosed(b.ctx)
	defer cancel(nil)
	answer, err := c.exchange(ctx, at, b.request, b.conn)
	q.leaveWith(err)
	var decoded []wire.BatchResult
	if err == nil {
		decoded, err = decodeResults(answer, b.operations)
	}
	isData := func(r wire.BatchResult) bool { return r.Problem == nil || hasData(r.Problem.Status) }
	if slices.ContainsFunc(decoded, isData) {
		err = c.checkCluster(answer, true)
	}
	for i, o := range b.operations {
		var result operationResult
		if err != nil {
			result = o.failed(err)
		} else {
			result = o.resultOf(answer, &decoded[i])
			c.reconnectAfter(result.err, b.conn, b.conn.began)
		}
		if !served && !result.batchRejected && isServed(result.err) {
			served = true
			q.served.mark() // before delivering the result, because its receiver reads the credit at once
		}
		o.result <- result
	}
	return served
}

// decodeResults returns one valid result for each operation.
func decodeResults(answer *answer, operations []*operation) ([]wire.BatchResult, *Error) {
	response := wire.BatchResponse{Results: make([]wire.BatchResult, 0, len(operations))}
	if err := json.Unmarshal(answer.body, &response); err != nil {
		return nil, answer.malformed(err)
	}
	if len(response.Results) != len(operations) {
		return nil, answer.malformed(errors.New("it has another number of results"))
	}
	for i, result := range response.Results {
		r := &operations[i].request
		hasValue := r.writes || result.Value != nil || result.ValueBase64 != nil
		if result.Problem == nil && (result.Revision == 0 || !hasValue || r.steps > 0 && result.Succeeded == nil) {
			return nil, answer.malformed(errors.New("a result is incomplete"))
		}
	}
	return response.Results, nil
}

// failed returns the result of an operation if its batch has failed.
func (o *operation) failed(err *Error) operationResult {
	switch err.Kind {
	case ErrOutcomeUnknown, ErrUnavailable, ErrOtherCluster:
		own := *err
		own.retryable = err.retryable || err.Kind == ErrOutcomeUnknown && o.request.repeatable()
		return operationResult{err: &own}
	}
	// A proxy may not let batches through. Nothing was executed.
	return operationResult{alone: true, batchRejected: true}
}

// resultOf converts the result of an operation.
func (o *operation) resultOf(answer *answer, result *wire.BatchResult) operationResult {
	problem := result.Problem
	switch {
	case problem == nil:
		own := *answer
		own.body, own.result = nil, result
		return operationResult{answer: &own}
	case problem.Type == wire.TooLarge, problem.Type == wire.UnsupportedCommand:
		// The response had no space for the value, or the leader is an older version.
		return operationResult{alone: true}
	}
	failed := responseError(o.request, answer.address, problem)
	failed.applied = result.AppliedIndex
	return operationResult{err: failed}
}

var batchOps = map[string]string{http.MethodGet: wire.OpGet, http.MethodPut: wire.OpPut, http.MethodDelete: wire.OpDelete}

// appendOperation appends the request as a [wire.BatchOperation].
func (r request) appendOperation(b []byte) []byte {
	if r.steps > 0 {
		b = append(append(b, `{"op":"txn","txn":`...), r.body...)
	} else {
		b = append(append(append(b, `{"op":"`...), batchOps[r.method]...), `",`...)
		b = wire.AppendBytes(b, "key", r.key)
	}
	if r.method == http.MethodPut {
		b = wire.AppendBytes(append(b, ','), "value", r.body)
	}
	if r.expected != nil {
		b = strconv.AppendUint(append(b, `,"if_revision":`...), *r.expected, 10)
	}
	if r.idempotencyKey != "" {
		b = append(append(b, `,"idempotency_key":`...), r.idempotencyKey...) // it is in quotes
	}
	return append(b, '}')
}

// valueOf returns the value in the result of a read, or nil if there is none.
func valueOf(result *wire.BatchResult) []byte {
	_, value := wire.KeyValue{Value: result.Value, ValueBase64: result.ValueBase64}.Bytes()
	return value
}
