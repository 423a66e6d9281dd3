package server

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"

	"balsa/kv"
	"balsa/raft"
)

// recordedState is a state that writes the ID of each last applied entry to the file "applied".
//
// The state itself reaches the disk up to a minute later. After a crash, the server would not know
// that the entries of that minute are committed, and would let a leader with another history
// replace them: see raft/diverged.go. The file is never synced. If it is old, damaged or missing,
// only this protection is lost.
type recordedState struct {
	*kv.State
	file *os.File
}

// appliedSize is the size of the file: term, index, and the CRC-32 of both, little-endian.
const appliedSize = 8 + 8 + 4

// recordApplied returns the state with its file, and the entry in the file, or zero.
func recordApplied(state *kv.State, dataDir string) (recordedState, raft.EntryID, error) {
	file, err := os.OpenFile(filepath.Join(dataDir, "applied"), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return recordedState{}, raft.EntryID{}, errors.Join(
			fmt.Errorf("%w: delete the file, which contains no data, and start the node again", err), state.Close())
	}
	s := recordedState{state, file}
	return s, s.recorded(), nil
}

// recorded returns the entry in the file, or zero.
func (s recordedState) recorded() (last raft.EntryID) {
	var b [appliedSize]byte
	if _, err := s.file.ReadAt(b[:], 0); err == nil && binary.LittleEndian.Uint32(b[16:]) == crc32.ChecksumIEEE(b[:16]) {
		last = raft.EntryID{Term: raft.Term(binary.LittleEndian.Uint64(b[:])), Index: raft.Index(binary.LittleEndian.Uint64(b[8:]))}
	}
	return last
}

// Apply records the last of the entries, and applies them.
func (s recordedState) Apply(entries []raft.Entry) ([]any, error) {
	last := entries[len(entries)-1]
	b := binary.LittleEndian.AppendUint64(make([]byte, 0, appliedSize), uint64(last.Term))
	b = binary.LittleEndian.AppendUint64(b, uint64(last.Index))
	_, _ = s.file.WriteAt(binary.LittleEndian.AppendUint32(b, crc32.ChecksumIEEE(b)), 0) // no reason to stop the node
	return s.State.Apply(entries)
}

// Close closes the state and the file.
func (s recordedState) Close() error { return errors.Join(s.State.Close(), s.file.Close()) }
