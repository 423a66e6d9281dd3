package kv

import (
	"context"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// FreeSpace frees the disk space of deleted keys. Call it now and then while the disk is
// full. Pebble by itself does this later, and for a part of the keys only after many more
// writes. FreeSpace does nothing if no entry was applied since the last call. Only one
// goroutine may call it.
//
// A deletion adds a record that hides the old value. Pebble keeps both until it merges
// their files. So FreeSpace merges the newest files, and then each file with deletions, with
// the older files below them. For each merge it needs less space than for all at once, but
// still some, so it must begin before the disk is completely full. Large values are in other
// files, which Pebble then rewrites in the background: see separateValues.
func (s *State) FreeSpace(ctx context.Context) error {
	if err := s.beginUse(); err != nil {
		return err
	}
	defer s.inUse.RUnlock()
	s.fullAt.Store(time.Now().Unix())
	applied, err := s.Applied()
	if err != nil || applied == s.freedUpTo {
		return err
	}
	// Each of the newest files contains this record, so this merges all of them.
	if err := s.merge(ctx, appliedKey, appliedKey); err != nil {
		return err
	}
	levels, err := s.db.SSTables(pebble.WithProperties())
	if err != nil {
		return err
	}
	for _, table := range slices.Concat(levels[:len(levels)-1]...) {
		if table.Properties.NumDeletions == 0 {
			continue
		}
		if err := s.merge(ctx, table.Smallest.UserKey, table.Largest.UserKey); err != nil {
			return err
		}
	}
	s.freedUpTo = applied
	return nil
}

// Size returns the disk space that the store uses, in bytes.
func (s *State) Size() uint64 {
	if s.beginUse() != nil {
		return 0
	}
	defer s.inUse.RUnlock()
	// Pebble's Local.LiveSize omits the blob files that existed when the database was opened, so it underflows once those
	// files are deleted (cockroachdb/pebble#5493). All our files are local, so use the overall size.
	m := s.db.Metrics()
	m.BlobFiles.Local.LiveSize = m.BlobFiles.LiveSize
	return m.DiskSpaceUsage()
}

// merge merges the files that contain keys from first to last into the lowest level. It
// first flushes the memtable, so no batch may be committed in the meantime: see flush.
func (s *State) merge(ctx context.Context, first, last []byte) error {
	s.committing.Lock()
	defer s.committing.Unlock()
	return s.db.Compact(ctx, first, append(slices.Clone(last), 0), false)
}
