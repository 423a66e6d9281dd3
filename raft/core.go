package raft

import (
	"errors"
	"fmt"
	"slices"
)

// Core is the Raft state machine of one server. The host calls its methods from one
// goroutine, and then carries out the work that [Core.TakeOutput] returns.
//
// Pitfall 7 cannot happen here: the core never blocks and runs on one goroutine, so a
// condition that it has checked still holds when it acts on it.
//
// The fields of the paper's Figure 2 come first, and those of the extensions last.
type Core struct {
	cfg Config
	id  NodeID

	// Persistent state on all servers. Only adoptTerm, startElection and grantVote
	// change currentTerm and votedFor. Both are durable before any message that depends
	// on them is sent.
	currentTerm Term
	votedFor    NodeID
	log         raftLog

	// Volatile state on all servers.
	commitIndex Index // only commitTo changes it
	lastApplied Index // as reported by the host
	applying    Index // the last entry given to the host to apply

	// Volatile state on leaders: nextIndex and matchIndex of every other member.
	peers map[NodeID]*progress

	role   Role
	leader NodeID // the leader of currentTerm, or None if unknown
	// votesReceived holds the replies to this server's requests for votes.
	votesReceived map[NodeID]bool

	// Values derived from the configuration in force, which is the latest one in the
	// log.
	quorum  quorum
	members []NodeID // all members except this server, in ascending order
	isVoter bool     // whether this server is a voter in it

	// Time, in ticks.
	now              uint64
	electionElapsed  int
	electionTimeout  int
	heartbeatElapsed int

	// A leader's latest round of messages, and the reads that wait for one.
	round uint64
	reads leaderReads

	// Parts of the next Output.
	out            Output
	hardStateDirty bool // currentTerm or votedFor has to be written
	lastWrite      WriteID
	durableTerm    Term // the latest term on disk

	// verifiedIndex is the last entry up to which this log is known to equal the log of
	// the leader of currentTerm: see verified.go.
	verifiedIndex Index
	// leaderRound is the highest round number received from that leader.
	leaderRound uint64
	// leaderCommit is the highest commitIndex received from that leader. It is used for
	// monitoring only: see [Status] and LeftBehindAt.
	leaderCommit Index
	// storedByAll is an index up to which a leader has reported that all members have the
	// log on disk: see stored_by_all.go.
	storedByAll Index
	// installing is the snapshot that must replace this server's state, or nil.
	// installSubmitted reports whether the host is already installing it.
	installing       *Snapshot
	installSubmitted bool
	// recoverTo is the last entry of the log as it was before this server's disk lost
	// the end of it. It is zero if nothing is missing: see recovering.go.
	recoverTo      EntryID
	room           Room           // room.go
	transfer       transfer       // transfer.go
	diskCheck      diskCheck      // own_disk.go
	forwardedReads forwardedReads // follower_reads.go
}

// New returns the core of a server that starts or restarts, with the state found on its
// disk. A server without a configuration is passive until a leader sends it one.
//
// Pitfall 43 cannot happen here: commitIndex is not stored, so it cannot contradict the
// log.
func New(cfg Config, state InitialState) (*Core, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	log, applied := newLog(state.Log), state.State.Last
	lost := lostTail(log.lastID(), state.Log.Marker)
	if !log.matches(applied) && (state.Installed || lost != EntryID{}) {
		// The log lacks the last applied entry, but the state machine has the effects
		// of all entries up to it. So begin an empty log after that entry. This happens
		// if the server crashed after it installed a snapshot and before it replaced
		// the log, or if the disk has lost entries that were already applied.
		log.reset(state.State)
	}
	if applied.Index > log.last || applied.Index < log.start.Index {
		return nil, fmt.Errorf("%w: the state machine has applied index %d, the log holds %d to %d",
			ErrStateBeyondLog, applied.Index, log.start.Index+1, log.last)
	}
	c := &Core{
		cfg: cfg, id: cfg.ID,
		currentTerm: state.HardState.CurrentTerm,
		votedFor:    state.HardState.VotedFor,
		durableTerm: state.HardState.CurrentTerm,
		log:         log,
		recoverTo:   lost,
		// Applied entries were committed. Later entries may be committed, too; the
		// leader will report that. So commitIndex need not be stored (Figure 2).
		commitIndex: applied.Index,
		lastApplied: applied.Index,
		applying:    applied.Index,
	}
	if id := moreUpToDate(c.log.lastID(), lost); id.Term > c.currentTerm {
		return nil, fmt.Errorf("%w: the log ends with %s, but the current term is %d", ErrCorrupt, id, c.currentTerm)
	}
	if !c.log.matches(applied) {
		return nil, fmt.Errorf("%w: the state machine has applied %s, which is not in the log", ErrStateBeyondLog, applied)
	}
	c.log.configurationsCommitted(c.commitIndex)
	c.configurationChanged()
	c.resetElectionTimer()
	if c.recovering() {
		c.trace(Event{Kind: EventTailLost, Entry: c.recoverTo, Last: c.log.last})
		c.maybeRecovered()
	}
	return c, nil
}

