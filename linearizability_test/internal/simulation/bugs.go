package simulation

import (
	"context"
	"slices"

	"balsa/api"
	"balsa/kv"
	"balsa/raft"
)

// Bugs are planted to check that the tests detect them.
type Bugs struct {
	// DisksIgnoreSync: the disk reports a write to the log as synced although it is
	// not. The write is lost if all servers lose power, but survives if only one does:
	// a server can detect that case, which other tests cover.
	DisksIgnoreSync bool
	// StaleReads: linearizable reads are served without confirmation by a leader.
	StaleReads bool
	// WrongCommandAt: the state machine of this server sometimes applies the previous
	// command again instead of the current one.
	WrongCommandAt raft.NodeID
	// Renumbers: a client uses a new serial number when it repeats a request.
	Renumbers bool
	// ComparesNothing: a client sends its transactions without their comparisons.
	ComparesNothing bool
	// MoreClocks is the number of additional processes on each server that advance the
	// replicated clock.
	MoreClocks int
}

// unsynced returns the percentage of unsynced data that survives.
func (b Bugs) unsynced(percent int) int {
	if b.DisksIgnoreSync {
		return 100
	}
	return percent
}

// store returns the store that the API uses.
func (b Bugs) store(s *kv.Store) api.Store {
	if b.StaleReads {
		return unconfirmedStore{s}
	}
	return s
}

type unconfirmedStore struct{ *kv.Store }

func (s unconfirmedStore) LinearizableGet(_ context.Context, key []byte) (kv.Item, bool, error) {
	return s.Get(key)
}

// applied returns the entries that a server applies when the given ones are committed.
func (b Bugs) applied(id raft.NodeID, entries []raft.Entry) []raft.Entry {
	if b.WrongCommandAt != id {
		return entries
	}
	applied := slices.Clone(entries)
	for i := 1; i < len(applied); i++ {
		e, before := applied[i], applied[i-1]
		if e.Index%5 == 0 && e.Kind == raft.EntryCommand && before.Kind == raft.EntryCommand {
			applied[i] = raft.NewEntry(e.ID(), raft.EntryCommand, before.Data)
		}
	}
	return applied
}
