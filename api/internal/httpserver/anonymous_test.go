package httpserver_test

import (
	"bufio"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"balsa/api/internal/apitest"
	"balsa/api/internal/httpserver"
)

// burstNode is a node with TLS in virtual time.
type burstNode struct {
	*virtualNode
	client *tls.Config
	// handshakes counts those that have reached the certificate, and during is called in each of them.
	handshakes atomic.Int64
	during     func()
	clients    sync.WaitGroup
}

func withBurstNode(t *testing.T, limits httpserver.Limits, test func(*testing.T, *burstNode)) {
	node, dir := apitest.NewCertificates(t)
	config, now := apitest.ClientConfig(t, dir), time.Now()
	config.Time = func() time.Time { return now } // the certificates are not valid in virtual time
	synctest.Test(t, func(t *testing.T) {
		n := &burstNode{client: config, during: func() {}}
		server := node.Server().Clone()
		server.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
			n.handshakes.Add(1)
			n.during()
			return nil, nil
		}
		n.virtualNode = startVirtualSecure(t, limits, func() *tls.Config { return server })
		defer n.clients.Wait()
		test(t, n)
	})
}

// addClient connects, and sends its request the given time after the handshake.
func (n *burstNode) addClient(delay time.Duration) {
	conn := tls.Client(n.connect(), n.client)
	n.clients.Go(func() {
		if err := conn.Handshake(); err != nil {
			n.t.Error(err)
			return
		}
		time.Sleep(delay)
		getWithToken(n.t, conn)
	})
}

// addSilent takes places with connections that send nothing.
func (n *burstNode) addSilent(connections int) (first net.Conn) {
	first = n.connect()
	for range connections - 1 {
		n.connect()
	}
	return first
}

const allPlaces = 128

func TestSlowClientKeepsPlaceWhileOthersAreAuthenticated(t *testing.T) {
	withBurstNode(t, httpserver.Limits{ReadHeaderTimeout: time.Hour}, func(t *testing.T, n *burstNode) {
		n.addClient(3 * time.Second)
		silent := n.addSilent(allPlaces - 2)
		for range 20 { // they pass through the last place
			n.addClient(400 * time.Millisecond)
		}
		began := time.Now()
		if _, _ = io.Copy(io.Discard, silent); time.Since(began) != 5*time.Second {
			t.Errorf("a silent connection has kept its place for %v", time.Since(began))
		}
	})
}

// checkHealth makes a request that needs no authentication, and leaves the connection open.
func (n *burstNode) checkHealth(conn net.Conn) *virtualConn {
	n.t.Helper()
	secure := tls.Client(conn, n.client)
	c := &virtualConn{Conn: secure, t: n.t, reader: bufio.NewReader(secure)}
	c.get("/healthz")
	synctest.Wait()
	return c
}

// expectHandshakes checks the number of connections that have got a place, without letting time pass.
func (n *burstNode) expectHandshakes(want int64) {
	n.t.Helper()
	if synctest.Wait(); n.handshakes.Load() != want {
		n.t.Errorf("%d handshakes, want %d", n.handshakes.Load(), want)
	}
}

func TestNewClientTakesPlaceOfIdleConnection(t *testing.T) {
	withBurstNode(t, httpserver.Limits{}, func(t *testing.T, n *burstNode) {
		n.addClient(500 * time.Millisecond) // it is the oldest, but has had no response
		n.addSilent(allPlaces - 3)
		older := n.checkHealth(n.connect())
		newer := n.checkHealth(n.connect())
		n.addClient(0)
		n.expectHandshakes(4)
		if !older.isClosed() {
			t.Error("the node has more anonymous connections than places")
		}
		getWithToken(t, newer) // no other connection has needed its place
	})
}

func TestWaitingClientTakesPlaceOfConnectionThatBecomesIdle(t *testing.T) {
	withBurstNode(t, httpserver.Limits{}, func(_ *testing.T, n *burstNode) {
		check := n.addSilent(allPlaces)
		n.addClient(0)
		n.expectHandshakes(0)
		n.checkHealth(check)
		n.expectHandshakes(2)
	})
}

