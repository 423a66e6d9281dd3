package autopilot

import (
	"errors"
	"log/slog"
	"maps"
	"time"

	"balsa/raft"
)

// memory holds what a leader has observed in earlier checks. It starts empty in each
// term, because a new leader does not know how long a condition has lasted; waiting a
// little longer is safe. Keeping a history of gossip on every node would save little:
// only a leader knows how long Raft has been in contact with a node.
type memory struct {
	term    raft.Term
	began   time.Time
	servers map[identity]*history
	// before and latest are earlier commit indexes. before is at least Silence old,
	// once the leader has led for that long.
	before, latest commitMark
	refusals       map[string]refusal // by the text of the action
}

// history records when each condition began; a zero time means that it does not hold.
type history struct {
	healthySince, absentSince, leftSince, addressSince, outsideSince time.Time

	address string
	// wasOutside means that the node was not a member when this leader first saw it.
	wasOutside bool
	// awaited means that a removal has waited for this node to get a vote: see remove.go.
	awaited bool
	// logged lists the topics that were already logged for the node. topic is the current one.
	logged     map[string]bool
	topic      string
	topicSince time.Time
}

type commitMark struct {
	at    time.Time
	index raft.Index
}

// refusal is the reason why an action was rejected, and when it may be tried again.
type refusal struct {
	err   error
	until time.Time
}

func newMemory(term raft.Term) *memory {
	return &memory{
		term:     term,
		began:    time.Now(),
		servers:  make(map[identity]*history),
		refusals: make(map[string]refusal),
	}
}

// observe records the current state and sets the fields of servers that depend on
// earlier checks. It forgets nodes that are no longer seen, so that invented nodes
// cannot fill the memory.
func (m *memory) observe(cfg Config, w clusterState, servers []*server) {
	m.markCommit(cfg, w)
	maps.DeleteFunc(m.refusals, func(_ string, r refusal) bool {
		return w.time.Sub(r.until) > cfg.StabilizationTime
	})
	histories := make(map[identity]*history, len(servers))
	for _, s := range servers {
		h := m.servers[s.identity]
		if h == nil {
			h = &history{wasOutside: s.member == nil, logged: make(map[string]bool)}
		}
		histories[s.identity] = h
		s.healthy = s.member != nil && (s.self || m.inContact(cfg, w, s))
		h.observe(w.time, s)
	}
	m.servers = histories
}

func (h *history) observe(now time.Time, s *server) {
	s.addedInTerm = h.wasOutside && s.member != nil
	h.awaited = h.awaited && !s.votes()
	if s.alive() && s.seen.RPCAddr != h.address {
		h.address, h.addressSince = s.seen.RPCAddr, time.Time{}
	}
	s.healthyFor = trackSince(&h.healthySince, s.healthy && s.alive(), now)
	s.absentFor = trackSince(&h.absentSince, !s.alive(), now)
	s.left = trackSince(&h.leftSince, s.hasLeft(), now)
	s.outsideFor = trackSince(&h.outsideSince, s.member == nil, now)
	s.sameAddressFor = trackSince(&h.addressSince, s.alive(), now)
}

// trackSince updates the time since which a condition holds, and returns for how long
// it has held.
func trackSince(since *time.Time, holds bool, now time.Time) time.Duration {
	switch {
	case !holds:
		*since = time.Time{}
		return 0
	case since.IsZero():
		*since = now
	}
	return now.Sub(*since)
}

// markCommit records the commit index, so that memory.before is at least Silence old.
func (m *memory) markCommit(cfg Config, w clusterState) {
	now := commitMark{w.time, w.status.CommitIndex}
	switch {
	case m.latest.at.IsZero():
		m.before, m.latest = now, now
	case w.time.Sub(m.latest.at) >= cfg.Silence:
		m.before, m.latest = m.latest, now
	}
}

// inContact reports whether a member answers and has everything that was committed a
// moment ago. Comparing it only with the current commit index would be simpler, but
// under load a learner that keeps up would fail again and again because of the entries
// in flight.
func (m *memory) inContact(cfg Config, w clusterState, s *server) bool {
	return s.match > 0 && s.silent <= cfg.Silence &&
		(s.match >= m.before.index || isCaughtUp(cfg, w.status, s))
}

// isCaughtUp reports whether a member lacks at most MaxLag committed entries, the limit
// for a promotion.
func isCaughtUp(cfg Config, status raft.Status, s *server) bool {
	return s.match+raft.Index(cfg.MaxLag) >= status.CommitIndex
}

// refused records that an action was rejected, and reports whether this is the first
// time. The action is postponed for a few checks, so that others get their turn.
func (m *memory) refused(cfg Config, a *action, err error, now time.Time) (first bool) {
	_, again := m.refusals[a.String()]
	m.refusals[a.String()] = refusal{err, now.Add(3 * cfg.Interval)}
	return !again
}

// postponed returns the error because of which an action is not tried yet, or nil.
func (m *memory) postponed(a *action, now time.Time) error {
	if r, ok := m.refusals[a.String()]; ok && now.Before(r.until) {
		return r.err
	}
	return nil
}

// rejection returns the error with which [Config.Admit] has rejected the node that the action
// adds, or nil.
func (m *memory) rejection(a *action) error {
	if reason, ok := errors.AsType[rejection](m.refusals[a.String()].err); ok {
		return reason
	}
	return nil
}

// warnAfter is how long a condition must last until it is logged as a warning. A restart, for
// example, takes less. Gossip usually declares a dead node dead within this time, so that the
// warning can mention it.
const warnAfter = 10 * time.Second

// isNews reports whether to log a note, and marks its topic as logged. A warning is logged
// again if the condition has been over in the meantime.
func (m *memory) isNews(who identity, n note, now time.Time) bool {
	h := m.servers[who]
	if h == nil {
		return false
	}
	warning := n.level == slog.LevelWarn
	if n.topic != h.topic {
		h.topic, h.topicSince = n.topic, now
		if warning {
			delete(h.logged, n.topic)
		}
	}
	if n.topic == "" || h.logged[n.topic] || warning && now.Sub(h.topicSince) < warnAfter {
		return false
	}
	h.logged[n.topic] = true
	return true
}
