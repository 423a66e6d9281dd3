package rpc

import (
	"slices"

	"balsa/raft"
)

// A peer has a goroutine, buffers and counters. If the transport kept those of former members, they would
// add up in a cluster whose nodes are replaced with new IDs.
//
// The peer's own sender decides, and only while it is idle. So forgetting a peer interrupts no connection
// attempt and shortens no pause of the sender. The next message or command creates the peer again. A Raft
// message that is queued at that moment can be lost, which Raft tolerates. Commands and snapshots do not
// need the sender.

// recheckPeers makes each sender check whether its peer is still a member.
func (t *Transport) recheckPeers() {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for _, p := range t.peers {
		signal(p.sender.recheck)
	}
}

// forgetIfFormer removes the peer from the transport if it is neither a member nor connected, and reports
// whether it did. Only the sender calls it, and must then exit.
func (p *peer) forgetIfFormer() bool {
	t := p.t
	// A node that is joining has an incomplete list of members, which may lack even its leader.
	if !t.isMemberID(t.config.Node) || t.isMemberID(p.id) {
		return false
	}
	p.forwarder.mu.Lock()
	attempt := p.forwarder.attempt
	p.forwarder.mu.Unlock()
	if attempt != nil { // AbandonForwarded must still find the commands that wait for it
		t.start(func() {
			<-attempt
			signal(p.sender.recheck)
		})
		return false
	}
	if slices.ContainsFunc(t.outbound.list(), func(c *conn) bool { return c.peer.Node == p.id }) {
		return false // track signals recheck when the connection ends
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.peers, p.id)
	return true
}

// isMemberID reports whether a member has this node ID. It does not ask about a data directory, because the
// transport does not know that of a member that it has never reached.
func (t *Transport) isMemberID(id raft.NodeID) bool {
	member, _ := t.config.IsMember(Identity{Cluster: t.config.Cluster(), Node: id})
	return member
}
