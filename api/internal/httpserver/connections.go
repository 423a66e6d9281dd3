package httpserver

import (
	"container/list"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"
)

// ReservedConnections is the number of connections that a server accepts in addition to
// Limits.MaxConnections, only for health checks.
const ReservedConnections = 32

// reminderInterval is the time after which a warning about connections is repeated.
const reminderInterval = 10 * time.Minute

// connections tracks the open connections of a server, and limits those of clients. It is the
// listener of the server and its ConnState hook.
//
// If clients use all connections, a new one replaces the one that has waited for a request for
// longest. That is harmless: every HTTP client expects that servers close idle connections. If
// all of them have a request in progress, such as a watch, the new one is reserved for health
// checks. So a node that is busy does not look like one that has failed.
type connections struct {
	net.Listener
	limit int // for clients
	log   *slog.Logger
	// all counts the connections whose goroutine, which runs the handlers, has not
	// ended. (*http.Server).Close does not wait for them.
	all sync.WaitGroup

	mu sync.Mutex
	// clients has the open connections of clients, with their elements in waiting.
	clients map[net.Conn]*list.Element
	// waiting has the connections of clients that have no request in progress, in the order
	// in which they began to wait.
	waiting list.List
	// reserved has the open connections for health checks, the oldest first.
	reserved []net.Conn
	// lastReplaced and lastReserved are the times of the last warnings.
	lastReplaced, lastReserved time.Time
}

// Accept implements [net.Listener].
func (c *connections) Accept() (net.Conn, error) {
	conn, err := c.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.clients) >= c.limit && !c.replaceWaiting() {
		c.reserve(conn)
	} else {
		c.clients[conn] = c.waiting.PushBack(conn)
	}
	return conn, nil
}

// replaceWaiting closes the connection that has waited for longest. It returns false if all
// connections have a request.
func (c *connections) replaceWaiting() bool {
	first := c.waiting.Front()
	if first == nil {
		return false
	}
	c.warn(&c.lastReplaced, "clients have opened all connections: each new one now closes the one that has been idle for longest")
	conn := c.waiting.Remove(first).(net.Conn)
	delete(c.clients, conn)
	closeNow(conn)
	return true
}

// reserve adds a connection for health checks. If there are too many, it closes the oldest: a
// health check takes only a moment, so that is most likely another client.
func (c *connections) reserve(conn net.Conn) {
	c.warn(&c.lastReserved, "clients use all connections, and none of them is idle: new clients are rejected")
	if len(c.reserved) == ReservedConnections {
		closeNow(c.reserved[0])
		c.reserved = c.reserved[1:]
	}
	c.reserved = append(c.reserved, conn)
}

func (c *connections) warn(last *time.Time, message string) {
	if now := time.Now(); now.Sub(*last) >= reminderInterval {
		*last = now
		c.log.Warn(message+"; close connections that are no longer needed, or raise --max-connections", "connections", c.limit)
	}
}

// stateChanged is the ConnState hook of the server.
func (c *connections) stateChanged(conn net.Conn, state http.ConnState) {
	c.mu.Lock()
	defer c.mu.Unlock()
	closed := state == http.StateClosed || state == http.StateHijacked
	switch {
	case closed:
		c.all.Done()
	case state == http.StateNew:
		c.all.Add(1)
		return
	}
	waiting, isClient := c.clients[conn]
	if !isClient {
		if closed {
			c.reserved = slices.DeleteFunc(c.reserved, func(r net.Conn) bool { return r == conn })
		}
		return
	}
	if waiting != nil {
		c.waiting.Remove(waiting)
	}
	switch {
	case closed:
		delete(c.clients, conn)
	case state == http.StateIdle:
		c.clients[conn] = c.waiting.PushBack(conn)
	default:
		c.clients[conn] = nil
	}
}

// closeAll closes the connections of clients. Close of the server would wait up to five seconds
// for each client with TLS that does not read.
func (c *connections) closeAll() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for conn := range c.clients {
		closeNow(conn)
	}
}

// firstRequest is how long new connections may take to send their first request after the server was
// told to stop.
const firstRequest = 500 * time.Millisecond

// finishNew waits until the new connections have sent their first request, and closes those that do
// not. No others may be open without a request.
//
// Shutdown drops such a request without a response, so the client does not know whether its write
// happened. But it waits five seconds for a connection without one, and browsers open connections in
// advance.
func (c *connections) finishNew() {
	for began := time.Now(); time.Since(began) < firstRequest && c.isWaiting(); {
		time.Sleep(5 * time.Millisecond)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for e := c.waiting.Front(); e != nil; e = e.Next() {
		closeNow(e.Value.(net.Conn))
	}
	for _, conn := range c.reserved {
		closeNow(conn)
	}
}

func (c *connections) isWaiting() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.waiting.Len() > 0
}

// isReserved reports whether a connection is reserved for health checks.
func (c *connections) isReserved(conn net.Conn) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Contains(c.reserved, conn)
}
