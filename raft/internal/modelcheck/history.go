package modelcheck

import (
	"slices"

	"balsa/raft"
	"balsa/raft/internal/check"
)

// history contains the past events that later events could contradict, even if no server
// remembers them. A history is immutable once it belongs to a state. States with
// different histories are distinct, so a history must not contain more than necessary.
type history struct {
	// leaders are the elected leaders, for terms in which another one could still be
	// elected.
	leaders []termLeader
	// votes are votes that were sent but are not on the voter's disk. A correct core
	// never does that. With an incorrect one, they reveal the violation.
	votes []termLeader
	// committed is the committed log, with the term of the leader that committed each
	// entry.
	committed check.History
	// reads are the unanswered reads.
	reads []pendingRead
}

// termLeader is a leader elected in a term, or a vote.
type termLeader struct {
	term        raft.Term
	node, voter raft.NodeID
}

// pendingRead is a read requested from a server. floor is the highest committed index at
// that time.
type pendingRead struct {
	id    uint64
	from  raft.NodeID
	floor raft.Index
}

func (y *history) encode(buf []byte, rename raft.Renaming) []byte {
	for _, list := range [][]termLeader{y.leaders, y.votes} {
		list = slices.Clone(list)
		for i := range list {
			list[i].node, list[i].voter = rename(list[i].node), rename(list[i].voter)
		}
		slices.SortFunc(list, compareLeaders)
		buf = putNumbers(buf, uint64(len(list)))
		for _, l := range list {
			buf = putNumbers(buf, uint64(l.term), uint64(l.node), uint64(l.voter))
		}
	}
	buf = putNumbers(buf, uint64(y.committed.Last()))
	for i, r := range y.committed.Records {
		buf = putNumbers(appendEntry(buf, r.Entry, rename), uint64(y.committed.Leaders[i]))
	}
	buf = putNumbers(buf, uint64(len(y.reads)))
	for _, r := range y.reads {
		buf = putNumbers(buf, r.id, uint64(rename(r.from)), uint64(r.floor))
	}
	return buf
}

// key is a shorter version of encode without a renaming: it replaces each entry by the
// hash of the log up to that entry.
func (y *history) key(buf []byte) []byte {
	for _, list := range [][]termLeader{y.leaders, y.votes} {
		buf = putNumbers(buf, uint64(len(list)))
		for _, l := range list {
			buf = putNumbers(buf, uint64(l.term), uint64(l.node), uint64(l.voter))
		}
	}
	buf = putNumbers(buf, uint64(y.committed.Last()))
	for i, r := range y.committed.Records {
		buf = putNumbers(buf, r.Chain, uint64(y.committed.Leaders[i]))
	}
	for _, r := range y.reads {
		buf = putNumbers(buf, r.id, uint64(r.from), uint64(r.floor))
	}
	return buf
}

func compareLeaders(a, b termLeader) int {
	return int(a.term)*1000 + int(a.voter) - int(b.term)*1000 - int(b.voter)
}

func (y *history) clone() *history {
	return &history{
		leaders: slices.Clip(y.leaders), votes: slices.Clip(y.votes),
		committed: check.History{Records: slices.Clip(y.committed.Records), Leaders: slices.Clip(y.committed.Leaders)},
		reads:     slices.Clip(y.reads),
	}
}
