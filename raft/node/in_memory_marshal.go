package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"balsa/raft"
)

// Marshal returns the result of MarshalBinary for the current state, and the last entry that was applied
// to it. If ctx ends first, Marshal returns at once, and a running MarshalBinary continues.
func (s *InMemory) Marshal(ctx context.Context) (raft.EntryID, []byte, error) {
	var data []byte
	done := make(chan error, 1)
	go func() {
		err := errors.New("MarshalBinary of the state machine has called runtime.Goexit")
		defer func() { done <- err }()
		_, data, err = s.encode(false, ctx.Done())
	}()
	select {
	case err := <-done:
		if err == nil {
			content, err := decodeSnapshotContent(data)
			return content.snapshot.Last, content.state, err
		}
		if ctx.Err() == nil {
			return raft.EntryID{}, nil, err
		}
	case <-ctx.Done():
	}
	return raft.EntryID{}, nil, fmt.Errorf("the call has waited for %s (%w)", cmp.Or(s.BusyWith(), "the state machine"), ctx.Err())
}