func TestConnectionKeepsPlaceDuringSecondRequest(t *testing.T) {
	withBurstNode(t, httpserver.Limits{}, func(t *testing.T, n *burstNode) {
		check := n.checkHealth(n.connect())
		n.addSilent(allPlaces - 1)
		check.begin("GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n")
		synctest.Wait()
		n.addClient(0)
		n.expectHandshakes(1)
		if got := check.reply(); got.status != http.StatusOK {
			t.Errorf("status %d", got.status)
		}
	})
}

func TestIdleAuthenticatedConnectionStaysOpenWhileOthersWait(t *testing.T) {
	withBurstNode(t, httpserver.Limits{}, func(t *testing.T, n *burstNode) {
		client := tls.Client(n.addSilent(2*allPlaces), n.client)
		getWithToken(t, client)
		synctest.Wait()
		getWithToken(t, client)
	})
}

func TestWaitForPlaceIsNotPartOfHeaderTimeout(t *testing.T) {
	withBurstNode(t, httpserver.Limits{ReadHeaderTimeout: 2 * time.Second}, func(_ *testing.T, n *burstNode) {
		n.addSilent(3 * allPlaces)
		n.addClient(0)
	})
}

func TestNewConnectionDoesNotWaitForWholeBurst(t *testing.T) {
	withBurstNode(t, httpserver.Limits{}, func(t *testing.T, n *burstNode) {
		n.addSilent(allPlaces - 1)
		for range 20 {
			n.addClient(10 * time.Millisecond)
		}
		getWithToken(t, tls.Client(n.connect(), n.client))
		if before := n.handshakes.Load(); before > 10 {
			t.Errorf("it has waited for %d handshakes", before)
		}
	})
}

func TestClientThatHasGivenUpGetsNoHandshake(t *testing.T) {
	withBurstNode(t, httpserver.Limits{}, func(t *testing.T, n *burstNode) {
		n.addSilent(allPlaces)
		hello := recordHello(n.client)
		for range 10 {
			conn := n.connect()
			_ = conn.SetWriteDeadline(time.Now().Add(time.Millisecond))
			if _, err := conn.Write(hello); err != nil {
				t.Fatal("the node cannot see whether a waiting client gives up: ", err)
			}
			conn.Close()
		}
		n.addClient(0)
		if n.clients.Wait(); n.handshakes.Load() != 1 {
			t.Errorf("%d handshakes for one client", n.handshakes.Load())
		}
	})
}

// recordHello returns the first message of a client.
func recordHello(config *tls.Config) []byte {
	client, server := net.Pipe()
	var handshake sync.WaitGroup
	defer handshake.Wait()
	defer server.Close()
	handshake.Go(func() { _ = tls.Client(client, config).Handshake() })
	hello := make([]byte, 16<<10)
	n, _ := server.Read(hello)
	return hello[:n]
}

func TestPlacesOfClosedConnectionsGoToOldestAndNewest(t *testing.T) {
	withBurstNode(t, httpserver.Limits{}, func(t *testing.T, n *burstNode) {
		first, second := n.addSilent(1), n.addSilent(allPlaces-1)
		n.addClient(500 * time.Millisecond)
		n.addSilent(allPlaces)
		n.addClient(500 * time.Millisecond)
		first.Close()
		second.Close()
		if synctest.Wait(); n.handshakes.Load() != 2 {
			t.Errorf("%d of the two clients have got a place", n.handshakes.Load())
		}
	})
}

func TestHandshakesLeaveHalfOfTheCoresFree(t *testing.T) {
	// A handshake that waits for something does not hold up the others for long.
	for duration, want := range map[time.Duration]int64{time.Millisecond: 1, time.Second: 5} {
		func() {
			defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
			withBurstNode(t, httpserver.Limits{}, func(t *testing.T, n *burstNode) {
				n.during = func() { time.Sleep(duration) }
				for range 5 {
					n.addClient(0)
				}
				if time.Sleep(duration / 2); n.handshakes.Load() != want {
					t.Errorf("%d handshakes of %v run at the same time, want %d", n.handshakes.Load(), duration, want)
				}
			})
		}()
	}
}
