package api_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"balsa/api"
	"balsa/api/internal/apitest"
	"balsa/api/wire"
	"balsa/kv"
	"balsa/raft"
	"balsa/raft/node"
)

// watched is a node in virtual time, whose keys a test watches.
type watched struct {
	t     *testing.T
	store *apitest.Store
	// barrier, if it is set, replaces the confirmation by a leader.
	barrier atomic.Pointer[func(context.Context) error]
	client  *http.Client
	stop    context.CancelFunc
	result  chan error
}

type watchedStore struct {
	*apitest.Store
	node *watched
}

func (s watchedStore) ReadBarrier(ctx context.Context, reads int) error {
	if barrier := s.node.barrier.Load(); barrier != nil {
		return (*barrier)(ctx)
	}
	return s.Store.ReadBarrier(ctx, reads)
}

// startWatched starts a node in the bubble of the test.
func startWatched(t *testing.T, config api.Config) *watched {
	t.Helper()
	n := &watched{t: t, store: apitest.NewStore(t), result: make(chan error, 1)}
	config.Store, config.Cluster, config.NodeID = apitest.Always(watchedStore{n.store, n}), &apitest.Cluster{}, 7
	config.Leader = func() uint64 { return 1 }
	listener := apitest.NewListener()
	n.client = &http.Client{Transport: &http.Transport{DialContext: listener.Dial}}
	var ctx context.Context
	ctx, n.stop = context.WithCancel(context.Background())
	go func() {
		n.result <- api.Serve(ctx, listener, nil, api.New(config), api.Limits{ShutdownTimeout: time.Hour}, discard)
	}()
	t.Cleanup(func() {
		n.client.CloseIdleConnections()
		n.stop()
		if err := <-n.result; err != nil {
			t.Error(err)
		}
	})
	return n
}

func (n *watched) put(key, value string) {
	n.t.Helper()
	if _, err := n.store.Write(n.t.Context(), kv.Write{Key: []byte(key), Value: []byte(value)}); err != nil {
		n.t.Fatal(err)
	}
}

func (n *watched) delete(key string) {
	n.t.Helper()
	if _, err := n.store.Write(n.t.Context(), kv.Write{Key: []byte(key), Delete: true}); err != nil {
		n.t.Fatal(err)
	}
}

// get sends a request whose response may be a stream.
func (n *watched) get(query string, headers ...string) *http.Response {
	n.t.Helper()
	r, err := http.NewRequestWithContext(n.t.Context(), http.MethodGet, "http://node/api/watch"+query, nil)
	if err != nil {
		n.t.Fatal(err)
	}
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	response, err := n.client.Do(r)
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { response.Body.Close() })
	return response
}

// reply reads the whole response.
func (n *watched) reply(query string, headers ...string) reply {
	n.t.Helper()
	response := n.get(query, headers...)
	if response.Header.Get("Content-Type") == "text/event-stream" {
		n.t.Fatalf("%s: got a stream, want one document", query)
	}
	body, err := io.ReadAll(response.Body)
	if err != nil {
		n.t.Fatal(err)
	}
	return reply{status: response.StatusCode, header: response.Header, body: string(body)}
}

// events reads server-sent events.
type events struct {
	t     *testing.T
	lines *bufio.Scanner
}

func (n *watched) events(query string, headers ...string) events {
	n.t.Helper()
	response := n.get(query, headers...)
	if ct := response.Header.Get("Content-Type"); response.StatusCode != 200 || ct != "text/event-stream" {
		n.t.Fatalf("status %d, Content-Type %q; want a stream of events", response.StatusCode, ct)
	}
	return events{t: n.t, lines: bufio.NewScanner(response.Body)}
}

// next returns the lines of the next event, or "" at the end of the stream.
func (e events) next() string {
	var lines []string
	for e.lines.Scan() && e.lines.Text() != "" {
		lines = append(lines, e.lines.Text())
	}
	return strings.Join(lines, "\n")
}

