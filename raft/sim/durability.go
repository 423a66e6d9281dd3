package sim

import (
	"balsa/raft"
	"balsa/raft/internal/check"
)

// The oracle's checks of the two places where a server makes a commitment: the messages
// that it sends and the data on its disk.

// checkSent checks that the sender could not forget the contents of a message if it crashed
// now (thesis 3.8), and that the contents are true.
func (o *oracle) checkSent(n *node, m raft.Message) {
	last := n.durableState().log.Last()
	report := o.harms(durability, unstoredHarm(m, last), subject{server: n.id, term: m.Term}, 0)
	check.Sent(report, m, n.disk.hardState, last)
	switch body := m.Body.(type) {
	case *raft.RequestVote:
		if body.Transfer && !o.orders[order{n.id, m.Term - 1}] {
			o.violated("Transfer", "%s sends %s, but the leader of the previous term has not asked it to", n.id, m)
		}
	case *raft.RequestVoteReply:
		if body.Granted && !body.PreVote {
			o.checkVote(n, m)
		}
	case *raft.AppendEntries:
		if !includes(o.leaders[m.Term], n.id) {
			o.about(subject{server: n.id, term: m.Term}, 0)("Election Safety", "%s sends %s, but the leader of term %d is %s", n.id, m, m.Term, o.leaderOf(m.Term))
		}
		o.rounds[m.Term] = max(o.rounds[m.Term], body.Round)
		if last := o.followedBy(&n.view.log).history.Last(); body.LeaderCommit > last {
			o.violated("State Machine Safety", "%s sends %s, but no leader has committed an entry after %d", n.id, m, last)
		}
	case *raft.AppendEntriesReply:
		if body.MatchLost && n.disk.hardState.CurrentTerm <= m.Term {
			o.checkReportedLoss(n, m)
		}
		if body.Round > o.rounds[m.Term] && n.full != nil {
			o.violated("Confirmation", "%s sends %s, but the newest round of term %d is %d", n.id, m, m.Term, o.rounds[m.Term])
		}
	}
}

// checkRequested checks a leader's messages against its state when it requests them. If they wait for
// the disk, they can leave in another state, and in another order.
func (o *oracle) checkRequested(n *node, messages ...raft.Message) {
	for _, m := range messages {
		switch body := m.Body.(type) {
		case *raft.AppendEntries:
			n.view.confirmations.begins(body.Round, o.w.stats.Steps)
		case *raft.ReadIndexReply:
			o.checkConfirmation(n, body.ID, body.Index)
		case *raft.TimeoutNow:
			o.checkTimeoutNow(n, m)
		}
	}
}

const unstoredEntry = "A server confirms an entry before its disk has it."

// unstoredHarm returns the harm of a message that was sent before a write, if it confirms a vote or an
// entry. The sender's disk has the log up to last.
func unstoredHarm(m raft.Message, last raft.Index) string {
	switch body := m.Body.(type) {
	case *raft.RequestVoteReply:
		if body.Granted && !body.PreVote {
			return "A server grants a vote before its disk has it."
		}
	case *raft.AppendEntriesReply:
		if body.Success && body.MatchIndex > last {
			return unstoredEntry
		}
	}
	return ""
}

// checkVote checks that a server votes for only one candidate in a term, even across
// restarts.
func (o *oracle) checkVote(n *node, m raft.Message) {
	key := vote{n.instance, m.Term}
	before := o.votes[key]
	if includes(before, m.To) {
		return
	}
	if len(before) > 0 {
		o.about(subject{server: n.id, term: m.Term}, before[0].action)("One Vote", "%s sends %s, but has voted for %s in that term", n.id, m, before[0].id)
	}
	o.votes[key] = append(before, chosen{m.To, o.w.action})
}

// votedIn returns the action in which a server first voted in a term, or zero.
func (o *oracle) votedIn(n *node, term raft.Term) int {
	if votes := o.votes[vote{n.instance, term}]; len(votes) > 0 {
		return votes[0].action
	}
	return 0
}

// checkWrite checks a write just before it takes effect on the disk.
func (o *oracle) checkWrite(n *node, w *raft.Write) {
	if w.ID != n.disk.lastWrite+1 {
		o.violated("Storage", "write %d of %s after write %d", w.ID, n.id, n.disk.lastWrite)
	}
	check.Written(o.about(subject{server: n.id, term: w.HardState.CurrentTerm}, o.votedIn(n, w.HardState.CurrentTerm)), n.id, n.disk.hardState, w.HardState)
	log := &n.disk.log
	if w.Reset != nil && log.Last() > w.Reset.Last.Index && log.Holds(w.Reset.Last.Index, o.labeled(w.Reset.Last).history.ChainAt(w.Reset.Last.Index)) {
		o.violated("Snapshots", "%s drops its log because of snapshot %s, although the log continues the snapshot", n.id, w.Reset)
	}
	if i := w.TruncateFrom; i > log.Start.Index && i <= log.Last() {
		if l := o.holding(i, log.At(i).Chain); l.history.Holds(i, log.At(i).Chain) {
			o.checkTruncation(l, n, w)
		}
	}
}

// checkTruncation checks a write that removes a committed entry from a disk. That can be
// correct: a server that has missed everything since may hold the entry from an earlier
// leader, and replace it on behalf of another earlier leader before it hears of the one
// that committed it. But a quorum must still hold the entry afterwards.
func (o *oracle) checkTruncation(l *committedLog, n *node, w *raft.Write) {
	log, marker := n.disk.log, n.disk.marker
	n.disk.log, n.disk.marker = log.Clone(), w.Marker
	if err := n.disk.log.Write(&raft.Write{TruncateFrom: w.TruncateFrom}, nil); err != nil {
		o.violated("Durability", "the disk of %s: %v", n.id, err)
	}
	o.checkCommittedHeld(l, " when "+n.id.String()+" shortens its log")
	n.disk.log, n.disk.marker = log, marker
}
