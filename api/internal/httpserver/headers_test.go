package httpserver_test

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"balsa/api/internal/apitest"
	"balsa/api/internal/httpserver"
	"balsa/api/wire"
)

func TestHeaderLimits(t *testing.T) {
	node, dir := apitest.NewCertificates(t)
	config, now := apitest.ClientConfig(t, dir), time.Now()
	config.Time = func() time.Time { return now } // the certificates are not valid in virtual time
	for name, secure := range map[string]func() *tls.Config{"plain": nil, "TLS": node.Server} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := startVirtualSecure(t, httpserver.Limits{}, secure)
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

func TestLargeHeadersKeepOutNoOrdinaryOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := startVirtual(t, httpserver.Limits{MaxConnections: 200})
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

func TestClientOfHTTP2GetsHTTP1(t *testing.T) {
	node, dir := apitest.NewCertificates(t)
	config := node.Server().Clone()
	config.NextProtos = []string{"h2", "http/1.1"}
	server := apitest.ListenSecure(t, http.NotFoundHandler(), httpserver.Limits{}, func() *tls.Config { return config })
	transport := &http.Transport{TLSClientConfig: apitest.ClientConfig(t, dir), ForceAttemptHTTP2: true}
	client := &http.Client{Transport: transport}
	defer client.CloseIdleConnections()
	response, err := client.Get("https://" + server.Address)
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
		c := startVirtual(t, httpserver.Limits{}).connect()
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
