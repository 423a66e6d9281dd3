package linearizability_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"balsa/api/load"
	"balsa/api/wire"
	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// overloads are loads with which one client fills a queue of the cluster.
var overloads = []struct {
	name        string
	flags       []string
	connections int
	// throughFollower means that the load goes to a follower, and not to the leader.
	throughFollower bool
	requests        []rawRequest
	// sample means that CI runs it.
	sample bool
}{
	{name: "batches of writes", connections: 24, requests: batchOf(`{"op":"put","key":"k%d","value":"v"}`), sample: true},
	{name: "batches of writes through a follower", connections: 24, throughFollower: true, requests: batchOf(`{"op":"put","key":"k%d","value":"v"}`)},
	{name: "batches of reads", connections: 24, requests: batchOf(`{"op":"get","key":"k%d"}`)},
	{name: "large values", flags: []string{"--max-value-size", "8MiB", "--memory", "192MiB"}, connections: 2,
		requests: []rawRequest{{"PUT /api/kv/large", strings.Repeat("v", largeValue), nil}}},
	{name: "writers that give up", flags: []string{"--memory", "192MiB"}, connections: 24, requests: impatientWrites()},
}

// impatientWrites returns large writes with different timeouts. A write stays in the queues without its
// client only if its time ends after its body has arrived, and that depends on the machine.
func impatientWrites() (requests []rawRequest) {
	value := strings.Repeat("v", 1<<20)
	for milliseconds := 1; milliseconds <= 256; milliseconds *= 2 {
		requests = append(requests, rawRequest{"PUT /api/kv/large", value, http.Header{wire.HeaderTimeout: {strconv.Itoa(milliseconds)}}})
	}
	return requests
}

func batchOf(operation string) []rawRequest {
	operations := make([]string, wire.MaxBatchOperations)
	for i := range operations {
		operations[i] = fmt.Sprintf(operation, i)
	}
	return []rawRequest{{"POST /api/batch", `{"operations":[` + strings.Join(operations, ",") + "]}", nil}}
}

// While a node rejects data, it rejects no request that a lock needs. The test uses no client of
// balsa, because that would hide a rejection by trying again.
func TestLocksAreServedUnderOverload(t *testing.T) {
	level.Alone(t)
	for _, o := range overloads {
		t.Run(o.name, func(t *testing.T) {
			aloneAtNightUnless(t, o.sample)
			// On a busy machine, the load could also cause an election or a timeout.
			c := startCluster(t, 3, append([]string{"--election-timeout", "5s", "--request-timeout", "25s"}, o.flags...)...)
			c.awaitLifetimes()
			leader := c.waitForLeader()
			follower, loaded := c.others(leader)[0], leader
			if o.throughFollower {
				loaded = follower
			}
			raw, rejected := newRawClient(t), overload(loaded, o.connections, o.requests...)
			for _, p := range []*process{leader, follower} {
				// Only a round in which data was rejected proves something.
				before := rejected.Load()
				testcluster.Until(t, "more rejected data", func() bool {
					passLockOn(t, raw, p)
					return rejected.Load() > before
				})
			}
		})
	}
}

// A write fills the connection to the leader until that replies, even if its client has given up.
func TestRenewalUnderOverloadOfConnectionToLeader(t *testing.T) {
	level.Alone(t)
	if nodesDetectRaces {
		t.Skip("with the race detector, the paused leader can be replaced before the connection is full")
	}
	c := startCluster(t, 3, "--election-timeout", "5s", "--request-timeout", "25s")
	leader := c.waitForLeader()
	follower := c.others(leader)[0]
	leader.pause()
	impatient := http.Header{wire.HeaderTimeout: {"20"}}
	overload(follower, 64, rawRequest{"PUT /api/kv/k", "v", impatient})
	impatient = http.Header{wire.HeaderTimeout: {"500"}}
	if _, body, err := (rawRequest{"PUT /api/sessions/1", "", impatient}).send(t.Context(), newRawClient(t), follower); !strings.Contains(body, wire.OutcomeUnknown) {
		t.Errorf("the renewal was not sent to the leader: %s %v", body, err)
	}
}

