package logstore

import (
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/raft"
)

func TestCompactedTerms(t *testing.T) {
	fs := vfs.NewMem()
	s, _ := storeOfTwoTerms(t, fs)
	span := func(term raft.Term, first raft.Index) raft.TermSpan { return raft.TermSpan{Term: term, First: first} }
	check := func(wantLast raft.Index, want ...raft.TermSpan) {
		t.Helper()
		if spans, last := s.CompactedTerms(); last != wantLast || !slices.Equal(spans, want) {
			t.Fatalf("the terms are %v up to entry %d, want %v up to %d", spans, last, want, wantLast)
		}
	}
	checkDurable := func(wantLast raft.Index, want ...raft.TermSpan) {
		t.Helper()
		check(wantLast, want...)
		s = reopen(t, s, fs)
		check(wantLast, want...)
	}
	checkDurable(0)
	mustCompact(t, s, 2, 4)
	checkDurable(4, span(2, 1))
	mustCompact(t, s, 3, 12)
	mustCompact(t, s, 3, 18)
	checkDurable(18, span(2, 1), span(3, 11))

	// The record is missing after an upgrade, outdated after a lost batch, or damaged.
	for _, record := range [][]byte{nil, appendChecksum(termsKey, encodeTerms([]raft.TermSpan{span(2, 1)})), []byte("damaged")} {
		err := s.db.Delete(termsKey, pebble.Sync)
		if err == nil && record != nil {
			err = s.db.Set(termsKey, record, pebble.Sync)
		}
		if err != nil {
			t.Fatal(err)
		}
		s = reopen(t, s, fs)
		check(18, span(3, 18))
	}

	var entries []raft.Entry
	var want []raft.TermSpan
	for i := raft.Index(21); i <= 1100; i++ {
		entries, want = append(entries, command(raft.Term(i), i, "")), append(want, span(raft.Term(i), i))
	}
	mustSave(t, s, write(entries...))
	mustCompact(t, s, 1100, 1100)
	checkDurable(1100, want[len(want)-maxCompactedTerms:]...)

	snapshot := snapshotOf(1100, 2000)
	mustSave(t, s, raft.Write{HardState: inTerm(1100), Reset: snapshot, Marker: snapshot.Last})
	checkDurable(2000, span(1100, 2000))
}
