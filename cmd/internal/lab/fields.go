package lab

import (
	"fmt"
	"strings"

	"balsa/raft"
)

// messageFields returns a message's kind and fields. Each field is named as in the book and the code, with
// the paper's name in parentheses where that differs. Fields that the paper lacks come after a semicolon.
func messageFields(m raft.Message) string {
	fields := func(kind, format string, args ...any) string {
		return fmt.Sprintf("%s: Term %d", kind, m.Term) + fmt.Sprintf(format, args...)
	}
	switch b := m.Body.(type) {
	case *raft.RequestVote:
		return fields(choose(b.PreVote, "PreVote", "RequestVote"), ", From %s (candidateId), LastLog %s (lastLogIndex %d, lastLogTerm %d)",
			m.From, b.LastLog, b.LastLog.Index, b.LastLog.Term)
	case *raft.RequestVoteReply:
		return fields(choose(b.PreVote, "PreVoteReply", "RequestVoteReply"), ", Granted %t (voteGranted)", b.Granted)
	case *raft.AppendEntries:
		return fields("AppendEntries", ", From %s (leaderId), Prev %s (prevLogIndex %d, prevLogTerm %d), Entries [%s], LeaderCommit %d%s",
			m.From, b.Prev, b.Prev.Index, b.Prev.Term, entryIDs(b.Entries), b.LeaderCommit, beyondPaper(round(b.Round)))
	case *raft.AppendEntriesReply:
		return fields("AppendEntriesReply", ", Success %t%s", b.Success, beyondPaper(
			choose(b.Success, fmt.Sprintf("MatchIndex %d", b.MatchIndex), ""),
			choose(b.RejectedPrev > 0, fmt.Sprintf("RejectedPrev %d", b.RejectedPrev), ""),
			choose(b.Hint.Index > 0, "Hint "+b.Hint.String(), ""), round(b.Round)))
	case *raft.InstallSnapshot:
		return fields("InstallSnapshot", ", From %s (leaderId), Snapshot.Last %s (lastIncludedIndex %d, lastIncludedTerm %d)",
			m.From, b.Snapshot.Last, b.Snapshot.Last.Index, b.Snapshot.Last.Term)
	case *raft.ReadIndex:
		return fields("ReadIndex", ", ID %d", b.ID)
	case *raft.ReadIndexReply:
		return fields("ReadIndexReply", ", ID %d, Index %d", b.ID, b.Index)
	}
	return fields(m.Body.String(), "")
}

func round(n uint64) string { return choose(n > 0, "Round "+number(n), "") }

// beyondPaper lists the fields that are not empty.
func beyondPaper(fields ...string) string {
	var text strings.Builder
	for _, f := range fields {
		if f != "" {
			text.WriteString(choose(text.Len() == 0, "; not in Figure 2: ", ", ") + f)
		}
	}
	return text.String()
}

// entryIDs lists entries as "3/t2 4/t2". Of many, it has the first and the last.
func entryIDs(entries []raft.Entry) string {
	var ids []string
	for _, e := range entries {
		ids = append(ids, e.ID().String())
	}
	if len(ids) > 4 {
		ids = []string{ids[0], "…", ids[len(ids)-1]}
	}
	return strings.Join(ids, " ")
}