// overload repeats requests on many connections until the test ends. It returns when the node has
// rejected one, and keeps counting.
func overload(p *process, connections int, requests ...rawRequest) (rejected *atomic.Int64) {
	ctx, raw := p.t.Context(), newRawClient(p.t)
	rejected = new(atomic.Int64)
	var running sync.WaitGroup
	p.t.Cleanup(running.Wait)
	for range connections {
		running.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				if _, body, _ := requests[i%len(requests)].send(ctx, raw, p); strings.Contains(body, wire.Busy) {
					rejected.Add(1)
					load.Pause(ctx, 20*time.Millisecond)
				}
			}
		})
	}
	testcluster.Until(p.t, "rejected data", func() bool { return rejected.Load() > 0 })
	return rejected
}

// passLockOn sends the requests of two clients that hold a lock one after the other. Each must succeed.
func passLockOn(t *testing.T, raw *http.Client, p *process) {
	var result struct{ Session, Revision uint64 }
	send := func(line, body string, args ...any) {
		t.Helper()
		status, response, err := rawRequest{line, fmt.Sprintf(body, args...), nil}.send(t.Context(), raw, p)
		if err != nil || status != http.StatusOK || json.Unmarshal([]byte(response), &result) != nil {
			t.Fatalf("%s on n%d: %d %s %v", line, p.ID, status, response, err)
		}
	}
	const open, take = `{"ttl":"1h"}`, `{"if":[{"key":"lock","revision":0}],"then":[{"op":"put","key":"lock","value":"","session":%d}%s]}`
	send("POST /api/sessions", open)
	holder := result.Session
	send("POST /api/sessions", open)
	waiter := result.Session
	// A follower must know a session before it gives it a share of its reserve.
	send("GET /api/kv?prefix=lock", "")
	send("POST /api/txn", take, holder, "")
	token := result.Revision
	send("POST /api/txn", `{"then":[{"op":"put","key":"waiter","value":"","session":%d}]}`, waiter)
	send(fmt.Sprint("PUT /api/sessions/", holder), "")
	send("GET /api/consistent_read/lock", "")
	send("POST /api/txn", `{"if":[{"key":"lock","revision":%d}],"then":[{"op":"delete","key":"lock"}]}`, token)
	send("POST /api/txn", take, waiter, `,{"op":"delete","key":"waiter"}`)
	send(fmt.Sprint("DELETE /api/sessions/", waiter), "")
}

func newRawClient(t *testing.T) *http.Client {
	c := &http.Client{Transport: &http.Transport{TLSClientConfig: secrets.client, MaxIdleConnsPerHost: 100}}
	t.Cleanup(c.CloseIdleConnections)
	return c
}

// rawRequest is a request that is sent once.
type rawRequest struct {
	line, body string // the line has the method and the path
	header     http.Header
}

func (r rawRequest) send(ctx context.Context, c *http.Client, to *process) (status int, body string, err error) {
	method, path, _ := strings.Cut(r.line, " ")
	scheme := "https://"
	if *plain {
		scheme = "http://"
	}
	request, err := http.NewRequestWithContext(ctx, method, scheme+to.API+path, strings.NewReader(r.body))
	if err != nil {
		return 0, "", err
	}
	maps.Copy(request.Header, r.header)
	request.Header.Set("Authorization", "Bearer "+secrets.token)
	response, err := c.Do(request)
	if err != nil {
		return 0, "", err
	}
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	return response.StatusCode, string(content), err
}

// holdLock runs balsa lock with the default lifetime. The result checks that it still has the lock.
func (c *cluster) holdLock(key string, endpoints []string) (check func(under string)) {
	holder := c.command(endpoints, "lock", key, "--", "sleep", "86400")
	token := c.nodes[0].awaitRevision(key)
	return func(under string) {
		c.t.Helper()
		// The command speaks up as soon as its renewals fail, long before the lock expires.
		if output := holder.Output().String(); output != "" {
			c.t.Fatalf("%s: balsa lock has printed %q", under, output)
		}
		if now := c.nodes[0].awaitRevision(key); now != token {
			c.t.Fatalf("%s: the lock has revision %d, and had %d", under, now, token)
		}
	}
}
