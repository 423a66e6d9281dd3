package lab

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"balsa/raft"
	"balsa/raft/sim"
)

func number(n uint64) string { return strconv.FormatUint(n, 10) }

// entryText describes an entry in a few characters.
func entryText(e raft.Entry) string {
	switch e.Kind {
	case raft.EntryNoop:
		return "no-op"
	case raft.EntryCommand:
		return sim.CommandText(e)
	}
	if e.Index == 1 {
		return "start"
	}
	c, err := raft.DecodeConfiguration(e.Data)
	if err != nil {
		return "members"
	}
	if c.Joint() {
		return "→ " + ids(c.Voters())
	}
	if learners := c.Learners(); len(learners) > 0 {
		return ids(c.Voters()) + " (" + ids(learners) + ")"
	}
	return ids(c.Voters())
}

func ids(nodes []raft.NodeID) string {
	var text []string
	for _, id := range nodes {
		text = append(text, number(uint64(id)))
	}
	return strings.Join(text, " ")
}

// span returns "entry 3" or "entries 3–5".
func span(first, last raft.Index) string {
	if first == last {
		return fmt.Sprintf("entry %d", first)
	}
	return fmt.Sprintf("entries %d–%d", first, last)
}

// messageText describes a message in one or two words. It may depend on its reason: a reply
// to a heartbeat acknowledges no new entry. So happened must contain the results of the step
// in which the message was sent.
func messageText(m raft.Message, happened []sim.Happening) string {
	switch b := m.Body.(type) {
	case *raft.RequestVote:
		return choose(b.PreVote, "pre-vote?", "vote?")
	case *raft.RequestVoteReply:
		return choose(b.PreVote, "pre-vote: ", "vote: ") + choose(b.Granted, "yes", "no")
	case *raft.AppendEntries:
		if n := len(b.Entries); n > 0 {
			return span(b.Entries[0].Index, b.Entries[n-1].Index)
		}
		if commits(m.From, happened) {
			return fmt.Sprintf("commit %d", b.LeaderCommit)
		}
		return inRound("heartbeat", b.Round)
	case *raft.AppendEntriesReply:
		switch {
		case rejectsTerm(b):
			return "newer term"
		case !b.Success:
			return fmt.Sprintf("missing %d", b.RejectedPrev)
		case answersHeartbeat(m, b.Round, happened):
			return inRound("reply", b.Round)
		}
		return fmt.Sprintf("stored %d", b.MatchIndex)
	case *raft.ReadIndex:
		return "read?"
	case *raft.ReadIndexReply:
		return fmt.Sprintf("read at %d", b.Index)
	case *raft.InstallSnapshot:
		return "snapshot"
	case *raft.TimeoutNow:
		return "take over"
	}
	return "message"
}

// inRound adds the number of a round to a text. A student's server may have no rounds.
func inRound(text string, round uint64) string {
	return choose(round == 0, text, text+" "+number(round))
}

// rejectsTerm reports whether a reply is to a leader of an earlier term.
func rejectsTerm(b *raft.AppendEntriesReply) bool {
	return !b.Success && b.RejectedPrev == 0 && b.Round == 0
}

// commits reports whether a server has advanced its commitIndex: then it sends messages
// without entries, to tell the others.
func commits(id raft.NodeID, happened []sim.Happening) bool {
	return slices.ContainsFunc(happened, func(h sim.Happening) bool {
		return h.Node == id && h.Event.Kind == raft.EventCommitted
	})
}

// answersHeartbeat reports whether a reply was sent after the receipt of a heartbeat, and
// not of entries.
func answersHeartbeat(reply raft.Message, round uint64, happened []sim.Happening) bool {
	heartbeat := false
	for _, h := range happened {
		if h.Node != reply.From || h.Event.Kind != raft.EventReceived {
			continue
		}
		if b, ok := h.Event.Message.Body.(*raft.AppendEntries); ok && b.Round == round {
			if len(b.Entries) > 0 {
				return false
			}
			heartbeat = true
		}
	}
	return heartbeat
}

// writeText describes a write to a server's own disk.
func writeText(w *raft.Write) string {
	if n := len(w.Entries); n > 0 {
		return "disk: " + span(w.Entries[0].Index, w.Entries[n-1].Index)
	}
	if w.HardState.VotedFor != raft.None {
		return "disk: vote"
	}
	return "disk: term"
}

func choose(condition bool, yes, no string) string {
	if condition {
		return yes
	}
	return no
}

// markText labels an event in the lane of a server. Most events have no label.
func markText(h sim.Happening) string {
	e := h.Event
	switch e.Kind {
	case raft.EventRole:
		switch e.Role {
		case raft.Leader:
			return "leads"
		case raft.PreCandidate:
			return "pre-vote"
		case raft.Candidate:
			return "campaigns"
		}
	case raft.EventVote:
		if e.Peer != e.Node {
			return "votes"
		}
	case raft.EventCommitted:
		if e.Role == raft.Leader {
			return fmt.Sprintf("commits %d", e.Last)
		}
	case raft.EventTruncated:
		return "removes " + strconv.FormatUint(uint64(e.Entry.Index), 10)
	case raft.EventInstalled:
		return "installs"
	}
	return ""
}

// importance ranks the labels of a lane: a step can have only one.
func importance(text string) int {
	word, _, _ := strings.Cut(text, " ")
	ranks := []string{"", "pre-vote", "campaigns", "votes", "installs", "removes", "commits", "leads", "restarts", "crashes"}
	for rank, w := range ranks {
		if w == word {
			return rank
		}
	}
	return 0
}
