package modelcheck

import (
	"fmt"
	"slices"

	"balsa/raft"
	"balsa/raft/internal/check"
)

// The checks of whole states against Raft's guarantees (Figure 3). Most of them are in
// package check, which the simulator uses, too.

func (x *step) violated(rule, format string, args ...any) {
	if x.violation == nil {
		x.violation = &violation{rule: rule, what: fmt.Sprintf(format, args...)}
	}
}

// server returns the server with index i, in the next state.
func (x *step) server(i int) *server { return x.c.servers.things[x.next.servers[i]] }

func (x *step) view(i int) *view { return &x.c.views[x.next.servers[i]] }

// check checks the result of an action on a server.
func (x *step) check(i int, before serverRef, o *outcome) {
	for _, f := range o.facts {
		switch f.kind {
		case factElected:
			x.checkElection(i, f.term)
		case factVoted:
			x.checkVote(i, f)
		case factCommitted:
			x.checkCommit(i, f, x.c.servers.things[before])
		case factApplied:
			if !x.history.committed.Holds(f.index, f.chain) {
				x.violated("State Machine Safety", "n%d has applied entries up to %d that differ from the committed ones", i+1, f.index)
			}
		case factSnapshot, factCompacted:
			if f.index > 0 && (!x.history.committed.Holds(f.index, f.chain) || !x.history.committed.HoldsID(raft.EntryID{Term: f.term, Index: f.index})) {
				x.violated("Snapshots", "n%d replaces its log up to entry %d of term %d, which no leader has committed", i+1, f.index, f.term)
			}
		case factAnswered:
			x.checkRead(i, f.read)
		}
	}
	if o.after == before || x.violation != nil {
		return
	}
	x.checkLogMatching(i)
	x.checkMatchIndexes(i)
	x.checkInForce(i)
}

// checkElection checks Election Safety: at most one leader in a term.
func (x *step) checkElection(i int, term raft.Term) {
	y := x.mutableHistory()
	for _, l := range y.leaders {
		if l.term == term {
			x.violated("Election Safety", "n%d is elected in term %d, in which %s was elected before", i+1, term, l.node)
			return
		}
	}
	y.leaders = append(slices.Clone(y.leaders), termLeader{term: term, node: raft.NodeID(i + 1)})
	slices.SortFunc(y.leaders, compareLeaders)
	x.checkLeaderCompleteness(i, term)
}

func (x *step) checkLeaderCompleteness(i int, term raft.Term) {
	x.history.committed.LeaderCompleteness(x.violated, raft.NodeID(i+1), &x.server(i).log, term)
}

// checkVote checks that a server votes for only one candidate in a term, even across
// restarts.
func (x *step) checkVote(i int, f fact) {
	vote := termLeader{term: f.term, node: f.node, voter: raft.NodeID(i + 1)}
	for _, l := range x.history.votes {
		if l.term == f.term && l.voter == vote.voter && l.node != f.node {
			x.violated("One Vote", "%s votes for %s in term %d, in which it has already voted for %s", vote.voter, f.node, f.term, l.node)
			return
		}
	}
	disk := x.server(i).disk.hardState
	if known := disk.CurrentTerm > f.term || disk.CurrentTerm == f.term && disk.VotedFor == f.node; known || slices.Contains(x.history.votes, vote) {
		return
	}
	y := x.mutableHistory()
	y.votes = append(slices.Clone(y.votes), vote)
	slices.SortFunc(y.votes, compareLeaders)
}

// checkCommit checks an advance of a server's commitIndex. Every server must commit the
// same entry at an index (State Machine Safety). The first server to do so must be a
// leader, a quorum of the disks must hold the entry at that time, and every leader of a
// later term must have it.
func (x *step) checkCommit(i int, f fact, before *server) {
	n := f.index
	if !x.history.committed.Commit(x.violated, raft.NodeID(i+1), f.role, f.log, n) {
		x.committedLate(n, f)
		return
	}
	y := x.mutableHistory()
	for next := y.committed.Last() + 1; next <= n; next++ {
		y.committed.Add(f.log.At(next), f.term)
	}
	chain := y.committed.ChainAt(n)
	x.checkCommitQuorum(i, n, chain, f.log.InForce().Configuration, before.log.InForce().Configuration)
	for other := range x.c.scope.servers() {
		if v := x.view(other); v.role == raft.Leader && v.term > f.term {
			x.checkLeaderCompleteness(other, v.term)
		}
	}
}

