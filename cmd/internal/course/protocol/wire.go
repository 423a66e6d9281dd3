package protocol

import (
	"cmp"
	"encoding/base64"
	"fmt"

	"balsa/raft"
)

// The JSON forms. Their names are those of package course, which the judge uses in its reports.
// A field that an answer must have is a pointer. An invalid value is a panic, like a misuse of a Host.

// request lacks its Number, so that equal calls have equal texts.
type request struct {
	Server  raft.NodeID
	Call    string
	Peers   []raft.NodeID `json:",omitempty"`
	State   *state        `json:",omitempty"`
	Message any           `json:",omitempty"`
	Command *string       `json:",omitempty"`
	ID      *uint64       `json:",omitempty"`
	Invert  int           `json:",omitempty"`
}

type answer struct {
	Number  int
	Actions []action
	State   *state
	Panic   string
}

type persistent struct {
	CurrentTerm *raft.Term
	VotedFor    *raft.NodeID
	// Keep is the number of entries before Log that are unchanged.
	Keep uint `json:",omitempty"`
	Log  *[]entry
}

type state struct {
	Role string
	persistent
	CommitIndex *raft.Index
	// A negative NextIndex wraps around as in Go, so that the judge names the same rule.
	NextIndex  map[raft.NodeID]int64
	MatchIndex map[raft.NodeID]raft.Index
}

type action struct {
	Do string
	// Send
	To      raft.NodeID
	Message *message
	// Save
	persistent
	// AnswerRead
	ID    *uint64
	Index *raft.Index
	// Line
	line
	State *state
}

type entry struct {
	Index raft.Index
	Term  raft.Term
	Kind  string
	Data  string
}

// message is any of the four messages, as a program sends it.
type message struct {
	Type                                   string
	From                                   raft.NodeID // ignored
	Term                                   *raft.Term
	LastLog, Prev, Hint                    raft.EntryID
	Entries                                []entry
	LeaderCommit, MatchIndex, RejectedPrev raft.Index
	Granted, Success                       bool
	Round                                  uint64
}

var (
	roles = map[string]raft.Role{"follower": raft.Follower, "candidate": raft.Candidate, "leader": raft.Leader}
	kinds = map[string]raft.EntryKind{"command": raft.EntryCommand, "no-op": raft.EntryNoop, "configuration": raft.EntryConfiguration}
)

func invalid(format string, args ...any) string {
	return "its answer is invalid: " + fmt.Sprintf(format, args...)
}

// required returns the value of a field that an answer must have.
func required[T any](field *T, name string) T {
	if field == nil {
		panic(invalid("%s is missing or null", name))
	}
	return *field
}

func encodeEntries(entries []raft.Entry) []entry {
	all := make([]entry, len(entries))
	for i, e := range entries {
		all[i] = entry{e.Index, e.Term, cmp.Or(e.Kind, raft.EntryNoop).String(), base64.StdEncoding.EncodeToString(e.Data)}
	}
	return all
}

func appendDecoded(log []raft.Entry, entries []entry) []raft.Entry {
	for _, e := range entries {
		kind, known := kinds[e.Kind]
		if !known {
			panic(invalid(`the Kind of entry %d is %.40q; want "command", "no-op" or "configuration"`, e.Index, e.Kind))
		}
		data, err := base64.StdEncoding.DecodeString(e.Data)
		if err != nil {
			panic(invalid("the Data of entry %d is %.40q; want the unchanged Command of Propose, or an empty string", e.Index, e.Data))
		}
		log = append(log, raft.NewEntry(raft.EntryID{Index: e.Index, Term: e.Term}, kind, data))
	}
	return log
}

// encodeMessage returns a message with all fields of its type, and no others.
func encodeMessage(m raft.Message) any {
	type header struct {
		Type string
		From raft.NodeID
		Term raft.Term
	}
	switch b := m.Body.(type) {
	case *raft.RequestVote:
		return struct {
			header
			LastLog raft.EntryID
		}{header{"RequestVote", m.From, m.Term}, b.LastLog}
	case *raft.RequestVoteReply:
		return struct {
			header
			Granted bool
		}{header{"RequestVoteReply", m.From, m.Term}, b.Granted}
	case *raft.AppendEntries:
		return struct {
			header
			Prev         raft.EntryID
			Entries      []entry
			LeaderCommit raft.Index
			Round        uint64
		}{header{"AppendEntries", m.From, m.Term}, b.Prev, encodeEntries(b.Entries), b.LeaderCommit, b.Round}
	case *raft.AppendEntriesReply:
		return struct {
			header
			Success                  bool
			MatchIndex, RejectedPrev raft.Index
			Hint                     raft.EntryID
			Round                    uint64
		}{header{"AppendEntriesReply", m.From, m.Term}, b.Success, b.MatchIndex, b.RejectedPrev, b.Hint, b.Round}
	}
	panic(fmt.Sprintf("version %d of the protocol has no message %v", Version, m.Body))
}

func (m message) body() raft.Body {
	switch m.Type {
	case "RequestVote":
		return &raft.RequestVote{LastLog: m.LastLog}
	case "RequestVoteReply":
		return &raft.RequestVoteReply{Granted: m.Granted}
	case "AppendEntries":
		return &raft.AppendEntries{Prev: m.Prev, Entries: appendDecoded(nil, m.Entries), LeaderCommit: m.LeaderCommit, Round: m.Round}
	case "AppendEntriesReply":
		return &raft.AppendEntriesReply{Success: m.Success, MatchIndex: m.MatchIndex, RejectedPrev: m.RejectedPrev, Hint: m.Hint, Round: m.Round}
	}
	panic(invalid("the Type of a Message is %.40q; want RequestVote, RequestVoteReply, AppendEntries or AppendEntriesReply", m.Type))
}
