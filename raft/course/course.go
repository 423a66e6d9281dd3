// Package course is what you need to write your own Raft: see docs/course/exercises.md. It is public
// because your server imports it.
//
// You implement [Server]. The simulator calls its methods one at a time, and reads the
// [State] after each call. The server acts on the world only through its [Host]. In the second
// exercise, the server becomes a [Store].
package course

import "balsa/raft"

// State has the variables of Figure 2 of the Raft paper. Each server has its own.
type State struct {
	// ID is this server, and Peers are all others. Neither changes.
	ID    raft.NodeID
	Peers []raft.NodeID
	// Role is raft.Follower after each start, and later raft.Candidate or raft.Leader.
	Role raft.Role

	// CurrentTerm, VotedFor and Log are persistent: after a restart, they are as they were at
	// the last call of [Host.Save].
	CurrentTerm raft.Term
	// VotedFor is raft.None if the server has not voted in this term.
	VotedFor raft.NodeID
	// Log[i] is the entry with index i. Log[0] is a placeholder with index 0 and term 0.
	Log []raft.Entry
	// Snapshot is persistent, too. Only a [Store] has one.
	Snapshot Snapshot

	// CommitIndex is 0 after each start, or the last index of Snapshot. The host applies the
	// entries up to it, unless the server is a Store.
	CommitIndex raft.Index
	// NextIndex and MatchIndex are what a leader knows about the logs of its Peers. They are
	// empty after each start.
	NextIndex, MatchIndex map[raft.NodeID]raft.Index
}

// Host is the network, the disk and the clock of a server. None of its methods waits.
type Host interface {
	// Send sends a copy of a message to one of the Peers, and adds the sender and its
	// CurrentTerm. The message leaves when the server's method has returned, and everything
	// that it has saved is on disk.
	Send(to raft.NodeID, body raft.Body)
	// Save stores CurrentTerm, VotedFor and Log as they are now.
	Save()
	// ResetElectionTimer postpones [Server.ElectionTimeout] by a whole election timeout.
	ResetElectionTimer()
	// AnswerRead lets the host answer a read as soon as it has applied the entry at the index.
	// When a leader steps down, the host fails its open reads, and ignores later answers.
	AnswerRead(id uint64, index raft.Index)
}

// Server is one server of a Raft cluster. After a crash, a new one takes its place.
type Server interface {
	// ElectionTimeout is called on a follower or a candidate whose election timer has run out.
	// The timer then starts again.
	ElectionTimeout()
	// HeartbeatTimeout is called on a leader, several times per election timeout.
	HeartbeatTimeout()
	// Receive is called with a message from another server.
	Receive(raft.Message)
	// Propose is called on a leader, which must append the command to its log.
	Propose(command []byte)
	// Read is called on a leader, which must call [Host.AnswerRead] when that is safe.
	Read(id uint64)
}
