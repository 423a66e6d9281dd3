package raft

import (
	"reflect"
	"testing"
)

func TestEntryMemoryCoversStructure(t *testing.T) {
	if size := reflect.TypeFor[Entry]().Size(); size > entryMemory {
		t.Errorf("an entry has %d bytes, but counts as %d", size, entryMemory)
	}
}

// receiveEntries passes the core the next committed entries from the leader of term 1.
func (s *server) receiveEntries(count int, data []byte) {
	request := &AppendEntries{Prev: s.log.lastID(), LeaderCommit: s.log.last + Index(count)}
	for i := range Index(count) {
		request.Entries = append(request.Entries, NewEntry(EntryID{Term: 1, Index: s.log.last + 1 + i}, EntryCommand, data))
	}
	s.Core.Step(s.message(1, 1, request))
}

func TestCacheCountsStructuresOfShortEntries(t *testing.T) {
	s := newServer(t, 2, 3, 1)
	s.cfg.CacheBytes = 1 << 20
	for range 40 {
		s.receiveEntries(1000, nil)
		s.do()
	}
	if used := s.log.tailBytes + len(s.log.tail)*entryMemory; used > s.cfg.CacheBytes*9/8 || used < s.cfg.CacheBytes/2 {
		t.Errorf("a cache of %d bytes has %d entries in %d bytes", s.cfg.CacheBytes, len(s.log.tail), used)
	}
}

func TestFollowersLimitIncludesRemovedEntries(t *testing.T) {
	s := newServer(t, 2, 3, 1)
	s.cfg.MaxUnappliedBytes = 8 << 20
	s.cfg.CacheBytes = 1 << 20
	peak := 0
	for range 300 {
		s.receiveEntries(1, make([]byte, 100<<10))
		s.Written(s.TakeOutput().Write.ID)
		peak = max(peak, s.log.tailBytes+s.log.removedBytes)
	}
	if limit := s.cfg.MaxUnappliedBytes + 2*s.cfg.CacheBytes; peak > limit || peak < limit/2 {
		t.Errorf("up to %d bytes were in memory, want nearly %d", peak, limit)
	}
}

func TestFollowerWithSlowStateMachineKeepsFewEntries(t *testing.T) {
	s := newServer(t, 2, 3, 1)
	s.cfg.MaxUnappliedBytes, s.cfg.CacheBytes = 1<<20, 1<<20
	for range 50 {
		s.receiveEntries(1, make([]byte, 100<<10))
		s.Written(s.TakeOutput().Write.ID)
	}
	if s.log.tailBytes > 2<<20 {
		t.Errorf("%d bytes are in memory", s.log.tailBytes)
	}
	for s.lastApplied < s.log.last {
		s.Applied(s.applying)
		if apply := s.TakeOutput().Apply; apply.First != s.lastApplied+1 && s.lastApplied < s.log.last {
			t.Fatalf("after entry %d, the host is to apply %d to %d", s.lastApplied, apply.First, apply.Last)
		}
	}
}
