package server

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"balsa/api/wire"
	"balsa/cmd/balsa/internal/overview"
	"balsa/raft"
	"balsa/raft/view"
)

const (
	// maxPast and maxEvents limit the memory of a history.
	maxPast   = 1000
	maxEvents = 100
	// minPast periods are kept however old they are, because the overview finds the elections in them.
	minPast = 200
)

// history records the recent past of this node for its reports. The watch goroutine fills it, so
// that the Raft loop does not have to.
type history struct {
	id      raft.NodeID
	started time.Time

	mu     sync.Mutex
	past   []overview.Period
	events []wire.Event
	writes []float64
	// absences are those of other members, and contacts has their current state.
	absences []*overview.Absence
	contacts map[raft.NodeID]*contact
	// last is the status at the end of the last interval in writes.
	last measurement
	// configuration is the last committed one that was observed.
	configuration *raft.Configuration
}

// measurement is the number of writes applied so far. It is useful only if this node was up to date.
type measurement struct {
	at       time.Time
	writes   uint64
	upToDate bool
}

func newHistory(id raft.NodeID, now time.Time) *history {
	h := &history{id: id, started: now, contacts: map[raft.NodeID]*contact{}}
	h.past = []overview.Period{{Since: now.UnixMilli(), Up: true}}
	h.addEvent(now, id, "node %d started", id)
	return h
}

// observe records what has changed since the last call.
func (h *history) observe(now time.Time, status raft.Status) {
	h.mu.Lock()
	defer h.mu.Unlock()
	p := overview.Period{
		Leader: uint64(status.Leader),
		Since:  h.past[len(h.past)-1].Since, Up: true, Role: status.Role.String(), Term: uint64(status.CurrentTerm),
		Member: memberKind(status),
	}
	if p != h.past[len(h.past)-1] {
		p.Since = now.UnixMilli()
		h.past = append(h.past, p)
		// Keep the period that lasted when the visible past began.
		start := now.Add(-overview.PastTime).UnixMilli()
		for len(h.past) > maxPast || len(h.past) > minPast && h.past[1].Since < start {
			h.past = slices.Delete(h.past, 0, 1)
		}
	}
	h.observeMembers(now, status)
}

func memberKind(status raft.Status) string {
	_, member := status.Configuration.Member(status.ID)
	switch {
	case status.Configuration.IsVoter(status.ID):
		return view.Voter
	case member:
		return view.Learner
	}
	return ""
}

// measureWrites counts the writes that were applied in each interval. Every member can do
// this, so that the past of the cluster survives its leader.
func (h *history) measureWrites(now time.Time, status raft.Status, writes uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	passed := now.Sub(h.last.at)
	if passed < overview.WriteInterval-statusInterval/2 { // this may be called a little early
		return
	}
	m := measurement{at: now, writes: writes}
	if !h.last.at.IsZero() { // a node that has just started is about to apply old entries
		m.upToDate = status.Leader != raft.None && status.LeaderCommit <= status.CommitIndex+overview.CatchUpThreshold
		rate := -1.0 // a node that was behind receives old entries, too
		if m.upToDate && h.last.upToDate {
			rate = float64(int(float64(m.writes-h.last.writes)/passed.Seconds() + 0.5))
		}
		h.writes = append(h.writes, rate)
		h.writes = h.writes[max(0, len(h.writes)-int(overview.PastTime/overview.WriteInterval)):]
	}
	h.last = m
}

// observeMembers records committed changes of the members. After a restart, a node receives old
// changes again: it ignores them.
func (h *history) observeMembers(now time.Time, status raft.Status) {
	if status.ConfigurationIndex == 0 || status.ConfigurationIndex > status.CommitIndex || status.Configuration.Joint() {
		return
	}
	before, after := h.configuration, status.Configuration
	h.configuration = &after
	if before == nil || status.LeaderCommit > status.CommitIndex+overview.CatchUpThreshold || slices.Equal(before.Members, after.Members) {
		return
	}
	for _, m := range after.Members {
		old, known := before.Member(m.ID)
		switch {
		case !known || old.Instance != m.Instance:
			h.addEvent(now, m.ID, "node %d joined as a learner", m.ID)
		case m.Voter && !old.Voter:
			h.addEvent(now, m.ID, "node %d became a voter", m.ID)
		case !m.Voter && old.Voter:
			h.addEvent(now, m.ID, "node %d became a learner", m.ID)
		}
	}
	for _, m := range before.Members {
		if _, remains := after.Member(m.ID); !remains {
			h.addEvent(now, m.ID, "node %d was removed", m.ID)
		}
	}
}

// event records an important event of the Raft core.
func (h *history) event(now time.Time, e raft.Event) {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case e.Kind == raft.EventQuorumLost:
		h.addEvent(now, h.id, "node %d stopped leading, because no majority responded", h.id)
	case e.Kind == raft.EventSlowDisk:
		h.addEvent(now, h.id, "node %d gives up leadership, because its disk is slower than the others", h.id)
	case e.Kind == raft.EventTransfer && e.Cause == "":
		h.addEvent(now, h.id, "node %d transfers leadership to node %d", h.id, e.Peer)
	case e.Kind == raft.EventTransfer:
		h.addEvent(now, h.id, "node %d keeps leadership, because node %d did not take over in time", h.id, e.Peer)
	case e.Kind == raft.EventTailLost && e.Peer == raft.None:
		h.addEvent(now, h.id, "the disk of node %d has lost the end of the log", h.id)
	case e.Kind == raft.EventRecovered:
		h.addEvent(now, h.id, "node %d recovered its log", h.id)
	case e.Kind == raft.EventInstalled:
		h.addEvent(now, h.id, "node %d received a snapshot", h.id)
	}
}

// room records that this node has room for more data, or no longer has any.
func (h *history) room(now time.Time, room raft.Room, reason string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if room == raft.RoomForAll {
		h.addEvent(now, h.id, "node %d has room for more data again", h.id)
		return
	}
	h.addEvent(now, h.id, "node %d has no room for more data: %s", h.id, reason)
}

func (h *history) addEvent(now time.Time, about raft.NodeID, format string, args ...any) {
	h.events = append(h.events, wire.Event{Time: now.UnixMilli(), Node: uint64(about), Text: overview.Sentence(fmt.Sprintf(format, args...))})
	h.events = h.events[max(0, len(h.events)-maxEvents):]
}

// addTo adds the recorded past to a report.
func (h *history) addTo(r *overview.Report) {
	h.mu.Lock()
	defer h.mu.Unlock()
	r.Started = h.started.UnixMilli()
	r.Past, r.Events, r.Writes = slices.Clone(h.past), slices.Clone(h.events), slices.Clone(h.writes)
	for _, a := range h.absences {
		r.Absences = append(r.Absences, *a)
	}
}
