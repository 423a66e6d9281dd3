package rpc

import (
	"errors"
	"fmt"
	"net"
	"sync"
	"time"
)

// A peer that was accepted can be rejected later, for example when it is removed from
// the cluster. The node that rejects it sends the reason in a last frame before the
// connection ends. This works on all connection classes and in both directions. A
// connection that simply ended would look like a crash of the peer: the host would be
// notified of the loss and might start an unnecessary election. The reason also tells
// the operator of the other node what to do.

// Recheck calls [Config.Admit] again for the peer of every connection, whichever side
// opened it, and closes the connections of peers that are now rejected. With TLS, these
// include peers whose certificate authority is no longer in the current [Config.TLS]. The
// host calls it when the result may have changed: after a membership change, and when it
// has read its certificates again. The peer
// receives the refusal, and has [Limits.Stall] to read it; Recheck itself does not
// wait. Both sides report these connections to [Config.OnRefused], not to
// [Config.OnConnectionLost].
//
// Recheck also frees the state of peers that are no longer members, once their connections
// have ended: see [Config.IsMember].
func (t *Transport) Recheck() {
	var unwanted []*conn
	// Mark all connections before sending anything: when a peer receives the first
	// refusal it may exit, which also closes its other connections.
	for _, c := range t.outbound.list() {
		if t.markRejected(c) {
			unwanted = append(unwanted, c)
		}
	}
	for _, c := range unwanted {
		t.disconnect(c)
	}
	t.recheckPeers()
}

// track registers a connection for Recheck. The caller must call release when the
// connection has ended.
func (t *Transport) track(c *conn) (release func()) {
	t.outbound.add(c)
	// Recheck may have been called between the handshake and now.
	if t.markRejected(c) {
		t.disconnect(c)
	}
	return func() {
		t.outbound.remove(c)
		_, refused := errors.AsType[*Refusal](c.cause())
		if p := t.knownPeer(c.peer.Node); p != nil {
			if refused {
				p.report(c.cause())
			}
			signal(p.sender.recheck) // this may have been the last connection of a former member
		}
	}
}

// markRejected marks a connection whose peer is now rejected. It returns false if the
// peer is accepted or the connection is already marked.
func (t *Transport) markRejected(c *conn) bool {
	refusal := t.checkAuthority(c.nc)
	if refusal == nil {
		refusal = t.checkAdmission(c.peer)
	}
	if refusal == nil {
		return false
	}
	refusal.Peer = c.peer
	return c.disconnectReason.CompareAndSwap(nil, refusal)
}

// disconnect sends the refusal on a marked connection and waits for the peer to close
// it. If this node closed it with unread data, the kernel would reset it, and the peer
// might never receive the refusal.
func (t *Transport) disconnect(c *conn) {
	refusal := c.disconnectReason.Load()
	t.start(func() {
		defer time.AfterFunc(t.limits.Stall, func() { c.fail(refusal) }).Stop()
		err := c.writer.put(frameRefusal, 0, maxRefusal, refusal)
		if err == nil {
			err = c.writer.flush()
		}
		if err == nil {
			<-c.broken()
		}
		c.fail(refusal)
	})
}

// rejectAccepted sends a refusal to a node that has accepted this node's hello. It is
// sent on a best-effort basis: the connection is closed in any case.
func (t *Transport) rejectAccepted(nc net.Conn, refusal *Refusal) {
	b, err := appendFrame(nil, frameRefusal, 0, maxRefusal, refusal)
	if err == nil {
		nc.SetWriteDeadline(time.Now().Add(t.limits.Stall))
		nc.Write(b)
	}
}

// maxRefusal is the maximum length of an encoded refusal: code and message.
const maxRefusal = 1 + maxRefusalMessage

func appendRefusal(buf []byte, r *Refusal) []byte {
	return append(append(buf, byte(r.Code)), truncate(r.Message)...)
}

// readRefusal decodes a refusal frame. The result is the error that ends the
// connection.
func (c *conn) readRefusal(f frame) error {
	if len(f.body) == 0 || RefusalCode(f.body[0]) == accepted {
		return fmt.Errorf("%w: a refusal has no code", errBadFrame)
	}
	return &Refusal{Code: RefusalCode(f.body[0]), Message: printable(f.body[1:]), Peer: c.peer}
}

// connections is the set of connections that Recheck checks.
type connections struct {
	mu   sync.Mutex
	open map[*conn]struct{}
}

func (s *connections) add(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.open == nil {
		s.open = make(map[*conn]struct{})
	}
	s.open[c] = struct{}{}
}

func (s *connections) remove(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.open, c)
}

func (s *connections) list() []*conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := make([]*conn, 0, len(s.open))
	for c := range s.open {
		list = append(list, c)
	}
	return list
}
