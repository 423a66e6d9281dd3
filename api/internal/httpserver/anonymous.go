package httpserver

import (
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"time"
)

// Any process can open a connection, and with a long message in the handshake or a long header make it
// need 130 KiB of memory. So the server has places for only maxAnonymous connections whose clients have not
// been authenticated yet. Further ones wait until a client has been, or has used up its time for that.
// A connection that is idle after a response, such as a health check's, keeps its place only until another needs it.
//
// If a host opens connections faster than that, only its own ones have to wait: other hosts get the
// same number of places. To close connections at once, without a wait, would be simpler, but many
// clients behind one address may connect at the same time.
const (
	maxAnonymous = 128
	// maxWaiting limits the connections that wait, which need 14 KiB each. It is enough for all watches of a
	// node that has failed.
	maxWaiting = DefaultMaxConnections / 2
	// anonymousTime is how long a connection keeps its place while others wait. But as long as other clients
	// are being authenticated, it has up to maxAnonymousTime: a burst slows down honest clients, too, and they
	// would only begin again.
	anonymousTime    = time.Second
	maxAnonymousTime = 5 * time.Second
	// Of the places that authenticated clients free, one in newestShare goes to the newest connection instead of
	// the oldest. Otherwise, the renewal of a lock would wait for the handshakes of thousands of watches.
	newestShare = 4
	// helloSize is more than the length of an ordinary client's first message.
	helloSize = 2 << 10
)

// places decides which anonymous connections the server reads.
type places struct {
	// maxAnonymous and maxWaiting leave connections for authenticated clients.
	maxAnonymous, maxWaiting int

	mu sync.Mutex
	// anonymous has the connections with a place, and waiting has the others. Both begin with the oldest.
	anonymous, waiting []*anonymousConn
	hosts              map[string]*host
	// authenticated is when a client was last authenticated.
	authenticated time.Time
	// authentications and closings count the places that were freed in these ways.
	authentications, closings int
	// expiryPlanned is set while a timer is going to call expire.
	expiryPlanned bool
}

// host is an IP address with anonymous connections.
type host struct {
	address string
	// connections includes those that wait.
	places, connections int
}

// anonymousConn is a connection that needs a place until its client has been authenticated.
type anonymousConn struct {
	net.Conn
	places *places
	host   *host
	// readable is closed when the connection has a place, or is closed without one.
	readable chan struct{}
	// since is when it got its place. released is set when it needs none anymore.
	since    time.Time
	released bool
	// idle is set between a response and the next request.
	idle bool
	// early was received during the wait for a place, and has not been read yet.
	early []byte
}

func newPlaces(maxConnections int) *places {
	p := &places{hosts: make(map[string]*host)}
	p.maxAnonymous = min(maxAnonymous, max(1, maxConnections/2))
	p.maxWaiting = min(maxWaiting, maxConnections/2, maxConnections*3/4-p.maxAnonymous)
	return p
}

// add gives a connection a place, or lets it wait for one. It returns nil if too many wait.
func (p *places) add(conn net.Conn) *anonymousConn {
	address, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
	p.mu.Lock()
	defer p.mu.Unlock()
	c := &anonymousConn{Conn: conn, places: p, host: p.hosts[address], readable: make(chan struct{})}
	if c.host == nil {
		c.host = &host{address: address}
	}
	switch {
	case len(p.anonymous) < p.maxAnonymous || p.makePlace(c.host):
		p.give(c)
	case len(p.waiting) < p.maxWaiting:
		p.waiting = append(p.waiting, c)
		p.planExpiry()
	default:
		return nil
	}
	c.host.connections++
	p.hosts[address] = c.host
	return c
}

// makePlace closes an anonymous connection in favor of a host: an idle one, the oldest if its time is over, or one
// of the host with the most places. It returns false if this host has as many.
func (p *places) makePlace(h *host) bool {
	victim := p.anonymous[0]
	if i := slices.IndexFunc(p.anonymous, func(c *anonymousConn) bool { return c.idle }); i >= 0 {
		victim = p.anonymous[i]
	} else if p.timeLeft() > 0 {
		victim = slices.MaxFunc(p.anonymous, byPlaces)
		if victim.host.places <= h.places+1 {
			return false
		}
	}
	p.remove(victim)
	victim.Conn.Close()
	return true
}

