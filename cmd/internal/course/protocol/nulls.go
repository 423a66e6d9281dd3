package protocol

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"balsa/raft"
)

// An optional number that is null counts as 0, because many libraries send an unset field that way.
// But JavaScript also sends NaN as null, so the explanation of a failure must tell null from 0.

// nullObserver is a Host that wants to know which numbers in an answer were null.
type nullObserver interface {
	SentNull(server raft.NodeID, fields []string)
}

// null records whether a JSON value is null.
type null bool

func (n *null) UnmarshalJSON(text []byte) error {
	*n = string(text) == "null"
	return nil
}

// These types mirror the optional numbers of wire.go.
type (
	nullID       struct{ Index, Term null }
	nullSnapshot struct{ Last nullID }
	nullState    struct {
		Keep                  null
		Log                   []nullID
		Snapshot              nullSnapshot
		NextIndex, MatchIndex map[raft.NodeID]null
	}
	nullMessage struct {
		LastLog, Prev, Hint                           nullID
		Entries                                       []nullID
		LeaderCommit, MatchIndex, RejectedPrev, Round null
		Snapshot                                      nullSnapshot
	}
	nullAction struct {
		To      null
		Message nullMessage
		nullState
	}
)

// nulls are the names of fields.
type nulls []string

// findNulls returns the numbers that are null in the text of an answer, except those that have no meaning there.
func findNulls(text []byte, a answer) (found nulls) {
	if bytes.Count(text, []byte("null")) == bytes.Count(text, []byte(`"VotedFor":null`)) {
		return nil // most answers need not be decoded again
	}
	var n struct {
		Actions []nullAction
		State   nullState
	}
	_ = json.Unmarshal(text, &n) // it has been decoded with stricter types
	for i, do := range a.Actions {
		switch {
		case do.Do == "Send" && do.Message != nil:
			found.add(n.Actions[i].To, "To")
			found.addMessage(n.Actions[i].Message, *do.Message)
		case do.Do == "Save":
			found.addState(n.Actions[i].nullState, state{persistent: do.persistent})
		}
	}
	if a.State != nil {
		found.addState(n.State, *a.State)
	}
	return found
}

func (found *nulls) add(n null, field string) {
	if bool(n) && !slices.Contains(*found, field) {
		*found = append(*found, field)
	}
}

func (found *nulls) addIDs(field string, ids ...nullID) {
	for _, id := range ids {
		found.add(id.Index, field+".Index")
		found.add(id.Term, field+".Term")
	}
}

func (found *nulls) addMessage(n nullMessage, m message) {
	switch m.Type {
	case "RequestVote":
		found.addIDs("LastLog", n.LastLog)
	case "InstallSnapshot":
		found.addIDs("Snapshot.Last", n.Snapshot.Last)
	case "AppendEntries":
		found.addIDs("Prev", n.Prev)
		found.addIDs("Entries[…]", n.Entries...)
		found.add(n.LeaderCommit, "LeaderCommit")
		found.add(n.Round, "Round")
	case "AppendEntriesReply":
		if m.Success {
			found.add(n.MatchIndex, "MatchIndex")
		} else {
			found.add(n.RejectedPrev, "RejectedPrev")
			found.addIDs("Hint", n.Hint)
		}
		found.add(n.Round, "Round")
	}
}

func (found *nulls) addState(n nullState, s state) {
	if whole := s.Log != nil && len(*s.Log) > 0 && (*s.Log)[0].Index == 0; !whole {
		found.add(n.Keep, "Keep")
	}
	found.addIDs("Log[…]", n.Log...)
	found.addIDs("Snapshot.Last", n.Snapshot.Last)
	if s.Role == "leader" {
		found.addPeers("NextIndex", n.NextIndex)
		found.addPeers("MatchIndex", n.MatchIndex)
	}
}

func (found *nulls) addPeers(field string, peers map[raft.NodeID]null) {
	for _, id := range slices.Sorted(maps.Keys(peers)) {
		found.add(peers[id], fmt.Sprintf("%s[%s]", field, id))
	}
}
