package logstore

import (
	"encoding/binary"
	"hash/crc32"
	"io"
	"slices"

	"balsa/raft"
)

// After its fields, a slot can have a copy of the entries that were appended to the log while the slot was written:
//
//	magic      8
//	version    4
//	number     8   that of the slot, so that the remains of an older copy do not count
//	length     4   of the entries
//	entries        as in the log
//	checksum   4   CRC-32C of all of the above
//
// The slot's own field "last" names the entry before them, which is durable in the log. Only an intact copy moves
// the marker beyond that entry. So a crash cannot leave a marker that names entries which neither file has.
//
// What does not fit into the slot continues in its overflow area. These areas follow the three slots.
const (
	copyMagic   = "balsacpy"
	copyVersion = 4
	copyFields  = 8 + 4

	overflowSize = 256 << 10
	markerSize   = slots * (slotSize + overflowSize)
	// maxCopy limits the encoded size of the entries in a copy. With values of 4 KiB, a lower limit was slower, and a
	// higher one no faster.
	maxCopy = overflowSize
)

// copiedEntries are the entries in a slot.
type copiedEntries struct {
	// previous is the entry before them.
	previous raft.EntryID
	entries  []raft.Entry
}

// overflowOffset returns the position of the slot's overflow area in the file.
func (x slot) overflowOffset() int64 { return slots*slotSize + int64(x.number%slots)*overflowSize }

// appendCopy appends the slot's copy of the entries to b, if there are any.
func (x slot) appendCopy(b []byte, entries []raft.Entry) []byte {
	if len(entries) == 0 {
		return b
	}
	start := len(b)
	b = append(b, copyMagic...)
	b = binary.LittleEndian.AppendUint32(b, copyVersion)
	b = binary.LittleEndian.AppendUint64(b, x.number)
	b = binary.LittleEndian.AppendUint32(b, uint32(encodedSize(entries)))
	for i := range entries {
		b = append(b, entries[i].Encoded()...)
	}
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b[start:], castagnoli))
}

func encodedSize(entries []raft.Entry) (size int) {
	for i := range entries {
		size += entries[i].Size()
	}
	return size
}

// writeTo writes the encoded slot and its copy to their places in the file.
func (x slot) writeTo(file io.WriterAt, b []byte) error {
	_, err := file.WriteAt(b[:min(len(b), slotSize)], x.offset())
	if err == nil && len(b) > slotSize {
		_, err = file.WriteAt(b[slotSize:], x.overflowOffset())
	}
	return err
}

// readCopy returns the entries of the slot's copy, or nil if it has no intact one. content has markerSize bytes.
func (x slot) readCopy(content []byte) []raft.Entry {
	b := slices.Concat(content[x.offset():][slotLength:slotSize], content[x.overflowOffset():][:overflowSize])
	number := binary.LittleEndian.Uint64(b[slotHeader:])
	length := min(binary.LittleEndian.Uint32(b[slotHeader+8:]), maxCopy)
	fields, ok := verifySlot(b, copyMagic, copyVersion, copyFields+int(length))
	if !ok || number != x.number {
		return nil
	}
	entries, _ := decodeEntries(fields[copyFields:])
	return entries
}

// decodeEntries decodes entries that follow each other. After an error, it returns none.
func decodeEntries(b []byte) (entries []raft.Entry, err error) {
	for len(b) > 0 {
		var e raft.Entry
		if e, b, err = raft.DecodeEntry(b); err != nil {
			return nil, err
		}
		entries = append(entries, e)
	}
	return entries, nil
}
