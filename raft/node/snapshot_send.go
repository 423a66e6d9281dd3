package node

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"sync"
	"time"

	"balsa/raft"
)

// senders are the snapshots that this node, as leader, sends to followers that need
// entries which the log no longer holds (§7). The loop starts one goroutine for each.
// The core is only told when the transfer has ended, not whether it succeeded: the
// follower's reply to the next heartbeat shows that.
type senders struct {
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

	// The following fields are guarded by senders.mu.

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
}

const (
	// sendAttempts is how many times a snapshot is offered without progress before this
	// node gives up. The core requests another one if the follower still needs it.
	sendAttempts = 20
	// pausePerSnapshot is how many times longer than it took to take a snapshot the next one for the
	// same follower waits. The core requests one after the other while the follower installs the first,
	// and an [InMemory] applies nothing while it takes them.
	pausePerSnapshot = 4
	// maxSnapshotPause limits that pause, because the time may have been spent waiting for other code.
	maxSnapshotPause = time.Minute
	// keepLogAfterInstall is the minimum time for which the log keeps the entries after
	// a snapshot that a follower has just received: the follower must install it before
	// it asks for them.
	keepLogAfterInstall = time.Minute
)

func newSenders(n *Node) *senders {
	return &senders{
		node: n, slots: make(chan struct{}, n.cfg.MaxSnapshots),
		current: map[raft.NodeID]*outgoingSnapshot{}, recentInstalls: map[raft.NodeID]recentInstall{},
	}
}

// start begins to send a snapshot. Only the loop calls it.
func (s *senders) start(to raft.NodeID, term raft.Term) {
	ctx, cancel := context.WithCancel(s.node.running)
	x := &outgoingSnapshot{to: to, term: term, cancel: cancel, progress: SnapshotProgress{To: to}}
	s.mu.Lock()
	s.current[to] = x
	s.mu.Unlock()
	s.node.goroutines.Go(func() {
		defer cancel()
		s.send(ctx, x)
		select {
		case <-time.After(min(pausePerSnapshot*x.took, maxSnapshotPause)):
		case <-ctx.Done():
		}
		s.node.inbox.snapshotEnded(x)
	})
}

// ended records that the transfer of a snapshot has ended, and reports whether the core
// still waits for it. Only the loop calls it.
func (s *senders) ended(x *outgoingSnapshot) bool {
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
// The call does not wait for the transfers to end: a cancelled one may briefly overlap
// with its successor.
func (s *senders) cancelUnless(core *raft.Core) {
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
func (s *senders) keepLogAfter(now time.Time) raft.Index {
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

// forgetStored stops keeping the entries that followers have stored since their snapshots.
func (s *senders) forgetStored(peers []raft.PeerStatus) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range peers {
		if x, ok := s.current[p.ID]; ok { // a finished transfer stays in current during the pause that follows it
			x.keepAfter = max(x.keepAfter, p.MatchIndex)
		}
		if r, ok := s.recentInstalls[p.ID]; ok {
			s.recentInstalls[p.ID] = recentInstall{max(r.keepAfter, p.MatchIndex), r.until}
		}
	}
}

// progress returns the progress of all snapshots, sorted by follower.
func (s *senders) progress() []SnapshotProgress {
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
func (s *senders) taking() bool {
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
func (s *senders) change(alter func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	alter()
}

// send waits for its turn, takes a snapshot and sends it.
func (s *senders) send(ctx context.Context, x *outgoingSnapshot) {
	select {
	case s.slots <- struct{}{}:
		defer func() { <-s.slots }()
	case <-ctx.Done():
		return
	}
	log := s.node.cfg.Logger.With("to", x.to)
	// Set keepAfter before the snapshot is taken: from here on, the log must keep the
	// entries that the snapshot will not contain.
	s.change(func() { x.keepsLog, x.keepAfter = true, raft.Index(s.node.appliedIndex.Load()) })
	began := time.Now()
	source, err := s.node.cfg.StateMachine.Snapshot()
	x.took = time.Since(began)
	s.change(func() { x.taken = true })
	if err != nil {
		if ctx.Err() == nil {
			log.Warn("cannot take a snapshot for a follower; trying again if it still needs one", "error", err)
		}
		return
	}
	defer func() {
		if err := source.Close(); err != nil {
			log.Warn("cannot close a snapshot", "error", err)
		}
	}()
	offer := SnapshotOffer{
		From: s.node.cfg.ID, To: x.to, Term: x.term,
		Snapshot: source.Snapshot(), Size: source.Size(),
	}
	if ctx.Err() != nil {
		return // cancelled: the snapshot may contain entries that a later leader has committed
	}
	_, _ = rand.Read(offer.ID[:]) // never fails
	s.change(func() {
		x.keepAfter = offer.Snapshot.Last.Index
		x.progress.Snapshot, x.progress.Size = offer.Snapshot, offer.Size
	})
	started := time.Now()
	log.Info("sending a snapshot: the log no longer holds the entries that the follower needs",
		"last", offer.Snapshot.Last.Index, "bytes", offer.Size)
	switch err := s.offerUntilAccepted(ctx, x, offer, source); {
	case err == nil:
		log.Info("the follower has received the snapshot", "last", offer.Snapshot.Last.Index, "took", time.Since(started))
	case errors.Is(err, ErrSnapshotRefused):
		log.Info("the follower refused the snapshot", "last", offer.Snapshot.Last.Index, "reason", err)
		if x.maxOffset == 0 {
			return
		}
		// The follower may have the whole snapshot: it refuses a repeated offer if the
		// acknowledgement of the last chunk was lost.
	case ctx.Err() != nil:
		return
	default:
		log.Warn("sending a snapshot failed; trying again if the follower still needs one",
			"last", offer.Snapshot.Last.Index, "error", err)
		return
	}
	// The follower now needs the entries that were written during the transfer. If it
	// keeps up at all, it receives them in no more time than it took to write them.
	grace := max(keepLogAfterInstall, time.Since(started))
	s.change(func() {
		if s.current[x.to] == x {
			s.recentInstalls[x.to] = recentInstall{offer.Snapshot.Last.Index, time.Now().Add(grace)}
		}
	})
}

// offerUntilAccepted repeats the offer until the follower has the snapshot or refuses
// it, or until sendAttempts offers in a row have made no progress.
func (s *senders) offerUntilAccepted(ctx context.Context, x *outgoingSnapshot, offer SnapshotOffer, source SnapshotSource) error {
	for attempt := 1; ; attempt++ {
		before := x.maxOffset
		err := s.node.cfg.Transport.SendSnapshot(ctx, offer, source, func(offset uint64) {
			x.maxOffset = max(x.maxOffset, offset)
			s.change(func() { x.progress.Offset = offset })
		})
		switch {
		case err == nil || errors.Is(err, ErrSnapshotRefused):
			return err
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case x.maxOffset > before:
			attempt = 1
		case attempt >= sendAttempts:
			return err
		}
		s.node.cfg.Logger.Debug("sending a snapshot was interrupted; resuming", "to", x.to, "offset", x.maxOffset, "error", err)
		select {
		case <-time.After(s.node.cfg.Election): // time to reconnect
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// sendSnapshots starts to send the snapshots that the core requests.
func (l *loop) sendSnapshots(to []raft.NodeID) {
	for _, id := range to {
		l.node.senders.start(id, l.core.Term())
	}
}

// snapshotsEnded tells the core which transfers have ended.
func (l *loop) snapshotsEnded(ended []*outgoingSnapshot) {
	for _, x := range ended {
		if l.node.senders.ended(x) {
			l.core.SnapshotSent(x.to)
		}
	}
}
