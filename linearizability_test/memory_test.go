package linearizability_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"balsa/api/client"
	"balsa/api/load"
	"balsa/api/wire"
	"balsa/linearizability_test/level"
)

var workloadFlag = flag.String("workload", "", "run only the first workload of the memory tests, and those whose names match this regular expression")

// nodesDetectRaces reports whether the nodes are built with the race detector, which multiplies their memory.
var nodesDetectRaces = strings.Contains(os.Getenv("GOFLAGS"), "-race")

// nodesUseCgo reports whether Pebble may use the allocator of C, which needs more memory. Releases do not.
var nodesUseCgo = os.Getenv("CGO_ENABLED") != "0"

// workload is a kind of load that must not take a node beyond its budget.
type workload struct {
	name string
	run  func(*memoryRun)
	// margin allows a quarter more than the budget, as docs/run/operations.md does.
	margin bool
}

// memoryTable has the workloads for nodes with the same settings. They run one after the other, so that
// each begins with the keys, the full caches and the garbage of the earlier ones.
type memoryTable struct {
	budget    int // in MiB
	flags     []string
	workloads []workload
}

var usualValues = memoryTable{budget: 128, workloads: []workload{
	{name: "64 writers of 4 KiB", run: func(m *memoryRun) { m.write(64, 4<<10) }},
	{name: "64 writers of 128 bytes", run: func(m *memoryRun) { m.write(64, 128) }},
	{name: "64 writers of empty values", run: func(m *memoryRun) { m.write(64, 0) }},
	// A follower may still be working off its backlog from the earlier writers, which is a second load.
	{name: "256 writers of 1 MiB", margin: true, run: func(m *memoryRun) { m.write(256, 1<<20) }},
	{name: "large transactions", run: (*memoryRun).transactions},
	{name: "many short operations", run: (*memoryRun).shortOperations},
	{name: "batches of short writes", run: func(m *memoryRun) { m.batches(`{"op":"put","key":"%d","value":""}`) }},
	{name: "batches of short reads", run: func(m *memoryRun) { m.batches(`{"op":"get","key":"none/%d"}`) }},
	{name: "batches of short invalid operations", run: func(m *memoryRun) { m.batches(`{"op":"%d"}`) }},
	{name: "slow readers of metrics", run: func(m *memoryRun) { m.stall(1000, "GET /metrics", "", 0) }},
	{name: "lists", run: (*memoryRun).lists},
	{name: "slow readers of lists", run: func(m *memoryRun) { m.stall(300, "GET /api/kv?prefix=4096/", "", 0) }},
	{name: "slow readers of lists of short keys", run: (*memoryRun).slowListsOfShortKeys},
	{name: "slow writers", run: func(m *memoryRun) { m.stall(300, "PUT /api/kv/slow", strings.Repeat("v", 600<<10), 1<<20) }},
	{name: "1,000 watchers", run: (*memoryRun).watchers},
	{name: "1,000 slow watchers", run: (*memoryRun).slowWatchers},
	{name: "slow watchers of short changes", run: func(m *memoryRun) { m.catchUp("") }},
	{name: "slow long polls of short changes", run: func(m *memoryRun) { m.catchUp("&wait=1m") }},
	{name: "watches of 100 short keys", run: func(m *memoryRun) { m.stall(1000, "GET /api/watch?"+numbered(100, "key=%d&"), "", 0) }},
	{name: "watches of 100 long keys", run: func(m *memoryRun) { m.stall(1000, "GET /api/watch?"+numbered(100, "key=%%2F%0300d&"), "", 0) }},
	{name: "thousands of parameters", run: func(m *memoryRun) { m.stall(1000, "GET /api/watch?"+numbered(6000, "%x&"), "", 0) }},
	{name: "headers of a browser", margin: true, run: func(m *memoryRun) { m.headers(numbered(25, "X-%d: some value\r\n") + cookie(4<<10)) }},
	{name: "headers with hundreds of fields", margin: true, run: func(m *memoryRun) { m.headers(numbered(240, "%x:\r\n")) }},
	{name: "headers with thousands of fields", margin: true, run: func(m *memoryRun) { m.headers(numbered(4000, "%x:\r\n")) }},
	{name: "headers with a long field", margin: true, run: func(m *memoryRun) { m.headers(cookie(31 << 10)) }},
	{name: "200 waiters for a lock", run: (*memoryRun).locks},
	{name: "too many connections", run: func(m *memoryRun) { m.stall(4000, quickRequest, "", 0) }},
	{name: "too many active connections", margin: nodesUseCgo, run: (*memoryRun).manyWriters},
	{name: "a follower that catches up", run: func(m *memoryRun) { m.lateFollower(0) }},
	{name: "snapshot", run: (*memoryRun).snapshot},
	{name: "slow backup", run: func(m *memoryRun) { m.stall(2, "GET /api/backup", "", 0) }},
	{name: "keys that expire", margin: nodesUseCgo, run: (*memoryRun).expiringKeys},
}}

