package node

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"balsa/raft"
)

// snapshotSender sends snapshots, as the leader, to followers that need entries which
// the log no longer holds (§7). The loop starts one goroutine for each.
// The core is only told when the sending has ended, not whether it succeeded: the
// follower's reply to the next heartbeat shows that.
type snapshotSender struct {
	node  *Node
	slots chan struct{} // holds one token for each snapshot that is being sent

	mu sync.Mutex
	// current are the snapshots that the core waits for, by follower. Only the loop
	// adds and removes them.
	current map[raft.NodeID]*outgoingSnapshot
	// recentInstalls records the log entries that followers need next after they have
	// received a snapshot.
	recentInstalls map[raft.NodeID]recentInstall
}

// outgoingSnapshot is a snapshot that is being sent to a follower or waits for its
// turn.
type outgoingSnapshot struct {
	to     raft.NodeID
	term   raft.Term
	cancel context.CancelFunc
	// maxOffset is the highest number of bytes that the follower has acknowledged. Only
	// the sending goroutine uses it.
	maxOffset uint64
	// took is how long the state machine needed to take the snapshot.
	took time.Duration

	// The following fields are guarded by snapshotSender.mu.

	// progress.Snapshot is zero until the snapshot is taken.
	progress SnapshotProgress
	// keepsLog reports whether the log must keep the entries after keepAfter.
	keepsLog  bool
	keepAfter raft.Index
	// taken reports whether the call of the state machine has returned.
	taken bool
}

// recentInstall records that a follower needs the entries after an index, until a
// deadline.
type recentInstall struct {
	keepAfter raft.Index
	until     time.Time
	// leastLag is the fewest entries that the follower has lacked since it installed the snapshot.
	// Each new minimum moves the deadline to grace from then.
	leastLag raft.Index
	grace    time.Duration
}

const (
	// sendAttempts is how many times a snapshot is offered without progress before this
	// node gives up. The core requests another one if the follower still needs it.
	sendAttempts = 20
	// pausePerSnapshot is how many times longer than it took to take a snapshot the next one for the
	// same follower waits. The core requests one after the other while the follower installs the first,
	// and a [Machine] applies nothing while it takes them.
	pausePerSnapshot = 4
	// maxSnapshotPause limits that pause, because the time may have been spent waiting for other code.
	maxSnapshotPause = time.Minute
	// keepLogAfterInstall is the minimum time for which the log keeps the entries after
	// a snapshot that a follower has just received: the follower must install it before
	// it asks for them.
	keepLogAfterInstall = time.Minute
)

func newSnapshotSender(n *Node) *snapshotSender {
	return &snapshotSender{
		node: n, slots: make(chan struct{}, n.cfg.MaxSnapshots),
		current: map[raft.NodeID]*outgoingSnapshot{}, recentInstalls: map[raft.NodeID]recentInstall{},
	}
}

// ended records that the sending of a snapshot has ended, and reports whether the core
// still waits for it. Only the loop calls it.
func (s *snapshotSender) ended(x *outgoingSnapshot) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current[x.to] != x {
		return false // cancelled: the term changed or the follower was removed
	}
	delete(s.current, x.to)
	return true
}

// cancelUnless cancels the snapshots of earlier terms, and those for servers that are
// no longer members. If this node no longer leads, it cancels all of them.
//
// Only the loop calls it, when the role, leader or configuration has changed, and
// before any entry that is committed by that change is applied. So a snapshot that was
// not cancelled after it was taken contains nothing that a later leader has committed.
// The call does not wait for their goroutines to end: a cancelled one may briefly overlap
// with its successor.
func (s *snapshotSender) cancelUnless(core *raft.Core) {
	s.mu.Lock()
	defer s.mu.Unlock()
	leads := core.Role() == raft.Leader
	for to, x := range s.current {
		_, member := core.Configuration().Configuration.Member(to)
		if !leads || x.term != core.Term() || !member {
			x.cancel()
			delete(s.current, to)
		}
	}
	if !leads {
		clear(s.recentInstalls)
	}
}

// keepLogAfter returns the index after which the log must be kept, for followers that
// are receiving a snapshot or have just received one.
func (s *snapshotSender) keepLogAfter(now time.Time) raft.Index {
	s.mu.Lock()
	defer s.mu.Unlock()
	needed := ^raft.Index(0)
	for _, x := range s.current {
		if x.keepsLog {
			needed = min(needed, x.keepAfter)
		}
	}
	for to, r := range s.recentInstalls {
		if now.After(r.until) {
			delete(s.recentInstalls, to)
			continue
		}
		needed = min(needed, r.keepAfter)
	}
	return needed
}

