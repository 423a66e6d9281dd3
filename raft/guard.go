package raft

import (
	"errors"
	"fmt"
)

// Messages from processes that do not follow Raft.
//
// The core trusts every message, as in the paper. If one contradicts its state, it
// panics: two servers have violated a guarantee, and continuing would make it worse. But a
// message can also come from a process that is not a member, such as a program with a bug.
// It must neither stop a server nor prevent all further elections. So the host asks a Guard
// before it passes a message from the network to the core.
//
// This protects from accidents, not from attacks. A process that behaves like the leader of
// a newer configuration looks like one, and this server must listen to it (§6).

// Errors of [Guard.Check].
var (
	// ErrImpossibleMessage means that no server that follows Raft can have sent the
	// message. It is wrapped with the reason.
	ErrImpossibleMessage = errors.New("no server of this cluster can have sent this message")
	// ErrUnknownSender means that the message would do harm if it were a mistake, and that
	// the sender is not a member in the latest configuration of this server. If the sender
	// is a new member, its next messages are accepted.
	ErrUnknownSender = errors.New("the sender is not a member, as far as this server knows")
)

const (
	// maxTermStep is how far a term may be above the current one, unless this server has
	// none yet. At the default election timeout, so many elections take 40 years.
	maxTermStep Term = 1 << 32
	// maxTerm is the highest term that is accepted at all. It leaves enough higher ones for
	// elections.
	maxTerm Term = 1 << 63
	// maxIndex is the same for indexes, which only a snapshot can raise by more than a few
	// entries. They skip ahead when a cluster is recovered or restored.
	maxIndex Index = 1 << 63
)

// Guard checks the messages for one core.
type Guard struct {
	core *Core
	// leader is the last server that this one has accepted as a leader, and term is its
	// term. The core forgets the leader when it no longer hears from it.
	leader NodeID
	term   Term
	// reportedLoss is the entry that the last unknown server reported to be lost.
	reportedLoss EntryID
	// applied is an entry that was applied before the restart, and conflicting is the last
	// unknown server whose log conflicted with this one: see diverged.go.
	applied     Index
	conflicting sender
}

// sender identifies a process in one term.
type sender struct {
	id       NodeID
	instance InstanceID
	term     Term
}

func senderOf(m Message) sender { return sender{m.From, m.Instance, m.Term} }

// NewGuard returns a guard for a core.
func NewGuard(c *Core) *Guard { return &Guard{core: c} }

// Check returns an error if the core must not receive the message. Call it immediately
// before [Core.Step]. After a [*DivergedError], the core must receive no message at all.
func (g *Guard) Check(m Message) error {
	c := g.core
	if c.leader != None {
		g.leader, g.term = c.leader, c.currentTerm
	}
	if err := c.checkTerms(m); err != nil {
		return err
	}
	if senderOf(m) == g.conflicting {
		// If this server answered its other messages, both would believe that it follows.
		return impossible("its log conflicts with that of this server")
	}
	if err := g.checkCommitted(m); err != nil {
		return err
	}
	if err := c.checkConflicts(m); err != nil || m.Term < c.currentTerm {
		return err
	}
	hearsLeader := c.leader != None && c.electionElapsed < c.cfg.ElectionTicks
	if m.Term > c.currentTerm && !hasFutureTerm(m) && hearsLeader && !c.knows(m) {
		return ErrUnknownSender
	}
	switch body := m.Body.(type) {
	case *AppendEntries:
		// A server that believes that it has lost entries waits for them. So an unknown
		// leader must report the loss twice. It does so until it gets a reply; a message
		// that is sent by mistake is probably unique.
		if !c.log.matches(body.Match) && !c.knows(m) && body.Match != g.reportedLoss {
			g.reportedLoss = body.Match
			return ErrUnknownSender
		}
	case *InstallSnapshot, *TimeoutNow, *ReadIndexReply:
	default:
		return nil
	}
	// Only a leader sends these messages, and a term has only one.
	if g.term == m.Term && g.leader != m.From {
		return impossible("%s leads term %d", g.leader, m.Term)
	}
	g.leader, g.term = m.From, m.Term
	return nil
}

func impossible(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrImpossibleMessage, fmt.Sprintf(format, args...))
}

// checkTerms checks the term of the message, and the entries that it refers to.
func (c *Core) checkTerms(m Message) error {
	if m.Term > maxTerm || c.currentTerm != 0 && m.Term > c.currentTerm+maxTermStep {
		return impossible("its term %d is too far above the current term %d", m.Term, c.currentTerm)
	}
	var latest EntryID
	switch body := m.Body.(type) {
	case *AppendEntries:
		latest = body.Match
		if n := len(body.Entries); n > 0 {
			latest = moreUpToDate(latest, body.Entries[n-1].ID())
		}
	case *InstallSnapshot:
		latest = body.Snapshot.Last
		if latest.Index > maxIndex {
			return impossible("no log has an entry %d", latest.Index)
		}
	}
	if latest.Term > m.Term {
		return impossible("it contains entry %s, but its term is %d", latest, m.Term)
	}
	return nil
}

// checkConflicts checks that a message from a leader does not contradict the part of this log
// that is final: the entries that are committed, or in the log of the current leader.
func (c *Core) checkConflicts(m Message) error {
	final := c.commitIndex
	if m.Term <= c.currentTerm {
		final = max(final, c.verifiedIndex)
	}
	conflict := func(id EntryID) error {
		if id.Index <= final && !c.log.matches(id) {
			return impossible("its entry %s conflicts with the log of this server, which is final up to entry %d", id, final)
		}
		return nil
	}
	switch body := m.Body.(type) {
	case *InstallSnapshot:
		return conflict(body.Snapshot.Last)
	case *AppendEntries:
		if m.Term < c.currentTerm {
			return nil // a deposed leader can have other entries
		}
		for _, e := range body.Entries {
			if e.Index > final {
				return nil
			}
			if err := conflict(e.ID()); err != nil {
				return err
			}
		}
	}
	return nil
}

// knows reports whether the sender of a message is a member in the configuration in force.
func (c *Core) knows(m Message) bool {
	member, ok := c.log.configuration().Member(m.From)
	return ok && (m.Instance == member.Instance || m.Instance == InstanceID{})
}