func (e events) want(event string) {
	e.t.Helper()
	if got := e.next(); got != event {
		e.t.Errorf("got the event\n%s\nwant\n%s", got, event)
	}
}

// wantEnd checks that the stream ends now, with a problem.
func (e events) wantEnd(problem string) {
	e.t.Helper()
	if got := e.next(); !strings.HasPrefix(got, "event: end\ndata: {\"type\":\""+problem+"\"") {
		e.t.Fatalf("got the event\n%s\nwant the end, with %s", got, problem)
	}
	e.want("")
}

func mark(revision int) string {
	return fmt.Sprintf("event: mark\nid: %d\ndata: {\"revision\":%[1]d}", revision)
}

// A client can continue after the first mark, even if nothing has changed yet.
func TestWatchStreamsEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startWatched(t, api.Config{})
		n.put("app/a", "before")
		stream := n.events("?prefix=app/&key=one&key=" + "%ff")
		stream.want(mark(1))
		n.put("app/a", "1<2")
		n.put("other", "")
		n.put("one", "\xfe")
		n.put("one/more", "")
		n.put("\xff", "")
		n.delete("app/a")
		stream.want("id: 2\n" + `data: {"revision":2,"changes":[{"key":"app/a","value":"1<2"}]}`)
		stream.want("id: 4\n" + `data: {"revision":4,"changes":[{"key":"one","value_base64":"/g=="}]}`)
		stream.want("id: 6\n" + `data: {"revision":6,"changes":[{"key_base64":"/w==","value":""}]}`)
		stream.want("id: 7\n" + `data: {"revision":7,"changes":[{"key":"app/a","deleted":true}]}`)

		for _, resumed := range []events{n.events("?after=5"), n.events("?after=1", "Last-Event-ID", "5")} {
			resumed.want("id: 6\n" + `data: {"revision":6,"changes":[{"key_base64":"/w==","value":""}]}`)
			resumed.want("id: 7\n" + `data: {"revision":7,"changes":[{"key":"app/a","deleted":true}]}`)
			resumed.want(mark(7))
		}
	})
}

// Marks follow the events up to their revision.
func TestWatchSendsMarks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startWatched(t, api.Config{})
		n.put("a", "old")
		began := time.Now()
		stream := n.events("?prefix=a")
		stream.want(mark(1))
		n.put("other", "")
		stream.want(mark(2))
		n.put("a", "")
		stream.want("id: 3\n" + `data: {"revision":3,"changes":[{"key":"a","value":""}]}`)
		stream.want(mark(3))
		if took := time.Since(began); took != 4*time.Second {
			t.Errorf("two marks took %v, want 4s", took)
		}
	})
}

// The node has a leader all the time, as it does with a full or stalled disk.
func TestNodeThatMayLackChangesNeverReportsNone(t *testing.T) {
	for name, fault := range map[string]struct {
		barrier func(context.Context) error
		problem string
	}{
		"disk full":          {func(context.Context) error { return node.ErrLeftBehind }, wire.NotReady},
		"first snapshot":     {func(context.Context) error { return kv.ErrIncomplete }, wire.NotReady},
		"overloaded":         {func(context.Context) error { return raft.ErrBusy }, wire.Busy},
		"stalled or cut off": {func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }, wire.NoQuorum},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := startWatched(t, api.Config{})
				n.put("a", "1")
				n.put("a", "2")
				stream := n.events("")
				stream.want(mark(2))
				polled := make(chan reply)
				go func() { polled <- n.reply("?wait=10m") }()
				synctest.Wait()
				began := time.Now()
				n.barrier.Store(&fault.barrier)
				stream.wantEnd(fault.problem)
				wantProblem(t, <-polled, fault.problem)
				if took := time.Since(began); took > 5*time.Second {
					t.Errorf("the watches ended after %v", took)
				}
				for _, query := range []string{"", "?after=2", "?wait=0s", "?after=2&wait=0s", "?after=0&key=b&wait=1m"} {
					wantProblem(t, n.reply(query), fault.problem)
				}
				// The changes that it has are true all the same.
				stream = n.events("?after=1")
				stream.want("id: 2\n" + `data: {"revision":2,"changes":[{"key":"a","value":"2"}]}`)
				stream.wantEnd(fault.problem)
			})
		})
	}
}

