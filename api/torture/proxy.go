package torture

import (
	"context"
	"errors"
	"io"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// network has a TCP proxy in front of each node. Many stores announce one address for each node
// to all others, so the address does not reveal which node has dialed. The network asks the
// operating system for that, and therefore need not know the protocol of the store.
type network struct {
	proxies     int
	disturbance atomic.Pointer[disturbance] // nil while there is none
	running     sync.WaitGroup
}

// link is one connection through a proxy.
type link struct {
	to            int          // the node behind the proxy
	from          atomic.Int64 // the node that has dialed, once it is known
	dialer, proxy *net.TCPAddr
}

// direction is the way that data takes between two nodes. 0 is any other process, such as a driver.
type direction struct{ from, to int }

// listen starts the proxy of a node. It runs until ctx ends.
func (n *network) listen(ctx context.Context, address string, node int, target string) error {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	n.proxies++
	context.AfterFunc(ctx, func() { l.Close() })
	n.running.Go(func() {
		for ctx.Err() == nil {
			conn, err := l.Accept()
			if err != nil {
				time.Sleep(taskPause) // closed, or out of file descriptors for the moment
				continue
			}
			accepted := &link{to: node, dialer: conn.RemoteAddr().(*net.TCPAddr), proxy: conn.LocalAddr().(*net.TCPAddr)}
			n.running.Go(func() { n.carry(ctx, accepted, conn, target) })
		}
	})
	return nil
}

func (n *network) carry(ctx context.Context, l *link, dialer net.Conn, target string) {
	defer dialer.Close()
	n.pass(l, false, 0)
	node, err := new(net.Dialer).DialContext(ctx, "tcp", target)
	if err != nil {
		return
	}
	closeBoth := func() {
		dialer.Close()
		node.Close()
	}
	defer closeBoth()
	defer context.AfterFunc(ctx, closeBoth)()
	var both sync.WaitGroup
	for _, ends := range [][2]net.Conn{{node, dialer}, {dialer, node}} {
		both.Go(func() {
			if err := n.forward(l, ends[0] == dialer, ends[0].(*net.TCPConn), ends[1]); err != nil {
				closeBoth()
			}
		})
	}
	both.Wait()
}

// forward copies one direction. Data that meets a partition arrives after its end, because TCP
// would resend it. The same holds for the end of the connection.
func (n *network) forward(l *link, toDialer bool, to *net.TCPConn, from net.Conn) error {
	for buffer := make([]byte, 16<<10); ; {
		size, err := from.Read(buffer)
		n.pass(l, toDialer, size)
		if errors.Is(err, io.EOF) {
			return to.CloseWrite()
		}
		if err == nil {
			_, err = to.Write(buffer[:size])
		}
		if err != nil {
			return err
		}
	}
}

// pass waits until data may continue on its way.
func (n *network) pass(l *link, toDialer bool, size int) {
	d := n.disturbance.Load()
	if d == nil || !d.meets(l, toDialer, size) {
		return
	}
	var delayed <-chan time.Time
	if d.delay > 0 {
		delayed = time.After(d.delay)
	}
	select {
	case <-delayed:
	case <-d.ended:
	}
}

// disturbance holds back the data in some directions, and measures the traffic in all.
type disturbance struct {
	network  *network
	dialerOf func(*link) int
	affects  func(direction) bool
	delay    time.Duration // 0 means until the end
	ended    chan struct{}
	foreign  sync.Map // contains a *link that no node has dialed

	mu       sync.Mutex
	sent     map[direction]int   // bytes
	affected map[*link]direction // in which it was dialed
}

// disturb begins a disturbance. The caller must end it before the next one.
func (n *network) disturb(dialerOf func(*link) int, affects func(direction) bool, delay time.Duration) *disturbance {
	d := &disturbance{
		network: n, dialerOf: dialerOf, affects: affects, delay: delay,
		ended: make(chan struct{}), sent: map[direction]int{}, affected: map[*link]direction{},
	}
	n.disturbance.Store(d)
	return d
}

// end returns the traffic, and for each connection whose data was held back, who dialed whom.
func (d *disturbance) end() (sent map[direction]int, affected []direction) {
	d.network.disturbance.Store(nil)
	close(d.ended)
	d.mu.Lock()
	defer d.mu.Unlock()
	return maps.Clone(d.sent), slices.Collect(maps.Values(d.affected))
}

// meets counts data, and reports whether it must wait.
func (d *disturbance) meets(l *link, toDialer bool, size int) bool {
	if _, foreign := d.foreign.Load(l); l.from.Load() == 0 && !foreign {
		if from := d.dialerOf(l); from != 0 {
			l.from.Store(int64(from))
		} else {
			d.foreign.Store(l, true)
		}
	}
	dialed := direction{int(l.from.Load()), l.to}
	way := dialed
	if toDialer {
		way = direction{dialed.to, dialed.from}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.sent[way] += size
	if !d.affects(way) {
		return false
	}
	d.affected[l] = dialed
	return true
}
