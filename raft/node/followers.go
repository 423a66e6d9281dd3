package node

import (
	"cmp"
	"maps"

	"balsa/raft"
)

// How far the followers have applied the log.
//
// Raft's leader knows only what its followers have stored. But a server with the whole log may still need
// minutes to apply it, for example after a restart, and as a leader it would answer no client until then.
// So each successful AppendEntriesReply also carries the next entry that its sender will apply.

// follower is the content of a follower's last reply.
type follower struct {
	at    int64 // the tick at which it arrived
	room  raft.Room
	match raft.Index
	// nextToApply and match are zero after a rejection.
	nextToApply raft.Index
}

// followers are the replies that this node has received as the leader of a term.
type followers struct {
	term raft.Term
	last map[raft.NodeID]follower
}

// reportApplied completes the replies among the messages that this node sends.
func (l *loop) reportApplied(messages []raft.Message) {
	for _, m := range messages {
		if reply, ok := m.Body.(*raft.AppendEntriesReply); ok && reply.Success {
			reply.NextToApply = l.applied() + 1
		}
	}
}

// noteApplied records a message that the core has received, if it is the reply of a follower.
func (l *loop) noteApplied(m raft.Message) {
	reply, ok := m.Body.(*raft.AppendEntriesReply)
	if !ok || l.core.Role() != raft.Leader || m.Term != l.core.Term() {
		return
	}
	member, ok := l.core.Configuration().Configuration.Member(m.From)
	if !ok || m.Instance != member.Instance && m.Instance != (raft.InstanceID{}) {
		return
	}
	if l.followers.term != m.Term {
		l.followers = followers{m.Term, map[raft.NodeID]follower{}}
	}
	f := follower{at: l.now, room: reply.Room}
	if reply.Success {
		f.match = max(reply.MatchIndex, l.followers.last[m.From].match)
		f.nextToApply = reply.NextToApply // a restart can lower it, so only the last reply counts
	}
	l.followers.last[m.From] = f
}

// successor returns the best next leader among the voters that have replied recently and are eligible,
// or raft.None.
func (l *loop) successor(eligible func(follower) bool) raft.NodeID {
	if l.followers.term != l.core.Term() {
		return raft.None
	}
	best := raft.None
	for _, m := range l.core.Configuration().Configuration.Members {
		f, ok := l.followers.last[m.ID]
		if !ok || !m.Voter || l.now-f.at > l.ticks(l.node.cfg.Election) || !eligible(f) {
			continue
		}
		if best == raft.None || l.isBetterSuccessor(f, l.followers.last[best]) {
			best = m.ID
		}
	}
	return best
}

// forgetRemoved deletes the replies of servers that are no longer members. No newer reply would replace
// them, so a full disk that one has reported would count for the rest of the term.
func (f *followers) forgetRemoved(c raft.Configuration) {
	maps.DeleteFunc(f.last, func(id raft.NodeID, _ follower) bool {
		_, isMember := c.Member(id)
		return !isMember
	})
}

// anyIsFull reports whether a follower has last reported a full disk.
func (f *followers) anyIsFull() bool {
	for _, follower := range f.last {
		if follower.room >= raft.OnlyReserve {
			return true
		}
	}
	return false
}

// isBetterSuccessor prefers a follower with nearly the whole log, and then one with more room, as the core
// does. Next comes the one that has applied more.
func (l *loop) isBetterSuccessor(f, g follower) bool {
	lag := raft.Index(cmp.Or(l.node.cfg.Limits.MaxPromotionLag, raft.DefaultMaxPromotionLag))
	if caughtUp := f.match+lag >= l.core.CommitIndex(); caughtUp != (g.match+lag >= l.core.CommitIndex()) {
		return caughtUp
	}
	return cmp.Or(
		cmp.Compare(g.room, f.room),
		cmp.Compare(f.nextToApply, g.nextToApply),
		cmp.Compare(f.match, g.match),
	) > 0
}
