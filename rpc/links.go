package rpc

import (
	"errors"
	"sync"

	"balsa/raft"
)

// links counts the connections for Raft messages with each peer, in both directions. A
// crash of the peer breaks all of them, but the host should be notified only once. A
// connection that ends because of a refusal does not indicate a crash.
type links struct {
	mu sync.Mutex
	to map[raft.NodeID]*link
}

type link struct {
	connections int
	// lossReported reports whether the host has been notified since the last connection
	// was made, or the last message arrived.
	lossReported bool
}

func (l *links) up(id raft.NodeID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.to == nil {
		l.to = make(map[raft.NodeID]*link)
	}
	if l.to[id] == nil {
		l.to[id] = &link{}
	}
	l.to[id].connections++
	l.to[id].lossReported = false
}

// delivered records that a message of the peer has reached the host. When a leader crashes, its idle
// connection can end while its last heartbeat is still arriving on the other. The host then follows that
// leader again, so it must also be notified when the other connection ends.
func (l *links) delivered(id raft.NodeID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if to := l.to[id]; to != nil {
		to.lossReported = false
	}
}

// down removes a connection and reports whether the host should be notified.
func (l *links) down(id raft.NodeID, cause error) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	to := l.to[id]
	if to.connections--; to.connections == 0 {
		delete(l.to, id)
	}
	_, refused := errors.AsType[*Refusal](cause)
	if to.lossReported || refused || errors.Is(cause, errReplaced) {
		return false
	}
	to.lossReported = true
	return true
}

// connectionLost removes a connection from links, and notifies the host if necessary.
func (t *Transport) connectionLost(id raft.NodeID, cause error) {
	if t.links.down(id, cause) && t.ctx.Err() == nil && t.config.OnConnectionLost != nil {
		t.config.OnConnectionLost(id)
	}
}
