package changes

import (
	"slices"
	"sync"
)

// Selection selects the keys to watch: those in Keys, and those that begin with one of
// Prefixes. The empty prefix selects every key.
type Selection struct {
	Keys, Prefixes []string
}

func (s Selection) includes(key []byte) bool {
	return slices.ContainsFunc(s.Prefixes, func(p string) bool { return len(key) >= len(p) && string(key[:len(p)]) == p }) ||
		slices.ContainsFunc(s.Keys, func(k string) bool { return string(key) == k })
}

func (s Selection) all() []string { return slices.Concat(s.Keys, s.Prefixes) }

// Watcher reads the changes of the selected keys. Only one goroutine may use it.
type Watcher struct {
	history   *History
	selection Selection
	ready     chan struct{}

	// The dispatcher's mutex protects the following fields.

	// position is the revision up to which Read has returned everything.
	position uint64
	// changedAt is the latest revision at which the selected keys may have changed, as far
	// as the dispatcher has seen. If it is not above position, there is nothing to read.
	changedAt uint64
}

// Watch returns a watcher for the changes after a revision. It fails with a
// [*CompactedError] if the history does not cover them, and with [ErrClosed]. The
// revision may be one that this node has not reached yet. The first Read includes
// everything that was added before the call of Watch. The caller must call Watcher.Close.
func (h *History) Watch(after uint64, selection Selection) (*Watcher, error) {
	d := &h.dispatcher
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		return nil, ErrClosed
	}
	if oldest := h.Oldest(); after < oldest {
		return nil, &CompactedError{Oldest: oldest}
	}
	w := &Watcher{history: h, selection: selection, ready: make(chan struct{}, 1), position: after}
	d.add(w)
	w.changedBy(h.Applied())
	return w, nil
}

// Oldest returns the lowest revision from which Watch can continue.
func (h *History) Oldest() uint64 {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return h.oldest
}

// Applied returns the index of the last log entry that was added.
func (h *History) Applied() uint64 {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return h.applied
}

// Close ends the watch.
func (w *Watcher) Close() {
	w.history.dispatcher.mu.Lock()
	defer w.history.dispatcher.mu.Unlock()
	w.history.dispatcher.remove(w)
}

// Ready returns a channel that receives a value when Read may have something to return:
// changes or an error.
func (w *Watcher) Ready() <-chan struct{} { return w.ready }

// Read returns the next changes of the selected keys, and the revision up to which these
// are all. To continue later or on another node, watch from this revision. Read does not
// wait: if there are no changes, it returns only the revision, which may still have
// advanced.
//
// It returns all changes of a revision together, and stops after the one with which they
// exceed maxBytes. Each counts with its key, its value and the size of a [Change]. It fails
// with a [*CompactedError] if the watcher has fallen behind the history, and with [ErrClosed].
func (w *Watcher) Read(maxBytes int) ([]Change, uint64, error) {
	position, changedAt, err := w.next()
	if err != nil || changedAt <= position {
		return nil, position, err
	}
	found, position, err := w.collect(position, changedAt, maxBytes)
	if len(found) > 0 {
		err = nil // the next call returns it
	}
	w.history.dispatcher.mu.Lock()
	defer w.history.dispatcher.mu.Unlock()
	w.position = position
	w.changedBy(w.changedAt) // there may be more
	return found, position, err
}

// buffers has empty slices for collect. Growing a new one would allocate three times the result, and
// with hundreds of watchers the garbage collector could not keep a small node within its memory.
var buffers = sync.Pool{New: func() any { return new([]Change) }}

// maxBuffered keeps a rare large result, such as the keys of an expired session, out of buffers.
const maxBuffered = 4096

// collect returns the selected changes after position, and the revision up to which these are all.
func (w *Watcher) collect(position, changedAt uint64, maxBytes int) (_ []Change, _ uint64, err error) {
	buffer := buffers.Get().(*[]Change)
	found := *buffer
	for position < changedAt && maxBytes > 0 && err == nil {
		position, err = w.history.visit(position, func(c *Change) bool {
			if w.selection.includes(c.Key) {
				found = append(found, *c)
				maxBytes -= changeSize + len(c.Key) + len(c.Value)
			}
			return maxBytes > 0
		})
	}
	if len(found) > maxBuffered {
		return found, position, err
	}
	result := append([]Change(nil), found...)
	clear(found) // they refer to log entries
	*buffer = found[:0]
	buffers.Put(buffer)
	return result, position, err
}

// next returns where to continue, and the latest revision that is known to have changes.
func (w *Watcher) next() (position, changedAt uint64, err error) {
	d := &w.history.dispatcher
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		return w.position, 0, ErrClosed
	}
	w.skipTo(d.seen)
	return w.position, w.changedAt, nil
}

// skipTo advances the position to a revision if the selected keys have not changed up to
// there. Otherwise, an idle watcher would fall behind the history when other keys change.
func (w *Watcher) skipTo(revision uint64) {
	if w.changedAt <= w.position {
		w.position = max(w.position, revision)
	}
}

// changedBy tells the watcher that there may be changes up to a revision.
func (w *Watcher) changedBy(revision uint64) {
	if revision <= w.position {
		return // they have been read
	}
	w.changedAt = revision
	w.signal()
}

func (w *Watcher) signal() {
	select {
	case w.ready <- struct{}{}:
	default: // the last signal has not been received yet
	}
}
