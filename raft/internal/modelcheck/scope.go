package modelcheck

import (
	"fmt"

	"balsa/raft"
)

// Scope limits an exploration so that it can be exhaustive: which servers there are,
// which actions are possible, and how often each may happen.
type Scope struct {
	Name string
	// Effort is how long the exploration takes. Why is what it is for.
	Effort Effort
	Why    string

	// Voters, Learners and NonMembers are the numbers of servers by their role in the
	// bootstrap configuration. Servers are numbered in this order.
	Voters, Learners, NonMembers int

	// Terms is the number of terms after the first one. Commands is the number of
	// proposed commands, for all servers together, and so on.
	Terms, Commands, Reads, Heartbeats, Duplicates, Crashes, Compactions, Transfers, Losses int

	// Changes are the possible membership changes. MaxChanges is how many may be
	// requested.
	Changes    []Change
	MaxChanges int

	// Writes is how many unfinished writes a server may have while it continues. With 0,
	// each write finishes before anything else happens, except for a crash, which can
	// still come before or after it.
	Writes int
	// Window is how many messages with entries may be in flight to a follower.
	Window int
	// Batches makes leaders combine small messages, as those of servers do: see
	// raft.Config.SendAtOnce.
	Batches bool

	// PreVotes sends PreVote messages over the network like all others. Without it,
	// PreVotes are exchanged immediately when an election timeout elapses, and the
	// timeout has no effect if they do not lead to an election.
	PreVotes bool
	// StepsDown lets leaders step down because no quorum replies.
	StepsDown bool
	// StaleAnswers delivers replies to messages of an older term, and Refusals delivers
	// rejected votes. Otherwise these are lost. They only tell the receiver about a newer
	// term, or that a candidate will not win.
	StaleAnswers, Refusals bool

	// Unreduced switches reductions off, for tests of the reductions.
	Unreduced Reductions
}

// Effort is how long a scope takes, on one core of a small machine.
type Effort uint8

const (
	// Quick scopes take up to about a second.
	Quick Effort = iota
	// Thorough scopes take up to half a minute.
	Thorough
	// Nightly scopes take longer, and need much memory.
	Nightly
)

// Reductions selects the reductions to switch off.
type Reductions struct{ Symmetry, DeadMessages bool }

// Change is a membership change that an operator may request.
type Change uint8

const (
	// Promote makes a learner a voter.
	Promote Change = iota
	// Demote makes a voter a learner.
	Demote
	// Remove removes a member.
	Remove
	// Add adds a new server as a learner.
	Add
	// RemoveOthers removes all other members.
	RemoveOthers
)

func (c Change) String() string {
	return [...]string{"promote", "demote", "remove", "add", "remove all but"}[c]
}

// change returns the request to a leader with the given configuration, or false if the
// change makes no sense.
func (c Change) change(configuration raft.Configuration, id raft.NodeID) (raft.Change, bool) {
	m, member := configuration.Member(id)
	switch c {
	case Promote:
		return raft.Change{Set: []raft.Member{{ID: id, Voter: true}}}, member && !m.Voter
	case Demote:
		return raft.Change{Set: []raft.Member{{ID: id}}}, m.Voter
	case Remove:
		return raft.Change{Remove: []raft.NodeID{id}}, member
	case RemoveOthers:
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

func (s *Scope) servers() int { return s.Voters + s.Learners + s.NonMembers }

// bootstrap returns the bootstrap configuration.
func (s *Scope) bootstrap() raft.Configuration {
	var c raft.Configuration
	for i := range s.Voters + s.Learners {
		c.Members = append(c.Members, raft.Member{ID: raft.NodeID(i + 1), Voter: i < s.Voters})
	}
	return c
}

// validate returns an error if a scope is invalid.
func (s *Scope) validate() error {
	switch {
	case s.Voters < 1 || s.servers() > maxServers:
		return fmt.Errorf("modelcheck: scope %s: %d voters and %d servers: want at least 1 voter and at most %d servers",
			s.Name, s.Voters, s.servers(), maxServers)
	case s.Window < 1:
		return fmt.Errorf("modelcheck: scope %s: Window is %d: want at least 1", s.Name, s.Window)
	}
	for _, n := range s.limits() {
		if n < 0 || n > maxBudget {
			return fmt.Errorf("modelcheck: scope %s: a limit is %d: want 0 to %d", s.Name, n, maxBudget)
		}
	}
	return nil
}

// limits returns how often each action may happen, in the order of the budgets.
func (s *Scope) limits() [budgets]int {
	return [budgets]int{
		commands: s.Commands, reads: s.Reads, heartbeats: s.Heartbeats, duplicates: s.Duplicates,
		crashes: s.Crashes, compactions: s.Compactions, changes: s.MaxChanges, transfers: s.Transfers, losses: s.Losses,
	}
}

// needsRounds reports whether round numbers matter in this scope. Reads are confirmed by
// rounds, and rounds distinguish new members from removed ones.
func (s *Scope) needsRounds() bool { return s.Reads > 0 || s.MaxChanges > 0 }

// maxTerm returns the last term in which a server may campaign.
func (s *Scope) maxTerm() raft.Term { return raft.Term(s.Terms + 1) }
