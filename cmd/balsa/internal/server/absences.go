package server

import (
	"maps"
	"slices"
	"time"

	"balsa/cmd/balsa/internal/overview"
	"balsa/raft"
	"balsa/rpc"
)

// contact is what a history knows about another member.
type contact struct {
	// seen is when the member last responded.
	seen time.Time
	// connections is the last [rpc.PeerStats.Connections] with a connection, or 0 if the member was unreachable since.
	connections uint64
	// absence is the one whose end this node waits for, or nil.
	absence *overview.Absence
}

// observeContacts records when other members stop responding, and when they return. The leader
// knows that of all members. Voters also know it of each other, because they stay connected, so
// the failures that cause an outage are recorded, too. It must follow observe.
func (h *history) observeContacts(now time.Time, status raft.Status, links map[raft.NodeID]rpc.PeerStats,
	tick, election time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	maps.DeleteFunc(h.contacts, func(id raft.NodeID, _ *contact) bool {
		_, member := status.Configuration.Member(id)
		return !member
	})
	for _, m := range status.Configuration.Members {
		if h.contacts[m.ID] == nil {
			h.contacts[m.ID] = &contact{seen: now}
		}
		c := h.contacts[m.ID]
		var link rpc.PeerStats
		if status.Configuration.IsVoter(h.id) && status.Configuration.IsVoter(m.ID) {
			link = links[m.ID]
		}
		connectedAgain := link.Connected && link.Connections > c.connections
		if connectedAgain && c.connections != 0 { // it has restarted before an attempt to connect could fail
			h.absent(now, m.ID)
		}
		i := slices.IndexFunc(status.Peers, func(p raft.PeerStatus) bool { return p.ID == m.ID })
		switch {
		case i >= 0:
			silence := time.Duration(status.Peers[i].TicksSinceReply) * tick
			if silence >= overview.Silence(election) {
				c.seen = now.Add(-silence)
				h.absent(now, m.ID)
			} else if status.Peers[i].MatchIndex > 0 { // a new leader counts from its election
				c.present(now.Add(-silence))
			}
		case link.Connections > 0 && link.Unreachable:
			h.absent(now, m.ID)
		case link.Connections > 0 && !link.Connected: // the next attempt to connect will tell
		case connectedAgain || m.ID == status.Leader:
			c.present(now)
		case c.absence == nil || status.Leader != raft.None:
			// An old connection may lead to a frozen process, so only the new leader can tell when an absence ends.
			c.seen, c.absence = now, nil
		}
		if link.Unreachable {
			c.connections = 0
		} else if link.Connected {
			c.connections = link.Connections
		}
	}
}

// absent begins or extends the absence of a member.
func (h *history) absent(now time.Time, id raft.NodeID) {
	c := h.contacts[id]
	if c.absence == nil {
		c.absence = &overview.Absence{ID: uint64(id), Since: c.seen.UnixMilli()}
		// The election can be over before this node notices why it was needed.
		for i, p := range h.past[1:] {
			lost := h.past[i].Leader == uint64(id) && p.Leader != uint64(id)
			if lost && p.Since > c.seen.Add(-statusInterval).UnixMilli() {
				c.absence.Since = min(c.absence.Since, p.Since)
			}
		}
		h.absences = append(h.absences, c.absence)
		h.absences = h.absences[max(0, len(h.absences)-maxEvents):]
	}
	c.absence.Until = now.UnixMilli()
}

// present records that the member has responded at the given time.
func (c *contact) present(at time.Time) {
	if c.absence != nil {
		c.absence.Until, c.absence.Ended = max(c.absence.Until, at.UnixMilli()), true
	}
	c.seen, c.absence = at, nil
}
