package api_test

import (
	"bufio"
	"crypto/tls"
	"encoding/binary"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"balsa/api"
	"balsa/api/internal/apitest"
	"balsa/linearizability_test/level"
	"balsa/rpc/certs"
)

// newCertificates returns the certificates of node 1, and the directory of the CA.
func newCertificates(t *testing.T) (node *certs.Directory, dir string) {
	t.Helper()
	dir = filepath.Join(t.TempDir(), "certs")
	if err := certs.CreateCA(dir); err != nil {
		t.Fatal(err)
	}
	path, err := certs.CreateNode(dir, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	if node, err = certs.OpenNode(path); err != nil {
		t.Fatal(err)
	}
	return node, dir
}

// clientConfig returns the TLS configuration of a client that uses the files in dir.
func clientConfig(t *testing.T, dir string) *tls.Config {
	t.Helper()
	d, err := certs.OpenClient(dir)
	if err != nil {
		t.Fatal(err)
	}
	config := d.Client().Clone()
	config.ServerName = "localhost"
	return config
}

// Like CVE-2020-7218: connections without a right must not use up memory, nor keep out clients.
func TestAnonymousConnectionsAreLimited(t *testing.T) {
	node, dir := newCertificates(t)
	k := newTokens(t)
	config, now := clientConfig(t, dir), time.Now()
	config.Time = func() time.Time { return now } // the certificates are not valid in virtual time
	synctest.Test(t, func(t *testing.T) {
		n := startVirtualSecure(t, api.Config{Access: k.file}, api.Limits{ReadHeaderTimeout: time.Hour}, node.Server)
		get := func(c net.Conn) {
			t.Helper()
			getWithToken(t, c, k.read)
		}
		authenticated := tls.Client(n.connect(), config)
		get(authenticated)
		var silent []*virtualConn
		for range 1000 {
			silent = append(silent, n.connect())
		}
		get(tls.Client(n.connect(), config))
		open := 0
		for _, c := range silent {
			_ = c.SetReadDeadline(time.Now().Add(time.Millisecond))
			if _, err := c.Read(make([]byte, 1)); err != io.EOF && err != io.ErrClosedPipe {
				open++
			}
		}
		if open == 0 || open > 200 {
			t.Errorf("%d of 1000 connections without a right are open", open)
		}
		get(authenticated)
	})
}

func getWithToken(t *testing.T, c net.Conn, token string) {
	t.Helper()
	_, err := io.WriteString(c, "GET /api/cluster HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer "+token+"\r\n\r\n")
	if err != nil {
		t.Fatal(err)
	}
	response, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil || response.StatusCode != 200 {
		t.Fatalf("%v, %v", response, err)
	}
	_, _ = io.Copy(io.Discard, response.Body)
}

// remoteConn is a connection from another host.
type remoteConn struct {
	net.Conn
	host net.IP
}

func (c remoteConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: c.host, Port: 1} }

// A host that opens connections faster than their time ends must not keep out the clients of others.
func TestAnonymousConnectionsOfOneHostDelayNoOther(t *testing.T) {
	level.CI(t)
	node, dir := newCertificates(t)
	k := newTokens(t)
	config, now := clientConfig(t, dir), time.Now()
	config.Time = func() time.Time { return now }
	for _, maxConnections := range []int{0, 32} { // the API, and the port for health checks
		synctest.Test(t, func(t *testing.T) {
			n := startVirtualSecure(t, api.Config{Access: k.file}, api.Limits{MaxConnections: maxConnections}, node.Server)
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
			getWithToken(t, tls.Client(early, config), k.read)
			for range 200 {
				getWithToken(t, tls.Client(connect(net.IPv4(10, 0, 0, 2)), config), k.read)
			}
			if waited := time.Since(began); waited > 0 {
				t.Errorf("the clients of the other host had to wait for %v", waited)
			}
		})
	}
}

