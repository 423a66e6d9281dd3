package lab

import (
	"fmt"
	"strings"

	"balsa/raft"
	"balsa/raft/sim"
	"balsa/raft/view"
)

// A sentence about a step states only what happened in the run. If several things
// happened, the most important one is chosen; the later one if they are equal.

// weight ranks the sentences.
type weight int

const (
	nothing weight = iota
	routine        // time passes, a message is lost
	progress
	decision // a vote, a rejection
	turn     // entries are removed, a leader steps down
	result   // an entry is committed, a read is answered
	leader   // a server leads, crashes or restarts
)

// describe returns the description of the step that has led to l.now, and the topic of its heading.
func (l *lab) describe(line string, happened []sim.Happening, before view.View) (*view.Step, topic) {
	s := &view.Step{Heading: unremarkable(line), Cause: l.cause()}
	best, about := nothing, actionTopic(line, happened)
	consider := func(w weight, text string, t topic) {
		if text != "" && (w > best || w == best && text != s.Heading) { // a repetition has another cause
			best, s.Heading, about = w, text, t
		}
	}
	for i, h := range happened {
		old := serverIn(before, h.Node)
		w, text := sentence(h, old)
		consider(w, text, topic{i, causesOf(h, old)})
	}
	for _, now := range l.now.Servers {
		text, peer := learned(now, serverIn(before, raft.NodeID(now.ID)))
		consider(progress, text, matchTopic(happened, peer))
	}
	for _, r := range l.now.Requests {
		if r.Ended == l.now.Time && r.Result != "" {
			consider(result, "The read returns "+r.Result+".", readTopic(happened))
		}
	}
	for _, now := range l.now.Servers {
		switch old := serverIn(before, raft.NodeID(now.ID)); {
		case old.Up && !now.Up:
			consider(leader, ending(now.ID, l.servers[raft.NodeID(now.ID)].stopped), topic{len(happened), stopped})
		case !old.Up && now.Up:
			consider(leader, fmt.Sprintf("n%d starts.", now.ID), topic{at: len(happened)})
		}
	}
	if s.Heading == lost && len(happened) > 1 {
		s.Heading = "The messages are lost."
	}
	s.Major = best >= result
	return s, about
}

// ending describes the end of a server's process.
func ending(id uint64, stopped string) string {
	if stopped != "" {
		return fmt.Sprintf("n%d stops itself: %s.", id, stopped)
	}
	return fmt.Sprintf("n%d crashes.", id)
}

// cause returns the step that sent the message that has arrived now, or that began the
// disk write that has finished now.
func (l *lab) cause() int64 {
	var cause int64
	for _, f := range l.hand.Flights() {
		if int64(f.Ended) == l.now.Time && !f.Lost && f.Sent < f.Ended {
			cause = max(cause, int64(f.Sent))
		}
	}
	return cause
}

// learned describes the increase of a leader's matchIndex for another server, and returns that server.
func learned(now, before view.Server) (text string, peer raft.NodeID) {
	for _, p := range now.Peers {
		for _, old := range before.Peers {
			if p.ID == old.ID && p.ID != now.ID && p.Match > old.Match {
				text = fmt.Sprintf("n%d learns that n%d has the log up to entry %d.", now.ID, p.ID, p.Match)
				peer = raft.NodeID(p.ID)
			}
		}
	}
	return text, peer
}

func serverIn(v view.View, id raft.NodeID) view.Server {
	for _, s := range v.Servers {
		if s.ID == uint64(id) {
			return s
		}
	}
	return view.Server{}
}

// sentence describes one result of a step. before is the server before the step.
func sentence(h sim.Happening, before view.Server) (weight, string) {
	e := h.Event
	name := h.Node.String()
	say := func(w weight, format string, args ...any) (weight, string) {
		if format = fmt.Sprintf(format, args...); format == "" {
			return nothing, ""
		}
		return w, name + " " + format + "."
	}
	switch e.Kind {
	case 0:
		return outside(h)
	case raft.EventRole:
		switch {
		case e.Role == raft.Leader:
			return say(leader, "leads term %d", e.Term)
		case e.Role == raft.Candidate:
			return say(decision, "asks for votes in term %d", e.Term)
		case e.Role == raft.PreCandidate:
			return say(decision, "asks whether it could win an election")
		case before.Role == raft.Leader.String():
			return say(turn, "no longer leads")
		case before.Role != raft.Follower.String() || uint64(e.Term) > before.Term:
			return say(nothing, "becomes a follower in term %d", e.Term)
		}
	case raft.EventVote:
		if e.Peer != e.Node {
			return say(decision, "votes for %s in term %d", e.Peer, e.Term)
		}
	case raft.EventAppended:
		return say(progress, "appends %s", span(e.Entry.Index, e.Last))
	case raft.EventDurable:
		if uint64(e.Last) > before.Durable {
			return say(progress, "has %s on disk", span(raft.Index(before.Durable)+1, e.Last))
		}
	case raft.EventTruncated:
		return say(turn, "removes %s from its log", span(e.Entry.Index, e.Last))
	case raft.EventRejected:
		return say(decision, "rejects the message: it lacks entry %d of term %d", e.Entry.Index, e.Entry.Term)
	case raft.EventCommitted:
		if uint64(e.Last) < before.Commit { // only a mutant does that
			return say(turn, "moves its commitIndex back from %d to %d", before.Commit, e.Last)
		}
		committed := span(raft.Index(before.Commit)+1, e.Last)
		if e.Role == raft.Leader {
			return say(result, "commits %s", committed)
		}
		return say(progress, "learns that %s %s committed", committed, choose(strings.HasPrefix(committed, "entry"), "is", "are"))
	case raft.EventQuorumLost:
		return say(turn, "has lost contact with a majority")
	case raft.EventSlowDisk:
		return say(turn, "notices that its own disk is slow")
	case raft.EventTransfer:
		if e.Cause == "" {
			return say(decision, "transfers leadership to %s", e.Peer)
		}
	case raft.EventInstalled:
		return say(turn, "replaces its state by the snapshot up to entry %d", e.Entry.Index)
	case raft.EventTailLost:
		if e.Peer == raft.None {
			return say(turn, "has lost the end of its log")
		}
	case raft.EventRecovered:
		return say(turn, "has recovered the entries that its disk had lost")
	case raft.EventSent:
		return say(routine, "%s", answer(e.Message))
	case raft.EventIgnored:
		return say(routine, "ignores the message: %s", e.Cause)
	}
	return nothing, ""
}

