package logstore

import (
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// storedMarker is what the file of a tail marker contains.
type storedMarker struct {
	name string
	// newest is the newest readable slot. Its number is zero if there is none. If it has a copy, its state names
	// the last copied entry.
	newest slot
	copied copiedEntries
	// problem is the reason why the marker cannot show that the log is complete, or "".
	problem string
	// flawed is set if a slot is unreadable, or the end of the file is missing.
	flawed bool
}

const (
	markerMissing    = "is missing"
	markerUnreadable = "is damaged: none of its slots can be read"
)

// readMarker reads the tail marker of the log in dir. It changes nothing.
func readMarker(files vfs.FS, dir string) (storedMarker, error) {
	m := storedMarker{name: markerName(dir)}
	content, err := readMarkerFile(files, m.name, markerSize)
	if errors.Is(err, fs.ErrNotExist) {
		m.problem = markerMissing
		return m, nil
	}
	if err != nil {
		return m, err
	}
	versions := map[uint32]int{}
	for at := 0; at < slots*slotSize; at += slotSize {
		b := content[min(at, len(content)):]
		versions[versionOfSlot(b, slotMagic)]++
		if x, ok := decodeSlot(b); !ok || x.offset() != int64(at) {
			m.flawed = true
		} else if x.number > m.newest.number {
			m.newest = x
		}
	}
	if m.newest.number != 0 {
		m.loadCopy(content)
		return m, nil
	}
	// Damage would not give all slots the same new version.
	if v := versionOfSlot(content, slotMagic); v > slotVersion && versions[v] == slots {
		return m, &formatError{dir: m.name, stored: v, known: slotVersion}
	}
	m.problem = markerUnreadable
	return m, nil
}

// loadCopy moves the marker forward by the copy in its newest slot.
func (m *storedMarker) loadCopy(content []byte) {
	if len(content) < markerSize {
		m.flawed = m.flawed || len(content) != slots*slotSize // a marker of version 3 ends after its slots
		content = append(content, make([]byte, markerSize-len(content))...)
	}
	if entries := m.newest.readCopy(content); entries != nil {
		m.copied = copiedEntries{previous: m.newest.state.last, entries: entries}
		m.newest.state.last = entries[len(entries)-1].ID()
	}
}

// readMarkerFile returns up to limit bytes of a marker's file. It does not fail if only some blocks
// cannot be read: they consist of zeros then, like a slot that is damaged.
func readMarkerFile(files vfs.FS, name string, limit int64) (content []byte, err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("reading the tail marker %q: %w", name, err)
		}
	}()
	file, err := files.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return nil, err
	}
	content = make([]byte, min(info.Size(), limit))
	readable := false
	for at := 0; at < len(content); at += slotSize {
		block := content[at:min(at+slotSize, len(content))]
		if _, err = file.ReadAt(block, int64(at)); err == nil || errors.Is(err, io.EOF) {
			readable = true
		} else {
			clear(block)
		}
	}
	if readable {
		return content, nil
	}
	return nil, err
}

// A MarkerError means that the tail marker is missing, unreadable or does not match the
// log. The log may then lack entries or votes that this node has acknowledged, so the
// node must not rejoin its cluster with it.
type MarkerError struct {
	// Dir is the directory of the log, File its tail marker.
	Dir, File string
	// Problem describes the problem. It follows the name of the file in the error text.
	Problem string
}

func (e *MarkerError) Error() string {
	return fmt.Sprintf("the tail marker %q of the log in %q %s, so the log may be incomplete. "+
		"If the marker or the log was moved, put the matching pair back. %s", e.File, e.Dir, e.Problem, remedyReplace)
}

// Is reports that the error is an [ErrUnusable].
func (e *MarkerError) Is(target error) bool { return target == ErrUnusable }
