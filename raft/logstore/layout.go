package logstore

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"balsa/raft"
)

// The keys of the store and their values:
//
//	c<index>     a second copy of the configuration in the entry with that index
//	e<index>     the encoded entry with that index
//	m/format     the version of this layout
//	m/hardstate  currentTerm and votedFor, in one record
//	m/identity   the IDs of the node, the instance and the cluster
//	m/start      the entry just before the first stored one
//	m/terms      the first index of each of the last terms up to m/start: see terms.go
//	s<number>    the sequence number of the last batch, and the last entry then
//
// Indexes are 8 bytes big-endian, so that the keys sort in the order of the log. An
// entry is stored as the leader encoded it and as it was sent over the network, with
// its checksum. Entries at or before m/start no longer belong to the log; they remain
// until their space is freed. The records under m/, except m/terms, are written when
// the store is created and always exist.
//
// Configurations are stored twice because a server needs all of them when it starts,
// and must not search a long log for them. The copy also outlives its entry: after a
// compaction or the installation of a snapshot, the configuration in force at m/start
// remains, as the only one at or below that index.
const (
	entryPrefix         = 'e'
	configurationPrefix = 'c'
	sequencePrefix      = 's'
)

var (
	formatKey    = []byte("m/format")
	hardStateKey = []byte("m/hardstate")
	identityKey  = []byte("m/identity")
	startKey     = []byte("m/start")
	termsKey     = []byte("m/terms")
)

// formatVersion is the version of this layout. Raise it with every change of the stored bytes, and teach upgrade.go
// the version before. A change of the tail marker raises it, too, unless earlier releases can still read the marker.
const formatVersion = 4

// The lengths of an encoded hard state and identity.
const (
	hardStateSize = 16
	identitySize  = 40
)

// indexKeySize is the length of a key that contains an index.
const indexKeySize = 1 + 8

// putIndexKey writes the key for an index to dst, which has indexKeySize bytes.
func putIndexKey(dst []byte, prefix byte, i raft.Index) {
	dst[0] = prefix
	binary.BigEndian.PutUint64(dst[1:], uint64(i))
}

func indexKey(prefix byte, i raft.Index) []byte {
	key := make([]byte, indexKeySize)
	putIndexKey(key, prefix, i)
	return key
}

// prefixEnd returns the first key after all keys with the prefix.
func prefixEnd(prefix byte) []byte { return []byte{prefix + 1} }

// indexOf returns the index in a key that was made by indexKey.
func indexOf(key []byte) (raft.Index, error) {
	if len(key) != indexKeySize {
		return 0, fmt.Errorf("%w: key %q is not an index", raft.ErrCorrupt, key)
	}
	return raft.Index(binary.BigEndian.Uint64(key[1:])), nil
}

// decodeEntryAt decodes the value stored for index i. In addition to the checksum, it
// checks that the entry has this index.
func decodeEntryAt(i raft.Index, value []byte) (raft.Entry, error) {
	e, rest, err := raft.DecodeEntry(value)
	switch {
	case err != nil:
		return raft.Entry{}, err
	case e.Index != i:
		return raft.Entry{}, fmt.Errorf("%w: entry %d is stored under its key", raft.ErrCorrupt, e.Index)
	case len(rest) > 0:
		return raft.Entry{}, fmt.Errorf("%w: %d bytes follow the entry", raft.ErrCorrupt, len(rest))
	}
	return e, nil
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checksumSize is the length of the checksum that precedes a payload.
const checksumSize = 4

// appendChecksum returns the value to store under key: a checksum of key and payload,
// followed by the payload. Because the checksum includes the key, it also reveals a
// record that is stored under the wrong key.
func appendChecksum(key, payload []byte) []byte {
	value := make([]byte, checksumSize, checksumSize+len(payload))
	binary.LittleEndian.PutUint32(value, recordChecksum(key, payload))
	return append(value, payload...)
}

// verifyChecksum verifies a value made by appendChecksum, and returns a copy of the
// payload.
func verifyChecksum(key, value []byte) ([]byte, error) {
	if len(value) < checksumSize {
		return nil, fmt.Errorf("%w: record of %d bytes", raft.ErrCorrupt, len(value))
	}
	payload := value[checksumSize:]
	if recordChecksum(key, payload) != binary.LittleEndian.Uint32(value) {
		return nil, fmt.Errorf("%w: record checksum does not match", raft.ErrCorrupt)
	}
	return bytes.Clone(payload), nil
}

func recordChecksum(key, payload []byte) uint32 {
	return crc32.Update(crc32.Checksum(key, castagnoli), castagnoli, payload)
}

func encodeFormat(version uint32) []byte {
	return binary.LittleEndian.AppendUint32(nil, version)
}

func decodeFormat(payload []byte) (uint32, error) {
	if len(payload) != 4 {
		return 0, wrongLength(payload, 4)
	}
	return binary.LittleEndian.Uint32(payload), nil
}

func encodeHardState(hs raft.HardState) []byte {
	return encodePair(uint64(hs.CurrentTerm), uint64(hs.VotedFor))
}

func decodeHardState(payload []byte) (raft.HardState, error) {
	term, vote, err := decodePair(payload)
	return raft.HardState{CurrentTerm: raft.Term(term), VotedFor: raft.NodeID(vote)}, err
}

func encodeEntryID(id raft.EntryID) []byte {
	return encodePair(uint64(id.Term), uint64(id.Index))
}

func decodeEntryID(payload []byte) (raft.EntryID, error) {
	term, index, err := decodePair(payload)
	return raft.EntryID{Term: raft.Term(term), Index: raft.Index(index)}, err
}

func encodePair(a, b uint64) []byte {
	payload := binary.LittleEndian.AppendUint64(make([]byte, 0, 16), a)
	return binary.LittleEndian.AppendUint64(payload, b)
}

func decodePair(payload []byte) (a, b uint64, err error) {
	if len(payload) != 16 {
		return 0, 0, wrongLength(payload, 16)
	}
	return binary.LittleEndian.Uint64(payload), binary.LittleEndian.Uint64(payload[8:]), nil
}

func encodeIdentity(id Identity) []byte {
	payload := binary.LittleEndian.AppendUint64(make([]byte, 0, identitySize), uint64(id.NodeID))
	payload = append(payload, id.InstanceID[:]...)
	return append(payload, id.ClusterID[:]...)
}

func decodeIdentity(payload []byte) (Identity, error) {
	if len(payload) != identitySize {
		return Identity{}, wrongLength(payload, identitySize)
	}
	return Identity{
		NodeID:     raft.NodeID(binary.LittleEndian.Uint64(payload)),
		InstanceID: raft.InstanceID(payload[8:24]),
		ClusterID:  [16]byte(payload[24:40]),
	}, nil
}

func wrongLength(payload []byte, want int) error {
	return fmt.Errorf("%w: record of %d bytes, want %d", raft.ErrCorrupt, len(payload), want)
}
