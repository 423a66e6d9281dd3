package client_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"balsa/api"
	"balsa/api/client"
	"balsa/api/wire"
	"balsa/linearizability_test/level"
)

// slowQueue does one piece of work after another, even if nobody waits for it any more.
type slowQueue struct {
	mu        sync.Mutex
	busyUntil time.Time
}

// add returns when the work will be done.
func (q *slowQueue) add(work time.Duration) time.Time {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.busyUntil = time.Now().Add(max(0, time.Until(q.busyUntil)) + work)
	return q.busyUntil
}

// pass adds work, and reports whether it was done before ctx ended.
func (q *slowQueue) pass(ctx context.Context, work time.Duration) bool {
	select {
	case <-time.After(time.Until(q.add(work))):
		return true
	case <-ctx.Done():
		return false
	}
}

// bottleneck is what limits a cluster to 1 MB/s.
type bottleneck string

const (
	oneQueue   bottleneck = "link with one queue"
	fairLink   bottleneck = "link that connections share fairly"
	slowLeader bottleneck = "leader"
)

// slowCluster is three healthy nodes in virtual time. Node 2 leads.
type slowCluster struct {
	bottleneck bottleneck
	value      []byte
	queue      slowQueue
	// silent is the ID of a node that never responds, or 0.
	silent atomic.Int64
}

var threeAddresses = []string{"127.0.0.1:1", "127.0.0.1:2", "127.0.0.1:3"}

// cross sends a request or a response over the link.
func (s *slowCluster) cross(ctx context.Context, body int) bool {
	const header, packet = 200, 1500
	for left := header + body; left > 0 && s.bottleneck != slowLeader; {
		part := left
		if s.bottleneck == fairLink {
			part = min(left, packet)
		}
		if !s.queue.pass(ctx, time.Duration(part)*time.Microsecond) {
			return false
		}
		left -= part
	}
	return ctx.Err() == nil
}

func (s *slowCluster) RoundTrip(r *http.Request) (*http.Response, error) {
	if trace := httptrace.ContextClientTrace(r.Context()); trace != nil {
		trace.GotConn(httptrace.GotConnInfo{})
	}
	if r.URL.Port() == fmt.Sprint(s.silent.Load()) {
		<-r.Context().Done()
	}
	if s.cross(r.Context(), int(r.ContentLength)) {
		w := httptest.NewRecorder()
		if s.serve(w, r); s.cross(r.Context(), w.Body.Len()) {
			return w.Result(), nil
		}
	}
	return nil, r.Context().Err()
}

func (s *slowCluster) serve(w http.ResponseWriter, r *http.Request) {
	w.Header().Set(wire.HeaderNode, r.URL.Port())
	w.Header().Set(wire.HeaderLeader, "2")
	if r.URL.Path == "/api/cluster" { // about as long as a real response
		fmt.Fprintf(w, `{"node_id":%s,"leader_id":2,"term":1,"message":"%1000s"}`, r.URL.Port(), "")
		return
	}
	timeout := api.DefaultRequestTimeout
	if milliseconds, err := strconv.Atoi(r.Header.Get(wire.HeaderTimeout)); err == nil {
		timeout = min(timeout, time.Duration(milliseconds)*time.Millisecond)
	}
	ctx, cancel := context.WithTimeout(r.Context(), timeout)
	defer cancel()
	work := time.Duration(len(s.value)) * time.Microsecond
	if r.URL.Path == "/api/sessions" {
		work = 100 * time.Microsecond
	}
	switch inTime := s.bottleneck != slowLeader || s.queue.pass(ctx, work); {
	case !inTime && r.Method == http.MethodGet:
		answerProblem(wire.NoQuorum)(w, r)
	case !inTime:
		answerProblem(wire.OutcomeUnknown)(w, r)
	case r.Method == http.MethodGet:
		w.Header().Set("ETag", `"1"`)
		w.Header().Set(wire.HeaderAppliedIndex, "1")
		if r.URL.Path == "/api/kv/k" {
			_, _ = w.Write(s.value)
		}
	default:
		fmt.Fprint(w, `{"session":1,"revision":1,"succeeded":true}`)
	}
}

// plain sends a request to the leader, once.
func (s *slowCluster) plain(ctx context.Context, method, key string, body []byte) error {
	r, _ := http.NewRequestWithContext(ctx, method, "http://127.0.0.1:2/api/kv/"+key, bytes.NewReader(body))
	response, err := s.RoundTrip(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return errors.New(response.Status)
	}
	_, err = io.Copy(io.Discard, response.Body)
	return err
}

// step is one operation of a client's loop.
type step struct {
	method, key string
	txn         bool
}

