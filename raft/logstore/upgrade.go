package logstore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/raft"
	"balsa/raft/pebblefs"
)

// Two releases wrote stores of layout version 3:
//
//   - 743903b: the hard state has a 17th byte, for read leases. The tail marker is the file
//     log.witness.
//   - ce76c38: the tail marker has version 2. It contains the last small entries, which the log
//     may lack after a crash.
//
// Open upgrades them in three steps, each of them atomic:
//
//  1. One batch appends these entries and raises the layout version. From now on, both releases
//     refuse the store.
//  2. A new tail marker replaces the old one.
//  3. log.witness is removed.
//
// Open accepts each kind of marker with each layout, so it continues after a crash between two steps.
//
// With ForRecovery, Open only appends the entries, as ce76c38 would. The release can still open the
// store until [Store.Recover] raises the layout version.

const previousFormatVersion = 3

// upgradeLayout is the first step.
func (s *Store) upgradeLayout(format uint32, stored storedMarker, recovery bool) error {
	last, err := s.lastID()
	if _, damaged := errors.AsType[*CorruptError](err); damaged {
		stored.copied = nil // the log will be truncated before them
	} else if err != nil {
		return err
	}
	missing := missingAfter(last, stored.copied)
	s.keptOldLayout = recovery && format != formatVersion
	if len(missing) == 0 && (format == formatVersion || s.keptOldLayout) {
		return nil
	}
	staged := stagedState{last: raft.Index(s.last.Load())}
	s.batch.Reset()
	s.stageEntries(missing, &staged)
	if s.keptOldLayout {
		s.last.Store(uint64(staged.last))
		return s.failed(s.batch.Commit(pebble.Sync)) // that layout has no sequence records
	}
	s.stageRecord(hardStateKey, encodeHardState(s.hard))
	s.stageRecord(formatKey, encodeFormat(formatVersion))
	if len(missing) > 0 {
		last = missing[len(missing)-1].ID()
	}
	s.sequence.last = last
	if err := s.commit(pebble.Sync); err != nil {
		return err
	}
	s.last.Store(uint64(staged.last))
	s.log.Info("upgraded the log to a new layout: earlier releases of balsa no longer open it", "file", s.dir, "layout", formatVersion)
	return nil
}

// decodePreviousHardState decodes the hard state of either release.
func decodePreviousHardState(payload []byte) (raft.HardState, error) {
	if len(payload) == oldHardStateSize {
		payload = payload[:hardStateSize]
	}
	return decodeHardState(payload)
}

// log.witness has two slots, with the fields of today's slots.
const (
	oldMarkerMagic   = "balsawit"
	oldHardStateSize = hardStateSize + 1
)

func oldMarkerName(dir string) string { return dir + ".witness" }

// readOldMarker reads the tail marker of 743903b.
func readOldMarker(files vfs.FS, dir string) (storedMarker, error) {
	m := storedMarker{name: oldMarkerName(dir), problem: markerUnreadable}
	content, err := readMarkerFile(files, m.name)
	if errors.Is(err, fs.ErrNotExist) {
		return storedMarker{name: markerName(dir), problem: markerMissing}, nil
	}
	for at := 0; at < min(len(content), 2*slotSize); at += slotSize {
		if fields, ok := verifySlot(content[at:], oldMarkerMagic, 1, slotFields+1); ok {
			if x, ok := decodeSlotFields(fields, oldHardStateSize); ok && x.number > m.newest.number {
				m.newest, m.problem = x, ""
			}
		}
	}
	return m, err
}

// removeOldMarker is the third step.
func (s *Store) removeOldMarker() error {
	err := s.files.Remove(oldMarkerName(s.dir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("removing the tail marker of an earlier release: %w", err)
	}
	return pebblefs.SyncDirectory(s.files, s.files.PathDir(s.dir))
}

// A marker of version 2 has 32 slots, each stored twice. After today's fields, a slot has the
// number of the first slot with entries that the log may lack. After its checksum come the length
// and the checksum of the rest: the ID of an entry, and the entries that follow it.
const (
	version2Slots    = 32
	version2SlotSize = 16 << 10
	version2Size     = 2 * version2Slots * version2SlotSize
	version2Fields   = slotFields + 8
)

// copiedEntries are the entries in a slot of version 2.
type copiedEntries struct {
	// previous is the entry before them.
	previous raft.EntryID
	entries  []raft.Entry
}

// decodeMarkerVersion2 decodes the tail marker of ce76c38. Damage to it can hide acknowledged
// entries, so it is a problem even if some slots are readable.
func decodeMarkerVersion2(name string, content []byte) storedMarker {
	m := storedMarker{name: name}
	var used [version2Slots]bool
	var firstCopy uint64
	copies := map[uint64]copiedEntries{}
	for at := 0; at < len(content); at += version2SlotSize {
		b, position := content[at:min(at+version2SlotSize, len(content))], uint64(at/version2SlotSize/2)
		fields, ok := verifySlot(b, slotMagic, 2, version2Fields)
		if !ok {
			continue
		}
		x, ok := decodeSlotFields(fields, hardStateSize)
		if !ok || x.number%version2Slots != position {
			continue
		}
		used[position] = true
		copied, ok := decodeCopied(b[slotHeader+version2Fields+checksumSize:])
		if !ok {
			continue // a crash has interrupted the write
		}
		if copies[x.number] = copied; x.number > m.newest.number {
			m.newest, firstCopy = x, binary.LittleEndian.Uint64(fields[slotFields:])
		}
	}
	newest := m.newest.number
	for age := min(newest-firstCopy, version2Slots) + 1; age > 0; age-- {
		m.copied = append(m.copied, copies[newest+1-age])
	}
	switch {
	case newest == 0:
		m.problem = markerUnreadable
	case len(content) < version2Size, newest >= version2Slots && !used[(newest+1)%version2Slots]:
		m.problem = "is damaged where an earlier release of balsa may have stored the last entries"
	}
	return m
}

// decodeCopied decodes the entries of a slot, and reports whether they are complete.
func decodeCopied(b []byte) (copied copiedEntries, ok bool) {
	if len(b) < 4+checksumSize {
		return copiedEntries{}, false
	}
	length, sum, b := binary.LittleEndian.Uint32(b), binary.LittleEndian.Uint32(b[4:]), b[4+checksumSize:]
	if length == 0 {
		return copiedEntries{}, true
	}
	if int64(length) > int64(len(b)) || length < 16 || crc32.Checksum(b[:length], castagnoli) != sum {
		return copiedEntries{}, false
	}
	var err error
	copied.previous, err = decodeEntryID(b[:16])
	for b = b[16:length]; len(b) > 0 && err == nil; {
		var e raft.Entry
		e, b, err = raft.DecodeEntry(b)
		copied.entries = append(copied.entries, e)
	}
	return copied, err == nil
}

// missingAfter returns the copied entries that continue a log which ends with last.
func missingAfter(last raft.EntryID, copies []copiedEntries) (missing []raft.Entry) {
	for _, c := range copies {
		i := slices.IndexFunc(c.entries, func(e raft.Entry) bool { return e.ID() == last })
		if after := c.entries[i+1:]; len(after) > 0 && (i >= 0 || c.previous == last) {
			missing, last = append(missing, after...), after[len(after)-1].ID()
		}
	}
	return missing
}
