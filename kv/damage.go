package kv

import (
	"errors"
	"fmt"
	"strings"
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/raft"
	"balsa/raft/logstore/pebblefs"
	"balsa/raft/platform"
)

// open opens the Pebble store. It returns [ErrCorrupt] if a file is damaged or missing.
func (s *State) open(po *pebble.Options, logStart raft.Index) error {
	if logStart > 0 {
		if err := s.checkApplied(po, logStart); err != nil {
			return err
		}
	}
	var err error
	s.db, err = s.openPebble(po)
	return err
}

// openPebble calls pebble.Open, which panics if the files contradict each other in a way that
// it does not expect.
func (s *State) openPebble(po *pebble.Options) (db *pebble.DB, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("%w (Pebble panicked: %v)", ErrCorrupt, p)
		}
	}()
	po = po.Clone()
	po.Experimental.CompactionScheduler = pebblefs.NewScheduler()
	db, err = pebble.Open(s.dir, po)
	return db, s.openError(err)
}

// checkApplied checks that the store has the effects of the log entry logStart. The log no
// longer has that entry, so it cannot be applied again.
//
// The MANIFEST lists the tables of a store. If a record in it is damaged, Pebble assumes
// that a crash has interrupted the last write. It opens the store as it was before that
// record, and deletes all later tables. One flipped bit would destroy the store, even if it
// was only read wrongly. So open it for reading first, which changes nothing.
func (s *State) checkApplied(po *pebble.Options, logStart raft.Index) error {
	reading := po.Clone()
	reading.ReadOnly = true
	db, err := s.openPebble(reading)
	if err != nil {
		return err
	}
	// The records of a newer version may look damaged.
	_, err = readIdentity(db)
	if err = errors.Join(err, s.checkVersion(db)); errors.Is(err, errOldProgram) {
		return errors.Join(err, db.Close())
	}
	applied, err := readEntryID(db, appliedKey)
	if err == nil && applied.Index < logStart || errors.Is(err, pebble.ErrNotFound) {
		err = fmt.Errorf("%w (it ends with entry %d, but has once applied entry %d: its MANIFEST is damaged, or it is an older copy)",
			ErrCorrupt, applied.Index, logStart)
	}
	if err == nil {
		err = s.checkBlobFiles(po.FS, db.Metrics().BlobFiles.LiveCount)
	}
	return errors.Join(err, db.Close())
}

// checkBlobFiles checks that the directory has at least as many blob files as the store needs.
// Pebble itself checks only that no table is missing. A crash can leave a few more blob files.
func (s *State) checkBlobFiles(files vfs.FS, needed uint64) error {
	names, err := files.List(s.dir)
	if err != nil {
		return err
	}
	found := uint64(0)
	for _, name := range names {
		if isBlobFile(name) && !platform.IsStray(name) {
			found++
		}
	}
	if found < needed {
		return fmt.Errorf("%w (it needs %d blob files and has %d)", ErrCorrupt, needed, found)
	}
	return nil
}

// openError wraps an error of Pebble in [ErrCorrupt], unless it comes from the operating
// system or from a store of an unknown format, which a newer version has written.
func (s *State) openError(err error) error {
	if errno, ok := errors.AsType[syscall.Errno](err); err == nil || ok && errno != syscall.ENOENT {
		return err
	}
	if strings.Contains(err.Error(), "unknown format major version") { // Pebble has no error value for this
		return fmt.Errorf("a newer version has written it (%w): %w", err, errOldProgram)
	}
	return fmt.Errorf("%w (%s)", ErrCorrupt, firstLine(err))
}