// answer describes a message that a server sends without a change of its own state. Other
// messages are mentioned when they arrive.
func answer(m raft.Message) string {
	switch b := m.Body.(type) {
	case *raft.RequestVoteReply:
		switch {
		case b.PreVote && b.Granted:
			return fmt.Sprintf("would vote for %s", m.To)
		case b.PreVote:
			return fmt.Sprintf("would not vote for %s", m.To)
		case !b.Granted:
			return fmt.Sprintf("does not vote for %s", m.To)
		}
	case *raft.RequestVote:
		return choose(b.PreVote, "asks again whether it could win", "asks again for votes")
	case *raft.AppendEntries:
		if n := len(b.Entries); n > 0 {
			return fmt.Sprintf("sends %s to %s", span(b.Entries[0].Index, b.Entries[n-1].Index), m.To)
		}
		return "sends heartbeats"
	case *raft.AppendEntriesReply:
		if b.Success {
			return fmt.Sprintf("confirms that its log matches up to entry %d", b.MatchIndex)
		}
		return choose(rejectsTerm(b), fmt.Sprintf("rejects the message, and tells %s of term %d", m.To, m.Term), "")
	case *raft.InstallSnapshot:
		return fmt.Sprintf("sends its snapshot to %s", m.To)
	case *raft.ReadIndexReply:
		return fmt.Sprintf("tells %s that the read needs entry %d", m.To, b.Index)
	}
	return ""
}

const lost = "The message is lost."

// outside describes a result outside the cores.
func outside(h sim.Happening) (weight, string) {
	if h.Node == raft.None {
		if _, cause, found := strings.Cut(h.Text, "lost: "); found {
			if i := strings.LastIndex(cause, " ("); i > 0 && strings.HasSuffix(cause, ")") {
				return nothing, "The message is lost, because " + strings.Trim(cause[i:], " ()") + "."
			}
			return routine, lost
		}
		return nothing, ""
	}
	if strings.HasPrefix(h.Text, "asks for read") || strings.HasPrefix(h.Text, "read ") {
		return nothing, "" // the request itself is drawn
	}
	if did, ok := strings.CutPrefix(h.Text, "store: "); ok { // a student's
		return result, fmt.Sprintf("%s %s.", h.Node, did)
	}
	reason, _, _ := strings.Cut(strings.TrimPrefix(h.Text, "refuses: "), ": ")
	return decision, fmt.Sprintf("%s refuses: %s.", h.Node, reason)
}

// unremarkable describes a step without a noteworthy result by its action.
func unremarkable(line string) string {
	words := strings.Fields(line)
	at := strings.Join(words[1:min(2, len(words))], "")
	if text := actions[sim.Verb(words[0])]; text != "" {
		return strings.Replace(text, "NODE", at, 1)
	}
	return "Nothing changes."
}

// actions are sentences about actions. NODE stands for the server or the link.
var actions = map[sim.Verb]string{
	"shorten": "An AppendEntries in flight loses its last entries (NODE).",
	sim.Heal:  "The network works again.", sim.Cut: "The network is divided.",
	sim.Ticks: "Time passes on NODE.", sim.Timeout: "NODE does not start an election.",
	sim.Write: "NODE does not accept the write now.", sim.Read: "A client sends a read to NODE.",
	sim.SlowDisk: "From now on, the disk of NODE is slow.", sim.FastDisk: "The disk of NODE is fast again.",
	sim.Compact: "NODE deletes old log entries.", sim.CompactAll: "NODE deletes old log entries.",
	sim.Flush: "NODE writes its state to disk.", sim.Log: "NODE starts with this log.",
	sim.LoseWrites: "The disk of NODE loses the end of the log.", sim.Hint: "NODE is told that a connection is lost.",
	sim.SendSnapshot: "A snapshot is on its way (NODE).", sim.Start: "NODE starts.",
	sim.LoseAll: "No message is in flight.", sim.Transfer: "NODE is asked to transfer its leadership.",
	sim.Written: "The disk of NODE has finished a write.", sim.Change: "NODE is asked to change the members.",
	sim.Room: "The free space on the disk of NODE has changed.",
}