// run executes a step with c, or with plain HTTP if c is nil.
func (s *slowCluster) run(ctx context.Context, c *client.Client, step step) error {
	key := []byte(step.key)
	switch {
	case c == nil && step.method == http.MethodGet:
		return s.plain(ctx, step.method, step.key, nil)
	case c == nil:
		return s.plain(ctx, step.method, step.key, s.value)
	case step.txn:
		return errorOf(c.Txn(ctx, client.Txn{Then: []client.Op{client.PutOp(key, s.value)}}))
	case step.method == http.MethodGet:
		return errorOf(c.Get(ctx, key))
	}
	return errorOf(c.Put(ctx, key, s.value))
}

// overload is a number of separate clients, which each run a loop of steps.
type overload struct {
	clients, size   int
	deadline, pause time.Duration
	// commands gives each step a new client.
	commands bool
}

// completed counts the steps that succeed within ten deadlines, from three deadlines after the load has begun or the
// pause has ended. With no addresses, the clients use plain HTTP.
func (o overload) completed(t *testing.T, limit bottleneck, steps []step, addresses ...string) int64 {
	var count atomic.Int64
	synctest.Test(t, func(t *testing.T) {
		s := &slowCluster{bottleneck: limit, value: bytes.Repeat([]byte("v"), o.size)}
		var counting, done atomic.Bool
		var clients sync.WaitGroup
		for range o.clients {
			clients.Go(func() {
				var c *client.Client
				for i := 0; !done.Load(); i++ {
					if len(addresses) > 0 && (i == 0 || o.commands) {
						c = openClient(t, client.Config{Addresses: addresses, WithoutBatches: true})
						c.SetTransport(s)
					}
					ctx, cancel := context.WithTimeout(t.Context(), o.deadline)
					if s.run(ctx, c, steps[i%len(steps)]) == nil && counting.Load() {
						count.Add(1)
					}
					cancel()
				}
			})
		}
		if o.pause > 0 {
			time.Sleep(2 * o.deadline)
			s.queue.add(o.pause)
			time.Sleep(o.pause)
		}
		time.Sleep(3 * o.deadline)
		counting.Store(true)
		time.Sleep(10 * o.deadline)
		counting.Store(false)
		done.Store(true)
		clients.Wait()
	})
	return count.Load()
}

// compare fails if the client completes less than 90 % of what plain HTTP does, with one address or with three.
func (o overload) compare(t *testing.T, limit bottleneck, steps ...step) {
	name := fmt.Sprintf("%d clients, deadline %v, pause %v, %s", o.clients, o.deadline, o.pause, limit)
	t.Run(name, func(t *testing.T) {
		plain := o.completed(t, limit, steps)
		one, three := o.completed(t, limit, steps, threeAddresses[1]), o.completed(t, limit, steps, threeAddresses...)
		if plain == 0 || min(one, three) < plain*9/10 {
			t.Errorf("plain HTTP completes %d, the client %d with one address and %d with three", plain, one, three)
		}
	})
}

func TestSlowClusterCompletesAsMuchAsWithoutRetries(t *testing.T) {
	const s = time.Second
	put, get := step{method: http.MethodPut, key: "k"}, step{method: http.MethodGet, key: "k"}
	loads := []overload{
		{clients: 40, size: 30_000, deadline: 2 * s},
		{clients: 22, size: 30_000, deadline: 2 * s, pause: 3 * s},
		{clients: 7, size: 30_000, deadline: 2 * s, pause: 3 * s},
		{clients: 40, size: 30_000, deadline: 2 * s, pause: 3 * s},
		{clients: 30, size: 30_000, deadline: 2 * s, pause: 6 * s},
		{clients: 110, size: 30_000, deadline: 5 * s},
		{clients: 60, size: 60_000, deadline: 7 * s, pause: 10 * s}, // the nodes time out first
	}
	for name, steps := range map[string][]step{
		"put":                 {put},
		"get":                 {get},
		"txn":                 {{method: http.MethodPut, key: "k", txn: true}},
		"small get, then put": {{method: http.MethodGet, key: "empty"}, put},
	} {
		t.Run(name, func(t *testing.T) {
			for _, load := range loads[:level.Pick(2, 4, len(loads))] {
				for _, limit := range []bottleneck{oneQueue, fairLink, slowLeader}[:level.Pick(1, 3, 3)] {
					load.compare(t, limit, steps...)
				}
			}
		})
	}
	overload{clients: 100, size: 8000, deadline: s}.compare(t, slowLeader, put)
	loads[0].compare(t, fairLink, step{method: http.MethodGet, key: "empty"}, put)
	loads[0].compare(t, slowLeader, get)
	overload{clients: 25, size: 60_000, deadline: 2 * s, commands: true}.compare(t, oneQueue, get)
	// The queries for the leader are about as large as these writes.
	overload{clients: 130, size: 4000, deadline: 2 * s}.compare(t, oneQueue, put)
}
