package logstore

import (
	"errors"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/raft"
	"balsa/raft/logstore/pebblefs"
)

// The tail marker is a separate file next to the log's directory. It reveals when the
// disk has lost the end of the log: Pebble opens a log with a damaged or missing end as
// if the last crash had interrupted a write there, but then the marker is ahead of the
// log. See raft/recovering.go for the consequences.
//
// A crash must not look like such a loss. If both files were simply synced at the same time, and the power of all
// servers failed, each could have entry 7 in its marker, and only entries up to 6 in its log. All servers would then
// wait for one that has entry 7, and none could lead. Save has two ways to prevent that:
//
//   - If a batch does nothing but append entries of up to maxCopy bytes, the marker gets a copy of them. Then both
//     files can be synced at the same time: if a crash leaves the log without the entries, the next start appends
//     the copy.
//   - Otherwise the marker is written after the log is synced. If the end of the log moves back, the marker is
//     moved back first.
//
// Either way, Save returns only after the log is synced. So damage to the marker loses no acknowledged entry.
//
// If the log and the marker have different terms or votes, the newer ones are valid, whichever
// file has them. slot.go describes the file.

// markerState is the content of a marker.
type markerState struct {
	identity Identity
	hard     raft.HardState
	// last is the Marker of the last raft.Write. It is the last entry of the log,
	// unless the server is recovering lost entries.
	last raft.EntryID
	// damaged is the index of the first entry that was found damaged, or zero.
	damaged raft.Index
}

// older reports whether a log that ends with a is less up-to-date than one that
// ends with b (§5.4.1).
func older(a, b raft.EntryID) bool {
	return a.Term < b.Term || a.Term == b.Term && a.Index < b.Index
}

// marker writes the tail marker. Its methods are safe for concurrent use, because a reader of the log can find
// damage at any time.
type marker struct {
	fs     vfs.FS
	name   string
	syncs  atomic.Uint64
	onSync syncObserver

	// mu guards the following fields, and is held until a write is synced.
	mu sync.Mutex
	// known is what the file says. Before the first write, it is what the file is going to say.
	known markerState
	// unknown is set while the log has no readable marker, in a store opened with ForRecovery.
	unknown bool
	file    vfs.File // nil until the first write, which replaces the file
	number  uint64   // of the newest slot
	buffer  []byte   // reused
}

// markerName returns the file name of a log's marker. The file is next to the log's
// directory, not inside it, so that damage to the directory does not affect it.
func markerName(dir string) string { return dir + ".marker" }

func newMarker(files vfs.FS, dir string, o Options) *marker {
	return &marker{fs: files, name: markerName(dir), onSync: o.OnSync}
}

func (m *marker) state() markerState {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.known
}

// write makes s durable. It keeps the damaged index.
func (m *marker) write(s markerState) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	s.damaged = m.known.damaged
	return m.replace(s)
}

// writeWithCopy moves the marker forward to the last of the entries, while syncLog appends them to the log.
// It returns when both files are synced.
func (m *marker) writeWithCopy(entries []raft.Entry, syncLog func() error) error {
	m.mu.Lock() // also during syncLog: until that ends, no slot without the copy may name the entries
	defer m.mu.Unlock()
	var markerErr error
	var marking sync.WaitGroup
	marking.Go(func() { markerErr = m.syncSlot(m.known, entries) })
	logErr := syncLog()
	marking.Wait()
	if err := errors.Join(logErr, markerErr); err != nil {
		return err
	}
	m.known.last = entries[len(entries)-1].ID()
	return nil
}

// setDamaged durably records the index of the first damaged entry; zero clears it.
func (m *marker) setDamaged(i raft.Index) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.known
	s.damaged = i
	if m.unknown {
		m.known = s
		return nil // with a new file, the log would count as complete
	}
	return m.replace(s)
}

// replace makes s durable, unless it is already. The caller holds mu.
func (m *marker) replace(s markerState) (err error) {
	if m.file == nil {
		err = m.create(s)
	} else if s != m.known {
		err = m.syncSlot(s, nil)
	}
	if err == nil {
		m.known = s
	}
	return err
}

// syncSlot overwrites the oldest slot, and syncs the file. The entries, if any, follow s.last.
func (m *marker) syncSlot(s markerState, entries []raft.Entry) error {
	began := time.Now()
	m.number++
	x := slot{m.number, s}
	m.buffer = x.appendCopy(append(m.buffer[:0], x.encode()...), entries)
	if err := x.writeTo(m.file, m.buffer); err != nil {
		return err
	}
	if err := m.file.SyncData(); err != nil {
		return err
	}
	m.syncs.Add(1)
	m.onSync.completed(began)
	return nil
}

// create creates the file, or replaces it. Every process does that once, so it never builds on
// a slot that is damaged, or that a killed process has not synced. After a
// crash, there is either the old file or a complete new one. The file gets its final size, so
// that later writes need no free space.
func (m *marker) create(s markerState) error {
	content := make([]byte, markerSize)
	for number := uint64(1); number <= slots; number++ {
		x := slot{number, s}
		copy(content[x.offset():], x.encode())
	}
	temporary := m.name + ".new"
	file, err := createPrivate(m.fs, temporary)
	if err != nil {
		return err
	}
	// After one large write, Linux caches the file in large pieces, and counts a whole one for each later write.
	for piece := range slices.Chunk(content, slotSize) {
		if _, err := file.Write(piece); err != nil {
			return errors.Join(err, file.Close())
		}
	}
	if err := errors.Join(file.Sync(), file.Close()); err != nil {
		return err
	}
	if err := m.fs.Rename(temporary, m.name); err != nil {
		return err
	}
	if err := pebblefs.SyncDirectory(m.fs, m.fs.PathDir(m.name)); err != nil {
		return err
	}
	if m.file, err = m.fs.OpenReadWrite(m.name, vfs.WriteCategoryUnspecified); err != nil {
		return err
	}
	m.number = slots
	m.unknown = false
	m.syncs.Add(1)
	return nil
}

// createPrivate creates a file that other users can never open. Unlike the log, the marker has no directory that
// protects its entries.
func createPrivate(files vfs.FS, name string) (vfs.File, error) {
	file, err := files.Create(name, vfs.WriteCategoryUnspecified) // unlike os, it can use a node's reserve of space
	if err != nil || file.Fd() == vfs.InvalidFd {                 // a file in memory has no mode
		return file, err
	}
	// Create leaves the mode to the umask. A chmod would not lock out a user who has opened the file meanwhile.
	if err := errors.Join(file.Close(), files.Remove(name)); err != nil {
		return nil, err
	}
	if err := os.WriteFile(name, nil, 0o600); err != nil {
		return nil, err
	}
	return files.OpenReadWrite(name, vfs.WriteCategoryUnspecified)
}

// close closes the file. No other call may be in progress.
func (m *marker) close() error {
	if m.file == nil {
		return nil
	}
	return m.file.Close()
}
