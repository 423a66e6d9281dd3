package balsatest

import (
	"context"
	"errors"
	"io"
	"log"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"balsa/cmd/balsa/internal/server"
)

// network carries all traffic of the nodes over loopback, and can interrupt it.
type network struct {
	mu sync.Mutex
	// owners has the node of each address for RPC or gossip.
	owners            map[string]int
	isolated, crashed map[int]bool
	conns             map[*conn]bool
}

// clients stands for the other end of a connection to the API.
const clients = 0

var errUnreachable = errors.New("balsatest: the node is isolated or has crashed")

func newNetwork() *network {
	return &network{owners: map[string]int{}, isolated: map[int]bool{}, crashed: map[int]bool{}, conns: map[*conn]bool{}}
}

// attach makes a node use the network.
func (n *network) attach(cfg *server.Config) {
	n.mu.Lock()
	defer n.mu.Unlock()
	id := int(cfg.ID)
	n.owners[cfg.RPCAddr], n.owners[cfg.GossipAddr] = id, id
	cfg.WrapAPI = func(l net.Listener) net.Listener { return apiListener{l, n, id} }
	cfg.RPC.Dial = func(ctx context.Context, addr string) (net.Conn, error) { return n.dial(ctx, id, addr) }
}

// openGossip opens the gossip port for one start of a node, which closes it.
func (n *network) openGossip(cfg *server.Config) error {
	bind := netip.MustParseAddrPort(cfg.GossipAddr)
	port, err := memberlist.NewNetTransport(&memberlist.NetTransportConfig{
		BindAddrs: []string{bind.Addr().String()}, BindPort: int(bind.Port()), Logger: log.New(io.Discard, "", 0),
	})
	cfg.Gossip.Transport = gossipPort{port, n, int(cfg.ID)}
	return err
}

// setIsolated begins or ends the isolation of a node. Its connections to other nodes fall silent, as
// when a cable is cut. They have lost data, so they break when the isolation ends.
func (n *network) setIsolated(id int, isolated bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.isolated[id] = isolated
	for c := range n.conns {
		if !n.connects(c.from, c.to) {
			c.silent.Store(true)
		} else if c.silent.Load() {
			_ = c.Conn.Close()
		}
	}
}

// setCrashed breaks all connections of a node and refuses new ones, or allows them again.
func (n *network) setCrashed(id int, crashed bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.crashed[id] = crashed
	for c := range n.conns {
		if n.crashed[c.from] || n.crashed[c.to] {
			_ = c.Conn.Close()
		}
	}
}

// connects reports whether traffic passes. The caller holds mu.
func (n *network) connects(from, to int) bool {
	return !n.crashed[from] && !n.crashed[to] && (from == clients || !n.isolated[from] && !n.isolated[to])
}

func (n *network) isIsolated(id int) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.isolated[id]
}

// reaches returns the node with an address, and whether traffic to it passes.
func (n *network) reaches(from int, addr string) (to int, ok bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	to = n.owners[addr]
	return to, n.connects(from, to)
}

func (n *network) dial(ctx context.Context, from int, addr string) (net.Conn, error) {
	to, ok := n.reaches(from, addr)
	if !ok {
		return nil, errUnreachable
	}
	c, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	return n.add(c, from, to)
}

// add takes control of a connection, or closes it if its traffic must not pass.
func (n *network) add(tcp net.Conn, from, to int) (net.Conn, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.connects(from, to) {
		return nil, errors.Join(errUnreachable, tcp.Close())
	}
	c := &conn{Conn: tcp, network: n, from: from, to: to}
	n.conns[c] = true
	return c, nil
}

// conn is one end of a connection. While it is silent, it drops the data of both directions.
type conn struct {
	net.Conn
	network  *network
	from, to int
	silent   atomic.Bool
}

func (c *conn) Read(b []byte) (int, error) {
	for {
		n, err := c.Conn.Read(b)
		if !c.silent.Load() {
			return n, err
		}
		if err != nil {
			return 0, err
		}
	}
}

func (c *conn) Write(b []byte) (int, error) {
	if c.silent.Load() {
		_, err := c.Conn.Write(nil) // fails if the connection is closed
		return len(b), err
	}
	return c.Conn.Write(b)
}

func (c *conn) Close() error {
	c.network.mu.Lock()
	defer c.network.mu.Unlock()
	delete(c.network.conns, c)
	return c.Conn.Close()
}

// apiListener accepts the clients of a node.
type apiListener struct {
	net.Listener
	network *network
	id      int
}

func (l apiListener) Accept() (net.Conn, error) {
	for {
		tcp, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if c, err := l.network.add(tcp, clients, l.id); err == nil {
			return c, nil
		}
	}
}

// gossipPort sends the gossip of a node.
type gossipPort struct {
	memberlist.Transport
	network *network
	id      int
}

func (p gossipPort) WriteTo(b []byte, addr string) (time.Time, error) {
	if _, ok := p.network.reaches(p.id, addr); !ok {
		return time.Now(), nil
	}
	return p.Transport.WriteTo(b, addr)
}

func (p gossipPort) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return p.network.dial(ctx, p.id, addr)
}
