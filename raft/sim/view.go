package sim

import (
	"slices"

	"balsa/raft"
	"balsa/raft/internal/check"
)

// view is the oracle's knowledge of one incarnation of a core.
type view struct {
	// log is the log after all writes that the core has requested. Right after each
	// output, this is the core's whole log.
	log       check.Log
	lastWrite raft.WriteID
	hardState raft.HardState
	commit    raft.Index
	handed    raft.Index // the last entry handed to the state machine
	// installing is true while a snapshot is being installed.
	installing bool
	// leads is the term in which the core leads, or zero. match is what it knows about
	// the other servers' logs in that term.
	leads raft.Term
	match [maxNodes]matchIndex
	// confirmations records the replies that confirm its leadership in that term.
	confirmations confirmations
	// sender is the disk of the server whose message the core is processing.
	sender raft.InstanceID
	// checked is the entry of the configuration in force that was last checked.
	checked raft.EntryID

	// Events of the current turn, and the state at its beginning: the configurations in
	// the log (the last is in force), the end of the log and its hash, commitIndex, the
	// role and the leader, and the number of ticks that should have no effect.
	began struct {
		configurations []raft.IndexedConfiguration
		last           raft.Index
		chain          uint64
		commit         raft.Index
		role           raft.Role
		leader         raft.NodeID
		quiet          int
	}
	ticks      int
	newCommits []raft.Event
	elected    bool // in term electedIn, though it may have lost leadership since
	electedIn  raft.Term
	campaigned bool
	replies    bool
	successors []raft.NodeID // targets of current and earlier transfers of leadership
}

// matchIndex is a leader's match index for the server with a certain disk.
type matchIndex struct {
	instance raft.InstanceID
	index    raft.Index
}

// newView returns the view of a core that starts with its node's durable data.
func newView(n *node) view {
	return view{
		log: n.durableState().log.Clone(), hardState: n.disk.hardState,
		commit: n.machine.applied.Index, handed: n.machine.applied.Index,
	}
}

// turn begins a turn.
func (v *view) turn(n *node) {
	v.began.configurations, v.began.last, v.began.commit = v.log.Configurations, v.log.Last(), v.commit
	v.began.chain, _ = v.log.ChainAt(v.began.last)
	v.began.role, v.began.leader = n.core.Role(), n.core.Leader()
	v.ticks = 0
	if n.full != nil {
		v.began.quiet = n.full.QuietTicks()
		v.successors = append(v.successors[:0], n.full.TransferringTo())
	}
}

// before returns the configuration that was in force when the turn began.
func (v *view) before() raft.Configuration {
	if n := len(v.began.configurations); n > 0 {
		return v.began.configurations[n-1].Configuration
	}
	return raft.Configuration{}
}

// committedBefore reports whether the configuration that was in force when the turn began
// was committed in this turn, before entry i.
func (v *view) committedBefore(i raft.Index) bool {
	n := len(v.began.configurations)
	return n > 0 && slices.ContainsFunc(v.newCommits, func(e raft.Event) bool {
		return e.Last >= v.began.configurations[n-1].Index && e.Last < i
	})
}

// durableState is the part of a server's state that survives a crash.
type durableState struct {
	hardState raft.HardState
	log       *check.Log
}

// durableState returns what the server would have if it crashed now. If its state machine
// contains entries that the log has lost, or a snapshot that the stored log does not
// continue, then the log is replaced at the next start: it begins after the state (see
// raft.InitialState).
func (n *node) durableState() durableState {
	log, state, o := &n.disk.log, &n.machine.flushed, n.w.oracle
	replaced := state.installed != nil || older(log.LastID(), n.disk.marker)
	if !replaced || state.applied.Index == 0 || log.Holds(state.applied.Index, state.chain) {
		return durableState{n.disk.hardState, log}
	}
	behind := check.After(state.snapshot(), o.appliedBy(state))
	return durableState{n.disk.hardState, &behind}
}

// durableStateOf returns the durable state of a member, whether it is running, down, or
// has lost its disk. It is empty for a member that never existed.
func (o *oracle) durableStateOf(m raft.Member) durableState {
	if n := o.w.node(m.ID); n.is(m) {
		return n.durableState()
	}
	if s, known := o.wipedDisks[m.Instance]; known {
		return s
	}
	return durableState{log: &check.Log{}}
}

// recordWipe keeps the contents of a disk that is about to be wiped. Entries committed
// with its help still count as held by it. That is safe: the server no longer votes, so
// it cannot help elect a leader without them.
func (o *oracle) recordWipe(n *node) {
	s := n.durableState()
	log := s.log.Clone()
	o.wipedDisks[n.instance] = durableState{s.hardState, &log}
}