// These headers are just small enough to need no share of the budget, and TLS has a second copy of each.
var largestOrdinaryHeaders = memoryTable{budget: 128, workloads: []workload{
	{name: "64 writers of 128 bytes", run: func(m *memoryRun) { m.write(64, 128) }},
	{name: "lists", run: (*memoryRun).lists},
	{name: "headers with a field of 11 KiB", margin: true, run: func(m *memoryRun) { m.headers(cookie(11 << 10)) }},
	{name: "headers that announce trailers", margin: true, run: (*memoryRun).trailers},
}}

// The connections take about 35 MiB, and the entries and batches of a follower that catches up as much again.
var twoLoads = memoryTable{budget: 128, workloads: []workload{
	{name: "64 writers of 4 KiB", run: func(m *memoryRun) { m.write(64, 4<<10) }},
	{name: "lists", run: (*memoryRun).lists},
	{name: "a late follower with idle clients", margin: true, run: func(m *memoryRun) { m.lateFollower(1100) }},
}}

const largeValue = 8 << 20

var readersOfLargeValues = memoryTable{budget: 128, flags: []string{"--max-value-size", "8MiB"}, workloads: []workload{
	{name: "put", run: func(m *memoryRun) { m.put("large/text", bytes.Repeat([]byte{1}, largeValue)) }}, // six times as long in JSON
	{name: "put other bytes", run: func(m *memoryRun) { m.put("large/random", randomValue(largeValue)) }},
	{name: "slow readers", run: func(m *memoryRun) { m.stall(150, "GET /api/kv/large/text", "", 0) }},
	{name: "slow readers of other bytes", run: func(m *memoryRun) { m.stall(150, "GET /api/kv/large/random", "", 0) }},
	{name: "slow readers of JSON", run: func(m *memoryRun) { m.stall(150, "GET /api/consistent_read/large/text", "", 0) }},
	{name: "slow readers of lists", run: func(m *memoryRun) { m.stall(150, "GET /api/kv?prefix=large/", "", 0) }},
	{name: "slow readers of batches", run: func(m *memoryRun) {
		const body = `{"operations":[{"op":"get","key":"large/text"}]}`
		m.stall(150, "POST /api/batch", body, len(body))
	}},
	{name: "snapshot", margin: true, run: (*memoryRun).snapshotOfLargeValues},
}}

// With less memory, a node warns of this load.
var writersOfLargeValues = memoryTable{budget: 192, flags: []string{"--max-value-size", "8MiB"}, workloads: []workload{
	{name: "16 writers", run: func(m *memoryRun) { m.write(16, largeValue) }},
	{name: "slow writers", run: func(m *memoryRun) { m.stall(30, "PUT /api/kv/slow", strings.Repeat("v", largeValue-1), largeValue) }},
	{name: "slow watchers", run: func(m *memoryRun) {
		defer m.open(150, "GET /api/watch", "", 0)()
		m.write(2, largeValue)
	}},
}}

func TestNodeStaysWithinItsMemory(t *testing.T) {
	level.Night(t)
	level.Alone(t)
	testMemory(t, usualValues)
}

