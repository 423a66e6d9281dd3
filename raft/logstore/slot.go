package logstore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"

	"balsa/raft"
)

// The file of the tail marker has three slots, which are used in turn. The readable one with the
// highest number is valid. A crash can damage only the slot that is being written.
//
// A slot begins with these fields, integers little-endian:
//
//	magic      8
//	version    4
//	number     8   one higher than that of the slot before
//	identity   40  node, instance and cluster
//	hard state 16  term and vote
//	last       16  term and index
//	damaged    8   an index, or zero
//	checksum   4   CRC-32C of all of the above
//
// A copy of entries may follow: see slot_copy.go.
const (
	slots       = 3
	slotSize    = 4 << 10 // so that no two slots share a block of the disk
	slotMagic   = "balsamrk"
	slotVersion = 3
	slotHeader  = len(slotMagic) + 4
	slotFields  = 8 + identitySize + hardStateSize + 16 + 8
	slotLength  = slotHeader + slotFields + checksumSize
)

// slot is the content of a slot. Its number is not zero.
type slot struct {
	number uint64
	state  markerState
}

// offset returns the position of the slot in the file.
func (x slot) offset() int64 { return int64(x.number%slots) * slotSize }

func (x slot) encode() []byte {
	b := append(make([]byte, 0, slotLength), slotMagic...)
	b = binary.LittleEndian.AppendUint32(b, slotVersion)
	b = binary.LittleEndian.AppendUint64(b, x.number)
	b = append(b, encodeIdentity(x.state.identity)...)
	b = append(b, encodeHardState(x.state.hard)...)
	b = append(b, encodeEntryID(x.state.last)...)
	b = binary.LittleEndian.AppendUint64(b, uint64(x.state.damaged))
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// decodeSlot decodes the slot at the beginning of b, and reports whether it is valid.
func decodeSlot(b []byte) (slot, bool) {
	fields, ok := verifySlot(b, slotMagic, slotVersion, slotFields)
	if !ok {
		return slot{}, false
	}
	return decodeSlotFields(fields)
}

// versionOfSlot returns the version of the slot at the beginning of b, or zero if there is none.
func versionOfSlot(b []byte, magic string) uint32 {
	if len(b) < slotHeader || !bytes.HasPrefix(b, []byte(magic)) {
		return 0
	}
	return binary.LittleEndian.Uint32(b[len(magic):])
}

// verifySlot checks the magic, the version and the checksum of a slot, and returns the fields
// between them.
func verifySlot(b []byte, magic string, version uint32, length int) (fields []byte, ok bool) {
	end := slotHeader + length
	if len(b) < end+checksumSize || versionOfSlot(b, magic) != version ||
		crc32.Checksum(b[:end], castagnoli) != binary.LittleEndian.Uint32(b[end:]) {
		return nil, false
	}
	return b[slotHeader:end], true
}

// decodeSlotFields decodes the fields that verifySlot has returned.
func decodeSlotFields(b []byte) (x slot, ok bool) {
	var errs [3]error
	x.number, b = binary.LittleEndian.Uint64(b), b[8:]
	x.state.identity, errs[0] = decodeIdentity(b[:identitySize])
	x.state.hard, errs[1] = decodeHardState(b[identitySize:][:hardStateSize])
	b = b[identitySize+hardStateSize:]
	x.state.last, errs[2] = decodeEntryID(b[:16])
	x.state.damaged = raft.Index(binary.LittleEndian.Uint64(b[16:]))
	return x, x.number != 0 && errors.Join(errs[:]...) == nil
}
