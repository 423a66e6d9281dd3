package linearizability_test

import (
	"crypto/tls"
	endian "encoding/binary"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"time"
)

// proxies is a network between the rpc ports of the nodes. Each node advertises the address of
// a proxy in front of it. The first bytes of a connection contain the ID of the dialing node,
// so the proxy can control each direction between two nodes separately. Gossip does not pass
// through the proxies and is never cut.
//
// The nodes encrypt their connections, so each proxy has the certificates of all nodes. A damaged
// byte is therefore one that TLS does not detect.
type proxies struct {
	mu      sync.Mutex
	links   map[direction]*link
	out, in map[int]*queue         // from each node to the network and back, keyed by the node's ID
	open    map[net.Conn]direction // keyed by the connection to the dialing node
	closed  chan struct{}
	workers sync.WaitGroup
}

type direction struct{ from, to int }

// link is one direction between two nodes.
type link struct {
	linkQuality
	passable chan struct{} // closed unless the link is cut
}

// queue is one direction of a node's network interface. All connections of the node share its
// bandwidth, so heartbeats arrive only after all data that was sent before them.
type queue struct {
	rate int       // Mbit/s; 0 means unlimited
	idle time.Time // when all data in the queue will have been sent
}

// pass appends data to the queue at the given time, and returns when it will have been sent.
func (q *queue) pass(size int, at time.Time) (sent time.Time) {
	if q.idle.Before(at) {
		q.idle = at
	}
	if q.rate > 0 {
		q.idle = q.idle.Add(time.Duration(size) * 8 * time.Microsecond / time.Duration(q.rate))
	}
	return q.idle
}

// behindProxies puts a proxy in front of each node. It must run before the nodes start.
func behindProxies(c *cluster) {
	n := &proxies{
		links: map[direction]*link{}, out: map[int]*queue{}, in: map[int]*queue{},
		open: map[net.Conn]direction{}, closed: make(chan struct{}),
	}
	for _, from := range c.nodes {
		n.out[from.ID], n.in[from.ID] = &queue{}, &queue{}
		for _, to := range c.nodes {
			passable := make(chan struct{})
			close(passable)
			n.links[direction{from.ID, to.ID}] = &link{passable: passable}
		}
	}
	var listeners []net.Listener
	for _, p := range c.nodes {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			c.t.Fatal(err)
		}
		listeners = append(listeners, l)
		p.Flags = append(p.Flags, "--advertise-rpc-addr", l.Addr().String())
		n.workers.Go(func() { n.accept(l, p) })
	}
	c.links = n
	c.cleanups = append(c.cleanups, func() {
		close(n.closed)
		for _, l := range listeners {
			l.Close()
		}
		n.reset(func(direction) bool { return true })
		n.workers.Wait()
	})
}

func (n *proxies) cut(from, to *process) {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.links[direction{from.ID, to.ID}]
	select {
	case <-l.passable:
		l.passable = make(chan struct{})
	default: // already cut
	}
}

func (n *proxies) heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for id := range n.out {
		n.out[id].rate, n.in[id].rate = 0, 0
	}
	for _, l := range n.links {
		l.linkQuality = linkQuality{}
		select {
		case <-l.passable:
		default:
			close(l.passable)
		}
	}
}

// degrade sets the quality of all links until heal is called.
func (n *proxies) degrade(c linkQuality) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, l := range n.links {
		l.linkQuality = c
	}
}

// limitBandwidth limits the bandwidth of some nodes until heal is called. The rate in Mbit/s
// applies to each direction.
func (n *proxies) limitBandwidth(rate int, nodes ...*process) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, p := range nodes {
		n.out[p.ID].rate, n.in[p.ID].rate = rate, rate
	}
}

// reset closes the connections that were dialed in the selected directions. Both ends get an
// error.
func (n *proxies) reset(which func(direction) bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for conn, d := range n.open {
		if which(d) {
			conn.Close()
		}
	}
}

func (n *proxies) accept(l net.Listener, to *process) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return // closed
		}
		n.workers.Go(func() { n.carry(conn, to) })
	}
}

// helloSize is the length of the first message on every connection between nodes, and senderAt
// is the offset of the dialing node's ID in it. rpc/handshake.go describes the layout.
const (
	helloSize = 59
	senderAt  = 23
)