func TestSlowReadersOfLargeValuesStayWithinMemory(t *testing.T) {
	level.Night(t)
	level.Alone(t)
	testMemory(t, readersOfLargeValues)
}

func TestWritersOfLargeValuesStayWithinMemory(t *testing.T) {
	level.Night(t)
	level.Alone(t)
	testMemory(t, writersOfLargeValues)
}

func TestLargestOrdinaryHeadersExceedMemoryOnlySlightly(t *testing.T) {
	level.Night(t)
	level.Alone(t)
	testMemory(t, largestOrdinaryHeaders)
}

func TestLateFollowerWithIdleClientsExceedsMemoryOnlySlightly(t *testing.T) {
	level.Night(t)
	level.Alone(t)
	testMemory(t, twoLoads)
}

// selected returns the workloads that the flags ask for.
func (table memoryTable) selected() (workloads []workload) {
	for i, w := range table.workloads {
		if i == 0 || regexp.MustCompile(*workloadFlag).MatchString(w.name) {
			workloads = append(workloads, w)
		}
	}
	return workloads
}

// start starts a cluster with the settings of the table.
func (table memoryTable) start(t *testing.T) *memoryRun {
	// An election under this load would be no fault, but the clients would lose their requests.
	flags := []string{"--memory", fmt.Sprint(table.budget, "MiB"), "--election-timeout", "5s", "--request-timeout", "25s", "--log-retention", "1"}
	m := &memoryRun{cluster: prepareCluster(t, 4, append(flags, table.flags...)...)}
	m.bootstrap(3)
	m.client, m.single = m.newClient(false), m.newClient(true)
	return m
}

// memoryRun is a cluster of three nodes, and a fourth one that has not started.
type memoryRun struct {
	*cluster
	// client sends concurrent operations together, and single each on its own connection.
	client, single *client.Client
}

// testMemory checks the resident memory of the nodes under each workload, and that another client keeps
// its lock. With a -duration of 10s, each workload alone lasts for the lifetime of the lock.
func testMemory(t *testing.T, table memoryTable) {
	if runtime.GOOS != "linux" || nodesDetectRaces {
		t.Skip("it reads the resident memory from /proc, and the race detector would multiply that")
	}
	m := table.start(t)
	m.awaitLifetimes()
	checkLock := m.holdLock("held", m.addresses()[:3])
	for _, w := range table.selected() {
		began := time.Now()
		w.run(m)
		m.waitReady()
		checkLock(w.name)
		limit := table.budget
		if w.margin {
			limit += table.budget / 4
		}
		var peaks []int
		for _, p := range m.nodes {
			if p.started {
				peaks = append(peaks, p.memory("VmHWM"))
				if peak := peaks[len(peaks)-1]; peak >= limit {
					t.Errorf("%s: n%d has used %d MiB, want less than %d", w.name, p.ID, peak, limit)
				}
				_ = os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", p.Pid()), []byte("5"), 0) // resets the peak
			}
		}
		t.Logf("%s: %v MiB at most, %v", w.name, peaks, time.Since(began).Round(time.Second))
	}
}

func (m *memoryRun) newClient(single bool) *client.Client {
	c, err := client.New(client.Config{
		Addresses: m.addresses()[:3], TLS: secrets.client, Token: secrets.token, Timeout: readyTimeout,
		WithoutBatches: single, WithoutSessions: single,
	})
	m.check(err)
	m.t.Cleanup(c.Close)
	return c
}