func byPlaces(a, b *anonymousConn) int { return a.host.places - b.host.places }

// timeLeft returns how much longer the oldest anonymous connection keeps its place if others need it.
func (p *places) timeLeft() time.Duration {
	age := time.Since(p.anonymous[0].since)
	return min(anonymousTime-min(age, time.Since(p.authenticated)), maxAnonymousTime-age)
}

func (p *places) planExpiry() {
	if len(p.waiting) > 0 && !p.expiryPlanned {
		p.expiryPlanned = true
		time.AfterFunc(p.timeLeft(), p.expire)
	}
}

// expire gives waiting connections the places of those whose time is over.
func (p *places) expire() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for len(p.waiting) > 0 && p.timeLeft() <= 0 {
		oldest := p.anonymous[0]
		p.remove(oldest)
		oldest.Conn.Close()
		p.giveToWaiting(false)
	}
	p.expiryPlanned = false
	p.planExpiry()
}

func (p *places) give(c *anonymousConn) {
	p.anonymous = append(p.anonymous, c)
	c.host.places++
	c.since = time.Now()
	close(c.readable)
}

// giveToWaiting gives a free place to the oldest or the newest connection of the hosts with the fewest places.
func (p *places) giveToWaiting(newest bool) {
	var next *anonymousConn
	for _, c := range p.waiting {
		if next == nil || byPlaces(c, next) < 0 || newest && byPlaces(c, next) == 0 {
			next = c
		}
	}
	if next != nil {
		p.waiting = without(p.waiting, next)
		_ = next.SetReadDeadline(time.Now()) // interrupts awaitPlace
		p.give(next)
	}
}

// remove ends a connection's wait, or frees its place.
func (p *places) remove(c *anonymousConn) {
	c.released = true
	if c.since.IsZero() {
		p.waiting = without(p.waiting, c)
		close(c.readable)
	} else {
		p.anonymous = without(p.anonymous, c)
		c.host.places--
	}
	if c.host.connections--; c.host.connections == 0 {
		delete(p.hosts, c.host.address)
	}
}

func without(list []*anonymousConn, c *anonymousConn) []*anonymousConn {
	i := slices.Index(list, c)
	return slices.Delete(list, i, i+1)
}

// authenticate frees the place of a connection whose client has been authenticated.
func (p *places) authenticate(c *anonymousConn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if c.released {
		return
	}
	p.remove(c)
	p.authenticated = time.Now()
	p.authentications++
	p.giveToWaiting(p.authentications%newestShare == 0)
}

// setIdle records whether a connection is between two requests. If it is, and another connection waits, that one
// gets its place.
func (p *places) setIdle(c *anonymousConn, idle bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	c.idle = idle
	if idle && !c.released && len(p.waiting) > 0 {
		p.remove(c)
		c.Conn.Close()
		p.giveToWaiting(false)
	}
}

// awaitPlace returns when the connection has a place, or is closed. It must be called before Read.
//
// It receives the client's first message meanwhile, to notice the end of the connection behind it. Many clients
// give up during a burst, and their handshakes would delay those of the others.
func (c *anonymousConn) awaitPlace() {
	select {
	case <-c.readable:
	default:
		hello := make([]byte, helloSize)
		if n, err := io.ReadFull(c.Conn, hello); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
			c.early = hello[:n]
		} else {
			c.Close()
		}
		<-c.readable
	}
	_ = c.SetReadDeadline(time.Time{})
}

// Read implements [net.Conn].
func (c *anonymousConn) Read(b []byte) (int, error) {
	if len(c.early) == 0 {
		return c.Conn.Read(b)
	}
	n := copy(b, c.early)
	if c.early = c.early[n:]; len(c.early) == 0 {
		c.early = nil
	}
	return n, nil
}

// Close implements [net.Conn].
func (c *anonymousConn) Close() error {
	p := c.places
	p.mu.Lock()
	if !c.released {
		if p.remove(c); !c.since.IsZero() {
			// If this client has given up, the next oldest may do so during its handshake. But if the newest
			// always followed, an attacker could pass its places on to itself.
			p.closings++
			p.giveToWaiting(p.closings%2 == 0)
		}
	}
	p.mu.Unlock()
	return c.Conn.Close()
}
