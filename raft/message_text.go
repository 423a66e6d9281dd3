package raft

import "fmt"

// Messages as text, for logs, scripts and the lab.

func (m Message) String() string {
	return fmt.Sprintf("%s->%s t%d %s", m.From, m.To, m.Term, m.Body)
}

func (b *RequestVote) String() string {
	name := "RequestVote"
	if b.PreVote {
		name = "PreVote"
	}
	if b.Transfer {
		name += " (transfer)"
	}
	return fmt.Sprintf("%s last=%s", name, b.LastLog)
}

func (b *RequestVoteReply) String() string {
	name, result := "RequestVoteReply", "refused"
	if b.PreVote {
		name = "PreVoteReply"
	}
	if b.Granted {
		result = "granted"
	}
	return name + " " + result
}

func (b *AppendEntries) String() string {
	entries := "heartbeat"
	if n := len(b.Entries); n == 1 {
		entries = "[" + b.Entries[0].ID().String() + "]"
	} else if n > 1 {
		entries = fmt.Sprintf("[%s..%s]", b.Entries[0].ID(), b.Entries[n-1].ID())
	}
	return fmt.Sprintf("AppendEntries prev=%s %s commit=%d round=%d", b.Prev, entries, b.LeaderCommit, b.Round)
}

func (b *AppendEntriesReply) String() string {
	s := fmt.Sprintf("AppendEntriesReply rejected prev=%d hint=%s round=%d", b.RejectedPrev, b.Hint, b.Round)
	if b.Success {
		s = fmt.Sprintf("AppendEntriesReply ok match=%d round=%d", b.MatchIndex, b.Round)
	}
	if b.MatchLost {
		s += " lost"
	}
	if b.Room != RoomForAll {
		s += " " + b.Room.String()
	}
	return s
}

func (b *ReadIndex) String() string { return fmt.Sprintf("ReadIndex id=%d", b.ID) }

func (b *ReadIndexReply) String() string {
	return fmt.Sprintf("ReadIndexReply id=%d index=%d", b.ID, b.Index)
}

func (b *InstallSnapshot) String() string { return "InstallSnapshot " + b.Snapshot.String() }
func (*TimeoutNow) String() string        { return "TimeoutNow" }

// String returns the entry ID as index/term, for example 5/t2.
func (id EntryID) String() string { return fmt.Sprintf("%d/t%d", id.Index, id.Term) }