// committedLate handles a leader that commits entries which a later leader has already
// committed. This can happen because of acknowledgements that were delayed for long.
func (x *step) committedLate(n raft.Index, f fact) {
	if late := &x.history.committed; f.role == raft.Leader && n <= late.Last() && late.Leaders[n-1] > f.term {
		late = &x.mutableHistory().committed
		late.Leaders = slices.Clone(late.Leaders)
		late.Earlier(n, f.term)
	}
}

// checkCommitQuorum checks that a quorum of the leader's configuration holds the
// committed entry on disk. If the leader has appended a new configuration in the same
// turn, the previous one is acceptable, too. A server that knows it has lost the entry
// counts as holding it, because it votes only for candidates that have the entry.
func (x *step) checkCommitQuorum(i int, n raft.Index, chain uint64, now, before raft.Configuration) {
	id := x.history.committed.Records[n-1].Entry.ID()
	held := func(m raft.Member) bool {
		if int(m.ID) > x.c.scope.servers() {
			return false
		}
		lost := x.view(int(m.ID) - 1).lost
		return x.server(int(m.ID)-1).durable().Holds(n, chain) ||
			lost.Term > id.Term || lost.Term == id.Term && lost.Index >= id.Index
	}
	if !check.Quorum(now, held) && !check.Quorum(before, held) {
		x.violated("Durability", "n%d commits %d, which is not on a quorum of the disks of %s", i+1, n, now)
	}
}

// checkRead checks that a read sees everything that was known to be committed when it was
// requested.
// This is stronger than linearizability, which only requires it to see acknowledged
// writes.
func (x *step) checkRead(i int, r raft.ReadResult) {
	at := slices.IndexFunc(x.history.reads, func(p pendingRead) bool { return p.id == r.ID })
	if at < 0 || x.history.reads[at].from != raft.NodeID(i+1) {
		x.violated("Reads", "n%d answers read %d, which is not pending there", i+1, r.ID)
		return
	}
	floor := x.history.reads[at].floor
	y := x.mutableHistory()
	y.reads = slices.Delete(slices.Clone(y.reads), at, at+1)
	switch {
	case r.Failed:
	case r.Index < floor:
		x.violated("Linearizable Reads", "n%d gives read %d the index %d, but %d was known to be committed when it was requested", i+1, r.ID, r.Index, floor)
	case r.Index > y.committed.Last():
		x.violated("Linearizable Reads", "n%d gives read %d the index %d, but only %d is known to be committed", i+1, r.ID, r.Index, y.committed.Last())
	}
}

// checkLogMatching checks that two logs with a common entry are equal up to that entry.
func (x *step) checkLogMatching(i int) {
	mine := &x.server(i).log
	for other := range x.c.scope.servers() {
		log := &x.server(other).log
		if other == i {
			continue
		}
		for n := min(mine.Last(), log.Last()); n > 0; n-- {
			a, b := mine.At(n), log.At(n)
			if a.Entry.Term == b.Entry.Term && a.Chain != b.Chain {
				x.violated("Log Matching", "the logs of n%d and n%d both contain %s, but differ before it", i+1, other+1, a.Entry.ID())
			}
		}
	}
}

// checkMatchIndexes checks the match indexes of leaders: the follower's disk must hold the
// leader's log up to there, unless the follower has moved to a later term or knows that
// it has lost entries.
func (x *step) checkMatchIndexes(i int) {
	for leader := range x.c.scope.servers() {
		v := x.view(leader)
		if v.role != raft.Leader {
			continue
		}
		for other := range x.c.scope.servers() {
			match := v.match[other]
			if leader != i && other != i || match == 0 || x.view(other).durable > v.term || x.view(other).lost != (raft.EntryID{}) {
				continue
			}
			log := &x.server(leader).log
			chain, known := log.ChainAt(match)
			if !known || !x.server(other).durable().Holds(match, chain) {
				x.violated("Match Index", "n%d believes that the disk of n%d holds its log up to %d, but that disk ends at %d",
					leader+1, other+1, match, x.server(other).durable().Last())
			}
		}
	}
}
