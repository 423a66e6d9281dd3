package logstore

import (
	"errors"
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
// log. See raft/recovering.go for the consequences. The marker holds no entries, so damage
// to the marker loses none.
//
// No crash may leave the marker ahead of its log. So it is written after the log is synced.
// Only if the end of the log moves back is the marker synced first.
//
// Syncing both files at the same time would be faster. But if the power of all servers failed,
// each could have entry 7 in its marker, and only entries up to 6 in its log. This looks the same
// as if the disks had lost entry 7 after it was acknowledged. So all servers would wait for one
// that has it, and none could lead.
//
// If the log has only grown, a lazy marker is written at once but synced later. The operating
// system keeps that write if the process is killed. Only a power failure can undo it.
//
// If the log and the marker have different terms or votes, the newer ones are valid, whichever
// file has them. slot.go describes the file.

// lazyDelay is the time after which a lazy marker is synced.
const lazyDelay = 50 * time.Millisecond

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

// continues reports whether s differs from before only by further entries of the same term.
func (s markerState) continues(before markerState) bool {
	before.last.Index = max(before.last.Index, s.last.Index)
	return s == before
}

// older reports whether a log that ends with a is less up-to-date than one that
// ends with b (§5.4.1).
func older(a, b raft.EntryID) bool {
	return a.Term < b.Term || a.Term == b.Term && a.Index < b.Index
}

// marker writes the tail marker. Its methods are safe for concurrent use. Its three locks
// let the log be written while the marker is written, and both while the marker is synced.
// They are taken in the order syncing, writing, mu.
type marker struct {
	fs     vfs.FS
	name   string
	lazy   bool
	syncs  atomic.Uint64
	onSync syncObserver
	// syncDue fires when a lazy marker must be synced.
	syncDue *time.Timer

	mu sync.Mutex
	// durable is the state that is durable in the log.
	durable markerState
	// inLog reports whether the log ends with the entry durable.last.
	inLog bool
	// unknown is set while the log has no readable marker, in a store opened with ForRecovery.
	unknown bool

	writing sync.Mutex
	file    vfs.File // nil until the first write, which replaces the file
	// written is the newest slot. It is overwritten until its sync begins.
	written  slot
	unsynced bool
	// synced is the state of the newest slot that is on the disk.
	synced markerState

	syncing sync.Mutex
}

// markerName returns the file name of a log's marker. The file is next to the log's
// directory, not inside it, so that damage to the directory does not affect it.
func markerName(dir string) string { return dir + ".marker" }

func newMarker(files vfs.FS, dir string, o Options) *marker {
	m := &marker{fs: files, name: markerName(dir), lazy: o.LazyMarker, onSync: o.OnSync, syncDue: time.NewTimer(lazyDelay)}
	m.syncDue.Stop()
	return m
}

// state returns the state that is durable in the log, even if the file does not have it
// yet.
func (m *marker) state() (known markerState, inLog bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.durable, m.inLog
}

// update records the state that is now durable in the log. It keeps the damaged index.
func (m *marker) update(s markerState, inLog bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	s.damaged = m.durable.damaged
	m.durable, m.inLog = s, inLog
}

// moveBack must be called before the end of the log moves back to last, so that the marker is
// never ahead.
func (m *marker) moveBack(last raft.EntryID) error {
	m.mu.Lock()
	m.durable.last, m.inLog = last, false
	m.mu.Unlock()
	return m.sync()
}

// setDamaged durably records the index of the first damaged entry; zero clears it.
func (m *marker) setDamaged(i raft.Index) error {
	m.mu.Lock()
	m.durable.damaged = i
	unknown := m.unknown
	m.mu.Unlock()
	if unknown {
		return nil // with a new marker, the log would count as complete
	}
	return m.sync()
}

// sync writes the state that is durable in the log to the file, and syncs the file. A lazy
// marker leaves the sync to [Store.syncLazyMarker] if the log has only grown.
func (m *marker) sync() error {
	onlyGrown, err := m.writeSlot()
	if err != nil || m.lazy && onlyGrown {
		return err
	}
	return m.flush()
}

// writeSlot writes the state that is durable in the log to the file. It reports whether the log has
// only grown since the last sync.
func (m *marker) writeSlot() (onlyGrown bool, err error) {
	m.writing.Lock()
	defer m.writing.Unlock()
	known, inLog := m.state()
	if m.file == nil {
		return false, m.create(known)
	}
	if known != m.written.state {
		if !m.unsynced {
			m.written.number++
			m.unsynced = true
			if m.lazy {
				m.syncDue.Reset(lazyDelay)
			}
		}
		m.written.state = known
		_, err = m.file.WriteAt(m.written.encode(), m.written.offset())
	}
	return inLog && known.continues(m.synced), err
}

// flush makes all earlier writes durable. Later ones continue meanwhile, in the next slot.
func (m *marker) flush() error {
	m.syncing.Lock()
	defer m.syncing.Unlock()
	m.writing.Lock()
	file, state, unsynced := m.file, m.written.state, m.unsynced
	m.unsynced = false
	m.writing.Unlock()
	if !unsynced {
		return nil
	}
	began := time.Now()
	if err := file.SyncData(); err != nil {
		return err
	}
	m.writing.Lock()
	m.synced = state
	m.writing.Unlock()
	m.syncs.Add(1)
	m.onSync.completed(began)
	return nil
}

// create creates the file, or replaces it. Every process does that once, so it never builds on
// a slot that is damaged, or that a killed process has not synced. After a
// crash, there is either the old file or a complete new one. The caller holds writing.
func (m *marker) create(s markerState) error {
	content := make([]byte, slots*slotSize)
	for number := uint64(1); number <= slots; number++ {
		m.written = slot{number, s}
		copy(content[m.written.offset():], m.written.encode())
	}
	temporary := m.name + ".new"
	file, err := m.fs.Create(temporary, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	if _, err = file.Write(content); err == nil {
		err = file.Sync()
	}
	if err = errors.Join(err, file.Close()); err != nil {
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
	m.synced = s
	m.mu.Lock()
	m.unknown = false
	m.mu.Unlock()
	m.syncs.Add(1)
	return nil
}

// close closes the file. No other call may be in progress.
func (m *marker) close() error {
	if m.file == nil {
		return nil
	}
	return m.file.Close()
}

// prepareMarker returns the marker's state for the time after the writes, and whether the log then ends with
// its entry. If the end of the log moves back, it syncs the marker first.
//
// Only the last write's Marker is used. A batch is atomic, so the disk never holds a
// state between two of the writes, and the marker need not match one.
func (s *Store) prepareMarker(writes []raft.Write) (known markerState, inLog bool, err error) {
	known, inLog = s.marker.state()
	if len(writes) == 0 {
		return known, inLog, nil
	}
	w := writes[len(writes)-1]
	inLog = markerAfter(w, inLog && w.Marker == known.last)
	if older(w.Marker, known.last) {
		err = s.failed(s.marker.moveBack(w.Marker))
	}
	known.last = w.Marker
	return known, inLog, err
}

// markerAfter reports whether, after write w, the log ends with the entry w.Marker. If
// w does not change the log, the result is before.
func markerAfter(w raft.Write, before bool) bool {
	if n := len(w.Entries); n > 0 {
		return w.Entries[n-1].ID() == w.Marker
	}
	return before && w.Reset == nil && w.TruncateFrom == 0
}

// SyncMarker updates and syncs the tail marker for all calls of Save that have
// returned. One call can cover several of them. A lazy marker is always updated, but it may be
// synced later; see [Options].
func (s *Store) SyncMarker() error {
	s.reading.RLock()
	defer s.reading.RUnlock()
	if s.closed {
		return errClosed
	}
	if err := s.failure.err(); err != nil {
		return err
	}
	return s.failed(s.marker.sync())
}

// syncLazyMarker syncs a lazy marker whenever that is due, until the store is closed or has failed.
// It has its own goroutine and takes no lock of the store, so that it never waits for Pebble.
func (s *Store) syncLazyMarker() {
	for {
		select {
		case <-s.stop:
			return
		case <-s.marker.syncDue.C:
			if s.failed(s.marker.flush()) != nil {
				return
			}
		}
	}
}
