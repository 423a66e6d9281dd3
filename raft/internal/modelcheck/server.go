package modelcheck

import (
	"encoding/binary"
	"slices"

	"balsa/raft"
	"balsa/raft/internal/check"
)

// server is the state of one server: its core, disk and state machine. It is immutable:
// an action creates a new one (host.go). So states of the cluster share servers, and each
// server is processed once, however many states contain it.
type server struct {
	id   raft.NodeID
	core *raft.Core
	disk disk
	// log is the core's log, which the disk will hold after all unfinished writes.
	log     check.Log
	machine machine
	// receiving is the state that came with the newest snapshot, or nil.
	receiving *state
}

// disk is the durable data of a server, and its unfinished writes.
type disk struct {
	hardState raft.HardState
	log       check.Log
	// marker is the tail marker: see raft/recovering.go. Here it is never behind the log.
	marker raft.EntryID
	// unfinished are the unfinished writes, oldest first.
	unfinished []pendingWrite
}

// pendingWrite is an unfinished write, and the messages to send after it.
type pendingWrite struct {
	write   *raft.Write
	release []raft.Message
}

// machine is a state machine. It writes its state to disk only when the log is compacted
// or a snapshot is installed. A crash takes it back to that state.
type machine struct {
	state
	flushed state
}

// state is the state of a state machine: all the entries that it has applied.
type state struct {
	applied raft.EntryID
	records []check.Record
	// configuration is the latest one that was applied.
	configuration raft.IndexedConfiguration
	// installed reports whether the state is exactly that of an installed snapshot.
	installed bool
}

func (s *state) apply(r check.Record) {
	s.applied, s.records, s.installed = r.Entry.ID(), append(slices.Clip(s.records), r), false
	if r.Entry.Kind == raft.EntryConfiguration {
		// The core rejects a configuration that cannot be decoded.
		configuration, _ := raft.DecodeConfiguration(r.Entry.Data)
		s.configuration = raft.IndexedConfiguration{Index: r.Entry.Index, Configuration: configuration}
	}
}

// chain returns the hash of all applied entries.
func (s *state) chain() uint64 {
	if len(s.records) == 0 {
		return 0
	}
	return s.records[len(s.records)-1].Chain
}

// snapshot returns the description of a snapshot of this state.
func (s *state) snapshot() raft.Snapshot {
	return raft.Snapshot{Last: s.applied, Configuration: s.configuration}
}

// encode appends everything that determines the server's future behavior, after a
// renaming. It omits what follows from the rest: the core's log follows from the disk and
// the unfinished writes, and a state from the log if the log contains all its entries.
func (s *server) encode(buf []byte, rename raft.Renaming) []byte {
	buf = s.core.AppendState(buf, rename)
	d := &s.disk
	buf = putNumbers(buf, uint64(d.hardState.CurrentTerm), uint64(rename(d.hardState.VotedFor)),
		uint64(d.marker.Term), uint64(d.marker.Index))
	buf = encodeRecords(putNumbers(buf, uint64(d.log.Start.Index)), d.log.Records, rename)
	buf = putNumbers(buf, uint64(len(d.unfinished)))
	for _, p := range d.unfinished {
		buf = p.encode(buf, rename)
	}
	buf = s.machine.state.encode(buf, &d.log, rename)
	buf = s.machine.flushed.encode(buf, &d.log, rename)
	if s.receiving != nil && installing(s.core) {
		buf = s.receiving.encode(buf, &check.Log{}, rename)
	}
	return buf
}

func (s *state) encode(buf []byte, log *check.Log, rename raft.Renaming) []byte {
	buf = putNumbers(buf, uint64(s.applied.Index))
	if !log.Holds(s.applied.Index, s.chain()) {
		buf = encodeRecords(buf, s.records, rename)
	}
	return append(buf, bit(s.installed))
}

func encodeRecords(buf []byte, records []check.Record, rename raft.Renaming) []byte {
	buf = putNumbers(buf, uint64(len(records)))
	for _, r := range records {
		buf = appendEntry(buf, r.Entry, rename)
	}
	return buf
}

func putNumbers(buf []byte, values ...uint64) []byte {
	for _, v := range values {
		buf = binary.LittleEndian.AppendUint64(buf, v)
	}
	return buf
}

func bit(v bool) byte {
	if v {
		return 1
	}
	return 0
}

func (p *pendingWrite) encode(buf []byte, rename raft.Renaming) []byte {
	w := p.write
	buf = putNumbers(buf, uint64(w.HardState.CurrentTerm), uint64(rename(w.HardState.VotedFor)), uint64(w.TruncateFrom),
		uint64(w.Marker.Term), uint64(w.Marker.Index))
	buf = encodeSnapshot(buf, w.Reset, rename)
	buf = putNumbers(buf, uint64(len(w.Entries)))
	for _, e := range w.Entries {
		buf = appendEntry(buf, e, rename)
	}
	// The order of the messages does not matter, because the network does not preserve
	// it.
	var release [][]byte
	for _, m := range p.release {
		release = append(release, appendMessage(nil, m, rename))
	}
	slices.SortFunc(release, slices.Compare)
	buf = putNumbers(buf, uint64(len(release)))
	for _, m := range release {
		buf = append(putNumbers(buf, uint64(len(m))), m...)
	}
	return buf
}

func encodeSnapshot(buf []byte, s *raft.Snapshot, rename raft.Renaming) []byte {
	if s == nil {
		return putNumbers(buf, 0)
	}
	buf = putNumbers(buf, uint64(s.Last.Term), uint64(s.Last.Index), uint64(s.Configuration.Index))
	return s.Configuration.Configuration.Renamed(rename).AppendTo(buf)
}

func installing(core *raft.Core) bool {
	_, is := core.Installing()
	return is
}

// durable returns the log that the server would have if it crashed now. If the stored log
// does not lead up to the flushed state, because that came with a snapshot or because the
// disk has lost entries, the log is replaced by an empty one after that state.
func (s *server) durable() *check.Log {
	flushed := &s.machine.flushed
	if s.disk.log.Holds(flushed.applied.Index, flushed.chain()) {
		return &s.disk.log
	}
	log := check.After(flushed.snapshot(), flushed.records)
	return &log
}