// ErrStateBeyondLog means that the state machine holds effects of entries that are not
// in the log. The two do not belong to the same server, or one of them was restored
// from an older copy.
var ErrStateBeyondLog = errors.New("raft: the state machine and the log do not fit together: replace this server")

// Step handles one message. It compares the terms first (§5.1), so the handlers only
// see messages of the current term. There are two exceptions: a PreVote, see hasFutureTerm,
// and an InstallSnapshot of an earlier term, see replyToOldTerm.
//
// Step panics if a message contradicts the state of this server. If the sender may be a
// process that does not follow Raft, ask a [Guard] first.
//
// On a first reading, skip the extensions: sticksToLeader, hasFutureTerm and isPreVote
// (pre_vote.go), and isFromReplacedDisk (instance.go).
func (c *Core) Step(m Message) {
	if m.To != c.id {
		c.ignore(m, "addressed to another server")
		return
	}
	c.trace(Event{Kind: EventReceived, Message: m})
	switch {
	case m.Term < c.currentTerm:
		c.replyToOldTerm(m)
		return
	case m.Term > c.currentTerm && c.sticksToLeader(m):
		c.ignore(m, "heard from the leader recently")
		return
	case hasFutureTerm(m): // the term has not begun, so it must not be adopted
	case m.Term > c.currentTerm:
		leader := None
		if _, ok := m.Body.(*AppendEntries); ok {
			leader = m.From
		}
		c.becomeFollower(m.Term, leader) // rule:term.adopt §5.1
	}
	if c.isFromReplacedDisk(m) {
		c.ignore(m, "from a server whose disk was replaced")
		return
	}
	if isPreVote(m) {
		c.stepPreVote(m)
		return
	}
	switch body := m.Body.(type) {
	case *RequestVote:
		c.handleRequestVote(m, body)
	case *RequestVoteReply:
		c.handleRequestVoteReply(m, body)
	case *AppendEntries:
		c.handleAppendEntries(m, body)
	case *AppendEntriesReply:
		c.handleAppendEntriesReply(m, body)
	case *ReadIndex:
		c.handleReadIndex(m, body)
	case *ReadIndexReply:
		c.handleReadIndexReply(m, body)
	case *InstallSnapshot:
		c.followLeader(m.From)
		c.receiveSnapshot(body.Snapshot)
	case *TimeoutNow:
		c.handleTimeoutNow(m)
	}
}

// replyToOldTerm handles a message from an earlier term. It rejects a request with a
// reply that carries the current term, so that a deposed leader or a candidate that was
// disconnected learns about it. It ignores late replies, but accepts a late snapshot.
//
// The reply to AppendEntries leaves Round at zero. The sender may be the leader of the
// current term by the time the reply arrives, and would take the number for one of its
// new rounds.
func (c *Core) replyToOldTerm(m Message) {
	switch body := m.Body.(type) {
	case *AppendEntries: // rule:term.reject §5.1
		c.send(m.From, &AppendEntriesReply{})
	case *RequestVote: // rule:vote.reject §5.1
		c.send(m.From, &RequestVoteReply{PreVote: body.PreVote})
	case *InstallSnapshot: // it holds only committed entries, whatever its term
		c.receiveSnapshot(body.Snapshot)
	default: // rule:reply.term §5.1
		c.ignore(m, "earlier term")
	}
}

