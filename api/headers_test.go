package api_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"balsa/api"
	"balsa/api/wire"
	"balsa/linearizability_test/level"
)

// numbered repeats a format with the numbers below count.
func numbered(count int, format string) string {
	var text strings.Builder
	for n := range count {
		fmt.Fprintf(&text, format, n)
	}
	return text.String()
}

// head returns a request line and the field Host.
func head(request string) string { return request + " HTTP/1.1\r\nHost: localhost\r\n" }

func fields(count int) string { return numbered(count, "%x:\r\n") }

func cookie(length int) string { return "Cookie: " + strings.Repeat("c", length) + "\r\n" }

// offer sends a text that the node may not read completely, and waits until it reads no more.
func (c *virtualConn) offer(text string) *virtualConn {
	data := []byte(text)
	go func() { _, _ = c.Write(data) }()
	synctest.Wait()
	return c
}

// The node reads the requests together, and must not take the lines of a body for fields.
func TestLinesOfBodiesAreNoFields(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, value := startVirtual(t, api.Config{}, api.Limits{}).connect(), numbered(9000, "%d\n")
		c.offer(putHeader("a", 2000) + value[:2000] + putHeader("b", len(value)) + value + head("GET /api/kv/b") + fields(200) + "\r\n")
		wantBody(t, c.reply(), 200, `{"revision":1}`)
		wantBody(t, c.reply(), 200, `{"revision":2}`)
		if got := c.reply(); got.body != value {
			t.Errorf("%d %.100s", got.status, got.body)
		}
	})
}

// heldByEach returns the memory that each of many clients keeps in use with a text, if they read only the
// first responses.
func heldByEach(n *virtualNode, text string, responses int) int {
	const clients = 100
	data, before := []byte(text), liveHeap()
	for range clients {
		c := n.connect()
		go func() { _, _ = c.Write(data) }()
		for range responses {
			c.reply()
		}
		synctest.Wait()
	}
	return (liveHeap() - before) / clients
}

// mostPerClient is for both ends of a connection, an ordinary header, and a share of the budgets.
const mostPerClient = 55 << 10

func TestHeadersNeedLittleMemory(t *testing.T) {
	level.Alone(t)
	const chunked = "Transfer-Encoding: chunked\r\n"
	announced, trailers := "Trailer: "+numbered(2000, "%x,")+"\r\n\r\n", "\r\n1\r\nv\r\n0\r\n"+numbered(750, "%x:\n")+"\r\n\r\n"
	for name, c := range map[string]struct {
		text      string
		responses int
	}{
		"thousands of fields":           {head("GET /api/watch") + fields(4000) + "\r\n", 0},
		"unfinished header":             {head("GET /api/watch") + fields(4000), 0},
		"fields behind another request": {head("GET /healthz") + "\r\n" + head("GET /api/watch") + numbered(750, "%x:\n"), 1},
		"watch of long keys":            {head("GET /api/watch?"+numbered(100, "key=%%2F%0300d&")) + "\r\n", 0},
		"announced trailers":            {head("PUT /api/kv/a") + chunked + announced, 0},
		"announced trailers of OPTIONS": {head("OPTIONS *") + chunked + announced, 0},
		"trailers of a write":           {head("PUT /api/kv/a") + chunked + trailers, 0},
		"trailers of a watch":           {head("GET /api/watch") + chunked + trailers, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := startVirtual(t, api.Config{MaxWatches: 100}, api.Limits{MaxConnections: 200})
				if strings.HasPrefix(c.text, "PUT") { // the write waits for the cluster
					n.store.FailWith(func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() })
				}
				if held := heldByEach(n, c.text, c.responses); held > mostPerClient {
					t.Errorf("each client keeps %d bytes", held)
				}
			})
		})
	}
}

func TestChunkedBodyWithTrailersIsWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startVirtual(t, api.Config{}, api.Limits{}).connect()
		c.offer(head("PUT /api/kv/a") + "Transfer-Encoding: chunked\r\nTrailer: Sum\r\n\r\n2\r\nab\r\n1\r\nc\r\n0\r\nSum: 3\r\n\r\n")
		wantBody(t, c.reply(), 200, `{"revision":1}`)
		wantBody(t, c.offer(head("OPTIONS *")+"\r\n").reply(), 200, "")
		wantBody(t, c.get("/api/kv/a"), 200, "abc")
	})
}

func TestLargeWatchCountsAsSeveral(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		large := "?" + numbered(100, "key=%0300d&")
		n := startWatched(t, api.Config{MaxWatches: 12})
		n.events(large)
		wantProblem(t, n.reply(large), wire.Busy)
		n.events("?key=a")
		startWatched(t, api.Config{MaxWatches: 1}).events(large)
	})
}

// They would keep their share of the budget for as long as they like.
func TestWatchesKeepOutNoLargeHeaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startVirtual(t, api.Config{}, api.Limits{MaxConnections: 200})
		for range 100 {
			n.connect().offer(head("GET /api/watch") + cookie(30<<10) + "\r\n")
		}
		if got := n.connect().offer(head("GET /healthz") + cookie(30<<10) + "\r\n").reply(); got.status != 200 {
			t.Errorf("%d %s", got.status, got.body)
		}
	})
}

func TestThousandsOfParametersAreNotParsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		got := startWatched(t, api.Config{}).reply("?" + numbered(6000, "%x&"))
		if p := wantProblem(t, got, wire.InvalidRequest); !strings.Contains(p.Detail, "more than 256 parameters") {
			t.Error(p.Detail)
		}
	})
}
