package client

import (
	"context"
	"crypto/tls"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
	"time"
)

// One address can lead to several nodes, through a load balancer or a Kubernetes service. Only a new
// connection then reaches another node. A node that cannot serve closes the connection of its response,
// but the idle ones may lead to it, too, and each would cost another failed attempt. So the client
// closes those.

// connection records which connection a request has got, and the request's progress.
type connection struct {
	node  *node
	lane  lane
	began time.Time
	// established is set before anything is sent. reused means that the connection was idle.
	established, reused atomic.Bool
	progress            progress
	// buffered is set while the request's body may still be on its way: see uploadTime.
	buffered atomic.Bool

	// wanted is set while the request waits for a connection, and closed when it gets one.
	wanted atomic.Pointer[chan struct{}]
	// ended is closed when the request ends. A dial needs it because net/http does not cancel the dial's context then.
	ended <-chan struct{}
	// slot is the dialer slot that this request's dial has taken, if any.
	slot atomic.Pointer[slot]
	// lookingUp has the host name during that dial's lookup, and inHandshake is set during its TLS handshake.
	lookingUp   atomic.Pointer[string]
	inHandshake atomic.Bool
	// leaveHandshake, if it is set, ends the request when the dial or the handshake takes too long.
	leaveHandshake context.CancelCauseFunc
}

// connectionKey is the key of the context value with the [connection].
type connectionKey struct{}

func (n *node) newConnection(l lane) *connection {
	return &connection{node: n, lane: l, began: time.Now()}
}

// trace returns the context for r. It calls beforeSending when r first has a connection.
func (conn *connection) trace(ctx context.Context, r request, beforeSending func()) context.Context {
	conn.ended = ctx.Done()
	size := len(r.body)
	uploading := func() { conn.buffered.Store(uploadTime(size) > 0) }
	return httptrace.WithClientTrace(context.WithValue(ctx, connectionKey{}, conn), &httptrace.ClientTrace{
		GetConn:           func(string) { conn.wanted.Store(new(make(chan struct{}))) },
		TLSHandshakeStart: conn.beginHandshake,
		TLSHandshakeDone:  func(tls.ConnectionState, error) { conn.dialed() },
		GotConn: func(info httptrace.GotConnInfo) {
			if wanted := conn.wanted.Swap(nil); wanted != nil {
				close(*wanted)
			}
			conn.progress.mark()
			conn.reused.Store(info.Reused)
			if size <= largeBody {
				uploading()
			}
			if !conn.established.Swap(true) {
				conn.admitNext()
				beforeSending()
			}
		},
		Got100Continue: uploading,
	})
}

// credit returns the time from the request's start to its last progress. Until the request has a connection, any
// request that the node serves counts as progress.
func (conn *connection) credit() time.Duration {
	if !conn.established.Load() {
		return conn.node.served.credit(conn.began)
	}
	return conn.progress.credit(conn.began)
}

// creditWithUpload returns the credit, plus extra time if the request's body may still sit in buffers. All uploads to a
// node share the link, so the extra time depends on their total size.
func (conn *connection) creditWithUpload(d deadline) time.Duration {
	if !conn.buffered.Load() {
		return conn.credit()
	}
	return conn.credit() + min(d.uploadTime(int(conn.node.uploading.Load())), stallTimeout)
}

// reconnectAfter closes the idle connections if a request that began at the given time has failed
// because of its node. A new connection says nothing about them: otherwise, each one that the load
// balancer sends to that node would end those to the working nodes.
func (c *Client) reconnectAfter(err *Error, conn *connection, began time.Time) {
	if err != nil && conn.reused.Load() && err.blamesNode(time.Since(began)) {
		c.reconnect(began)
	}
}

// reconnect closes the idle connections, unless that has happened since the given time. Requests that
// fail together would otherwise close each other's new connections.
func (c *Client) reconnect(since time.Time) {
	last := c.reconnected.Load()
	if (last == nil || !last.After(since)) && c.reconnected.CompareAndSwap(last, new(time.Now())) {
		c.http.CloseIdleConnections()
	}
}

// blamesNode reports whether another node at the same address might have served an attempt that has
// failed after the given time.
func (e *Error) blamesNode(waited time.Duration) bool {
	if e.Problem == nil {
		// If the client has found the leader, it needs the connection over which it has asked.
		_, left := e.Cause.(*otherLeader)
		return waited >= responseTimeout && !left
	}
	inCluster := e.Kind == ErrNoRoom || e.Kind == ErrRejected
	return e.Kind == ErrOtherCluster || e.Problem.Status >= http.StatusInternalServerError && !inCluster
}
