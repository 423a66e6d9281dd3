package client_test

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"balsa/api"
	"balsa/api/client"
	"balsa/api/internal/apitest"
)

// network connects a client to a real server in virtual time. All addresses lead to that server.
type network struct {
	roundTrip time.Duration
	// commit is the further time that a write takes, as when the node is far from the other nodes.
	commit time.Duration
	// perByte is the time that each connection needs for a byte.
	perByte time.Duration
	config  client.Config
	limits  api.Limits
	// addresses is the address count, by default 3. refused is an address that refuses connections.
	addresses int
	refused   string
	// silent is an address whose dials hang.
	silent string
	// hosts, if it is set, replaces the addresses: see withHosts.
	hosts []string
	// handler, if it is set, replaces the API.
	handler http.HandlerFunc

	store *apitest.Store
	dials atomic.Int64
}

const megabit = 8 * time.Microsecond // per byte

func (n *network) run(t *testing.T, name string, test func(*testing.T, *client.Client)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) { test(t, n.start(t)) })
	})
}

func (n *network) start(t *testing.T) *client.Client {
	n.store = apitest.NewStore(t)
	n.store.RaiseVersion(t)
	put(t, n.store, "k", "v")
	if n.handler == nil {
		n.handler = serveStore(n.store)
	}
	delayed := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		time.Sleep(n.roundTrip)
		if r.Method != http.MethodGet {
			time.Sleep(n.commit)
		}
		n.handler(w, r)
	})
	listener := apitest.NewListener()
	var serving sync.WaitGroup
	serving.Go(func() { _ = api.Serve(t.Context(), listener, nil, delayed, n.limits, slog.New(slog.DiscardHandler)) })
	t.Cleanup(func() {
		serving.Wait()
		time.Sleep(time.Minute) // lets dials finish that have outlived their requests
	})
	for i, host := range n.hosts {
		n.config.Addresses = append(n.config.Addresses, fmt.Sprintf("%s:%d", host, i+1))
	}
	if n.addresses == 0 && n.hosts == nil {
		n.addresses = 3
	}
	for i := range n.addresses {
		n.config.Addresses = append(n.config.Addresses, fmt.Sprintf("127.0.0.1:%d", i+1))
	}
	c := openClient(t, n.config)
	dial := func(_ context.Context, _, address string) (net.Conn, error) {
		number := n.dials.Add(1)
		time.Sleep(n.roundTrip)
		if address == n.silent {
			time.Sleep(30 * time.Second)
		}
		if address == n.refused || address == n.silent {
			return nil, syscall.ECONNREFUSED
		}
		conn, server := net.Pipe()
		return slowConn{conn, n.perByte}, listener.Offer(numberedConn{server, int(number)})
	}
	if n.hosts == nil {
		c.SetDial(t, dial)
	} else {
		useHosts(t, c, dial)
	}
	return c
}

// numberedConn has the number of its dial as the client's port, so that handlers can tell connections apart.
type numberedConn struct {
	net.Conn
	number int
}

func (c numberedConn) RemoteAddr() net.Addr { return &net.TCPAddr{Port: c.number} }

type slowConn struct {
	net.Conn
	perByte time.Duration
}

func (c slowConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p[:min(len(p), 4096)])
	time.Sleep(time.Duration(n) * c.perByte)
	return n, err
}

func (c slowConn) Write(p []byte) (int, error) {
	time.Sleep(time.Duration(len(p)) * c.perByte)
	return c.Conn.Write(p)
}

// burst calls f in many goroutines at once, and reports the first error.
func burst(t *testing.T, size int, f func() error) {
	var all sync.WaitGroup
	var report sync.Once
	for range size {
		all.Go(func() {
			if err := f(); err != nil {
				report.Do(func() { t.Error(err) })
			}
		})
	}
	all.Wait()
}
