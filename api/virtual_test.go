package api_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"testing"

	"balsa/api"
	"balsa/api/internal/apitest"
)

// virtualNode is a node without a network, for tests in virtual time. Its connections have no
// buffers, so the node waits at once for a client that does not read.
type virtualNode struct {
	t        *testing.T
	listener *apitest.Listener
	store    *apitest.Store
	log      logBuffer
	stop     context.CancelFunc
}

func startVirtual(t *testing.T, config api.Config, limits api.Limits) *virtualNode {
	t.Helper()
	return startVirtualSecure(t, config, limits, nil)
}

func startVirtualSecure(t *testing.T, config api.Config, limits api.Limits, secure func() *tls.Config) *virtualNode {
	t.Helper()
	n := &virtualNode{t: t, listener: apitest.NewListener(), store: apitest.NewStore(t)}
	config.Store, config.Cluster, config.NodeID = apitest.Always(n.store), &apitest.Cluster{}, 7
	config.Leader = func() uint64 { return 3 }
	ctx, stop := context.WithCancel(context.Background())
	n.stop = stop
	result := make(chan error)
	go func() {
		result <- api.Serve(ctx, n.listener, secure, api.New(config), limits, slog.New(slog.NewTextHandler(&n.log, nil)))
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

func putHeader(key string, length int) string {
	return fmt.Sprintf("PUT /api/kv/%s HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n", key, length)
}

func (c *virtualConn) put(key, value string) reply {
	c.t.Helper()
	return c.begin(putHeader(key, len(value)) + value).reply()
}

// isClosed reports whether the node has closed the connection.
func (c *virtualConn) isClosed() bool {
	_, err := c.reader.ReadByte()
	return err != nil
}
