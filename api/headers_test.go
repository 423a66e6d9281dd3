package api_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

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

func TestHeaderLimits(t *testing.T) {
	node, dir := newCertificates(t)
	config, now := clientConfig(t, dir), time.Now()
	config.Time = func() time.Time { return now } // the certificates are not valid in virtual time
	for name, secure := range map[string]func() *tls.Config{"plain": nil, "TLS": node.Server} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := startVirtualSecure(t, api.Config{}, api.Limits{}, secure)
				for _, c := range []struct {
					name, header string
					status       int
					reason       string
				}{
					{"most fields", fields(255) + "\r\n", 200, ""},
					{"longest field", cookie(32<<10) + "\r\n", 200, ""},
					{"one field more", fields(256) + "\r\n", 431, "more than 256 fields"},
					{"thousands of fields without an end", fields(3000), 431, "more than 256 fields"},
					{"fields between blank continuations", numbered(200, "%x:\n \n") + "\r\n", 431, "more than 256 fields"},
					{"long field", cookie(40<<10) + "\r\n", 431, "more than 32768 bytes"},
				} {
					conn := n.connect()
					if secure != nil {
						conn.Conn = tls.Client(conn.Conn, config)
						conn.reader = bufio.NewReader(conn.Conn)
					}
					conn.get("/healthz") // its header does not count for the next one
					began := time.Now()
					got := conn.offer(head("GET /healthz") + c.header).reply()
					if got.status != c.status || !strings.Contains(got.body, c.reason) || time.Since(began) > 0 {
						t.Errorf("%s: %d %s after %v", c.name, got.status, got.body, time.Since(began))
					}
					go func() { _, _ = io.Copy(io.Discard, conn) }() // TLS says goodbye
				}
			})
		})
	}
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

func TestLargeHeadersKeepOutNoOrdinaryOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startVirtual(t, api.Config{}, api.Limits{MaxConnections: 200})
		large := head("GET /healthz") + cookie(30<<10)
		var unfinished []*virtualConn
		for range 100 {
			unfinished = append(unfinished, n.connect().offer(large))
		}
		got := n.connect().offer(large + "\r\n").reply()
		if got.status != http.StatusTooManyRequests || !strings.Contains(got.body, wire.Busy) || got.header.Get("Retry-After") == "" {
			t.Errorf("another large header: %d %v %s", got.status, got.header, got.body)
		}
		ordinary := head("GET /healthz") + cookie(6<<10) + numbered(38, "X-Trace-%d: 0123456789\r\n") + "\r\n"
		if got := n.connect().offer(ordinary).reply(); got.status != 200 {
			t.Errorf("an ordinary header: %d %s", got.status, got.body)
		}
		for _, c := range unfinished {
			c.Close()
		}
		synctest.Wait()
		for range 100 { // connections that stay open
			if got := n.connect().offer(large + "\r\n").reply(); got.status != 200 {
				t.Fatalf("one large header at a time: %d %s", got.status, got.body)
			}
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

func TestClientOfHTTP2GetsHTTP1(t *testing.T) {
	node, dir := newCertificates(t)
	config := node.Server().Clone()
	config.NextProtos = []string{"h2", "http/1.1"}
	server := startSecure(t, http.NotFoundHandler(), api.Limits{}, func() *tls.Config { return config })
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: clientConfig(t, dir), ForceAttemptHTTP2: true}}
	defer client.CloseIdleConnections()
	response, err := client.Get("https://" + server.address)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if response.ProtoMajor != 1 {
		t.Error(response.Proto)
	}
}

func TestConnectionEndsAfterLargeHeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startVirtual(t, api.Config{}, api.Limits{}).connect()
		for _, length := range []int{7 << 10, 13 << 10} { // the first must leave it open
			request := "GET /healthz HTTP/1.1\r\nHost: localhost\r\nCookie: " + strings.Repeat("c", length) + "\r\n\r\n"
			if got := c.begin(request).reply(); got.status != 200 {
				t.Errorf("a cookie of %d bytes: %d %s", length, got.status, got.body)
			}
		}
		if began := time.Now(); !c.isClosed() || time.Since(began) > time.Second {
			t.Error("the connection has stayed open")
		}
	})
}
