package modelcheck

import (
	"errors"
	"fmt"

	"balsa/raft"
)

// ActionKind is a kind of action.
type ActionKind uint8

const (
	// Deliver delivers a message.
	Deliver ActionKind = iota
	// DeliverCopy delivers a message and keeps it in flight, so that it arrives again.
	DeliverCopy
	// Timeout lets the election timeout of a server elapse. The server must not be
	// leader.
	Timeout
	// StepDown lets so much time pass that a leader steps down because no quorum replies.
	StepDown
	// Heartbeat makes a leader send heartbeats.
	Heartbeat
	// Propose proposes a command to a leader.
	Propose
	// ReadIndex requests a read from a server.
	ReadIndex
	// ChangeMembers requests a membership change from a leader. Change is the type of the
	// change, Peer the server that it concerns.
	ChangeMembers
	// Transfer requests a transfer of leadership to Peer.
	Transfer
	// Compact flushes a state machine and compacts the log.
	Compact
	// FinishWrite makes the oldest unfinished write of a server durable.
	FinishWrite
	// Crash crashes and restarts a process.
	Crash
	// Lose is Crash, and the disk loses the last entries of the log. Argument is their
	// number.
	Lose
)

// Action is a transition from one state of the cluster to the next.
type Action struct {
	Kind     ActionKind
	Server   raft.NodeID  // where it happens
	Message  raft.Message // Deliver, DeliverCopy
	Peer     raft.NodeID  // ChangeMembers, Transfer
	Change   Change       // ChangeMembers
	Argument int          // the number of the command or read, or how many entries are lost
	Crash    CrashPoint   // where the server crashes during the action, if it does

	snapshot *state // the state that belongs to an InstallSnapshot message
}

func (a Action) String() string {
	s := ""
	switch a.Kind {
	case Deliver:
		s = "deliver " + a.Message.String()
	case DeliverCopy:
		s = "deliver a copy of " + a.Message.String()
	case Timeout:
		s = fmt.Sprintf("the election timeout of %s elapses", a.Server)
	case StepDown:
		s = fmt.Sprintf("%s gets no replies from a quorum and steps down", a.Server)
	case Heartbeat:
		s = fmt.Sprintf("%s sends heartbeats", a.Server)
	case Propose:
		s = fmt.Sprintf("a client proposes command %d to %s", a.Argument, a.Server)
	case ReadIndex:
		s = fmt.Sprintf("a client requests read %d from %s", a.Argument, a.Server)
	case ChangeMembers:
		s = fmt.Sprintf("%s is asked to %s %s", a.Server, a.Change, a.Peer)
	case Transfer:
		s = fmt.Sprintf("%s is asked to transfer leadership to %s", a.Server, a.Peer)
	case Compact:
		s = fmt.Sprintf("%s compacts its log", a.Server)
	case FinishWrite:
		s = fmt.Sprintf("the disk of %s finishes a write", a.Server)
	case Crash:
		s = fmt.Sprintf("%s crashes and restarts", a.Server)
	case Lose:
		s = fmt.Sprintf("%s crashes and restarts; its disk has lost the last %d entries", a.Server, a.Argument)
	}
	if a.Crash != NoCrash {
		s += fmt.Sprintf("; %s %s, and restarts", a.Server, a.Crash)
	}
	return s
}

// command returns the command with a given number: a single byte.
func command(number int) []byte { return []byte{byte(number)} }

// do performs an action on the core, and lets time pass if necessary. It returns false if
// the action is impossible.
func (h *host) do(a Action) bool {
	core := h.s.core
	switch a.Kind {
	case Deliver, DeliverCopy:
		h.expireLeader(a.Message)
		if a.snapshot != nil && !installing(core) {
			h.s.receiving = a.snapshot
		}
		if err := raft.NewGuard(core).Check(a.Message); errors.Is(err, raft.ErrImpossibleMessage) {
			h.violated("Core", "%s would refuse %s: %v", h.s.id, a.Message, err)
		}
		core.Step(a.Message)
	case Timeout:
		return h.timeout()
	case StepDown:
		return h.stepDown()
	case Heartbeat:
		h.tick()
	case Propose:
		if _, err := core.Propose(command(a.Argument)); err != nil {
			return false
		}
	case ReadIndex:
		core.ReadIndex(uint64(a.Argument))
	case ChangeMembers:
		change, sensible := a.Change.change(core.Configuration().Configuration, a.Peer)
		if !sensible {
			return false
		}
		if _, err := core.ChangeMembers(change); err != nil {
			return false
		}
	case Transfer:
		return core.TransferLeadership(a.Peer) == nil
	case Compact:
		h.compact()
	case FinishWrite:
		h.finishWrite()
	case Crash:
		h.moves = append(h.moves, move{kind: moveCrash})
		h.restart()
	case Lose:
		h.lose(a.Argument)
	}
	return true
}

// tick sends one tick to the core.
func (h *host) tick() {
	if n := len(h.moves); n > 0 && h.moves[n-1].kind == moveTick {
		h.moves[n-1].count++
	} else {
		h.moves = append(h.moves, move{kind: moveTick, count: 1})
	}
	h.s.core.Tick()
}

// expireLeader is called before a server receives a vote request with a newer term. It
// lets time pass until the server no longer ignores such requests because of its leader
// (thesis 4.2.3), but not until it starts an election itself. The case that it ignores
// the request needs no exploration: it is the same as a lost request. A leader is left
// alone, because it has to step down first.
func (h *host) expireLeader(m raft.Message) {
	if _, ok := m.Body.(*raft.RequestVote); !ok || m.Term <= h.s.core.Term() || h.s.core.Role() == raft.Leader {
		return
	}
	for elapsed, timeout := h.s.core.ElectionTicks(); elapsed < electionTicks && elapsed+1 < timeout; elapsed++ {
		h.tick()
	}
}

// timeout lets time pass until the server starts an election, and returns whether it
// does.
func (h *host) timeout() bool {
	before := h.campaigns
	for range 2 * electionTicks {
		if h.tick(); h.campaigns > before {
			return true
		}
	}
	return false
}

// stepDown lets time pass until a leader steps down, and returns whether it does. A
// leader that is its own quorum never steps down.
func (h *host) stepDown() bool {
	for range 2*electionTicks + 1 {
		if h.tick(); h.s.core.Role() != raft.Leader {
			return true
		}
	}
	return false
}
