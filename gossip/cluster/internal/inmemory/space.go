package inmemory

import (
	"errors"

	"balsa/raft"
	"balsa/raft/node"
)

// A [State] writes its whole state at once, usually to the same disk as the log. Trying
// to write a state that does not fit would fill the disk for a moment, and a log write in
// that moment would stop the node. So a State claims the space before it writes.

// ClaimSpaceWith makes s call claim before it writes each part of a snapshot, with the number of bytes
// that remain. If claim returns an error, s deletes the incomplete file. At the end, s claims zero
// bytes, or the size of a snapshot that was refused and is still needed.
func (s *State) ClaimSpaceWith(claim func(bytes int) error) {
	s.disk.Lock()
	defer s.disk.Unlock()
	s.claim = claim
}

// refusedFlush describes a snapshot of this node's own state that did not fit.
type refusedFlush struct {
	last  raft.Index
	bytes int
}

// claimSpace calls the function of ClaimSpaceWith. The caller holds disk.
func (s *State) claimSpace(bytes int) error {
	if s.claim == nil {
		return nil
	}
	if err := s.claim(bytes); err != nil {
		return node.SpaceError{Err: err}
	}
	return nil
}

// writeSnapshot writes a snapshot under the name with this suffix, if it fits. The caller holds disk.
func (s *State) writeSnapshot(suffix string, data []byte) error {
	err := s.file.writeTemporary(suffix, data, s.claimSpace)
	needed := 0
	if lacksSpace(err) {
		needed = len(data)
	}
	_ = s.claimSpace(needed)
	return err
}

func lacksSpace(err error) bool { return errors.As(err, new(node.SpaceError)) }
