package raft

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
)

// EntryKind is the type of an entry's data.
type EntryKind uint8

const (
	// EntryCommand carries a command for the state machine.
	EntryCommand EntryKind = iota + 1
	// EntryNoop has no effect. A new leader appends one, because it needs an entry of
	// its own term to commit (§8, thesis 6.4).
	EntryNoop
	// EntryConfiguration carries an encoded [Configuration]. Each server uses the
	// configuration as soon as the entry is in its log, committed or not (thesis 4.1).
	EntryConfiguration
)

func (k EntryKind) String() string {
	switch k {
	case EntryCommand:
		return "command"
	case EntryNoop:
		return "no-op"
	case EntryConfiguration:
		return "configuration"
	}
	return fmt.Sprintf("kind(%d)", uint8(k))
}

// Entry is one entry of the replicated log. It is immutable. The leader encodes it
// once, and the same bytes go to the leader's disk, over the network, and to each
// follower's disk.
type Entry struct {
	Index Index
	Term  Term
	Kind  EntryKind
	// Data is the command or configuration. It is part of the encoded form: do not
	// modify it.
	Data []byte

	encoded []byte
}

// EntryOverhead is the number of bytes that the encoding adds to an entry's Data.
const EntryOverhead = 4 + 4 + 1 + 8 + 8

// MaxEntryData is the maximum length of an entry's Data, in bytes. Decoders reject
// longer entries before they read the data.
const MaxEntryData = 16 << 20

// ErrCorrupt is wrapped by every error of a decoder in this package. It means that the
// bytes are not a valid encoding.
var ErrCorrupt = errors.New("raft: corrupt encoding")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// NewEntry creates and encodes an entry. It copies the data.
func NewEntry(id EntryID, kind EntryKind, data []byte) Entry {
	e, _ := encodeEntry(make([]byte, 0, EntryOverhead+len(data)), id, kind, data)
	return e
}

// checkCommands returns an [ErrTooLarge] if a command does not fit into an entry.
func checkCommands(commands [][]byte) error {
	for _, command := range commands {
		if err := CheckSize("a command", len(command), MaxEntryData); err != nil {
			return err
		}
	}
	return nil
}

// commandEntries returns consecutive entries for the commands. They share one allocation.
func commandEntries(first EntryID, commands [][]byte) []Entry {
	size := 0
	for _, command := range commands {
		size += EntryOverhead + len(command)
	}
	entries, buf := make([]Entry, len(commands)), make([]byte, 0, size)
	for i, command := range commands {
		id := EntryID{Term: first.Term, Index: first.Index + Index(i)}
		entries[i], buf = encodeEntry(buf, id, EntryCommand, command)
	}
	return entries
}

// encodeEntry appends the encoding of an entry to buf, which must have enough capacity.
// It returns the entry, which shares the bytes of buf, and the extended buf.
//
// The layout, with little-endian integers:
//
//	offset  field     bytes
//	0       checksum  4      CRC-32C of all following bytes
//	4       length    4      length of the data
//	8       kind      1
//	9       term      8
//	17      index     8
//	25      data
func encodeEntry(buf []byte, id EntryID, kind EntryKind, data []byte) (Entry, []byte) {
	start := len(buf)
	buf = binary.LittleEndian.AppendUint32(buf, 0)
	buf = binary.LittleEndian.AppendUint32(buf, uint32(len(data)))
	buf = append(buf, byte(kind))
	buf = binary.LittleEndian.AppendUint64(buf, uint64(id.Term))
	buf = binary.LittleEndian.AppendUint64(buf, uint64(id.Index))
	buf = append(buf, data...)
	// The full slice expression limits the capacity, so that appending to encoded can
	// never overwrite the next entry in buf.
	encoded := buf[start:len(buf):len(buf)]
	binary.LittleEndian.PutUint32(encoded, crc32.Checksum(encoded[4:], castagnoli))
	return Entry{
		Index: id.Index, Term: id.Term, Kind: kind,
		Data: encoded[EntryOverhead:], encoded: encoded,
	}, buf
}

// ID returns the index and term of the entry.
func (e Entry) ID() EntryID { return EntryID{Term: e.Term, Index: e.Index} }

// Encoded returns the encoded entry, for log stores and transports. Do not modify it.
func (e Entry) Encoded() []byte { return e.encoded }

// Size returns the length of the encoded entry, in bytes.
func (e Entry) Size() int { return len(e.encoded) }

// DecodeEntry decodes the entry at the beginning of b and returns the remaining bytes.
// The entry shares the bytes of b, so the caller must not modify b afterwards. An entry
// that is truncated, too long, of an unknown kind, or has a wrong checksum gives an
// error that wraps [ErrCorrupt].
func DecodeEntry(b []byte) (Entry, []byte, error) {
	if len(b) < EntryOverhead {
		return Entry{}, nil, fmt.Errorf("%w: entry header needs %d bytes, have %d", ErrCorrupt, EntryOverhead, len(b))
	}
	length := binary.LittleEndian.Uint32(b[4:])
	if length > MaxEntryData {
		return Entry{}, nil, fmt.Errorf("%w: entry of %d bytes is over the limit of %d", ErrCorrupt, length, MaxEntryData)
	}
	size := EntryOverhead + int(length)
	if len(b) < size {
		return Entry{}, nil, fmt.Errorf("%w: entry needs %d bytes, have %d", ErrCorrupt, size, len(b))
	}
	encoded := b[:size:size]
	if crc32.Checksum(encoded[4:], castagnoli) != binary.LittleEndian.Uint32(encoded) {
		return Entry{}, nil, fmt.Errorf("%w: entry checksum does not match", ErrCorrupt)
	}
	e := Entry{
		Kind:    EntryKind(b[8]),
		Term:    Term(binary.LittleEndian.Uint64(b[9:])),
		Index:   Index(binary.LittleEndian.Uint64(b[17:])),
		Data:    encoded[EntryOverhead:],
		encoded: encoded,
	}
	if e.Kind < EntryCommand || e.Kind > EntryConfiguration {
		return Entry{}, nil, fmt.Errorf("%w: unknown entry %s at index %d", ErrCorrupt, e.Kind, e.Index)
	}
	if e.Index == 0 || e.Term == 0 {
		return Entry{}, nil, fmt.Errorf("%w: entry with index %d, term %d", ErrCorrupt, e.Index, e.Term)
	}
	return e, b[size:], nil
}

// entriesSize returns the total encoded size of the entries, in bytes.
func entriesSize(entries []Entry) int {
	n := 0
	for i := range entries {
		n += entries[i].Size()
	}
	return n
}
