package raft

import (
	"math/rand/v2"
	"testing"
)

// FuzzGuard sends random messages to a server, through its Guard. Each is valid by itself, and
// most contain numbers that are close to those of the server, so that they get far. The
// server may follow, vote, or refuse, but its state must stay consistent, and it must not
// panic.
func FuzzGuard(f *testing.F) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 300 {
		steps := make([]byte, 3000)
		for i := range steps {
			steps[i] = byte(rng.Uint32())
		}
		f.Add(steps)
	}
	f.Fuzz(func(t *testing.T, steps []byte) {
		s := newServer(t, 1, 3, 3, 1, 1, 2, 3)
		v := &visitor{server: s, guard: NewGuard(s.Core), steps: steps}
		for len(v.steps) > 0 {
			v.step()
		}
	})
}

// visitor sends messages that the fuzzer chooses. When it has no bytes left, every choice is
// zero.
type visitor struct {
	*server
	guard *Guard
	steps []byte
}

func (v *visitor) choose(n int) int {
	if len(v.steps) == 0 {
		return 0
	}
	b := v.steps[0]
	v.steps = v.steps[1:]
	return int(b) % n
}

func (v *visitor) flag() bool { return v.choose(2) == 1 }

// number returns a number that is often close to the given one.
func (v *visitor) number(near uint64) uint64 {
	switch v.choose(8) {
	case 0:
		return uint64(v.choose(256)) << (8 * v.choose(8))
	case 1:
		return ^uint64(v.choose(3))
	case 2:
		return near + uint64(v.choose(3))<<32
	case 3:
		return uint64(v.choose(6))
	}
	return near + uint64(v.choose(4)) - 2
}

func (v *visitor) index() Index { return Index(v.number(uint64(v.log.last))) }

func (v *visitor) term() Term {
	if v.choose(4) > 0 {
		return v.currentTerm
	}
	return Term(v.number(uint64(v.currentTerm)))
}

// entryID returns an entry that is often in the log.
func (v *visitor) entryID() EntryID {
	id := EntryID{v.term(), v.index()}
	if term, ok := v.log.term(id.Index); ok && v.choose(4) > 0 {
		id.Term = term
	}
	return id
}

func (v *visitor) entries(prev EntryID) []Entry {
	entries := make([]Entry, v.choose(4))
	for i := range entries {
		prev = EntryID{prev.Term + Term(v.choose(2)), prev.Index + 1}
		if v.choose(8) == 0 {
			entries[i] = NewEntry(prev, EntryConfiguration, v.configuration().Encode())
		} else {
			entries[i] = NewEntry(prev, EntryCommand, nil)
		}
	}
	return entries
}

// configuration returns one that may be joint, may lack this server, and may be invalid.
func (v *visitor) configuration() Configuration {
	var c Configuration
	for id := NodeID(1); id <= 5; id++ {
		if v.flag() {
			c.Members = append(c.Members, Member{ID: id, Voter: v.flag(), OldVoter: v.flag(), Removing: v.choose(4) == 0})
		}
	}
	return c
}

func (v *visitor) body() Body {
	switch v.choose(9) {
	case 0:
		return &RequestVote{PreVote: v.flag(), Transfer: v.flag(), LastLog: v.entryID()}
	case 1:
		return &RequestVoteReply{PreVote: v.flag(), Granted: v.flag()}
	case 2:
		return &AppendEntriesReply{
			Success: v.flag(), MatchLost: v.choose(8) == 0, MatchIndex: v.index(),
			Round: v.number(v.round), RejectedPrev: v.index(), Hint: v.entryID(),
		}
	case 3:
		return &ReadIndex{ID: uint64(v.choose(4))}
	case 4:
		return &ReadIndexReply{ID: uint64(v.choose(4)), Index: v.index()}
	case 5:
		last := v.entryID()
		return &InstallSnapshot{Snapshot{Last: last, Configuration: IndexedConfiguration{min(last.Index, 1), v.configuration()}}}
	case 6:
		return &TimeoutNow{}
	}
	prev := v.entryID()
	m := &AppendEntries{Prev: prev, Entries: v.entries(prev), LeaderCommit: v.index(), Round: v.number(v.leaderRound)}
	if v.flag() {
		m.Match = v.entryID()
	}
	return m
}

func (v *visitor) step() {
	switch v.choose(20) {
	case 0, 1:
		for range v.choose(40) {
			v.Tick()
		}
	case 2:
		v.ConnectionLost(NodeID(v.choose(6)))
	case 3:
		v.ReadIndex(uint64(v.choose(4)))
	case 4, 5:
		_, _ = v.Propose([]byte("x"))
	case 6:
		_ = v.TransferLeadership(None)
	case 7:
		v.Compact(v.commitIndex)
	default:
		m := Message{From: NodeID(2 + v.choose(3)), To: 1, Term: v.term(), Body: v.body()}
		m, err := DecodeMessage(m.AppendTo(nil))
		if err != nil {
			return // such a message does not reach the server
		}
		if v.choose(4) == 0 {
			m.Instance = InstanceID{1} // not that of a member
		}
		if v.guard.Check(m) == nil {
			v.Step(m)
		}
	}
	v.settle()
}

// settle carries out the core's output, except for messages to others.
func (v *visitor) settle() {
	for busy := true; busy; {
		out := v.TakeOutput()
		busy = out.Write != nil || len(out.Load)+len(out.SendSnapshot) > 0 || out.Apply.First != 0 || out.Install != nil
		if out.Write != nil {
			v.Written(out.Write.ID)
		}
		for _, m := range out.SendAfterWrite {
			if m.To == v.id {
				v.Step(m)
				busy = true
			}
		}
		for _, l := range out.Load {
			term, _ := v.TermAt(l.First)
			v.Loaded(l.To, []Entry{NewEntry(EntryID{term, l.First}, EntryCommand, nil)})
		}
		for _, id := range out.SendSnapshot {
			v.SnapshotSent(id)
		}
		if out.Apply.First != 0 {
			v.Applied(out.Apply.Last)
		}
		if out.Install != nil {
			v.Installed()
		}
		if err := v.CheckInvariants(); err != nil {
			v.t.Fatal(err)
		}
	}
}
