package modelcheck

import (
	"errors"
	"fmt"

	"balsa/raft"
)

// actionKind is a kind of action.
type actionKind uint8

const (
	// actionDeliver delivers a message.
	actionDeliver actionKind = iota
	// actionDeliverCopy delivers a message and keeps it in flight, so that it arrives again.
	actionDeliverCopy
	// actionTimeout lets the election timeout of a server elapse. The server must not be
	// leader.
	actionTimeout
	// actionStepDown lets so much time pass that a leader steps down because no quorum replies.
	actionStepDown
	// actionHeartbeat makes a leader send heartbeats.
	actionHeartbeat
	// actionPropose proposes a command to a leader.
	actionPropose
	// actionReadIndex requests a read from a server.
	actionReadIndex
	// actionChangeMembers requests a membership change from a leader. The field change is its
	// type, and peer the server that it concerns.
	actionChangeMembers
	// actionTransfer requests a transfer of leadership to peer.
	actionTransfer
	// actionCompact flushes a state machine and compacts the log.
	actionCompact
	// actionFinishWrite makes the oldest unfinished write of a server durable.
	actionFinishWrite
	// actionCrash crashes and restarts a process.
	actionCrash
	// actionLose is actionCrash, and the disk loses the last entries of the log. argument is their
	// number.
	actionLose
)

// action is a transition from one state of the cluster to the next.
type action struct {
	kind     actionKind
	server   raft.NodeID  // where it happens
	message  raft.Message // actionDeliver, actionDeliverCopy
	peer     raft.NodeID  // actionChangeMembers, actionTransfer
	change   changeKind   // actionChangeMembers
	argument int          // the number of the command or read, or how many entries are lost
	crash    crashPoint   // where the server crashes during the action, if it does

	snapshot *state // the state that belongs to an InstallSnapshot message
}

func (a action) String() string {
	s := ""
	switch a.kind {
	case actionDeliver:
		s = "deliver " + a.message.String()
	case actionDeliverCopy:
		s = "deliver a copy of " + a.message.String()
	case actionTimeout:
		s = fmt.Sprintf("the election timeout of %s elapses", a.server)
	case actionStepDown:
		s = fmt.Sprintf("%s gets no replies from a quorum and steps down", a.server)
	case actionHeartbeat:
		s = fmt.Sprintf("%s sends heartbeats", a.server)
	case actionPropose:
		s = fmt.Sprintf("a client proposes command %d to %s", a.argument, a.server)
	case actionReadIndex:
		s = fmt.Sprintf("a client requests read %d from %s", a.argument, a.server)
	case actionChangeMembers:
		s = fmt.Sprintf("%s is asked to %s %s", a.server, a.change, a.peer)
	case actionTransfer:
		s = fmt.Sprintf("%s is asked to transfer leadership to %s", a.server, a.peer)
	case actionCompact:
		s = fmt.Sprintf("%s compacts its log", a.server)
	case actionFinishWrite:
		s = fmt.Sprintf("the disk of %s finishes a write", a.server)
	case actionCrash:
		s = fmt.Sprintf("%s crashes and restarts", a.server)
	case actionLose:
		s = fmt.Sprintf("%s crashes and restarts; its disk has lost the last %d entries", a.server, a.argument)
	}
	if a.crash != noCrash {
		s += fmt.Sprintf("; %s %s, and restarts", a.server, a.crash)
	}
	return s
}

// command returns the command with a given number: a single byte.
func command(number int) []byte { return []byte{byte(number)} }

// do performs an action on the core, and lets time pass if necessary. It returns false if
// the action is impossible.
func (h *host) do(a action) bool {
	core := h.s.core
	switch a.kind {
	case actionDeliver, actionDeliverCopy:
		h.expireLeader(a.message)
		if a.snapshot != nil && !installing(core) {
			h.s.receiving = a.snapshot
		}
		if err := raft.NewGuard(core).Check(a.message); errors.Is(err, raft.ErrImpossibleMessage) {
			h.violated("Core", "%s would refuse %s: %v", h.s.id, a.message, err)
		}
		core.Step(a.message)
	case actionTimeout:
		return h.timeout()
	case actionStepDown:
		return h.stepDown()
	case actionHeartbeat:
		h.tick()
	case actionPropose:
		if _, err := core.Propose(command(a.argument)); err != nil {
			return false
		}
	case actionReadIndex:
		core.ReadIndex(uint64(a.argument))
	case actionChangeMembers:
		change, sensible := a.change.change(core.Configuration().Configuration, a.peer)
		if !sensible {
			return false
		}
		if _, err := core.ChangeMembers(change); err != nil {
			return false
		}
	case actionTransfer:
		return core.TransferLeadership(a.peer) == nil
	case actionCompact:
		h.compact()
	case actionFinishWrite:
		h.finishWrite()
	case actionCrash:
		h.moves = append(h.moves, move{kind: moveCrash})
		h.restart()
	case actionLose:
		h.lose(a.argument)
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
