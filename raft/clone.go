package raft

import (
	"encoding/binary"
	"maps"
	"slices"
)

// Support for the model checker: Clone copies a core, and AppendState encodes its
// state, so that equal states can be found. Both must handle every field of Core;
// clone_test.go checks that.

// Clone returns an independent copy of the core. The copy shares entries,
// configurations and snapshots with c, because they never change. It also shares the
// functions of the Config: if Random keeps state, the two cores influence each other.
func (c *Core) Clone() *Core {
	d := *c
	d.log = c.log.clone()
	if c.peers != nil {
		d.peers = make(map[NodeID]*progress, len(c.peers))
		for id, p := range c.peers {
			q := *p
			q.flow.window = slices.Clone(p.flow.window)
			d.peers[id] = &q
		}
	}
	d.votesReceived = maps.Clone(c.votesReceived)
	d.reads.waiting, d.reads.confirming = slices.Clone(c.reads.waiting), slices.Clone(c.reads.confirming)
	d.forwardedReads.waiting = slices.Clone(c.forwardedReads.waiting)
	d.out.Send = slices.Clone(c.out.Send)
	d.out.SendAfterWrite = slices.Clone(c.out.SendAfterWrite)
	d.out.Reads = slices.Clone(c.out.Reads)
	d.out.Load = slices.Clone(c.out.Load)
	d.out.SendSnapshot = slices.Clone(c.out.SendSnapshot)
	return &d
}

// clone copies the log. The tail's entries are shared, because they are never
// overwritten. The tail of the copy has no spare capacity, so its next append allocates
// a new array.
func (l *raftLog) clone() raftLog {
	d := *l
	d.spans = slices.Clone(l.spans)
	d.tail = slices.Clip(l.tail)
	d.configurations = slices.Clone(l.configurations)
	d.inFlight = slices.Clone(l.inFlight)
	return d
}

// ElectionTicks returns the ticks since the election timer was reset, and the ticks
// after which it expires. It has no meaning on a leader.
func (c *Core) ElectionTicks() (elapsed, timeout int) { return c.electionElapsed, c.electionTimeout }

// Renaming maps the ID of each server to another ID. It must be one-to-one, and map
// None to None.
type Renaming func(NodeID) NodeID

// AppendState appends an encoding of the core's state to buf, with the servers renamed.
// Two cores with the same encoding and the same Config behave identically, except for
//
//   - the time: ticks are not encoded, because the model checker can let any amount of
//     time pass. The exceptions are whether the leader still waits before it requests
//     another snapshot, and before it sends commitIndex or small entries.
//   - the content of log entries, and which of them are in memory. The terms and
//     configurations of the log are encoded.
//   - the numbers of writes.
//
// Take the pending Output first; it is not encoded.
func (c *Core) AppendState(buf []byte, rename Renaming) []byte {
	e := stateEncoder{buf, rename}
	e.number(uint64(c.currentTerm), uint64(c.durableTerm), uint64(c.commitIndex), uint64(c.lastApplied),
		uint64(c.applying), uint64(c.verifiedIndex), c.leaderRound, uint64(c.role), uint64(c.room))
	e.node(c.id, c.votedFor, c.leader)
	e.id(c.recoverTo)
	e.flag(c.hardStateDirty, c.installSubmitted)
	e.snapshot(c.installing)
	e.log(&c.log, c.lastWrite)
	e.number(uint64(len(c.votesReceived)))
	for _, id := range e.sorted(slices.Collect(maps.Keys(c.votesReceived))) {
		e.node(id)
		e.flag(c.votesReceived[id])
	}
	e.number(uint64(len(c.forwardedReads.waiting)))
	for _, f := range c.forwardedReads.waiting {
		e.number(f.id)
	}
	if c.role == Leader {
		e.leader(c)
	}
	return e.buf
}

// stateEncoder encodes the state for AppendState. All numbers have a fixed length, and
// all lists begin with their length, so that different states have different encodings.
type stateEncoder struct {
	buf    []byte
	rename Renaming
}