func TestWatchesShareConfirmationsAndSurviveElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startWatched(t, api.Config{})
		n.put("a", "1")
		var streams []events
		for range 20 {
			streams = append(streams, n.events(""))
			streams[len(streams)-1].want(mark(1))
		}
		var asked atomic.Int64
		n.barrier.Store(new(func(context.Context) error {
			asked.Add(1)
			time.Sleep(900 * time.Millisecond) // in virtual time
			return nil
		}))
		for _, stream := range streams {
			stream.want(mark(1))
		}
		if asked.Load() != 1 {
			t.Errorf("the leader was asked %d times, want once", asked.Load())
		}
	})
}

// eventSource returns the headers of a browser's EventSource, followed by others.
func eventSource(headers ...string) []string {
	return append([]string{"Accept", "text/event-stream", "Cache-Control", "no-cache", "Pragma", "no-cache"}, headers...)
}

// wantFinalEnd checks that an EventSource gets a problem, and then an ID that closes it.
func (n *watched) wantFinalEnd(problem, query string, headers ...string) {
	n.t.Helper()
	stream := n.events(query, eventSource(headers...)...)
	if got := stream.next(); !strings.HasPrefix(got, "event: end\n") || !strings.Contains(got, problem) {
		n.t.Fatalf("got the event\n%s\nwant the end, with %s", got, problem)
	}
	stream.want("event: id\nid: ended\ndata: {}")
	wantProblem(n.t, n.reply(query, eventSource("Last-Event-ID", "ended")...), wire.InvalidRequest)
}

// After any status but 200, an EventSource gives up, and its page does not learn why.
func TestEventSourceGetsProblemsAsEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startWatched(t, api.Config{})
		n.put("a", "1")
		n.put("a", "2")
		n.put("a", strings.Repeat("x", apitest.HistoryBytes))
		n.events("", "Accept", "text/event-stream", "Last-Event-ID", "1").wantEnd(wire.Compacted)
		n.wantFinalEnd(wire.Compacted, "?after=1")
		n.events("?after=99", eventSource()...).wantEnd(wire.RevisionNotReached)
		wantProblem(t, n.reply("?after=1&wait=0s", eventSource()...), wire.Compacted)
		for _, id := range []string{"x", "-1", "1@", "@a"} {
			wantProblem(t, n.reply("", eventSource("Last-Event-ID", id)...), wire.InvalidRequest)
		}
	})
}

func TestScriptsGetStatusesAndNumbers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startWatched(t, api.Config{ClusterID: func() string { return "new" }})
		n.store.RaiseVersion(t)
		n.put("a", "1")
		n.put("a", strings.Repeat("x", apitest.HistoryBytes))
		headers := []string{"Accept", "text/event-stream", "Cache-Control", "no-cache"}
		wantProblem(t, n.reply("?after=1", headers...), wire.Compacted)
		stream := n.events("", headers...)
		stream.want(mark(4))
		stream.want(mark(4))
	})
}

func TestWatchStaysInItsCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startWatched(t, api.Config{ClusterID: func() string { return "new" }})
		n.put("a", "1")
		stream := n.events("?cluster=old&prefix=b", eventSource("Last-Event-ID", "1@new")...)
		stream.want(mark(1))
		stream.want("event: id\nid: 1@new\n" + `data: {"revision":1}`) // Firefox ignores an ID without data
		n.put("b", "1")
		stream.want("id: 2\n" + `data: {"revision":2,"changes":[{"key":"b","value":"1"}]}`)
		stream.want("event: id\nid: 2@new\n" + `data: {"revision":2}`)
		n.wantFinalEnd(wire.OtherCluster, "", "Last-Event-ID", "1@old")
		wantProblem(t, n.reply("?after=1&cluster=old"), wire.OtherCluster)
		wantProblem(t, n.reply("?after=1&cluster="), wire.InvalidRequest)
		wantProblem(t, n.reply("?after=1&wait=1s", wire.HeaderCluster, "old"), wire.OtherCluster)
		wantBody(t, n.reply("?after=2&wait=0s&cluster=new"), 200, `{"revision":2,"changes":[]}`)
	})
}

