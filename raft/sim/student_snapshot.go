package sim

import (
	"bytes"
	"fmt"
	"slices"

	"balsa/raft"
	"balsa/raft/course"
)

// A store's snapshot blanks entries only in its State. The disk and the oracle keep the whole
// log, so all checks of logs work as if the server still had the entries.

func cloneSnapshot(s course.Snapshot) course.Snapshot {
	return course.Snapshot{Last: s.Last, Data: slices.Clone(s.Data)}
}

func sameSnapshot(a, b course.Snapshot) bool { return a.Last == b.Last && bytes.Equal(a.Data, b.Data) }

// restoreSnapshot completes the State of a server that starts.
func (h *storeHost) restoreSnapshot() {
	h.state.Snapshot, h.state.CommitIndex = cloneSnapshot(h.n.storeSnapshot), h.n.storeSnapshot.Last.Index
	h.blank()
	h.reportCommit()
}

func (h *storeHost) Save() {
	snapshot := h.state.Snapshot
	switch last, committed := snapshot.Last, &h.n.w.oracle.history; {
	case h.justCommitted(last):
		h.n.storeSnapshot = cloneSnapshot(snapshot)
		h.student.Save() // while the log still has the commands
	case last.Index > committed.Last():
		h.misuse.UncommittedSnapshot = true
		panic(fmt.Sprintf("it saves a snapshot up to entry %d, which no leader has committed", last.Index))
	case last.Index > 0 && !committed.HoldsID(last):
		h.misuse.UncommittedSnapshot = true
		panic(fmt.Sprintf("it saves a snapshot whose Last is %s, but that entry is %s", last, committed.Records[last.Index-1].Entry.ID()))
	case last.Index == 0 && len(h.state.Log) < 2:
		panic("it saves an empty Log, but no Snapshot that replaces it: set Snapshot first")
	}
	h.n.storeSnapshot = cloneSnapshot(snapshot)
	h.blank()
	h.student.Save()
}

// justCommitted reports whether the server has committed an entry in this call, so that the
// oracle does not know it yet.
func (h *storeHost) justCommitted(id raft.EntryID) bool {
	return id.Index > h.n.w.oracle.history.Last() && id.Index <= h.state.CommitIndex &&
		int(id.Index) < len(h.state.Log) && h.state.Log[id.Index].Term == id.Term
}

// blank replaces the entries that the snapshot covers, and adds those that the log lacks.
func (h *storeHost) blank() {
	last, log := h.state.Snapshot.Last, h.state.Log
	if last.Index == 0 || int(last.Index) < len(log) && log[last.Index].Term != last.Term {
		return // the log contradicts the snapshot: the server may still discard it in this call
	}
	if last.Index > h.saved.last() || h.saved.log[last.Index].Term != last.Term {
		h.saved.log = []raft.Entry{{}}
		for _, r := range h.n.w.oracle.recordsUpTo(last.Index) {
			h.saved.log = append(h.saved.log, r.Entry)
		}
	}
	blanked := slices.Clone(h.saved.log[:2]) // entry 1 lists the members
	for _, e := range h.saved.log[2 : last.Index+1] {
		blanked = append(blanked, raft.Entry{Index: e.Index, Term: e.Term, Kind: course.EntryCompacted})
	}
	h.state.Log = append(blanked, log[min(len(blanked), len(log)):]...)
}

// checkSnapshotSaved precedes the other checks of a State, whose Log may be complete only after Save.
func (h *storeHost) checkSnapshotSaved() {
	if !sameSnapshot(h.state.Snapshot, h.n.storeSnapshot) {
		h.misuse.UnsavedSnapshot = true
		panic("it has changed Snapshot, but has not saved the new one")
	}
}

func (h *storeHost) Send(to raft.NodeID, body raft.Body) {
	switch b := body.(type) {
	case *raft.InstallSnapshot:
		panic("it sends a raft.InstallSnapshot, which has no data: send a course.InstallSnapshot")
	case *course.InstallSnapshot:
		// The simulator and the lab know only the message of package raft.
		m := &raft.InstallSnapshot{Snapshot: raft.Snapshot{Last: b.Snapshot.Last}}
		if h.n.w.hand.snapshots == nil {
			h.n.w.hand.snapshots = map[*raft.InstallSnapshot]course.Snapshot{}
		}
		h.n.w.hand.snapshots[m] = cloneSnapshot(b.Snapshot)
		h.checkSend(to)
		h.sent = append(h.sent, raft.Message{From: h.n.id, To: to, Term: h.state.CurrentTerm, Body: m})
		if last := b.Snapshot.Last; last.Index == 0 || !h.n.w.oracle.history.HoldsID(last) && !h.justCommitted(last) {
			panic(fmt.Sprintf("it sends a snapshot whose Last is %s, but no leader has committed such an entry", last))
		}
		return
	case *raft.AppendEntries:
		if i := slices.IndexFunc(b.Entries, func(e raft.Entry) bool { return e.Kind == course.EntryCompacted }); i >= 0 {
			panic(fmt.Sprintf("it sends entry %d to %s, but that entry is compacted: send Snapshot instead", b.Entries[i].Index, to))
		}
	}
	h.student.Send(to, body)
}

// arriving returns the copy of a message that a server receives.
func (s *student) arriving(body raft.Body) raft.Body {
	if m, ok := body.(*raft.InstallSnapshot); ok {
		terms := []raft.Term{0}
		for _, r := range s.n.w.oracle.recordsUpTo(m.Snapshot.Last.Index) {
			terms = append(terms, r.Entry.Term)
		}
		return &course.InstallSnapshot{Snapshot: cloneSnapshot(s.n.w.hand.snapshots[m]), Terms: terms}
	}
	return copyBody(body)
}

// hideCompacted removes the entries that a store's snapshot covers.
func (v *ServerView) hideCompacted(last raft.EntryID) {
	if n := int(last.Index); n > 0 {
		v.Start, v.Stored, v.Log = last, v.Stored[min(n, len(v.Stored)):], v.Log[min(n, len(v.Log)):]
	}
}