// carry forwards one connection to a node.
func (n *proxies) carry(tcp net.Conn, to *process) {
	defer tcp.Close()
	dialed := tcp
	if to.secrets.peers != nil {
		dialed = tlsConn{tls.Server(tcp, to.secrets.peers[to.ID])}
	}
	hello := make([]byte, helloSize)
	_ = dialed.SetReadDeadline(time.Now().Add(10 * time.Second))
	if _, err := io.ReadFull(dialed, hello); err != nil {
		return
	}
	_ = dialed.SetReadDeadline(time.Time{})
	there := direction{from: int(endian.LittleEndian.Uint64(hello[senderAt:])), to: to.ID}
	back := direction{from: there.to, to: there.from}
	if n.links[there] == nil {
		return // not a node of this cluster
	}
	if !n.register(tcp, there) {
		return
	}
	defer n.forget(tcp)

	if !n.waitUntilPassable(there) { // a cut link also blocks new connections
		return
	}
	node, err := net.Dial("tcp", to.RPC)
	if err != nil {
		return
	}
	defer node.Close()
	for _, c := range []net.Conn{tcp, node} {
		// By default, the kernel would buffer several more megabytes.
		_ = c.(*net.TCPConn).SetReadBuffer(256 << 10)
	}
	if to.secrets.peers != nil {
		node = tlsConn{tls.Client(node, to.secrets.peers[there.from])}
	}
	if _, err := node.Write(hello); err != nil {
		return
	}
	var both sync.WaitGroup
	both.Go(func() { n.forward(there, node, dialed) })
	both.Go(func() { n.forward(back, dialed, node) })
	both.Wait()
}

// register registers an open connection. It returns false if the test is over, when no
// function would close the connection any more.
func (n *proxies) register(dialed net.Conn, d direction) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	select {
	case <-n.closed:
		return false
	default:
		n.open[dialed] = d
		return true
	}
}

func (n *proxies) forget(dialed net.Conn) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.open, dialed)
}

// chunkSize is the maximum size of a chunk, and maxInTransit is how many chunks of a connection may
// be in transit, 1 MiB in total. Further ones block the sender.
const (
	chunkSize    = 16 << 10
	maxInTransit = 64
)

// chunk is a piece of data in transit.
type chunk struct {
	bytes  []byte
	arrive time.Time // at the network interface of the receiver
}

// forward copies data in one direction until either end closes its connection, and then closes
// both. Data that is in transit when the link is cut arrives after it is healed, because TCP
// would resend it.
func (n *proxies) forward(d direction, to, from net.Conn) {
	inTransit := make(chan chunk, maxInTransit)
	var reader sync.WaitGroup
	reader.Go(func() {
		defer close(inTransit)
		for {
			b := make([]byte, chunkSize)
			size, err := from.Read(b)
			if err != nil {
				return
			}
			n.mu.Lock()
			c, sent := n.links[d].linkQuality, n.out[d.from].pass(size, time.Now())
			n.mu.Unlock()
			if rand.Float64() < c.damage {
				b[rand.IntN(size)] ^= 1 << rand.IntN(8)
			}
			inTransit <- chunk{bytes: b[:size], arrive: sent.Add(time.Duration(c.delay.draw()) * time.Millisecond)}
		}
	})
	for c := range inTransit {
		n.sleep(time.Until(c.arrive))
		n.mu.Lock()
		received := n.in[d.to].pass(len(c.bytes), c.arrive)
		n.mu.Unlock()
		n.sleep(time.Until(received))
		if !n.waitUntilPassable(d) {
			break
		}
		if _, err := to.Write(c.bytes); err != nil {
			break
		}
	}
	n.waitUntilPassable(d) // closing a connection sends a packet, too
	to.Close()
	from.Close()
	for range inTransit { // unblocks the reader
	}
	reader.Wait()
}

// waitUntilPassable waits while a link is cut. It returns false if the test is over.
func (n *proxies) waitUntilPassable(d direction) bool {
	n.mu.Lock()
	passable := n.links[d].passable
	n.mu.Unlock()
	select {
	case <-passable:
		return true
	case <-n.closed:
		return false
	}
}

func (n *proxies) sleep(d time.Duration) {
	if d <= 0 {
		return
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-n.closed:
	}
}