func (e *stateEncoder) number(values ...uint64) { e.buf = putUint64(e.buf, values...) }

func (e *stateEncoder) node(ids ...NodeID) {
	for _, id := range ids {
		e.number(uint64(e.rename(id)))
	}
}

func (e *stateEncoder) flag(values ...bool) {
	for _, v := range values {
		e.buf = append(e.buf, flags(v))
	}
}

func (e *stateEncoder) id(ids ...EntryID) {
	for _, id := range ids {
		e.number(uint64(id.Term), uint64(id.Index))
	}
}

// sorted sorts servers by their new IDs.
func (e *stateEncoder) sorted(ids []NodeID) []NodeID {
	slices.SortFunc(ids, func(a, b NodeID) int { return int(int64(e.rename(a)) - int64(e.rename(b))) })
	return ids
}

func (e *stateEncoder) configuration(c IndexedConfiguration) {
	e.number(uint64(c.Index))
	e.buf = c.Configuration.Renamed(e.rename).AppendTo(e.buf)
}

func (e *stateEncoder) snapshot(s *Snapshot) {
	e.flag(s != nil)
	if s != nil {
		e.id(s.Last)
		e.configuration(s.Configuration)
	}
}

func (e *stateEncoder) log(l *raftLog, lastWrite WriteID) {
	e.id(l.start)
	e.number(uint64(l.last), uint64(l.durable), uint64(l.submitted), uint64(l.truncate))
	e.snapshot(l.resetTo)
	e.number(uint64(len(l.spans)))
	for _, span := range l.spans {
		e.number(uint64(span.Term), uint64(span.First))
	}
	e.number(uint64(len(l.configurations)))
	for _, c := range l.configurations {
		e.configuration(c)
	}
	e.number(uint64(len(l.inFlight)))
	for _, w := range l.inFlight {
		e.number(uint64(lastWrite-w.id), uint64(w.last), uint64(w.term))
	}
}

// leader encodes the state that only a leader has. A new leader starts without it.
func (e *stateEncoder) leader(c *Core) {
	e.node(c.transfer.to)
	e.number(c.round)
	e.reads(c.reads.waiting)
	e.reads(c.reads.confirming)
	e.number(c.reads.round, uint64(c.reads.index))
	e.number(uint64(len(c.peers)))
	for _, id := range e.sorted(slices.Collect(maps.Keys(c.peers))) {
		p := c.peers[id]
		e.node(id)
		e.number(uint64(p.match), uint64(p.next), uint64(p.state), p.round, uint64(p.flow.commitSent), uint64(p.room), uint64(len(p.flow.window)))
		e.flag(p.probeSent, p.sendingSnapshot, p.loading, p.heartbeatDue, c.now < p.snapshotRetryAt, c.now < p.flow.nextCommitAt,
			!c.cfg.SendAtOnce && p.flow.sentIn(c.now))
		for _, sent := range p.flow.window {
			e.number(uint64(sent.last))
		}
	}
}

func (e *stateEncoder) reads(reads []read) {
	e.number(uint64(len(reads)))
	for _, r := range reads {
		e.number(r.id)
		e.node(r.from)
	}
}

// Renamed returns the configuration with its servers renamed.
func (c Configuration) Renamed(rename Renaming) Configuration {
	c = c.clone()
	for i := range c.Members {
		c.Members[i].ID = rename(c.Members[i].ID)
	}
	for i := range c.Removed {
		c.Removed[i].ID = rename(c.Removed[i].ID)
	}
	slices.SortFunc(c.Members, func(a, b Member) int { return compareMember(a, b.ID) })
	return c
}

// AppendTo appends the length of the encoded configuration and then the encoding: see
// [Configuration.Encode].
func (c Configuration) AppendTo(buf []byte) []byte {
	encoded := c.Encode()
	return append(binary.LittleEndian.AppendUint32(buf, uint32(len(encoded))), encoded...)
}