func (m *memoryRun) check(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

func randomValue(size int) []byte {
	value := make([]byte, size)
	rand.Read(value)
	return value
}

func (m *memoryRun) put(key string, value []byte) {
	m.t.Helper()
	_, err := m.client.Put(m.t.Context(), []byte(key), value)
	m.check(err)
}

// repeat lets some clients repeat an operation for -duration, and until it has succeeded once. It may
// fail, because the nodes are overloaded.
func (m *memoryRun) repeat(clients int, operation func(ctx context.Context, n int) error) {
	m.t.Helper()
	ctx, cancel := context.WithTimeout(m.t.Context(), readyTimeout)
	defer cancel()
	var attempts, successes atomic.Int64
	var last atomic.Pointer[error]
	var running sync.WaitGroup
	for range clients {
		running.Go(func() {
			for ctx.Err() == nil {
				if err := operation(ctx, int(attempts.Add(1))); err != nil {
					last.Store(&err)
				} else if successes.Add(1) == 1 {
					time.AfterFunc(*duration, cancel)
				}
			}
		})
	}
	running.Wait()
	if successes.Load() == 0 {
		m.t.Fatal("no operation has succeeded: ", *last.Load())
	}
}

// each runs an operation for the numbers below count. It must not fail.
func (m *memoryRun) each(clients, count int, operation func(ctx context.Context, n int) error) {
	m.t.Helper()
	var next atomic.Int64
	errs := make([]error, clients)
	var running sync.WaitGroup
	for i := range clients {
		running.Go(func() {
			for n := next.Add(1) - 1; n < int64(count) && errs[i] == nil; n = next.Add(1) - 1 {
				errs[i] = operation(m.t.Context(), int(n))
			}
		})
	}
	running.Wait()
	m.check(errors.Join(errs...))
}

func (m *memoryRun) write(clients, size int) {
	value := randomValue(size)
	m.repeat(clients, func(ctx context.Context, n int) error {
		_, err := m.single.Put(ctx, fmt.Appendf(nil, "%d/%d", size, n%10_000), value)
		return err
	})
}

// putAll writes 1,000 keys in a transaction.
func (m *memoryRun) putAll(ctx context.Context, prefix string, size int) error {
	var txn client.Txn
	values := []byte(fmt.Sprintf("%x", randomValue(500*size)))
	for i := range 1000 {
		txn.Then = append(txn.Then, client.PutOp(fmt.Appendf(nil, "%s/%d", prefix, i), values[i*size:][:size]))
	}
	_, err := m.client.Txn(ctx, txn)
	return err
}

func (m *memoryRun) transactions() {
	m.repeat(16, func(ctx context.Context, n int) error { return m.putAll(ctx, fmt.Sprint("txn/", n%10), 4000) })
}

func (m *memoryRun) shortOperations() {
	m.repeat(500, func(ctx context.Context, _ int) error { return m.putAll(ctx, "short", 0) })
}

// numbered repeats a format with the numbers below count.
func numbered(count int, format string) string {
	var text strings.Builder
	for n := range count {
		fmt.Fprintf(&text, format, n)
	}
	return text.String()
}

// batches sends the leader batches with as many operations as they can have.
func (m *memoryRun) batches(operation string) {
	body := `{"operations":[` + strings.TrimSuffix(numbered(wire.MaxBatchOperations, operation+","), ",") + "]}"
	transport := &http.Transport{TLSClientConfig: secrets.client, MaxIdleConnsPerHost: 200}
	defer transport.CloseIdleConnections()
	url := "http://" + m.waitForLeader().API + "/api/batch"
	if secrets.client != nil {
		url = strings.Replace(url, "http", "https", 1)
	}
	m.repeat(transport.MaxIdleConnsPerHost, func(ctx context.Context, _ int) error {
		request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, strings.NewReader(body))
		if err != nil {
			return err
		}
		request.Header.Set("Authorization", "Bearer "+secrets.token)
		response, err := transport.RoundTrip(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if _, err = io.Copy(io.Discard, response.Body); err == nil && response.StatusCode != http.StatusOK {
			err = errors.New(response.Status)
		}
		return err
	})
}

// putShort writes some thousands of keys such as f/1/23, with empty values.
func (m *memoryRun) putShort(thousands int) {
	m.each(1, thousands, func(ctx context.Context, n int) error { return m.putAll(ctx, fmt.Sprint("f/", n), 0) })
}

func (m *memoryRun) slowListsOfShortKeys() {
	m.putShort(10)
	m.stall(1000, "GET /api/kv?prefix=f/&limit=10000", "", 0)
}

// catchUp opens watches that begin 25,000 short changes ago, and reads nothing.
func (m *memoryRun) catchUp(parameters string) {
	before, err := m.client.Put(m.t.Context(), []byte("f/"), nil)
	m.check(err)
	m.putShort(25)
	m.stall(1000, fmt.Sprint("GET /api/watch?after=", before, parameters), "", 0)
}

func cookie(length int) string { return "Cookie: " + strings.Repeat("c", length) + "\r\n" }

// headers sends fields in each kind of request that keeps them in memory for long.
func (m *memoryRun) headers(fields string) {
	m.stallAfterRequest(m.head("GET /api/watch?key=none") + fields + "\r\n")
	m.stallAfterRequest(m.head("PUT /api/kv/slow") + fields + "Content-Length: 1\r\n\r\n")
	m.stallAfterRequest(m.head(quickRequest) + fields) // the header never ends
}

func (m *memoryRun) trailers() {
	chunked := "Transfer-Encoding: chunked\r\nTrailer: " + numbered(2000, "%x,") + "\r\n\r\n"
	m.stallAfterRequest(m.head("PUT /api/kv/slow") + chunked)
	m.stallAfterRequest(m.head("GET /api/watch?key=none") + chunked + "0\r\n" + numbered(700, "%x:\n") + "\r\n\r\n")
}

func (m *memoryRun) lists() {
	m.each(4, 100, func(ctx context.Context, n int) error { return m.putAll(ctx, fmt.Sprint("list/", n), 128) })
	m.each(8, 8, func(ctx context.Context, _ int) error {
		count := 0
		for _, err := range m.client.All(ctx, []byte("list/"), client.ListOptions{Limit: 10_000}) {
			if count++; err != nil {
				return err
			}
		}
		if count != 100_000 {
			return fmt.Errorf("the list has %d keys", count)
		}
		return nil
	})
}

// watchers waits until 1,000 watchers on one node have seen 20 changes.
func (m *memoryRun) watchers() {
	const watchers, changes = 1000, 20
	leader := m.waitForLeader()
	after, err := m.client.Put(m.t.Context(), []byte("watched"), nil)
	m.check(err)
	var started sync.WaitGroup
	started.Add(watchers)
	m.put("watched", nil)
	m.each(watchers+1, watchers+1, func(ctx context.Context, n int) (err error) {
		ctx, cancel := context.WithTimeout(ctx, readyTimeout)
		defer cancel()
		if n == watchers {
			started.Wait()
			for i := 0; i < changes && err == nil; i++ {
				_, err = m.client.Put(ctx, []byte("watched"), randomValue(4<<10))
			}
			return err
		}
		seen, start := 0, sync.OnceFunc(started.Done)
		defer start()
		for update, err := range leader.client.Watch(ctx, []byte("watched"), after) {
			start()
			if seen += len(update.Changes); err != nil || seen > changes {
				return err
			}
		}
		return ctx.Err()
	})
}

func (m *memoryRun) slowWatchers() {
	defer m.open(1000, "GET /api/watch", "", 0)()
	m.write(16, 16<<10)
}

func (m *memoryRun) locks() {
	m.each(200, 200, func(ctx context.Context, _ int) error {
		session, err := m.client.OpenSession(ctx, readyTimeout)
		if err != nil {
			return err
		}
		_, err = session.Lock(ctx, []byte("lock"), nil)
		return errors.Join(err, session.Close(ctx))
	})
}

// manyWriters has more writers than a node has connections. It then closes them, because they would add a
// second kind of load to the next workloads: see twoLoads.
func (m *memoryRun) manyWriters() {
	m.write(3000, 128)
	m.single.Close()
	m.single = m.newClient(true)
}

// lateFollower lets a follower with some idle connections miss writes. It then receives entries faster than it
// can apply them.
func (m *memoryRun) lateFollower(connections int) {
	leader := m.waitForLeader()
	follower := m.nodes[0]
	if follower == leader {
		follower = m.nodes[1]
	}
	write := func(ctx context.Context, n int) error { return m.putAll(ctx, fmt.Sprint("many/", n), 128) }
	defer m.sendTo(follower, connections, m.head(quickRequest)+"\r\n")()
	follower.pause()
	m.each(4, 500, write)
	follower.resume()
	m.each(4, 1000, write)
}

// snapshot adds a node to a cluster with a million keys.
func (m *memoryRun) snapshot() {
	m.each(4, 1000, func(ctx context.Context, n int) error { return m.putAll(ctx, fmt.Sprint("many/", n), 128) })
	m.addNode()
}

// snapshotOfLargeValues adds a node, which receives without a pause what was written now and then.
func (m *memoryRun) snapshotOfLargeValues() {
	for n := range 4 {
		m.put(fmt.Sprint("more/", n), randomValue(largeValue))
		load.Pause(m.t.Context(), *duration/2)
	}
	m.addNode()
}

func (m *memoryRun) addNode() {
	added := m.nodes[3]
	added.start()
	m.write(64, 4<<10)
	m.waitReady()
	if !strings.Contains(added.Output().String(), "snapshot") {
		m.t.Error("the new node has received no snapshot")
	}
}

// expiringKeys opens as many sessions as the cluster allows. Each node has them in memory.
func (m *memoryRun) expiringKeys() {
	const others = 2 // of the lock, and of awaitLifetimes
	m.each(128, 180_000-others, func(ctx context.Context, n int) error {
		_, err := m.client.PutExpiring(ctx, fmt.Appendf(nil, "expiring/%d", n), nil, time.Hour)
		return err
	})
	m.write(64, 4<<10)
}

// stall sends a request to the leader many times, and reads no response for -duration.
func (m *memoryRun) stall(clients int, request, body string, length int) {
	defer m.open(clients, request, body, length)()
	load.Pause(m.t.Context(), *duration)
}

// stallAfterRequest sends a text on each of 1,000 connections, and reads no response for -duration. An
// ordinary request comes first, because a node reads from only a few clients that it has not authenticated.
func (m *memoryRun) stallAfterRequest(text string) {
	defer m.send(1000, m.head(quickRequest)+"\r\n"+text)()
	load.Pause(m.t.Context(), *duration)
}

// quickRequest needs no leader, so thousands of them neither wait nor are rejected as busy.
const quickRequest = "GET /api/read/none?consistency=stale"

// head returns the beginning of the header of a request.
func (m *memoryRun) head(request string) string {
	return fmt.Sprintf("%s HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer %s\r\n", request, secrets.token)
}

// open sends the same request to the leader on many connections. The body may be
// shorter than the announced length. The result closes the connections.
func (m *memoryRun) open(clients int, request, body string, length int) (closeAll func()) {
	return m.send(clients, fmt.Sprintf("%sContent-Length: %d\r\n\r\n%s", m.head(request), length, body))
}

// send does the same with any text.
func (m *memoryRun) send(clients int, text string) (closeAll func()) {
	return m.sendTo(m.waitForLeader(), clients, text)
}

func (m *memoryRun) sendTo(node *process, clients int, text string) (closeAll func()) {
	address, data := node.API, []byte(text)
	conns := make([]net.Conn, clients)
	m.each(16, clients, func(_ context.Context, n int) (err error) {
		if conns[n], err = net.Dial("tcp", address); err != nil {
			return err
		}
		_ = conns[n].(*net.TCPConn).SetReadBuffer(4 << 10) // otherwise the kernel would take much of a response
		if secrets.client != nil {
			config := secrets.client.Clone()
			config.ServerName, _, _ = net.SplitHostPort(address)
			conns[n] = tlsConn{tls.Client(conns[n], config)}
		}
		_ = conns[n].SetWriteDeadline(time.Now().Add(readyTimeout))
		_, _ = conns[n].Write(data) // the node may reject it
		return nil
	})
	return func() {
		for _, conn := range conns {
			conn.Close()
		}
	}
}
