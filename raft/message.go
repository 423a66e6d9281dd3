package raft

import "fmt"

// The paper's messages come first: RequestVote and AppendEntries with their replies (Figure 2),
// and InstallSnapshot (Figure 13). The paper's term is Message.Term, and its candidateId and
// leaderId are Message.From. If a field belongs to an extension, its comment names the file.

// Message is a message from one server to another. Every message carries its sender's
// term (§5.1): terms act as a logical clock, and [Core.Step] compares them before it
// handles the body.
type Message struct {
	From, To NodeID
	Term     Term
	Body     Body
	// Instance identifies the sender's data directory, or is zero if unknown. It tells
	// a server from an earlier one with the same ID. The transport learns it once per
	// connection, so it is not part of the encoded message: see instance.go.
	Instance InstanceID
}

// Body is the content of a message: a pointer to one of the types below. Replies are
// separate messages, because they may arrive late, twice or never. The algorithm never
// waits for one.
type Body interface {
	kind() messageKind
	fmt.Stringer
}

// RequestVote asks for a vote (§5.2). The paper's message has only LastLog.
type RequestVote struct {
	// PreVote only asks whether the receiver would vote for the sender in the next term,
	// and changes no term and no vote: see pre_vote.go.
	PreVote bool
	// Transfer means that the leader itself asked for this election, so servers that
	// still hear from that leader answer, too: see transfer.go.
	Transfer bool
	// LastLog is the last entry of the candidate's log (the paper's lastLogIndex and
	// lastLogTerm).
	LastLog EntryID
}

// RequestVoteReply answers RequestVote.
type RequestVoteReply struct {
	PreVote bool // copied from the request: see pre_vote.go
	Granted bool // the paper's voteGranted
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

	// Round numbers the leader's latest round of messages. The reply repeats it, which
	// proves that the follower accepted this leader after the round began: see confirm.go.
	Round uint64
	// Match is the last entry that the receiver has acknowledged in this term, as far
	// as the leader knows, or zero. A receiver without this entry has lost it: see
	// recovering.go.
	Match EntryID
}

// AppendEntriesReply answers AppendEntries. The paper's reply has only Success, because
// the caller of an RPC knows what it has sent. Here, a reply is a separate message, so
// MatchIndex or RejectedPrev tells the leader which entries the reply is about.
type AppendEntriesReply struct {
	// Success means that the receiver has the entry Prev. Its log is then equal to the
	// leader's, and durable, up to MatchIndex.
	Success    bool
	MatchIndex Index

	// Round is copied from the AppendEntries: see confirm.go.
	Round uint64
	// MatchLost means that the receiver has lost the entry Match, which it had
	// acknowledged: see recovering.go.
	MatchLost bool
	// Room is how much more the receiver can store: see room.go.
	Room Room
	// NextToApply, in a successful reply, is the next entry that the receiver will apply.
	// The host fills it in, and the core ignores it: see node/followers.go.
	NextToApply Index

	// RejectedPrev is the Prev.Index of a rejected message. With it the leader
	// recognizes a late rejection.
	RejectedPrev Index
	// Hint, in a rejection, is the last entry of the receiver's log that can still
	// agree with the leader's log: see Core.nextAfterRejection.
	Hint EntryID
}

// InstallSnapshot replaces a follower's state when the leader no longer has the log
// entries that the follower needs (§7). In the paper, each message carries a chunk of
// the state. Here, the hosts transfer the chunks, and this message reaches the
// receiver's core when all have arrived.
type InstallSnapshot struct {
	Snapshot Snapshot
}

// The remaining messages are from the thesis.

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

// TimeoutNow tells a follower to start an election at once, because the leader
// transfers its leadership to it (thesis 3.10).
type TimeoutNow struct{}

func (*RequestVote) kind() messageKind        { return kindRequestVote }
func (*RequestVoteReply) kind() messageKind   { return kindRequestVoteReply }
func (*AppendEntries) kind() messageKind      { return kindAppendEntries }
func (*AppendEntriesReply) kind() messageKind { return kindAppendEntriesReply }
func (*ReadIndex) kind() messageKind          { return kindReadIndex }
func (*ReadIndexReply) kind() messageKind     { return kindReadIndexReply }
func (*InstallSnapshot) kind() messageKind    { return kindInstallSnapshot }
func (*TimeoutNow) kind() messageKind         { return kindTimeoutNow }