// noteStored stops keeping the entries that followers have stored since their snapshots. If the disk has
// space, it keeps the rest for longer for a follower that gains on the leader. Storing entries is not enough:
// a follower that is slower than the clients would make the log grow forever.
func (s *snapshotSender) noteStored(status raft.Status, diskFull bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range status.Peers {
		if x, ok := s.current[p.ID]; ok { // a sent snapshot stays in current during the pause that follows it
			x.keepAfter = max(x.keepAfter, p.MatchIndex)
		}
		r, ok := s.recentInstalls[p.ID]
		if !ok || p.MatchIndex < r.keepAfter { // it may still be installing the snapshot
			continue
		}
		r.keepAfter = p.MatchIndex
		if lag := status.LastIndex - p.MatchIndex; lag < r.leastLag && !diskFull {
			r.leastLag = lag
			r.until = time.Now().Add(r.grace)
		}
		s.recentInstalls[p.ID] = r
	}
}

// progress returns the progress of all snapshots, sorted by follower.
func (s *snapshotSender) progress() []SnapshotProgress {
	s.mu.Lock()
	defer s.mu.Unlock()
	var all []SnapshotProgress
	for _, x := range s.current {
		all = append(all, x.progress)
	}
	slices.SortFunc(all, func(a, b SnapshotProgress) int { return cmp.Compare(a.To, b.To) })
	return all
}

// taking reports whether a follower waits for the state machine to take a snapshot.
func (s *snapshotSender) taking() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, x := range s.current {
		if x.keepsLog && !x.taken {
			return true
		}
	}
	return false
}

// change changes an outgoingSnapshot under the lock.
func (s *snapshotSender) change(alter func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	alter()
}

// beginTaking makes the log keep the entries that the snapshot will not contain, and returns the time.
func (s *snapshotSender) beginTaking(x *outgoingSnapshot) time.Time {
	s.change(func() { x.keepsLog, x.keepAfter = true, raft.Index(s.node.appliedIndex.Load()) })
	return time.Now()
}

// endTaking records that the state machine has taken the snapshot, or has failed to.
func (s *snapshotSender) endTaking(x *outgoingSnapshot, began time.Time) {
	x.took = time.Since(began)
	s.change(func() { x.taken = true })
}

// beginSending records which snapshot is sent, and returns the time.
func (s *snapshotSender) beginSending(x *outgoingSnapshot, offer SnapshotOffer) time.Time {
	s.change(func() {
		x.keepAfter = offer.Snapshot.Last.Index
		x.progress.Snapshot, x.progress.Size = offer.Snapshot, offer.Size
	})
	s.node.cfg.Logger.Info("sending a snapshot: the log no longer holds the entries that the follower needs",
		"to", x.to, "last", offer.Snapshot.Last.Index, "bytes", offer.Size)
	return time.Now()
}

// endSending logs the result of sending a snapshot. If the follower may have it, the log keeps the entries
// after it for a while.
func (s *snapshotSender) endSending(
	ctx context.Context, x *outgoingSnapshot, last raft.Index, began time.Time, err error,
) {
	log := s.node.cfg.Logger.With("to", x.to, "last", last)
	switch {
	case err == nil:
		log.Info("the follower has received the snapshot", "took", time.Since(began))
	case errors.Is(err, ErrSnapshotRefused):
		log.Info("the follower refused the snapshot", "reason", err)
		if x.maxOffset == 0 {
			return
		}
		// The follower may have the whole snapshot: it refuses a repeated offer if the
		// acknowledgement of the last chunk was lost.
	case ctx.Err() != nil:
		return
	default:
		log.Warn("sending a snapshot failed; trying again if the follower still needs one", "error", err)
		return
	}
	// The follower must install the snapshot before it can gain on the leader, and a large one takes longer.
	grace := max(keepLogAfterInstall, time.Since(began))
	s.change(func() {
		if s.current[x.to] == x {
			s.recentInstalls[x.to] = recentInstall{
				keepAfter: last, until: time.Now().Add(grace), leastLag: ^raft.Index(0), grace: grace,
			}
		}
	})
}
