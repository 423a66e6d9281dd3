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
	"balsa/raft/logstore/pebblefs"
)

// Two releases wrote stores of layout version 3:
//
//   - 743903b: the hard state has a 17th byte, for read leases. The tail marker is the file
//     log.witness.
//   - ce76c38: the tail marker has version 2. It contains the last small entries, which the log
//     may lack after a crash.
//
// Before Open loads such a store, migrate converts it, so no other file knows these layouts. It takes
// three steps, each of them atomic:
//
//  1. One batch appends the marker's entries and raises the layout version. From now on, both releases
//     refuse the store.
//  2. A new tail marker replaces the old one.
//  3. log.witness is removed.
//
// migrate accepts each kind of marker with each layout, so it continues after a crash between two steps.

const previousFormatVersion = 3

// migrate converts a store of an earlier release, even with ForRecovery, and leaves any other store alone. It returns
// the tail marker.
func (s *Store) migrate(o Options) (storedMarker, error) {
	format, found, err := readRecord(s, formatKey, decodeFormat)
	if err != nil || found && format != previousFormatVersion && format != formatVersion {
		return storedMarker{}, err // load rejects an unknown layout
	}
	stored, err := readAnyMarker(s.files, s.dir)
	_, witnessErr := s.files.Stat(oldMarkerName(s.dir))
	if err != nil || format != previousFormatVersion && !stored.isVersion2 && witnessErr != nil {
		return stored.storedMarker, err
	}
	if !found {
		if err := s.checkUnused(stored.storedMarker); err != nil {
			return storedMarker{}, err
		}
		return stored.storedMarker, s.removeOldMarker()
	}
	// Keep a damaged marker until Recover replaces it. With a new one, the log would count as complete.
	if err := s.upgradeLayout(format, stored, o); err != nil || stored.problem != "" {
		return stored.storedMarker, err
	}
	replacement := newMarker(s.files, s.dir, o)
	if err := errors.Join(replacement.replace(stored.newest.state), replacement.close()); err != nil {
		return storedMarker{}, err
	}
	return stored.storedMarker, s.removeOldMarker()
}

// upgradeLayout is the first step.
func (s *Store) upgradeLayout(format uint32, stored anyMarker, o Options) error {
	newest, err := s.loadForUpgrade(format, stored.storedMarker, o)
	if err != nil {
		return err
	}
	last, err := s.lastID()
	if _, damaged := errors.AsType[*CorruptError](err); damaged {
		stored.copies = nil // the log will be truncated before them
	} else if err != nil {
		return err
	}
	missing := missingAfter(last, stored.copies)
	if len(missing) > 0 {
		last = missing[len(missing)-1].ID()
	}
	s.sequence.last = last
	s.batch.Reset()
	s.addEntries(missing, &batchState{last: raft.Index(s.last.Load())})
	s.addRecord(identityKey, encodeIdentity(newest.identity))
	s.addRecord(hardStateKey, encodeHardState(newest.hard))
	s.addRecord(formatKey, encodeFormat(formatVersion))
	if err := s.writeBatch(pebble.Sync); err != nil {
		return err
	}
	if format == previousFormatVersion {
		s.log.Warn("upgraded the log to a new layout: the release that wrote it no longer opens it",
			"file", s.dir, "layout", formatVersion)
	}
	return s.flush() // findEnd expects all entries in table files
}

// loadForUpgrade loads the log, and returns the newer state of log and marker. It changes nothing. It rejects
// the marker of another log, whose entries may happen to continue this one.
func (s *Store) loadForUpgrade(format uint32, stored storedMarker, o Options) (newest markerState, err error) {
	if err := s.loadIdentityAndStart(o.NodeID); err != nil {
		return newest, err
	}
	if s.hard, err = mustReadRecord(s, hardStateKey, decodePreviousHardState); err != nil {
		return newest, err
	}
	if stored.problem != "" && !o.ForRecovery {
		return newest, &MarkerError{Dir: s.dir, File: stored.name, Problem: stored.problem}
	}
	if stored.newest.number == 0 {
		stored.newest.state = markerState{identity: s.Identity()}
	}
	if newest, err = s.newerState(stored.newest.state); err != nil {
		return newest, err
	}
	if err := s.findEnd(); err != nil {
		return newest, err
	}
	_, err = s.loadSequence()
	if err == nil && format == previousFormatVersion && s.sequence.number != 0 {
		// That layout has no sequence records, so the batch of an earlier upgrade is lost.
		err = s.readError(0, errBatchesLost)
	}
	return newest, err
}

// anyMarker is the content of a tail marker of any release.
type anyMarker struct {
	storedMarker
	isVersion2 bool
	// copies are the entries in a marker of version 2.
	copies []copiedEntries
}

func readAnyMarker(files vfs.FS, dir string) (anyMarker, error) {
	stored, err := readMarker(files, dir)
	if err != nil || stored.problem == "" {
		return anyMarker{storedMarker: stored}, err
	}
	if stored.problem == markerMissing {
		stored, err = readOldMarker(files, dir)
		return anyMarker{storedMarker: stored}, err
	}
	content, err := readMarkerFile(files, stored.name, version2Size)
	return decodeMarkerVersion2(stored.name, content), err
}

// decodePreviousHardState decodes the hard state of either release.
func decodePreviousHardState(payload []byte) (raft.HardState, error) {
	if len(payload) == oldHardStateSize {
		payload = payload[:hardStateSize]
	}
	return decodeHardState(payload)
}

// log.witness has two slots, with the fields of today's slots and the byte for leases.
const (
	oldMarkerMagic   = "balsawit"
	oldHardStateSize = hardStateSize + 1
	leaseOffset      = 8 + identitySize + hardStateSize
)

func oldMarkerName(dir string) string { return dir + ".witness" }

// readOldMarker reads the tail marker of 743903b.
func readOldMarker(files vfs.FS, dir string) (storedMarker, error) {
	m := storedMarker{name: oldMarkerName(dir), problem: markerUnreadable}
	content, err := readMarkerFile(files, m.name, 2*slotSize)
	if errors.Is(err, fs.ErrNotExist) {
		return storedMarker{name: markerName(dir), problem: markerMissing}, nil
	}
	for at := 0; at < len(content); at += slotSize {
		if fields, ok := verifySlot(content[at:], oldMarkerMagic, 1, slotFields+1); ok {
			fields = slices.Concat(fields[:leaseOffset], fields[leaseOffset+1:])
			if x, ok := decodeSlotFields(fields); ok && x.number > m.newest.number {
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

// decodeMarkerVersion2 decodes the tail marker of ce76c38. Damage to it can hide acknowledged
// entries, so it is a problem even if some slots are readable.
func decodeMarkerVersion2(name string, content []byte) anyMarker {
	m := anyMarker{name: name}
	var used [version2Slots]bool
	var firstCopy uint64
	copies := map[uint64]copiedEntries{}
	for at := 0; at < len(content); at += version2SlotSize {
		b, position := content[at:min(at+version2SlotSize, len(content))], uint64(at/version2SlotSize/2)
		fields, ok := verifySlot(b, slotMagic, 2, version2Fields)
		if !ok {
			continue
		}
		x, ok := decodeSlotFields(fields)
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
	m.isVersion2 = newest != 0
	for age := min(newest-firstCopy, version2Slots) + 1; age > 0; age-- {
		m.copies = append(m.copies, copies[newest+1-age])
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
	if copied.previous, err = decodeEntryID(b[:16]); err == nil {
		copied.entries, err = decodeEntries(b[16:length])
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
