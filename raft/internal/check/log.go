package check

import (
	"encoding/binary"
	"fmt"
	"slices"

	"balsa/raft"
)

// Record is an entry with a hash of the log up to it. Two logs with the same hash at an
// index are equal up to that index.
type Record struct {
	Entry raft.Entry
	Chain uint64
}

// Log is a stored log. To change a copy independently of the original, make it with
// Clone.
type Log struct {
	// Start is the last entry that was compacted, or zero.
	Start raft.EntryID
	// Records are all entries from index 1 on. A log store does not keep those up to
	// Start, but the checks need them.
	Records []Record
	// Configurations are those of the stored entries, in order, preceded by the one in
	// force at Start.
	Configurations []raft.IndexedConfiguration
}

// After returns an empty log that begins after a snapshot. records is the log up to the
// snapshot.
func After(s raft.Snapshot, records []Record) Log {
	return Log{Start: s.Last, Records: slices.Clip(records), Configurations: []raft.IndexedConfiguration{s.Configuration}}
}

// Last returns the index of the last entry.
func (l *Log) Last() raft.Index { return raft.Index(len(l.Records)) }

// Stored returns the records that a log store would hold.
func (l *Log) Stored() []Record { return l.Records[l.Start.Index:] }

// At returns the record at index i, which must be from 1 to Last.
func (l *Log) At(i raft.Index) Record { return l.Records[i-1] }

// ChainAt returns the hash of the log up to index i, and whether the log is that long.
func (l *Log) ChainAt(i raft.Index) (uint64, bool) { return chainAt(l.Records, i) }

func chainAt(records []Record, i raft.Index) (uint64, bool) {
	switch {
	case i == 0:
		return 0, true
	case i > raft.Index(len(records)):
		return 0, false
	}
	return records[i-1].Chain, true
}

// Holds reports whether the log up to index i has this hash.
func (l *Log) Holds(i raft.Index, chain uint64) bool {
	c, known := l.ChainAt(i)
	return known && c == chain
}

// ID returns the ID of the entry at index i, which must be at most Last.
func (l *Log) ID(i raft.Index) raft.EntryID {
	switch i {
	case 0:
		return raft.EntryID{}
	case l.Start.Index:
		return l.Start
	}
	return l.At(i).Entry.ID()
}

// LastID returns the ID of the last entry.
func (l *Log) LastID() raft.EntryID { return l.ID(l.Last()) }

// InForce returns the latest configuration in the log, or the zero value.
func (l *Log) InForce() raft.IndexedConfiguration {
	if n := len(l.Configurations); n > 0 {
		return l.Configurations[n-1]
	}
	return raft.IndexedConfiguration{}
}

// Write applies a [raft.Write]. If w resets the log to a snapshot, installed must be
// the log up to that snapshot.
func (l *Log) Write(w *raft.Write, installed []Record) error {
	if w.Reset != nil {
		*l = After(*w.Reset, installed)
	}
	if i := w.TruncateFrom; i != 0 && i <= l.Last() {
		if i <= l.Start.Index {
			return fmt.Errorf("removes entry %d, which is already compacted", i)
		}
		l.Truncate(i - 1)
	}
	for _, e := range w.Entries {
		if e.Index != l.Last()+1 {
			return fmt.Errorf("leaves a gap after %s", l.LastID())
		}
		before, _ := l.ChainAt(l.Last())
		l.Records = append(l.Records, Record{e, Chain(before, e)})
		if e.Kind != raft.EntryConfiguration {
			continue
		}
		configuration, err := raft.DecodeConfiguration(e.Data)
		if err != nil {
			return err
		}
		l.Configurations = append(slices.Clip(l.Configurations), raft.IndexedConfiguration{Index: e.Index, Configuration: configuration})
	}
	return nil
}

// Truncate removes the entries after index last.
func (l *Log) Truncate(last raft.Index) {
	l.Records = l.Records[:last:last] // limits the capacity, because a copy may use the records after it
	for n := len(l.Configurations); n > 0 && l.Configurations[n-1].Index > last; n-- {
		l.Configurations = l.Configurations[:n-1]
	}
}

// Compact removes the entries up to and including one that the log holds. If they are
// already removed, it does nothing.
func (l *Log) Compact(to raft.EntryID) {
	if to.Index <= l.Start.Index {
		return
	}
	l.Start = to
	for len(l.Configurations) > 1 && l.Configurations[1].Index <= to.Index {
		l.Configurations = l.Configurations[1:]
	}
}

// Clone returns a copy that can be changed independently.
func (l *Log) Clone() Log {
	c := *l
	c.Records = slices.Clip(l.Records)
	return c
}

// Read returns entries as node.LogStore.Entries does: from first to last, at least one,
// and more as long as they fit into maxBytes. If the first one was compacted, the
// result is empty.
func (l *Log) Read(first, last raft.Index, maxBytes int) []raft.Entry {
	if first <= l.Start.Index {
		return nil
	}
	var entries []raft.Entry
	size := 0
	for i := first; i <= min(last, l.Last()); i++ {
		e := l.At(i).Entry
		if size += e.Size(); size > maxBytes && i > first {
			break
		}
		entries = append(entries, e)
	}
	return entries
}

// State returns the state that a log store would report when it is opened.
func (l *Log) State() raft.LogState {
	s := raft.LogState{Start: l.Start, Last: l.Last(), Configurations: slices.Clone(l.Configurations)}
	for _, r := range l.Stored() {
		if len(s.Spans) == 0 || r.Entry.Term != s.Spans[len(s.Spans)-1].Term {
			s.Spans = append(s.Spans, raft.TermSpan{Term: r.Entry.Term, First: r.Entry.Index})
		}
	}
	return s
}

// Chain returns the hash of a log with hash before after e is appended. The entry's
// checksum represents its data.
func Chain(before uint64, e raft.Entry) uint64 {
	checksum := uint64(binary.LittleEndian.Uint32(e.Encoded()))
	return Mix(Mix(Mix(before, checksum), uint64(e.Term)), uint64(e.Index))
}

// Mix combines a value with a hash, so that every bit of both affects the result.
func Mix(hash, value uint64) uint64 {
	hash ^= value + 0x9e3779b97f4a7c15 + hash<<6 + hash>>2
	hash = (hash ^ hash>>30) * 0xbf58476d1ce4e5b9
	hash = (hash ^ hash>>27) * 0x94d049bb133111eb
	return hash ^ hash>>31
}
