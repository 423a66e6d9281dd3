package httpserver_test

import (
	"crypto/tls"
	"encoding/binary"
	"io"
	"net"
	"net/http"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"balsa/api/internal/apitest"
	"balsa/api/internal/httpserver"
	"balsa/linearizability_test/level"
	"balsa/rpc/certs"
)

// remoteConn is a connection from another host.
type remoteConn struct {
	net.Conn
	host net.IP
}

func (c remoteConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: c.host, Port: 1} }

// A host that opens connections faster than their time ends must not keep out the clients of others.
func TestAnonymousConnectionsOfOneHostDelayNoOther(t *testing.T) {
	level.CI(t)
	node, dir := apitest.NewCertificates(t)
	config, now := apitest.ClientConfig(t, dir), time.Now()
	config.Time = func() time.Time { return now }
	for _, maxConnections := range []int{0, 32} { // the API, and the port for health checks
		synctest.Test(t, func(t *testing.T) {
			n := startVirtualSecure(t, httpserver.Limits{MaxConnections: maxConnections}, node.Server)
			connect := func(host net.IP) net.Conn {
				client, server := net.Pipe()
				t.Cleanup(func() { client.Close() })
				if err := n.listener.Offer(remoteConn{server, host}); err != nil {
					t.Fatal(err)
				}
				return client
			}
			began := time.Now() // connect returns when the node has accepted the connection
			early := connect(net.IPv4(10, 0, 0, 2))
			for range 2000 {
				connect(net.IPv4(10, 0, 0, 1))
			}
			getWithToken(t, tls.Client(early, config))
			for range 200 {
				getWithToken(t, tls.Client(connect(net.IPv4(10, 0, 0, 2)), config))
			}
			if waited := time.Since(began); waited > 0 {
				t.Errorf("the clients of the other host had to wait for %v", waited)
			}
		})
	}
}

func TestRepeatedHandshakeFailureIsLoggedOnce(t *testing.T) {
	node, _ := apitest.NewCertificates(t)
	synctest.Test(t, func(t *testing.T) {
		n := startVirtualSecure(t, httpserver.Limits{}, node.Server)
		for want := 1; want <= 2; want++ {
			for range 5 {
				_, _ = io.Copy(io.Discard, n.connect().begin("GET / HTTP/1.1\r\n\r\n")) // without TLS
			}
			synctest.Wait()
			if got := strings.Count(n.log.String(), "a client cannot connect"); got != want {
				t.Errorf("%d warnings, want %d:\n%s", got, want, n.log.String())
			}
			time.Sleep(time.Hour)
		}
	})
}

// The longest possible beginning of a handshake needs the most memory.
func TestHandshakesNeedLittleMemory(t *testing.T) {
	level.Alone(t)
	node, _ := apitest.NewCertificates(t)
	var hello []byte
	for i := range 4 {
		record := make([]byte, 16000)
		if i == 0 {
			copy(record, []byte{1, 0, 0xff, 0xff}) // a ClientHello of 64 KiB
		}
		hello = append(hello, 22, 3, 1)
		hello = append(binary.BigEndian.AppendUint16(hello, uint16(len(record))), record...)
	}
	synctest.Test(t, func(t *testing.T) {
		n := startVirtualSecure(t, httpserver.Limits{}, node.Server)
		before := memoryInUse()
		const connections = 128
		for range connections {
			if _, err := n.connect().Write(hello); err != nil { // returns when the node has read it
				t.Fatal(err)
			}
		}
		synctest.Wait()
		if used := (int(memoryInUse()) - int(before)) / connections; used > 150<<10 {
			t.Errorf("a connection needs %d KiB", used>>10)
		}
	})
}

// memoryInUse returns the number of bytes that are still referenced.
func memoryInUse() uint64 {
	for range 3 { // a [sync.Pool] keeps its contents until the second garbage collection
		runtime.GC()
	}
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc + m.StackInuse
}

// Like etcd's GHSA-6vch-q96h-7gc3.
func TestSlowHandshakeEnds(t *testing.T) {
	level.Alone(t)
	node, _ := apitest.NewCertificates(t)
	limits := httpserver.Limits{ReadHeaderTimeout: 20 * time.Millisecond}
	server := apitest.ListenSecure(t, http.NotFoundHandler(), limits, node.Server)
	for _, sent := range []string{"", "\x16\x03\x01"} {
		conn, err := net.Dial("tcp", server.Address)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if _, err := io.WriteString(conn, sent); err != nil {
			t.Fatal(err)
		}
		_ = conn.SetReadDeadline(time.Now().Add(time.Minute))
		if _, err := io.Copy(io.Discard, conn); err != nil { // an error would be the deadline
			t.Errorf("after %q: %v", sent, err)
		}
	}
}

func TestRequestWithoutTLSGetsClearAnswer(t *testing.T) {
	node, _ := apitest.NewCertificates(t)
	server := apitest.ListenSecure(t, http.NotFoundHandler(), httpserver.Limits{}, node.Server)
	response, err := http.Get("http://" + server.Address)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if body, _ := io.ReadAll(response.Body); response.StatusCode != 400 || !strings.Contains(string(body), "HTTPS") {
		t.Errorf("%d %s", response.StatusCode, body)
	}
}

// New connections use new certificates, and open ones continue.
func TestCertificatesChangeWhileServing(t *testing.T) {
	old, oldDir := apitest.NewCertificates(t)
	changed, changedDir := apitest.NewCertificates(t)
	var current atomic.Pointer[certs.Directory]
	current.Store(old)
	secure := func() *tls.Config { return current.Load().Server() }
	server := apitest.ListenSecure(t, http.NotFoundHandler(), httpserver.Limits{}, secure)
	connect := func(dir string) error {
		conn, err := tls.Dial("tcp", server.Address, apitest.ClientConfig(t, dir))
		if err == nil {
			conn.Close()
		}
		return err
	}
	if err := connect(oldDir); err != nil {
		t.Fatal(err)
	}
	current.Store(changed)
	if err := connect(changedDir); err != nil {
		t.Error(err)
	}
	if err := connect(oldDir); err == nil {
		t.Error("the old certificate is still in use")
	}
}
