package modelcheck

import (
	"fmt"

	"balsa/raft"
)

// scope limits an exploration so that it can be exhaustive: which servers there are,
// which actions are possible, and how often each may happen.
type scope struct {
	name string
	// effort is how long the exploration takes. why is what it is for.
	effort effortLevel
	why    string

	// voters, learners and nonMembers are the numbers of servers by their role in the
	// bootstrap configuration. Servers are numbered in this order.
	voters, learners, nonMembers int

	// terms is the number of terms after the first one. commands is the number of
	// proposed commands, for all servers together, and so on.
	terms, commands, reads, heartbeats, duplicates, crashes, compactions, transfers, losses int

	// changes are the possible membership changes. maxChanges is how many may be
	// requested.
	changes    []changeKind
	maxChanges int

	// writes is how many unfinished writes a server may have while it continues. With 0,
	// each write finishes before anything else happens, except for a crash, which can
	// still come before or after it.
	writes int
	// window is how many messages with entries may be in flight to a follower.
	window int
	// batches makes leaders combine small messages, as those of servers do: see
	// raft.Config.SendAtOnce.
	batches bool

	// preVotes sends PreVote messages over the network like all others. Without it,
	// preVotes are exchanged immediately when an election timeout elapses, and the
	// timeout has no effect if they do not lead to an election.
	preVotes bool
	// stepsDown lets leaders step down because no quorum replies.
	stepsDown bool
	// staleAnswers delivers replies to messages of an older term, and refusals delivers
	// rejected votes. Otherwise these are lost. They only tell the receiver about a newer
	// term, or that a candidate will not win.
	staleAnswers, refusals bool

	// unreduced switches reductions off, for tests of the reductions.
	unreduced reductions
}

// effortLevel is how long a scope takes, on one core of a small machine.
type effortLevel uint8

const (
	// quick scopes take up to about a second.
	quick effortLevel = iota
	// thorough scopes take up to half a minute.
	thorough
	// nightly scopes take longer, and need much memory.
	nightly
)

// reductions selects the reductions to switch off.
type reductions struct{ symmetry, deadMessages bool }

// changeKind is a membership change that an operator may request.
type changeKind uint8

const (
	// changePromote makes a learner a voter.
	changePromote changeKind = iota
	// changeDemote makes a voter a learner.
	changeDemote
	// changeRemove removes a member.
	changeRemove
	// changeAdd adds a new server as a learner.
	changeAdd
	// changeRemoveOthers removes all other members.
	changeRemoveOthers
)

func (c changeKind) String() string {
	return [...]string{"promote", "demote", "remove", "add", "remove all but"}[c]
}

// change returns the request to a leader with the given configuration, or false if the
// change makes no sense.
func (c changeKind) change(configuration raft.Configuration, id raft.NodeID) (raft.Change, bool) {
	m, member := configuration.Member(id)
	switch c {
	case changePromote:
		return raft.Change{Set: []raft.Member{{ID: id, Voter: true}}}, member && !m.Voter
	case changeDemote:
		return raft.Change{Set: []raft.Member{{ID: id}}}, m.Voter
	case changeRemove:
		return raft.Change{Remove: []raft.NodeID{id}}, member
	case changeRemoveOthers:
		var others []raft.NodeID
		for _, other := range configuration.Members {
			if other.ID != id {
				others = append(others, other.ID)
			}
		}
		return raft.Change{Remove: others}, member
	default:
		return raft.Change{Set: []raft.Member{{ID: id}}}, !member
	}
}

func (s *scope) servers() int { return s.voters + s.learners + s.nonMembers }

// bootstrap returns the bootstrap configuration.
func (s *scope) bootstrap() raft.Configuration {
	var c raft.Configuration
	for i := range s.voters + s.learners {
		c.Members = append(c.Members, raft.Member{ID: raft.NodeID(i + 1), Voter: i < s.voters})
	}
	return c
}

// validate returns an error if a scope is invalid.
func (s *scope) validate() error {
	switch {
	case s.voters < 1 || s.servers() > maxServers:
		return fmt.Errorf("modelcheck: scope %s: %d voters and %d servers: want at least 1 voter and at most %d servers",
			s.name, s.voters, s.servers(), maxServers)
	case s.window < 1:
		return fmt.Errorf("modelcheck: scope %s: Window is %d: want at least 1", s.name, s.window)
	}
	for _, n := range s.limits() {
		if n < 0 || n > maxBudget {
			return fmt.Errorf("modelcheck: scope %s: a limit is %d: want 0 to %d", s.name, n, maxBudget)
		}
	}
	return nil
}

// limits returns how often each action may happen, in the order of the budgets.
func (s *scope) limits() [budgets]int {
	return [budgets]int{
		commands: s.commands, reads: s.reads, heartbeats: s.heartbeats, duplicates: s.duplicates,
		crashes: s.crashes, compactions: s.compactions, changes: s.maxChanges, transfers: s.transfers, losses: s.losses,
	}
}

// needsRounds reports whether round numbers matter in this scope. Reads are confirmed by
// rounds, and rounds distinguish new members from removed ones.
func (s *scope) needsRounds() bool { return s.reads > 0 || s.maxChanges > 0 }

// maxTerm returns the last term in which a server may campaign.
func (s *scope) maxTerm() raft.Term { return raft.Term(s.terms + 1) }
