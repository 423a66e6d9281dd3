package node

import (
	"slices"

	"balsa/raft"
)

// marksPerTail is the number of marks in a full tail.
const marksPerTail = 64

// mark records the size of the log up to an index. Bytes are counted from an arbitrary
// start.
type mark struct {
	index raft.Index
	bytes uint64
}

// savedLog estimates the size of each part of the stored log.
type savedLog struct {
	last mark
	// marks are earlier marks in ascending order, about step bytes apart; there is at
	// least one. The size before the first mark is unknown: that part was saved before
	// this process started, by a log store that cannot measure it.
	marks []mark
	step  uint64
}

func newSavedLog(last raft.Index, tailBytes int) savedLog {
	known := mark{index: last}
	return savedLog{last: known, marks: []mark{known}, step: uint64(max(1, tailBytes/marksPerTail))}
}

// add counts a write. Overwritten entries stay counted, which makes the tail slightly
// shorter than allowed for a while.
func (s *savedLog) add(w *raft.Write) {
	switch {
	case w.Reset != nil:
		s.last.index = w.Reset.Last.Index
		s.marks = []mark{s.last}
	case w.TruncateFrom != 0:
		s.last.index = w.TruncateFrom - 1
		s.marks = slices.DeleteFunc(s.marks, func(m mark) bool { return m.index > s.last.index })
		if len(s.marks) == 0 {
			s.marks = append(s.marks, s.last)
		}
	}
	for i := range w.Entries {
		s.last.index = w.Entries[i].Index
		s.last.bytes += uint64(w.Entries[i].Size())
		if s.last.bytes >= s.marks[len(s.marks)-1].bytes+s.step {
			s.marks = append(s.marks, s.last)
		}
	}
}

// tailAfter returns the index after which the log has at most the given number of
// entries and about the given number of bytes.
func (s *savedLog) tailAfter(entries, bytes int) raft.Index {
	var after raft.Index
	if s.last.index > raft.Index(entries) {
		after = s.last.index - raft.Index(entries)
	}
	i := slices.IndexFunc(s.marks, func(m mark) bool { return s.last.bytes-m.bytes <= uint64(bytes) })
	if i > 0 { // the size before the first mark is unknown, so it limits nothing
		after = max(after, s.marks[i].index)
	}
	return after
}

// after returns the number and the approximate size of the entries after an index.
func (s *savedLog) after(i raft.Index) (entries int, bytes uint64) {
	if i >= s.last.index {
		return 0, 0
	}
	before := s.marks[0]
	for _, m := range s.marks {
		if m.index <= i {
			before = m
		}
	}
	return int(s.last.index - i), s.last.bytes - before.bytes
}

// forget drops the marks that are only needed to measure from before an index.
func (s *savedLog) forget(i raft.Index) {
	n := 0
	for n+1 < len(s.marks) && s.marks[n+1].index <= i {
		n++
	}
	s.marks = slices.Delete(s.marks, 0, n)
}

// minMeasuredBytes is the size at which measure stops splitting a range. The estimates are no more precise anyway.
const minMeasuredBytes = 128 << 10

// measure counts the entries up to last, which were saved before this process started. Otherwise a node that
// restarts on a full disk would take a few hundred large entries for a short log, and keep them.
func (s *savedLog) measure(log LogStore, last raft.Index) {
	first := s.last.index + 1
	if first > last {
		return
	}
	bytes, _ := log.Size(first, last) // damage is reported when the entries are read
	if first < last && bytes > max(s.step, minMeasuredBytes) {
		s.measure(log, first+(last-first)/2)
		s.measure(log, last)
		return
	}
	s.last = mark{last, s.last.bytes + bytes}
	s.marks = append(s.marks, s.last)
}