// The server closes other connections after 30 seconds.
func TestWatchOutlivesRequestTimeouts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startWatched(t, api.Config{})
		n.put("a", "1")
		stream := n.events("")
		began := time.Now()
		for time.Since(began) < time.Hour {
			if event := stream.next(); event != mark(1) {
				t.Fatalf("after %v: got %q, want a mark", time.Since(began), event)
			}
		}
		polled := make(chan reply)
		go func() { polled <- n.reply("?wait=10m") }()
		time.Sleep(9 * time.Minute) // in virtual time
		n.put("a", "2")
		wantBody(t, <-polled, 200, `{"revision":2,"changes":[{"revision":2,"key":"a","value":"2"}]}`)
	})
}

func TestWatchDoesNotDelayShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startWatched(t, api.Config{})
		n.put("b", "1")
		stream := n.events("?prefix=a")
		stream.want(mark(1))
		polled := make(chan reply)
		go func() { polled <- n.reply("?wait=10m") }()
		synctest.Wait()
		began := time.Now()
		n.stop()
		wantBody(t, <-polled, 200, `{"revision":1,"changes":[]}`)
		stream.want(mark(1))
		stream.wantEnd(wire.Stopping)
		err := <-n.result
		n.result <- err // for the cleanup
		if took := time.Since(began); err != nil || took > time.Second {
			t.Errorf("the shutdown took %v, error %v", took, err)
		}
	})
}

// A client that receives nothing occupies a connection, and perhaps the memory of an event.
func TestWatchEndsIfClientStopsReading(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startWatched(t, api.Config{MaxWatches: 1})
		n.put("a", "1")
		n.events("").want(mark(1)) // and reads no further
		wantProblem(t, n.reply("?wait=0s"), wire.Busy)
		time.Sleep(time.Minute) // in virtual time
		wantBody(t, n.reply("?wait=0s"), 200, `{"revision":1,"changes":[]}`)
	})
}

func TestWatchPolls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startWatched(t, api.Config{})
		n.put("a", "1")
		n.put("b", "2")
		wantBody(t, n.reply("?after=0&wait=0s&prefix=b"), 200, `{"revision":2,"changes":[{"revision":2,"key":"b","value":"2"}]}`)
		wantBody(t, n.reply("?after=0&wait=0s&prefix=c"), 200, `{"revision":2,"changes":[]}`)
		began := time.Now()
		wantBody(t, n.reply("?wait=30s"), 200, `{"revision":2,"changes":[]}`)
		if took := time.Since(began); took != 30*time.Second {
			t.Errorf("waited %v, want 30s", took)
		}
		head, err := n.client.Head("http://node/api/watch")
		if err != nil || head.StatusCode != 200 {
			t.Errorf("HEAD: %+v, %v", head, err)
		}
	})
}

func TestWatchReportsProblems(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startWatched(t, api.Config{})
		n.put("a", "1")
		n.put("a", strings.Repeat("x", apitest.HistoryBytes))
		for _, query := range []string{"?after=0", "?after=0&wait=1s"} {
			if problem := wantProblem(t, n.reply(query), wire.Compacted); problem.Revision == nil || *problem.Revision != 1 {
				t.Errorf("%s: %+v, want revision 1", query, problem)
			}
		}
		wantProblem(t, n.reply("?after=99"), wire.RevisionNotReached)
		for _, query := range []string{"?after=-1", "?after=", "?after=x", "?wait=", "?wait=11m", "?wait=-1s", "?wait=5", "?key=", "?prefixes=a",
			"?" + strings.Repeat("prefix=a&", 101), "?after=1&after=2"} {
			wantProblem(t, n.reply(query), wire.InvalidRequest)
		}
	})
}
