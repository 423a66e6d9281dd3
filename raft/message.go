package raft

import "fmt"

// Message is a message from one server to another. Every message carries its sender's
// term (§5.1): terms act as a logical clock, and [Core.Step] compares them before it
// handles the body.
type Message struct {
	From, To NodeID
	Term     Term
	Body     Body
	// Instance identifies the sender's data directory, or is zero if unknown. It tells
	// a server from an earlier one with the same ID. The transport learns it once per
	// connection, so it is not part of the encoded message.
	Instance InstanceID
}

// Body is the content of a message: a pointer to one of the types below. Replies are
// separate messages, because they may arrive late, twice or never. The algorithm never
// waits for one.
type Body interface {
	kind() messageKind
	fmt.Stringer
}

// RequestVote asks for a vote (§5.2, Figure 2).
type RequestVote struct {
	// PreVote asks whether the receiver would vote for the sender, and changes no term
	// and no vote (thesis 9.6). The message carries the term in which the sender would
	// start an election: its current term plus one.
	PreVote bool
	// Transfer means that the leader itself asked for this election. Servers that still
	// hear from that leader answer the request nevertheless (thesis 4.2.3).
	Transfer bool
	// LastLog is the last entry of the candidate's log (§5.4.1).
	LastLog EntryID
}

// RequestVoteReply answers RequestVote.
type RequestVoteReply struct {
	PreVote bool
	Granted bool
}

// AppendEntries replicates log entries. Without entries it is a heartbeat (§5.2, §5.3).
// A heartbeat checks the log like any other AppendEntries.
type AppendEntries struct {
	// Prev is the entry immediately before the new ones (the paper's prevLogIndex and
	// prevLogTerm).
	Prev EntryID
	// Entries are contiguous and begin at Prev.Index+1. A heartbeat has none.
	Entries []Entry
	// LeaderCommit is the leader's commitIndex.
	LeaderCommit Index
	// Round is the number of the leader's latest round of messages in its term. The
	// reply repeats it. This proves that the follower still accepted this leader after
	// the round began: see confirm.go.
	Round uint64
	// Match is the last entry that the receiver has acknowledged in this term, as far
	// as the leader knows, or zero. A receiver without this entry has lost it: see
	// recovering.go. If Prev is before Match, the message also announces that all members
	// have stored Prev: see stored_by_all.go.
	Match EntryID
}

// AppendEntriesReply answers AppendEntries.
type AppendEntriesReply struct {
	// Success means that the receiver has the entry Prev. Its log is then equal to the
	// leader's, and durable, up to MatchIndex.
	Success    bool
	MatchIndex Index
	// Round is copied from the AppendEntries.
	Round uint64

	// MatchLost means that the receiver has lost the entry Match, which it had
	// acknowledged.
	MatchLost bool
	// Room is how much more the receiver can store: see room.go.
	Room Room

	// RejectedPrev is the Prev.Index of a rejected message. With it the leader
	// recognizes a late rejection.
	RejectedPrev Index
	// Hint, in a rejection, is the last entry of the receiver's log that can still
	// agree with the leader's log: see Core.nextAfterRejection. After a success, the core
	// ignores it, and hosts may use it: see raft/node/followers.go.
	Hint EntryID
}

// ReadIndex asks the leader, on behalf of a follower, for an index at which a
// linearizable read can be served (thesis 6.4).
type ReadIndex struct {
	// ID is chosen by the follower. It must never be used for another read, not even
	// after a restart.
	ID uint64
}

// ReadIndexReply answers ReadIndex, once a quorum has confirmed that the sender still
// leads.
type ReadIndexReply struct {
	ID uint64
	// Index is the read index, which is committed. The follower serves the read when it
	// has applied this entry.
	Index Index
}

// InstallSnapshot replaces a follower's state when the leader no longer has the log
// entries that the follower needs (§7). In the paper, each message carries a chunk of
// the state. Here, the hosts transfer the chunks, and this message reaches the
// receiver's core when all have arrived.
type InstallSnapshot struct {
	Snapshot Snapshot
}

// TimeoutNow tells a follower to start an election at once, because the leader
// transfers its leadership to it (thesis 3.10).
type TimeoutNow struct{}

func (*RequestVote) kind() messageKind        { return kindRequestVote }
func (*RequestVoteReply) kind() messageKind   { return kindRequestVoteReply }
func (*AppendEntries) kind() messageKind      { return kindAppendEntries }
func (*AppendEntriesReply) kind() messageKind { return kindAppendEntriesReply }
func (*ReadIndex) kind() messageKind          { return kindReadIndex }
func (*ReadIndexReply) kind() messageKind     { return kindReadIndexReply }

func (*InstallSnapshot) kind() messageKind { return kindInstallSnapshot }
func (*TimeoutNow) kind() messageKind      { return kindTimeoutNow }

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
