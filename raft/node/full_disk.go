package node

import (
	"time"

	"balsa/raft"
)

// Compaction on a full disk. Clients cannot write until space is freed, so the node deletes the long
// tail (see compaction.go) if no member can use it. But it keeps the entries from which a member can
// still catch up, even if that member is down. The member would otherwise need a snapshot, which
// would probably not fit beside its old state, because all disks hold the same data.

const (
	// fullDiskInterval is the time between two checks while the disk is full. If the flush fails, the next
	// one waits for fullDiskPause, because each attempt may take the remaining space for a moment. A snapshot
	// that is being received may stall for as long.
	fullDiskInterval = time.Second
	fullDiskPause    = 30 * time.Second
	// timeoutsUntilDown is the number of election timeouts after which a silent follower counts as down.
	timeoutsUntilDown = 10
)

// checkFullDisk triggers checks while the disk is full. It runs in each tick.
func (l *loop) checkFullDisk() {
	switch {
	case l.now < l.nextFullDiskCheck:
		return
	case l.room >= raft.OnlyReserve:
		l.node.compactor.checks.add(compactionCheck{diskFull: true})
	case l.core.Role() == raft.Leader && l.followers.anyIsFull():
		l.core.AnnounceStored() // without further writes, the follower would not learn what it can delete
	default:
		return
	}
	l.nextFullDiskCheck = l.now + l.ticks(fullDiskInterval)
}

// slowestMember tracks whether the member that is furthest behind needs a snapshot. StoredByAll is not enough
// for that, because it is 0 after a restart, and on a new leader that has not heard from every member.
type slowestMember struct {
	// stored is the highest StoredByAll so far. At the start, the node does not know where the other members
	// are, and assumes that they have its whole log.
	stored raft.Index
	// deleted is the last entry that compaction has deleted since the start.
	deleted raft.Index
}

func (m slowestMember) needsSnapshot() bool { return m.deleted > m.stored }

// storedByAllThatCanCatchUp is like StoredByAll, but ignores the members that need a snapshot anyway. A
// follower knows only about the slowest member, so it keeps entries either for all members or for none.
func (l *loop) storedByAllThatCanCatchUp(status raft.Status) raft.Index {
	if status.Role != raft.Leader && !l.slowest.needsSnapshot() {
		return l.core.StoredByAll()
	}
	stored := status.LastIndex
	for _, p := range status.Peers {
		if !l.needsSnapshot(p, status.FirstIndex) {
			stored = min(stored, p.MatchIndex)
		}
	}
	return stored
}

func (l *loop) needsSnapshot(p raft.PeerStatus, first raft.Index) bool {
	switch {
	case p.NextIndex < first:
		return true
	case int64(p.TicksSinceReply) <= l.ticks(timeoutsUntilDown*l.node.cfg.Election):
		return false // its replies will lower NextIndex if necessary
	case p.MatchIndex == 0: // it has not replied to this leader
		return l.slowest.needsSnapshot()
	}
	return p.MatchIndex+1 < first
}
