package rpc

import (
	"sync/atomic"

	"balsa/raft"
)

// Stats contains counters since the start of the transport.
type Stats struct {
	// MessagesReceived counts Raft messages, including those in replies, CallsReceived
	// the calls that contained the others, and CommandsReceived forwarded commands.
	MessagesReceived, CallsReceived, CommandsReceived uint64
	// SnapshotsReceived counts completed snapshots, and SnapshotBytesReceived the data
	// of all accepted chunks.
	SnapshotsReceived, SnapshotBytesReceived uint64
	// BytesReceived counts the bytes of all requests, including their headers.
	BytesReceived uint64
	// RefusedConnections counts incoming connections that were rejected: in the
	// handshake, after a protocol error, or by [Transport.Recheck].
	RefusedConnections uint64
	// Connections is the number of open connections that peers have made to this node.
	Connections int
	// Peers has an entry for each peer that this node has tried to send to, except for former
	// members: see [Config.IsMember].
	Peers map[raft.NodeID]PeerStats
}

// PeerStats contains counters for one peer.
type PeerStats struct {
	// MessagesSent counts Raft messages, including those in replies to the peer's
	// calls, CallsSent the calls that contained the others, and BytesSent the bytes of
	// these calls.
	MessagesSent, CallsSent, BytesSent uint64
	// MessagesDropped counts messages that were dropped because the queue was full or
	// the peer was unreachable.
	MessagesDropped uint64
	// Connected reports whether Raft messages have a connection to the peer.
	Connected bool
	// Connections counts how often a connection for Raft messages was established: one
	// more than the number of reconnects.
	Connections uint64
	// SnapshotsOffered counts the calls of SendSnapshot, SnapshotsSent those that
	// succeeded, and SnapshotBytesSent the data of all sent chunks, whether or not they
	// arrived.
	SnapshotsOffered, SnapshotsSent, SnapshotBytesSent uint64
	// Unreachable reports whether the last attempt to connect to the peer failed. A [Refusal] counts
	// only while Raft messages have no connection to the peer.
	Unreachable bool
}

type receivedCounters struct {
	messages, calls, commands, bytes atomic.Uint64
	snapshots, snapshotBytes         atomic.Uint64
}

type peerCounters struct {
	messages, calls, bytes, dropped, connections       atomic.Uint64
	snapshotsOffered, snapshotsSent, snapshotBytesSent atomic.Uint64
}

func (c *peerCounters) sent(messages, bytes int) {
	c.messages.Add(uint64(messages))
	c.calls.Add(1)
	c.bytes.Add(uint64(bytes))
}

// Stats returns the current counters.
func (t *Transport) Stats() Stats {
	s := Stats{
		MessagesReceived: t.received.messages.Load(),
		CallsReceived:    t.received.calls.Load(),
		CommandsReceived: t.received.commands.Load(),
		BytesReceived:    t.received.bytes.Load(),

		SnapshotsReceived:     t.received.snapshots.Load(),
		SnapshotBytesReceived: t.received.snapshotBytes.Load(),

		RefusedConnections: t.refused.count.Load(),
		Connections:        t.inbound.count(),
		Peers:              make(map[raft.NodeID]PeerStats),
	}
	t.mu.RLock()
	defer t.mu.RUnlock()
	for id, p := range t.peers {
		s.Peers[id] = PeerStats{
			MessagesSent:    p.counters.messages.Load(),
			CallsSent:       p.counters.calls.Load(),
			BytesSent:       p.counters.bytes.Load(),
			MessagesDropped: p.counters.dropped.Load(),
			Connected:       p.sender.connected.Load(),
			Connections:     p.counters.connections.Load(),

			SnapshotsOffered:  p.counters.snapshotsOffered.Load(),
			SnapshotsSent:     p.counters.snapshotsSent.Load(),
			SnapshotBytesSent: p.counters.snapshotBytesSent.Load(),

			Unreachable: p.isUnreachable(),
		}
	}
	return s
}
