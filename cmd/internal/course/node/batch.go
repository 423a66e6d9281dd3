package node

import (
	"slices"

	"balsa/raft"
	"balsa/raft/course"
)

// envelope is a message between two nodes. The encoding of package raft has no room for a snapshot.
type envelope struct {
	Message  []byte
	Snapshot *snapshot `json:",omitempty"`
}

// thin leaves out what a later message of the same batch repeats, as a network may.
//
// A correct server may send all that a follower lacks with each heartbeat, and once more for each
// reply. Every heartbeat then starts an exchange that lasts until the follower has caught up, and a
// slow node gets ever more to read. Here, these exchanges merge as soon as messages have to wait.
func thin(messages []raft.Message) (kept []raft.Message) {
	// What the later messages have: the most entries after each Prev, a reply of each kind, and a snapshot.
	entries, replies, hasSnapshot := map[raft.EntryID]int{}, map[bool]*raft.AppendEntriesReply{}, false
	for _, m := range slices.Backward(messages) {
		switch b := m.Body.(type) {
		case *raft.AppendEntries:
			if count := len(b.Entries); count > entries[b.Prev] {
				entries[b.Prev] = count
			} else {
				b.Entries = b.Entries[:min(count, 1)]
			}
		case *raft.AppendEntriesReply:
			if next := replies[b.Success]; next != nil && next.MatchIndex >= b.MatchIndex && next.Round >= b.Round {
				continue
			}
			replies[b.Success] = b
		case *course.InstallSnapshot:
			if hasSnapshot {
				continue
			}
			hasSnapshot = true
		}
		kept = append(kept, m)
	}
	slices.Reverse(kept)
	return kept
}

func encodeBatch(messages []raft.Message) (batch []envelope) {
	for _, m := range thin(messages) {
		var e envelope
		if b, ok := m.Body.(*course.InstallSnapshot); ok {
			e.Snapshot, m.Body = &snapshot{b.Snapshot, b.Terms}, &raft.AppendEntries{}
		}
		e.Message = m.AppendTo(nil)
		batch = append(batch, e)
	}
	return batch
}

func (e envelope) decode() (raft.Message, error) {
	m, err := raft.DecodeMessage(e.Message)
	if e.Snapshot != nil {
		m.Body = &course.InstallSnapshot{Snapshot: e.Snapshot.Snapshot, Terms: e.Snapshot.Terms}
	}
	return m, err
}
