package inmemory

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"

	"balsa/raft"
)

// Marshal returns the result of MarshalBinary for the current state, and the last entry that was applied
// to it. If ctx ends first, Marshal returns at once, and a running MarshalBinary continues.
func (s *State) Marshal(ctx context.Context) (raft.EntryID, []byte, error) {
	var applied raft.Snapshot
	var data []byte
	done := make(chan error, 1)
	go func() {
		err := errors.New("MarshalBinary of the state machine has called runtime.Goexit")
		defer func() { done <- err }()
		applied, data, err = s.encode(false, ctx.Done())
	}()
	select {
	case err := <-done:
		if err == nil {
			header := snapshotContent{snapshot: applied}.header()
			return applied.Last, data[len(header) : len(data)-crc32.Size], nil
		}
		if ctx.Err() == nil {
			return raft.EntryID{}, nil, err
		}
	case <-ctx.Done():
	}
	return raft.EntryID{}, nil, fmt.Errorf("the call has waited for %s (%w)", cmp.Or(s.BusyWith(), "the state machine"), ctx.Err())
}
