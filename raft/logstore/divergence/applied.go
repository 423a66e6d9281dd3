package divergence

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/raft"
	"balsa/raft/node"
)

// recordedState is a state machine that writes the ID of each last applied entry to the file "applied".
//
// The state itself reaches the disk much later. After a crash, the node would not know that the
// entries since then are committed, and would let a leader with another history replace them. The
// file is never synced. If it is old, damaged or missing, only this protection is lost.
type recordedState struct {
	node.StateMachine
	file vfs.File
	// beforeStart is the entry that the file had at the start, or zero.
	beforeStart raft.EntryID
	// last is the last entry that the state contains, and offered that of the latest snapshot.
	last, offered atomic.Pointer[raft.EntryID]
}

// appliedSize is the size of the file: term, index, and the CRC-32 of both, little-endian.
const appliedSize = 8 + 8 + 4

func (d *Detector) recordApplied(state node.StateMachine) (*recordedState, error) {
	// The file needs nothing that wraps the file system, such as a check of each write's duration.
	file, err := vfs.Root(d.files).OpenReadWrite(d.files.PathJoin(d.dir, "applied"), vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, fmt.Errorf("%w: delete the file, which contains no data, and start the node again", err)
	}
	held, _, err := state.AppliedState()
	if err != nil {
		return nil, errors.Join(fmt.Errorf("cannot read the state machine: %w", err), file.Close())
	}
	s := &recordedState{StateMachine: state, file: file}
	s.last.Store(&held.Last)
	var b [appliedSize]byte
	if _, err := file.ReadAt(b[:], 0); err == nil && binary.LittleEndian.Uint32(b[16:]) == crc32.ChecksumIEEE(b[:16]) {
		s.beforeStart = raft.EntryID{Term: raft.Term(binary.LittleEndian.Uint64(b[:])), Index: raft.Index(binary.LittleEndian.Uint64(b[8:]))}
	}
	return s, nil
}

// Apply records the last of the entries, and applies them.
func (s *recordedState) Apply(entries []raft.Entry) ([]any, error) {
	last := entries[len(entries)-1].ID()
	b := binary.LittleEndian.AppendUint64(make([]byte, 0, appliedSize), uint64(last.Term))
	b = binary.LittleEndian.AppendUint64(b, uint64(last.Index))
	if last.Index > 1 { // a node may apply entry 1 at its start, before it has heard from a leader
		_, _ = s.file.WriteAt(binary.LittleEndian.AppendUint32(b, crc32.ChecksumIEEE(b)), 0) // no reason to stop the node
	}
	s.last.Store(&last)
	return s.StateMachine.Apply(entries)
}

// Receive remembers the last entry of the snapshot, which Install does not get.
func (s *recordedState) Receive(offer node.SnapshotOffer) (node.SnapshotSink, error) {
	s.offered.Store(&offer.Snapshot.Last)
	return s.StateMachine.Receive(offer)
}

// Install installs the snapshot that was offered last: a node refuses further offers until then.
func (s *recordedState) Install(writer node.SnapshotSink) error {
	s.last.Store(s.offered.Load())
	return s.StateMachine.Install(writer)
}
