package sim

import (
	"encoding/binary"
	"maps"
	"slices"
	"strconv"

	"balsa/raft"
	"balsa/raft/internal/check"
)

// machine is the replicated state machine of a node. It keeps its newest state in memory
// and writes it to disk from time to time, like a database. A crash takes it back to the
// last flushed state, and the log is applied again from there. So the log may be
// compacted only up to that point.
type machine struct {
	state
	flushed state
}

// state is a small key-value store with client sessions and its position in the log. A
// snapshot is a copy of it.
type state struct {
	applied raft.EntryID
	// chain is the hash of all entries applied so far, digest that of the items and
	// sessions only.
	chain, digest uint64
	items         []item
	// sessions are keyed by client number (thesis 6.3).
	sessions map[int]session
	// configuration is the latest one that was applied.
	configuration raft.IndexedConfiguration
	// installed is the snapshot that the state equals exactly, or nil.
	installed *raft.Snapshot
}

// item is the value of a key.
type item struct {
	// value is the serial number of the request that wrote it, or zero if the key has no
	// value.
	value uint64
	// written is the entry that last wrote or deleted the key.
	written raft.Index
}

// session is a client's last request and the reply to it. One request is enough, because
// a client has only one in flight. Sessions are part of the replicated state, so that a
// request's effect and its session can never be separated, neither by a crash nor in a
// snapshot.
type session struct {
	serial uint64
	reply  reply
}

// reply is the result of a request.
type reply struct {
	outcome Outcome
	// value is the value that a read found or a deletion removed.
	value uint64
	// revision has the meaning of [Operation].Revision.
	revision raft.Index
}

func newMachine(keys int) machine {
	m := machine{state: state{items: make([]item, max(1, keys)), sessions: map[int]session{}}}
	m.flush()
	return m
}

// apply applies an entry. For a command, it returns the reply to the client.
func (s *state) apply(e raft.Entry) reply {
	s.applied, s.installed = e.ID(), nil
	s.chain = check.Chain(s.chain, e)
	switch e.Kind {
	case raft.EntryCommand:
		return s.execute(decodeCommand(e.Data), e.Index)
	case raft.EntryConfiguration:
		// The core rejects a configuration that cannot be decoded.
		configuration, _ := raft.DecodeConfiguration(e.Data)
		s.configuration = raft.IndexedConfiguration{Index: e.Index, Configuration: configuration}
	}
	return reply{}
}

// execute carries out a request exactly once. A client that gets no reply retries, so the
// log may contain the request several times. Duplicates can only be detected here, where
// entries are applied in order: when the retry arrives, the original may not be committed
// yet.
func (s *state) execute(c command, i raft.Index) reply {
	if c.client == 0 {
		return s.write(c, i) // the simulation itself never retries
	}
	last := s.sessions[c.client]
	if c.serial <= last.serial { // a duplicate has had its effect, as in kv/session.go
		return last.reply
	}
	next := session{c.serial, s.write(c, i)}
	s.sessions[c.client] = next
	s.digest ^= last.hash(c.client) ^ next.hash(c.client)
	return next.reply
}

// write carries out a command.
func (s *state) write(c command, i raft.Index) reply {
	before, after := s.items[c.key], item{c.serial, i}
	if c.kind.compares() && c.expected != before.revision() {
		return reply{outcome: Conflict, revision: before.revision()}
	}
	r := reply{outcome: Done, revision: i}
	if c.kind.deletes() {
		after.value, r.value = 0, before.value
	}
	s.items[c.key] = after
	s.digest ^= before.hash(c.key) ^ after.hash(c.key)
	return r
}

// revision is the revision that clients compare with: zero if the key has no value.
func (x item) revision() raft.Index {
	if x.value == 0 {
		return 0
	}
	return x.written
}

func (x item) hash(key int) uint64 {
	return check.Mix(check.Mix(uint64(key), x.value), uint64(x.written))
}

func (x session) hash(client int) uint64 {
	r := x.reply
	return check.Mix(check.Mix(check.Mix(check.Mix(^uint64(client), x.serial), uint64(r.outcome)), r.value), uint64(r.revision))
}

func (s *state) clone() state {
	c := *s
	c.items, c.sessions = slices.Clone(s.items), maps.Clone(s.sessions)
	return c
}

// snapshot returns the description of a snapshot of this state.
func (s *state) snapshot() raft.Snapshot {
	return raft.Snapshot{Last: s.applied, Configuration: s.configuration}
}

func (m *machine) flush() { m.flushed = m.state.clone() }

// crash discards the state that is not flushed.
func (m *machine) crash() { m.state = m.flushed.clone() }

// install replaces the state with that of a snapshot, durably.
func (m *machine) install(s state, snapshot raft.Snapshot) {
	m.state = s.clone()
	m.installed = &snapshot
	m.flush()
}

// command is a write as stored in the log.
type command struct {
	kind        OperationKind
	key, client int
	// serial is the number of the request. It is unique and grows with each request of a
	// client. It is also the value that is written.
	serial uint64
	// expected is the revision that the comparing kinds expect.
	expected raft.Index
}

const commandBytes = 11

// encode appends more as padding, which the state machine ignores.
func (c command) encode(more []byte) []byte {
	data := make([]byte, commandBytes, commandBytes+len(more))
	data[0], data[1], data[2] = byte(c.kind), byte(c.key), byte(c.client)
	binary.LittleEndian.PutUint32(data[3:], uint32(c.serial))
	binary.LittleEndian.PutUint32(data[7:], uint32(c.expected))
	return append(data, more...)
}

func decodeCommand(data []byte) command {
	return command{
		kind: OperationKind(data[0]), key: int(data[1]), client: int(data[2]),
		serial: uint64(binary.LittleEndian.Uint32(data[3:])), expected: raft.Index(binary.LittleEndian.Uint32(data[7:])),
	}
}

func keyName(key int) string { return "k" + strconv.Itoa(key) }

// valueName returns the name of a value in a history.
func valueName(value uint64) string {
	if value == 0 {
		return ""
	}
	return "v" + strconv.FormatUint(value, 10)
}
