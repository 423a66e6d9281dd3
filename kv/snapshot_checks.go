package kv

import (
	"bytes"
	"fmt"
	"syscall"

	"balsa/raft/node"
)

// damaged is the type of errDamaged. It wraps [ErrCorrupt] but has a message of its
// own, because this server's state is intact.
type damaged struct{}

func (damaged) Error() string {
	return "the incoming snapshot is damaged, or does not match its description"
}

func (damaged) Unwrap() error { return ErrCorrupt }

// errDamaged is wrapped by all errors about invalid data in a snapshot.
var errDamaged error = damaged{}

// checkUsable returns an error if the writer can no longer be used.
func (w *snapshotWriter) checkUsable() error {
	switch {
	case w.r.closed:
		return node.ErrStopped
	case w.r.writer != w:
		return fmt.Errorf("kv: another snapshot has replaced this one: %w", node.ErrSnapshotRefused)
	}
	return nil
}

// checkChunk checks the records of a chunk without storing them. It returns the last
// key, or nil if the chunk is empty, and the new value of due.
func (w *snapshotWriter) checkChunk(records chunkReader) (last []byte, due [][]byte, err error) {
	if w.complete && len(records.rest) > 0 {
		return nil, nil, fmt.Errorf("%w: a chunk follows the last one", errDamaged)
	}
	records.key = w.position.After
	for due = w.due; ; {
		key, record, err := records.next()
		if key == nil || err != nil {
			return last, due, err
		}
		if len(due) > 0 && bytes.Compare(key, due[0]) >= 0 {
			if err := w.checkAnnounced(due[0], key, record); err != nil {
				return nil, nil, err
			}
			due = due[1:]
		}
		last = key
	}
}

// checkAnnounced compares a record that describes the snapshot with the description
// that was sent ahead.
func (w *snapshotWriter) checkAnnounced(want, key, record []byte) error {
	if !bytes.Equal(key, want) {
		return fmt.Errorf("%w: it has no record %q", errDamaged, want)
	}
	if bytes.Equal(key, appliedKey) {
		if id, err := decodeEntryID(key, record); err != nil || id != w.snapshot.Last {
			return fmt.Errorf("%w: its last entry is %s, but %s was announced", errDamaged, id, w.snapshot.Last)
		}
		return nil
	}
	c, err := decodeConfiguration(record)
	announced := w.snapshot.Configuration
	if err != nil || c.Index != announced.Index ||
		!bytes.Equal(c.Configuration.Encode(), announced.Configuration.Encode()) {
		return fmt.Errorf("%w: its configuration is from entry %d, %s, but entry %d, %s, was announced",
			errDamaged, c.Index, c.Configuration, announced.Index, announced.Configuration)
	}
	return nil
}

// checkFreeSpace returns an error if another table would leave too little disk space.
// It is skipped if the file system does not report its free space.
func (w *snapshotWriter) checkFreeSpace() error {
	usage, err := w.r.fs.GetDiskUsage(w.r.dir)
	if want := minFreeSpace + min(w.size, w.r.tableBytes); err == nil && usage.AvailBytes < want {
		return fmt.Errorf("kv: cannot continue to receive a snapshot: %w: %d MiB are free on the disk of %s, want %d; free some space",
			syscall.ENOSPC, usage.AvailBytes>>20, w.r.dir, want>>20)
	}
	return nil
}
