package client

import (
	"errors"
	"time"
)

// A TLS handshake without a response may have reached a frozen node. But after a failover, it may also wait in line
// with those of thousands of other clients, and a new one would be last in that line. So a request gives up its
// handshake early only if another node has responded, or if it cannot ask one.

var errSlowHandshake = errors.New("no response to the TLS handshake")

// isHandshakeOverdue reports whether a request should give up its handshake, given that another node has responded.
// Any node can serve a stream, but other requests do better to wait for a moment until a node leads.
func (conn *connection) isHandshakeOverdue() bool {
	return conn.waitsForHandshake() && (conn.lane == streamLane || time.Since(conn.began) >= connectTimeout)
}

func (conn *connection) waitsForHandshake() bool {
	return conn.wanted.Load() != nil && conn.inHandshake.Load()
}

func (conn *connection) beginHandshake() {
	conn.inHandshake.Store(true)
	time.AfterFunc(connectTimeout, func() {
		if conn.inHandshake.Load() {
			conn.stopWaiting(errSlowHandshake)
		}
	})
}

func (conn *connection) stopWaiting(cause error) {
	if conn.leaveHandshake != nil && conn.wanted.Load() != nil {
		conn.leaveHandshake(cause)
	}
}

// abortHandshake ends the handshake of a request that has turned to another node, or is no longer needed. net/http
// would complete it for later requests, and so would the node.
//
// With one address, a slow handshake continues: the next attempt takes whichever connection is ready first.
func (c *Client) abortHandshake(conn *connection, cause error) {
	_, left := cause.(*otherLeader)
	if !left && cause != errDialNotNeeded && (cause != errSlowHandshake || len(c.nodes) == 1) {
		return
	}
	if s := conn.slot.Load(); s != nil && conn.inHandshake.Swap(false) {
		s.opened.Close()
	}
}