// Tick advances the core's time by one tick.
func (c *Core) Tick() {
	c.now++
	c.expireForwardedReads() // follower_reads.go
	if c.role == Leader {
		c.tickLeader()
		return
	}
	c.electionElapsed++
	c.allowForSlowDisks() // own_disk.go
	switch {
	case c.electionElapsed < c.electionTimeout:
	case c.mayCampaign():
		c.startPreVote()
	case c.leader != None:
		// This server, for example a learner, cannot start an election. But it must
		// not keep reporting a dead leader.
		c.leaderLost("no message from the leader for an election timeout")
	}
}

// leaderLost makes a follower forget its leader without changing the term. Reads that
// were forwarded to that leader fail, so that clients can retry on another server.
func (c *Core) leaderLost(cause string) {
	c.leader = None
	c.failReads()
	c.trace(Event{Kind: EventRole, Cause: cause})
}

// mayCampaign reports whether this server may start an election: it is not recovering
// lost entries, it is not installing a snapshot, and it is a voter in the latest
// committed configuration or in a later one.
//
// It is not enough to look at the latest configuration (thesis 4.2.2). Suppose that a
// leader removes itself and crashes while only its own disk has that entry. The entry
// makes its log the most up-to-date one, so perhaps no other server can win an
// election. This server must then start one, although it is not a voter in the latest
// configuration of its log.
func (c *Core) mayCampaign() bool {
	return !c.recovering() && // rule:recover.campaign balsa
		c.installing == nil && slices.ContainsFunc(c.log.configurations, func(ic IndexedConfiguration) bool {
		return c.isVoterIn(ic.Configuration) // rule:member.campaign thesis 4.2.2
	})
}

// becomeFollower makes this server a follower in the given term, from any other role.
// Within the same term its vote does not change: a candidate that loses to another one
// has still voted for itself.
func (c *Core) becomeFollower(term Term, leader NodeID) {
	c.adoptTerm(term)
	wasLeader := c.role == Leader
	if c.role != Follower || c.leader != leader {
		c.failReads()
	}
	c.role, c.leader = Follower, leader
	c.peers, c.votesReceived = nil, nil
	c.transfer = transfer{}
	if wasLeader {
		c.resetElectionTimer()
	}
	c.trace(Event{Kind: EventRole})
}

// adoptTerm moves to a newer term, in which this server has not voted yet.
func (c *Core) adoptTerm(term Term) {
	switch {
	case term < c.currentTerm:
		invariantViolated("term decreases from %d to %d", c.currentTerm, term) // rule:term.monotonic §5.1
	case term > c.currentTerm:
		c.currentTerm, c.votedFor = term, None
		c.hardStateDirty = true
		c.verifiedIndex, c.leaderRound = 0, 0
		c.leaderCommit = 0
	}
}

// configurationChanged updates the fields that are derived from the configuration in
// force.
func (c *Core) configurationChanged() {
	configuration := c.log.configuration()
	c.quorum = configuration.quorum()
	c.isVoter = c.isVoterIn(configuration)
	c.members = configuration.idsOf(func(m Member) bool { return m.ID != c.id })
	if c.role != Leader {
		return
	}
	for _, id := range c.members {
		if c.peers[id] == nil {
			c.peers[id] = newProgress(c.log.last, c.now)
		}
	}
	for id := range c.peers {
		if !slices.Contains(c.members, id) {
			delete(c.peers, id)
		}
	}
	if to := c.transfer.to; to != None && !configuration.IsVoter(to) {
		c.transfer = transfer{}
	}
}

// resetElectionTimer starts a new election timeout of random length (§5.2). A running
// server does so for four reasons only: it receives a message, or a part of one, from
// the current leader, it grants a vote, it starts an election, or it steps down as
// leader. If other messages reset the timer, a server that cannot win could keep the
// others from starting an election.
func (c *Core) resetElectionTimer() {
	c.electionElapsed = 0
	c.electionTimeout = c.cfg.ElectionTicks + c.cfg.Random(c.cfg.ElectionTicks) // rule:timer.random §5.2
}

// invariantViolated panics: this server's state breaks a rule of Raft. It cannot be
// trusted any more, so the only safe action is to stop. The other servers continue.
func invariantViolated(format string, args ...any) {
	panic("raft: broken invariant: " + fmt.Sprintf(format, args...))
}
