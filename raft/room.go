package raft

import "errors"

// Servers whose disk is full.
//
// A server stops if a write to its disk fails. If the disks fill up together, which is
// usual because they hold the same data, this would end the whole cluster. So the servers
// stop earlier to store more, each of them keeps a reserve, and the leader decides what
// it is used for. In every AppendEntriesReply, a server reports how much room it has:
//
//   - While a quorum has room, a follower without room gets no entries. It still votes,
//     and it continues when it has room again.
//   - Otherwise the leader refuses commands that add data: see CheckRoom. The others still
//     have to be committed, so now the followers without room get all entries, too, and
//     store them in their reserve. The commands that delete data are among them.
//   - A leader without room transfers leadership to a voter with room.
//
// Safety does not depend on any of this. A server acknowledges only the entries that it
// has stored, whatever the reason for which it has not stored others.

// Room is how much more a server can store.
type Room uint8

const (
	// RoomForAll means that nothing is restricted.
	RoomForAll Room = iota
	// OverQuota means that the server should not store more data, although its disk has
	// room. It counts as a server without room, but gets all entries.
	OverQuota
	// OnlyReserve means that only the reserve is left.
	OnlyReserve
	// NoRoom means that the reserve is used up, too. The server stores no entries at all:
	// the rest is for votes and terms.
	NoRoom
)

func (r Room) String() string {
	return [...]string{"has room", "over quota", "only reserve left", "no room"}[r]
}

// ErrNoRoom means that too few servers have room for a command that adds data.
var ErrNoRoom = errors.New("most voters have no room for more data: nothing was written; free space on their disks")

// SetRoom tells the core how much room its server has. A core starts with [RoomForAll].
func (c *Core) SetRoom(room Room) { c.room = room }

// withoutEntriesIfFull returns the request as a heartbeat if this server has no room at all. It
// then acknowledges only what it has.
func (c *Core) withoutEntriesIfFull(request *AppendEntries) *AppendEntries {
	if c.room != NoRoom {
		return request
	}
	heartbeat := *request
	heartbeat.Entries = nil
	return &heartbeat
}

// checkReserve refuses all proposals if this leader has no room at all.
func (c *Core) checkReserve() error {
	if c.room == NoRoom {
		return ErrNoRoom
	}
	return nil
}

// CheckRoom returns nil if a command that adds data may be proposed now. The host checks
// this before it calls Propose, because the core cannot tell the commands apart. The
// error is ErrNoRoom, or ErrTransferring if this server leads and only its own disk is
// full.
func (c *Core) CheckRoom() error {
	switch {
	case c.role != Leader:
		return nil // Propose names the leader
	case c.quorumLacksRoom():
		return ErrNoRoom
	case c.room != RoomForAll:
		return ErrTransferring
	}
	return nil
}

// LeftBehindAt returns the last entry of this log if this server has no room and lacks
// entries that are committed. If this is so for longer than a moment, the leader no longer
// sends them.
func (c *Core) LeftBehindAt() (Index, bool) {
	return c.log.last, c.room >= OnlyReserve && c.leaderCommit > c.log.last
}

// quorumLacksRoom reports whether a quorum responds to this leader, but only together with
// servers that have no room. If no quorum responds, the reason is not the lack of room.
func (c *Core) quorumLacksRoom() bool {
	const silent, full, hasRoom = 0, 1, 2
	return c.quorum.quorumValue(func(id NodeID) uint64 {
		room := c.room
		if id != c.id {
			p := c.peers[id]
			if p == nil || c.now-p.lastReply > uint64(c.cfg.ElectionTicks) {
				return silent
			}
			room = p.room
		}
		if room != RoomForAll {
			return full
		}
		return hasRoom
	}) == full
}

// isSpared reports whether a follower gets no entries, because its disk is full.
func (c *Core) isSpared(p *progress) bool {
	return p.room == NoRoom || p.room == OnlyReserve && !c.quorumLacksRoom() // rule:append.full-disk balsa
}

// leaveFullDisk transfers leadership if another voter has more room than this leader. It
// waits until that one has nearly the whole log, and between two attempts, because no
// proposals are accepted during a transfer.
func (c *Core) leaveFullDisk() {
	if c.room == RoomForAll || c.now-c.transfer.started < uint64(2*c.cfg.ElectionTicks) {
		return
	}
	to := c.bestTransferTarget()
	if p := c.peers[to]; c.hasCaughtUp(p) && p.room < c.room { // rule:transfer.full-disk balsa
		_ = c.TransferLeadership(to) // the target is a voter, and no transfer is in progress
	}
}
