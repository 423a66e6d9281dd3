package protocol

import (
	"cmp"
	"fmt"

	"balsa/raft"
	"balsa/raft/course"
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
	Note    string
}

type persistent struct {
	CurrentTerm *raft.Term
	VotedFor    *raft.NodeID
	// Keep is the number of entries before Log that are unchanged.
	Keep uint `json:",omitempty"`
	Log  *[]entry
	// Snapshot is nil if it is unchanged.
	Snapshot *snapshot `json:",omitempty"`
}

type state struct {
	Role string
	persistent
	CommitIndex *raft.Index
	// A negative NextIndex wraps around as in Go, so that the judge names the same rule.
	NextIndex  map[raft.NodeID]int64
	MatchIndex map[raft.NodeID]raft.Index
	// Only a store has these. Values is nil if it is unchanged.
	LastApplied *raft.Index       `json:",omitempty"`
	Values      map[string]string `json:",omitzero"`
}

type action struct {
	Do string
	// Send
	To      raft.NodeID
	Message *message
	// Save
	persistent
	// AnswerRead, Reply and Fail
	ID    *uint64
	Index *raft.Index
	// Result is a string in Reply, and a bool in Line.
	Result any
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

// message is any of the messages, as a program sends it.
type message struct {
	Type                                   string
	From                                   raft.NodeID // ignored
	Term                                   *raft.Term
	LastLog, Prev, Hint                    raft.EntryID
	Entries                                []entry
	LeaderCommit, MatchIndex, RejectedPrev raft.Index
	Granted, Success                       bool
	Round                                  uint64
	Snapshot                               *snapshot
	Terms                                  []raft.Term // ignored
}

var (
	roles = map[string]raft.Role{"follower": raft.Follower, "candidate": raft.Candidate, "leader": raft.Leader}
	kinds = map[string]raft.EntryKind{"command": raft.EntryCommand, "no-op": raft.EntryNoop, "configuration": raft.EntryConfiguration, compacted: course.EntryCompacted}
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
		if all[i] = (entry{e.Index, e.Term, compacted, ""}); e.Kind != course.EntryCompacted {
			all[i].Kind, all[i].Data = cmp.Or(e.Kind, raft.EntryNoop).String(), encodeData(e)
		}
	}
	return all
}

func appendDecoded(log []raft.Entry, entries []entry) []raft.Entry {
	for _, e := range entries {
		kind, known := kinds[e.Kind]
		if !known {
			panic(invalid(`the Kind of entry %d is %.40q; want "command", "no-op", "configuration" or "compacted"`, e.Index, e.Kind))
		}
		if kind == course.EntryCompacted {
			log = append(log, raft.Entry{Index: e.Index, Term: e.Term, Kind: kind})
			continue
		}
		data, err := decodeData(e.Data)
		if err != nil {
			panic(invalid("the Data of entry %d is %.40q; want the unchanged Command that it was given, or an empty string", e.Index, e.Data))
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
	case *course.InstallSnapshot:
		return struct {
			header
			Snapshot *snapshot
			Terms    []raft.Term
		}{header{"InstallSnapshot", m.From, m.Term}, encodeSnapshot(b.Snapshot), b.Terms}
	}
	panic(fmt.Sprintf("version %d of the protocol has no message %v", Version, m.Body))
}

// body returns the message of a server with this state.
func (m message) body(sender *course.State) raft.Body {
	switch m.Type {
	case "RequestVote":
		return &raft.RequestVote{LastLog: m.LastLog}
	case "RequestVoteReply":
		return &raft.RequestVoteReply{Granted: m.Granted}
	case "AppendEntries":
		entries := appendDecoded(nil, m.Entries)
		for i, e := range entries { // a program need not remove the commands itself
			if 1 < e.Index && e.Index <= sender.Snapshot.Last.Index {
				entries[i].Kind = course.EntryCompacted
			}
		}
		return &raft.AppendEntries{Prev: m.Prev, Entries: entries, LeaderCommit: m.LeaderCommit, Round: m.Round}
	case "InstallSnapshot":
		return &course.InstallSnapshot{Snapshot: m.Snapshot.or(sender.Snapshot)}
	case "AppendEntriesReply":
		return &raft.AppendEntriesReply{Success: m.Success, MatchIndex: m.MatchIndex, RejectedPrev: m.RejectedPrev, Hint: m.Hint, Round: m.Round}
	}
	panic(invalid("the Type of a Message is %.40q; want RequestVote, RequestVoteReply, AppendEntries, AppendEntriesReply or InstallSnapshot", m.Type))
}