func TestRepeatedHandshakeFailureIsLoggedOnce(t *testing.T) {
	node, _ := newCertificates(t)
	synctest.Test(t, func(t *testing.T) {
		n := startVirtualSecure(t, api.Config{}, api.Limits{}, node.Server)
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
	node, _ := newCertificates(t)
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
		n := startVirtualSecure(t, api.Config{}, api.Limits{}, node.Server)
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
	node, _ := newCertificates(t)
	server := startSecure(t, http.NotFoundHandler(), api.Limits{ReadHeaderTimeout: 20 * time.Millisecond}, node.Server)
	for _, sent := range []string{"", "\x16\x03\x01"} {
		conn, err := net.Dial("tcp", server.address)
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
	node, _ := newCertificates(t)
	server := startSecure(t, http.NotFoundHandler(), api.Limits{}, node.Server)
	if got := send(t, "GET", "http://"+server.address, ""); got.status != 400 || !strings.Contains(got.body, "HTTPS") {
		t.Errorf("%d %s", got.status, got.body)
	}
}

// New connections use new certificates, and open ones continue.
func TestCertificatesChangeWhileServing(t *testing.T) {
	old, oldDir := newCertificates(t)
	changed, changedDir := newCertificates(t)
	var current atomic.Pointer[certs.Directory]
	current.Store(old)
	server := startSecure(t, http.NotFoundHandler(), api.Limits{}, func() *tls.Config { return current.Load().Server() })
	connect := func(dir string) error {
		conn, err := tls.Dial("tcp", server.address, clientConfig(t, dir))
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

func TestCertificateProvesClient(t *testing.T) {
	node, dir := newCertificates(t)
	k := newTokens(t)
	k.replace(t, "alice read certificate")
	handler := api.New(api.Config{Access: k.file, Cluster: &apitest.Cluster{}, NodeID: 7})
	server := startSecure(t, handler, api.Limits{}, node.Server)
	for name, want := range map[string]int{"alice": 200, "bob": 403, "": 401} {
		files := dir
		if name != "" {
			var err error
			if files, err = certs.CreateClient(dir, name); err != nil {
				t.Fatal(err)
			}
		}
		client := http.Client{Transport: &http.Transport{TLSClientConfig: clientConfig(t, files)}}
		response, err := client.Get("https://" + server.address + "/api/cluster")
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		client.CloseIdleConnections()
		if response.StatusCode != want {
			t.Errorf("%q: %d, want %d", name, response.StatusCode, want)
		}
	}
}

// A stolen CA is useless once the nodes do not trust it anymore, also on connections that are open.
func TestRemovedCAEndsRightsOfClients(t *testing.T) {
	old, dir := newCertificates(t)
	changed, _ := newCertificates(t)
	k := newTokens(t)
	k.replace(t, "alice read certificate")
	var current atomic.Pointer[certs.Directory]
	current.Store(old)
	handler := api.New(api.Config{Access: k.file, Cluster: &apitest.Cluster{}, NodeID: 7})
	server := startSecure(t, handler, api.Limits{}, func() *tls.Config { return current.Load().Server() })
	files, err := certs.CreateClient(dir, "alice")
	if err != nil {
		t.Fatal(err)
	}
	conn, err := tls.Dial("tcp", server.address, clientConfig(t, files))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	reader := bufio.NewReader(conn)
	get := func() (status int, body string) {
		t.Helper()
		if _, err := io.WriteString(conn, "GET /api/cluster HTTP/1.1\r\nHost: localhost\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		response, err := http.ReadResponse(reader, nil)
		if err != nil {
			t.Fatal(err)
		}
		text, _ := io.ReadAll(response.Body)
		return response.StatusCode, string(text)
	}
	if err := old.Reload(); err != nil {
		t.Fatal(err)
	}
	if status, body := get(); status != http.StatusOK {
		t.Errorf("after the same files were read again: %d %s", status, body)
	}
	current.Store(changed)
	if status, body := get(); status != http.StatusUnauthorized || !strings.Contains(body, "another CA") {
		t.Errorf("after the CA was removed: %d %s", status, body)
	}
}
