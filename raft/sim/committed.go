package sim

import (
	"slices"

	"balsa/raft"
	"balsa/raft/internal/check"
)

// committedLog is the committed log, and the results of applying it serially.
//
// There is only one, until a violation makes servers commit different entries at the same
// index. If the run continues (see [Explore]), there are then several, and the oracle
// checks each server against the one that it follows. Example: n1 commits entry 3, n5
// becomes leader without it and commits another entry 3. That is reported. From then on,
// n1 may apply its own entry 3, and n2, which follows n5, the other one.
type committedLog struct {
	history check.History
	// actions are the actions in which the entries were committed: see [Violation].
	actions []int
	// configurations are the committed configurations.
	configurations []committedConfiguration
	// replay is the state after applying the committed log serially. digests are the
	// hashes of that state after each index.
	replay  state
	digests []uint64
	// effects are the results of the committed requests, by serial number. newest is the
	// newest committed request of each client.
	effects map[uint64]effect
	newest  map[int]uint64
}

func newCommittedLog(keys int) *committedLog {
	return &committedLog{replay: newMachine(keys).state, effects: map[uint64]effect{}, newest: map[int]uint64{}}
}

// committedAt returns the action that committed entry i, or zero.
func (l *committedLog) committedAt(i raft.Index) int {
	if i == 0 || i > l.history.Last() {
		return 0
	}
	return l.actions[i-1]
}

// recordsUpTo returns the beginning of the committed log. If entry i was not committed, a
// violation has already been reported.
func (l *committedLog) recordsUpTo(i raft.Index) []check.Record {
	if i > l.history.Last() {
		return make([]check.Record, i)
	}
	return l.history.Records[:i]
}

// upTo returns a copy of the beginning of the committed log.
func (l *committedLog) upTo(last raft.Index) *committedLog {
	c := newCommittedLog(len(l.replay.items))
	c.history = check.History{Records: slices.Clip(l.history.Records[:last]), Leaders: slices.Clone(l.history.Leaders[:last])}
	c.actions, c.digests = slices.Clip(l.actions[:last]), slices.Clip(l.digests[:last])
	for _, x := range l.configurations {
		if x.Index <= last {
			c.configurations = append(c.configurations, x)
		}
	}
	for _, r := range c.history.Records {
		c.execute(r.Entry)
	}
	return c
}

// logThat returns a committed log for which the function is true. If there is none, it
// returns the one that has grown last.
func (o *oracle) logThat(is func(*committedLog) bool) *committedLog {
	if len(o.logs) > 1 && !is(o.committedLog) {
		if i := slices.IndexFunc(o.logs, is); i >= 0 {
			return o.logs[i]
		}
	}
	return o.committedLog
}

// holding returns the committed log that has the given hash at index i.
func (o *oracle) holding(i raft.Index, chain uint64) *committedLog {
	return o.logThat(func(l *committedLog) bool { return l.history.Holds(i, chain) })
}

// labeled returns the committed log that contains an entry.
func (o *oracle) labeled(id raft.EntryID) *committedLog {
	return o.logThat(func(l *committedLog) bool { return l.history.HoldsID(id) })
}

// appliedBy returns the entries that a state machine has applied.
func (o *oracle) appliedBy(s *state) []check.Record {
	return o.holding(s.applied.Index, s.chain).recordsUpTo(s.applied.Index)
}

// requestCommittedAt returns the action that committed a request, or zero.
func (o *oracle) requestCommittedAt(serial uint64) int {
	l := o.logThat(func(l *committedLog) bool { return l.effects[serial].entry > 0 })
	return l.committedAt(l.effects[serial].entry)
}

// followedBy returns the committed log that has the most in common with a server's log.
func (o *oracle) followedBy(log *check.Log) *committedLog {
	best := o.committedLog
	if len(o.logs) > 1 {
		for _, l := range o.logs {
			if l.history.Common(log) > best.history.Common(log) {
				best = l
			}
		}
	}
	return best
}

// fork returns a committed log to which the entries of a server's log can be added: l, or
// a copy of its beginning if the server's log differs from it.
func (o *oracle) fork(l *committedLog, log *check.Log) *committedLog {
	common := l.history.Common(log)
	if common == l.history.Last() {
		return l
	}
	c := l.upTo(common)
	o.logs = append(o.logs, c)
	return c
}

// roleOf returns the role of a server that commits an entry. After a violation, logs that
// differ at one index can contain the same entries after it. If the leader has committed
// one of these, its followers may commit it, too.
func (o *oracle) roleOf(e raft.Event, log *check.Log) raft.Role {
	if len(o.logs) > 1 && e.Last <= log.Last() && o.labeled(log.ID(e.Last)).history.HoldsID(log.ID(e.Last)) {
		return raft.Leader
	}
	return e.Role
}

// noLeader is the term of entries that some server has treated as committed although no
// leader had committed them. New leaders may lack them.
const noLeader = ^raft.Term(0)

// recordApplied adds an entry to the committed log that a server has applied although it
// was not committed. Its effects are visible, and the entries after it build on it.
func (o *oracle) recordApplied(n *node, e raft.Entry) {
	before := e.Index - 1
	precedes := func(l *committedLog) bool {
		return before <= l.history.Last() && check.Chain(l.history.ChainAt(before), e) == n.machine.chain
	}
	l := o.logThat(precedes)
	if !o.w.continues() || !precedes(l) {
		return
	}
	if before < l.history.Last() {
		l = l.upTo(before)
		o.logs = append(o.logs, l)
	}
	o.committedLog = l
	o.recordCommitted(check.Record{Entry: e, Chain: n.machine.chain}, noLeader)
}
