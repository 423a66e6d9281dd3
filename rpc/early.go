package rpc

import "balsa/raft"

// Connect opens the connections for Raft messages and forwarded commands to a peer, so that their
// first use does not have to wait for a handshake. It does not block, and makes one attempt for each
// connection that is not open.
func (t *Transport) Connect(id raft.NodeID) {
	if p := t.peer(id); p != nil {
		signal(p.sender.connect)
		p.forwarder.connectEarly()
	}
}

// connectEarly begins to connect before there is a command.
func (f *forwarder) connectEarly() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.isConnected() {
		_ = f.beginAttempt() // the first command reports a failure
	}
}

// closeUnused closes the connections to a peer that have not carried a call yet. It runs when the
// peer replaces a connection that still looked open here, which suggests that the peer's machine has
// restarted or moved. The unused connections are then dead, too, and their first calls would be lost.
func (t *Transport) closeUnused(id raft.NodeID) {
	for _, c := range t.outbound.list() {
		if c.peer.Node == id && c.unused.Load() {
			c.fail(errReplaced)
		}
	}
}
