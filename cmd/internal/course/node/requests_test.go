package node

import (
	"encoding/json"
	"testing"

	"balsa/api/wire"
	"balsa/raft"
)

// A write has succeeded only if the entry at its index still has its term.
func TestWriteWhoseEntryWasReplacedFails(t *testing.T) {
	write := command{Op: opPut, Key: []byte("a"), Value: []byte("1")}
	data, _ := json.Marshal(write)
	lost := &request{write, t.Context(), raft.EntryID{Index: 2, Term: 2}, make(chan result, 1)}
	kept := &request{write, t.Context(), raft.EntryID{Index: 2, Term: 3}, make(chan result, 1)}
	n := &store{node: new(node), items: map[string]item{}, writes: []*request{lost, kept}}
	n.state.Log = []raft.Entry{{}, entry(1, 1), raft.NewEntry(kept.entry, raft.EntryCommand, data)}
	n.state.CommitIndex = 1
	if n.apply(); len(n.writes) != 2 {
		t.Fatal("a write is answered before its entry is committed")
	}
	n.state.CommitIndex = 2
	if n.apply(); len(n.writes) != 0 {
		t.Fatal("a write still waits")
	}
	if r := <-lost.done; r.Problem == nil || r.Problem.Type != wire.NoLeader {
		t.Errorf("the replaced write: %+v", r)
	}
	if r := <-kept.done; r.Problem != nil || r.Revision != 2 {
		t.Errorf("the committed write: %+v", r)
	}
}
