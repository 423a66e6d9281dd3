package httpserver_test

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"net/http"
	"testing"

	"balsa/api/internal/apitest"
	"balsa/api/internal/httpserver"
)

var discard = slog.New(slog.DiscardHandler)

// virtualNode is a server without a network, for tests in virtual time. It answers every request with 200, and
// takes any Authorization header for valid. The tests in package api run the server with the real routes.
type virtualNode struct {
	t        *testing.T
	listener *apitest.Listener
	log      bytes.Buffer // read it only after synctest.Wait
	stop     context.CancelFunc
}

func startVirtual(t *testing.T, limits httpserver.Limits) *virtualNode {
	t.Helper()
	return startVirtualSecure(t, limits, nil)
}

func startVirtualSecure(t *testing.T, limits httpserver.Limits, secure func() *tls.Config) *virtualNode {
	t.Helper()
	ctx, stop := context.WithCancel(context.Background())
	n := &virtualNode{t: t, listener: apitest.NewListener(), stop: stop}
	handler := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "" {
			httpserver.MarkAuthenticated(r)
		}
	})
	result := make(chan error)
	go func() {
		result <- httpserver.Serve(ctx, n.listener, secure, handler, limits, slog.New(slog.NewTextHandler(&n.log, nil)))
	}()
	t.Cleanup(func() {
		stop()
		if err := <-result; err != nil {
			t.Error(err)
		}
	})
	return n
}

// virtualConn is a connection to a virtual node.
type virtualConn struct {
	net.Conn
	t      *testing.T
	reader *bufio.Reader
}

func (n *virtualNode) connect() *virtualConn {
	n.t.Helper()
	conn, err := n.listener.Dial(n.t.Context(), "", "")
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { conn.Close() })
	return &virtualConn{Conn: conn, t: n.t, reader: bufio.NewReader(conn)}
}

// begin sends a request, or its beginning.
func (c *virtualConn) begin(request string) *virtualConn {
	c.t.Helper()
	if _, err := io.WriteString(c, request); err != nil {
		c.t.Fatal(err)
	}
	return c
}

// reply is a response with its body.
type reply struct {
	status int
	header http.Header
	body   string
}

// reply reads a response.
func (c *virtualConn) reply() reply {
	c.t.Helper()
	response, err := http.ReadResponse(c.reader, nil)
	if err != nil {
		c.t.Fatal(err)
	}
	body, err := io.ReadAll(response.Body)
	if err != nil {
		c.t.Fatal(err)
	}
	return reply{status: response.StatusCode, header: response.Header, body: string(body)}
}

func (c *virtualConn) get(path string) reply {
	c.t.Helper()
	return c.begin("GET " + path + " HTTP/1.1\r\nHost: localhost\r\n\r\n").reply()
}

// isClosed reports whether the node has closed the connection.
func (c *virtualConn) isClosed() bool {
	_, err := c.reader.ReadByte()
	return err != nil
}

func getWithToken(t *testing.T, c net.Conn) {
	t.Helper()
	_, err := io.WriteString(c, "GET /api/cluster HTTP/1.1\r\nHost: localhost\r\nAuthorization: x\r\n\r\n")
	if err != nil {
		t.Fatal(err)
	}
	response, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil || response.StatusCode != 200 {
		t.Fatalf("%v, %v", response, err)
	}
	_, _ = io.Copy(io.Discard, response.Body)
}
