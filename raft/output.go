package raft

// WriteID numbers the writes of one core, from 1, in the order in which they must reach
// the disk.
type WriteID uint64

// Write is a set of changes to the stored state. They must become durable together, or
// not at all.
type Write struct {
	ID WriteID
	// HardState replaces the stored one. It is always set, even if it has not changed.
	HardState HardState
	// Marker is the new content of the tail marker, together with HardState: see
	// recovering.go. It is always set. The write is durable only when both the log and
	// the marker are. A marker that moves forward must be synced after the log, and one
	// that moves back before it. Otherwise a crash in between would look like lost entries.
	// A host that can complete the write after such a crash may sync both at the same time.
	Marker EntryID
	// Reset, if set, replaces the whole stored log with an empty one that begins after
	// the snapshot's last entry and has the snapshot's configuration. Apply it before
	// Entries. TruncateFrom is then zero.
	Reset *Snapshot
	// TruncateFrom, if not zero, deletes the entries from this index on. Apply it
	// before Entries.
	TruncateFrom Index
	// Entries are the entries to append. Their indexes are contiguous and continue the
	// stored log.
	Entries []Entry
}

// Output is the work that a core requests. The core does no I/O; the host must carry
// out the output as follows:
//
//   - Send: send these messages at once, even while the write is in progress. The
//     leader's disk and the network then work at the same time (thesis 10.2.1).
//   - Write: make it durable after all earlier writes, then call [Core.Written].
//     Several writes may share one disk operation and one call.
//   - SendAfterWrite: send these messages when this Write and all earlier ones are
//     durable. Without a Write, still wait for the earlier ones. Pass a message that is
//     addressed to this server to [Core.Step].
//   - Apply: apply these entries to the state machine, in order, then call
//     [Core.Applied].
//   - Reads: serve or fail the waiting reads.
//   - Load: read old entries from disk and pass them to [Core.Loaded].
//   - SendSnapshot: send a copy of the state machine to these followers, then call
//     [Core.SnapshotSent]. Take the copy while this server still leads in this term,
//     because it may contain only entries committed in this term or before.
//   - Install: replace the state machine with the snapshot that arrived in an
//     [InstallSnapshot]. The replacement must be atomic and durable, and come after all
//     earlier Applies. Then call [Core.Installed]. The core requests no Apply in the
//     meantime.
//
// The host may take the next Output before it has finished this one.
type Output struct {
	Write          *Write
	Send           []Message
	SendAfterWrite []Message
	Apply          Apply
	Reads          []ReadResult
	Load           []Load
	SendSnapshot   []NodeID
	Install        *Snapshot
}

// Apply is a range of committed entries, First to Last. Entries holds all of them if
// they are still in the core's memory. Otherwise it is nil, and the host reads them
// from its log store: they are durable and never change. The zero value requests
// nothing.
type Apply struct {
	First, Last Index
	Entries     []Entry
}

// Load requests durable entries for the follower To, which needs entries that the core
// no longer has in memory. The host returns at least the entry First, none after Last,
// and not much more than MaxBytes in total.
type Load struct {
	To          NodeID
	First, Last Index
	MaxBytes    int
}

// ReadResult is the result of a read that was requested with [Core.ReadIndex].
type ReadResult struct {
	ID uint64
	// Index is the read index: serve the read when the state machine has applied this
	// entry. It is zero if Failed is set. A read fails if no leader is known, if the
	// leader changes, if the leader does not reply in time, or if this log has yet to be
	// compared with the leader's. The caller may retry it with a new ID.
	Index  Index
	Failed bool
}

// InitialState is the state that a server finds on its disk when it starts.
type InitialState struct {
	// HardState is the newer of the one in the log store and the one in the tail
	// marker.
	HardState HardState
	Log       LogState
	// State describes the content of the state machine, which holds committed entries
	// only.
	State Snapshot
	// Installed reports that the state machine is exactly an installed snapshot, with
	// no entry applied since. If the server crashed after the installation, the log may
	// still be the old one. New then replaces it.
	Installed bool
}

// LogState describes a stored log without its entries.
type LogState struct {
	// Marker is the entry recorded in the tail marker, or zero if there is none: see
	// recovering.go.
	//
	// After a crash, the marker can be behind the log. The host must update it before
	// it creates a core. The server acknowledges the entries that it finds in its log
	// without another write, so the marker must reveal it if they are lost later.
	Marker EntryID
	// Start is the entry just before the first stored one: the last that compaction
	// removed, or zero.
	Start EntryID
	// Last is the index of the last stored entry, or Start.Index if there is none.
	Last Index
	// Spans gives the term of each stored entry, as runs of equal terms in ascending
	// order. It is empty if no entry is stored.
	Spans []TermSpan
	// Configurations are all stored configuration entries, in ascending order, preceded
	// by the configuration in force at Start if there is one.
	Configurations []IndexedConfiguration
}

// TermSpan gives the term of the entries from index First up to the next span or the
// end of the log.
type TermSpan struct {
	Term  Term
	First Index
}

// IndexedConfiguration is a configuration and the index of its entry.
type IndexedConfiguration struct {
	Index         Index
	Configuration Configuration
}
