package e2e

import (
	"io"
	"net"
	"strings"
	"testing"

	"balsa/linearizability_test/level"
)

// Load balancers and monitors open a connection and close it, some of them with a reset.
func TestHealthProbesAreNotLogged(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n := startNode(t, 1, t.TempDir())
	n.ready(t)
	probe := func(address string, send func(*net.TCPConn) error) {
		conn, err := net.Dial("tcp", address)
		noErrors(t, err)
		noErrors(t, send(conn.(*net.TCPConn)), conn.Close())
	}
	for _, address := range []string{n.gossip, n.rpc, n.api} {
		for range 20 {
			probe(address, func(conn *net.TCPConn) error { return conn.SetLinger(0) })
			probe(address, func(conn *net.TCPConn) error {
				err := conn.CloseWrite()
				_, _ = io.Copy(io.Discard, conn) // until the node has dealt with it
				return err
			})
		}
	}
	probe(n.gossip, func(conn *net.TCPConn) error {
		_, err := io.WriteString(conn, "GET /healthz HTTP/1.0\r\n\r\n")
		_, _ = io.Copy(io.Discard, conn)
		return err
	})
	n.stopCleanly(t)
	if lines := n.warnings(); len(lines) > 0 {
		t.Errorf("the node logged\n%s", strings.Join(lines, ""))
	}
}
