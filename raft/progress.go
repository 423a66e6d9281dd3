package raft

// progressState determines how the leader sends entries to a follower.
type progressState uint8

const (
	// probing: the leader does not know up to which entry the follower's log matches.
	// It sends one AppendEntries with entries, the probe, and waits for the reply. If
	// the probe is lost, the follower's reply to the next heartbeat serves the same
	// purpose, because a heartbeat makes the same log check.
	probing progressState = iota
	// replicating: the logs match. The leader sends new entries without waiting for
	// replies (pipelining, thesis 10.2.2), up to the limits of the window.
	replicating
	// needsSnapshot: the log no longer has the entries that the follower needs (§7).
	// The leader sends only heartbeats. The follower accepts them once it has the
	// snapshot.
	needsSnapshot
)

func (s progressState) String() string {
	return [...]string{"probe", "replicate", "snapshot"}[s]
}

// progress is the leader's view of one follower. Only the methods in this file change
// its state:
//
//	probing        -> replicating    the follower accepts an AppendEntries
//	replicating    -> probing        it rejects one, or the connection breaks
//	any state      -> needsSnapshot  the log no longer has the next entry
//	needsSnapshot  -> replicating    the follower has installed the snapshot
//	any state      -> probing        the follower's disk lost acknowledged entries
//
// Invariant: match < next.
type progress struct {
	// match is the paper's matchIndex: up to this entry, the follower's log is known to
	// be durable and equal to the leader's. It decreases only if the follower reports
	// that its disk has lost entries.
	match Index
	// next is the paper's nextIndex: the first entry of the next message. It is a
	// guess. If it is wrong, the follower rejects the message and the leader tries
	// again.
	next  Index
	state progressState

	// probeSent reports whether a probe is in flight.
	probeSent bool
	// flow limits the messages in flight: see flow_control.go.
	flow flowControl
	// sendingSnapshot reports whether the host is sending a snapshot to the follower.
	// The core does not request another one before tick snapshotRetryAt.
	sendingSnapshot bool
	snapshotRetryAt uint64
	// loading reports whether the host is reading old entries for this follower from
	// disk.
	loading bool

	// heartbeatDue reports whether the follower has yet to be sent a message of the
	// latest round.
	heartbeatDue bool
	// round is the latest round that the follower has replied to before a quorum had: see
	// confirm.go.
	round uint64
	// lastReply is the tick of the follower's last reply, and room is how much more the
	// follower can store, according to that reply.
	lastReply uint64
	room      Room
}

// newProgress returns the initial state of Figure 2: nextIndex is just after the
// leader's last entry, and matchIndex is zero.
func newProgress(lastIndex Index, now uint64) *progress {
	return &progress{next: lastIndex + 1, lastReply: now, flow: flowControl{bytesOnWayLimit: initialBytesOnWay}}
}

// sent records that a message with entries was sent.
func (p *progress) sent(entries []Entry, round, now uint64) {
	if p.state == probing {
		p.probeSent = true
		return
	}
	p.next = entries[len(entries)-1].Index + 1
	p.flow.sent(entries, round, now)
}

// acknowledged records that the follower's log matches up to index i. The leader's log
// begins after logStart. Replies may arrive late and out of order, so match and next
// never decrease here.
func (p *progress) acknowledged(i, logStart Index) {
	p.match = max(p.match, i) // rule:match.monotonic §5.3
	p.next = max(p.next, p.match+1)
	p.flow.acknowledged(p.match)
	if p.state == probing || p.state == needsSnapshot && p.match >= logStart {
		p.becomeReplicating()
	}
}

// rejected records that the follower does not have the entry at index prev, and sets
// nextIndex to next. It returns false if the rejection is outdated.
func (p *progress) rejected(prev, next Index) bool {
	switch {
	case p.state == needsSnapshot:
		return false // expected until the snapshot is installed
	case prev <= p.match:
		return false // a late reply: the logs match there
	case p.state == probing && prev != p.next-1:
		return false // a late reply: not to the probe in flight
	}
	p.becomeProbing(next)
	return true
}

// forgetMatch records that the follower has lost acknowledged entries. Probing starts
// again at index prev.
func (p *progress) forgetMatch(prev Index) {
	p.reset(probing)
	p.match, p.next = 0, prev+1
}

// connectionLost returns to the last acknowledged entry, because messages in flight may
// be lost.
func (p *progress) connectionLost() {
	if p.state == replicating {
		p.becomeProbing(p.match + 1)
	}
	p.probeSent = false
}

func (p *progress) becomeProbing(next Index) {
	p.reset(probing)
	p.next = max(next, p.match+1) // rule:append.backup §5.3
}

func (p *progress) becomeReplicating() {
	p.reset(replicating)
	p.next = p.match + 1
}

func (p *progress) becomeNeedsSnapshot() { p.reset(needsSnapshot) }

func (p *progress) reset(s progressState) {
	p.state, p.probeSent, p.loading = s, false, false
	p.flow.emptyWindow()
}
