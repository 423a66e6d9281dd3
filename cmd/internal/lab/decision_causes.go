package lab

import (
	"slices"
	"strings"

	"balsa/raft"
	"balsa/raft/sim"
	"balsa/raft/sim/probe"
	"balsa/raft/view"
)

// These are the lines of the core that can decide each sentence of sentence.go. The file
// testdata/decisions.txt lists the pairs that result.

type causes = []probe.Cause

var (
	// traced is the condition that has led to the event.
	traced = probe.Guard("trace")
	// oldTerm is the comparison of terms that has led to a refusal. Other refusals do not call send.
	oldTerm = probe.Guard("c.send")
	stopped = causes{probe.Guard("invariantViolated")}
)

// causesOf returns the causes of the sentence about a happening. before is the server before the step.
func causesOf(h sim.Happening, before view.Server) causes {
	switch e := h.Event; e.Kind {
	case 0:
		if h.Node != raft.None { // it refuses a request
			return causes{
				probe.True("member.catchup"), probe.True("member.removed"), probe.True("ChangeMembers"),
				probe.True("Propose"), probe.True("TransferLeadership"),
			}
		}
	case raft.EventRole:
		switch e.Role {
		case raft.Leader:
			return causes{probe.True("elect.majority")}
		case raft.Candidate:
			return causes{probe.Ran("transfer.flag"), probe.True("elect.majority")}
		case raft.PreCandidate:
			return causes{probe.False("Tick")}
		}
		return causes{traced}
	case raft.EventVote:
		return causes{probe.Changed("vote.once", "vote.uptodate"), traced}
	case raft.EventAppended, raft.EventDurable:
		return causes{probe.False("append.consistency"), probe.Guard("appendToLog")} // a follower, a leader
	case raft.EventTruncated, raft.EventRejected, raft.EventQuorumLost, raft.EventTailLost, raft.EventRecovered:
		return causes{traced}
	case raft.EventCommitted:
		return commitCauses(e, before)
	case raft.EventSlowDisk:
		return causes{probe.False("transfer.slow-disk")}
	case raft.EventInstalled:
		return causes{probe.False("snap.suffix"), probe.False("snap.stale")}
	case raft.EventSent:
		return messageCauses(e.Message)
	case raft.EventIgnored:
		return causes{probe.True("member.disrupt"), probe.True("member.disk"), probe.Guard("ignore")}
	}
	return nil
}

func commitCauses(e raft.Event, before view.Server) causes {
	older := func(entry view.Entry) bool { return entry.Index == uint64(e.Last) && entry.Term < uint64(e.Term) }
	switch {
	case uint64(e.Last) < before.Commit:
		return causes{probe.False("commit.monotonic")}
	case e.Role != raft.Leader:
		return causes{probe.Guard("commitTo")}
	case slices.ContainsFunc(before.Entries, older): // only a mutant commits such an entry by itself
		return causes{probe.Ran("commit.ownterm")}
	}
	return causes{probe.Changed("commit.majority"), probe.Ran("commit.majority")}
}

// messageCauses returns the causes of the sentences of [answer].
func messageCauses(m raft.Message) causes {
	switch b := m.Body.(type) {
	case *raft.RequestVoteReply:
		if b.Granted {
			return causes{probe.True("vote.uptodate")}
		}
		return causes{oldTerm, probe.False("vote.once"), probe.False("vote.uptodate"), probe.True("answerPreVote")}
	case *raft.AppendEntries:
		if len(b.Entries) > 0 {
			return causes{probe.Ran("append.backup"), probe.Guard("sendAppendEntries")}
		}
		return causes{probe.Ran("read.quorum"), probe.Guard("beginRound"), probe.Guard("sendAppendEntries")}
	case *raft.AppendEntriesReply:
		if !b.Success {
			return causes{oldTerm}
		}
		return causes{
			probe.Changed("append.reply"), probe.False("append.consistency"),
			probe.True("snap.stale"), probe.True("snap.suffix"),
		}
	case *raft.ReadIndexReply:
		return causes{probe.Changed("read.quorum"), probe.False("finishReads")}
	}
	return nil
}

// matchTopic is the topic if a leader's matchIndex for a peer has increased.
func matchTopic(happened []sim.Happening, peer raft.NodeID) topic {
	arrival := lastIndex(happened, func(h sim.Happening) bool {
		return h.Event.Kind == raft.EventReceived && h.Event.Message.From == peer
	})
	end := arrival + 1
	for end < len(happened) && happened[end].Event.Kind != raft.EventReceived {
		end++
	}
	return topic{end, causes{probe.Ran("match.monotonic")}}
}

// readTopic is the topic if a read returns. If it has only waited for the state machine, the core decides nothing.
func readTopic(happened []sim.Happening) topic {
	at := lastIndex(happened, func(h sim.Happening) bool { return strings.Contains(h.Text, "may be served") })
	if at < 0 {
		return topic{at: len(happened)}
	}
	return topic{at, causes{probe.Changed("read.quorum", "read.index"), probe.False("finishReads")}}
}

// actionTopic is the topic of the sentences of [unremarkable].
func actionTopic(line string, happened []sim.Happening) topic {
	t := topic{at: len(happened)}
	switch sim.Verb(strings.Fields(line)[0]) {
	case sim.Timeout:
		t.causes = causes{probe.False("member.campaign"), probe.False("mayCampaign")}
	case sim.Ticks:
		t.causes = causes{probe.Changed("append.heartbeat")}
	case sim.Compact, sim.CompactAll:
		t.causes = causes{probe.Ran("snap.applied")}
	case sim.Deliver, sim.DeliverAll, sim.Copy:
		t.causes = causes{probe.False("elect.majority"), probe.True("snap.stale")}
	}
	return t
}
