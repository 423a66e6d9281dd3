package logstore

import (
	"fmt"
	"slices"

	"balsa/raft"
)

// The store remembers the terms of the entries that it has compacted. With them, a follower can
// compare its log with a snapshot: see raft/diverged.go. Compacted entries are committed, so no
// truncation concerns them. Raft itself does not need them: if in doubt, the store forgets them.

// maxCompactedTerms limits the number of terms that the store remembers.
const maxCompactedTerms = 1000

// compactedTerms are the terms of the entries from spans[0].First to last. They are never modified.
type compactedTerms struct {
	spans []raft.TermSpan
	last  raft.Index
}

// CompactedTerms returns the terms of the entries from spans[0].First to last, which is the entry
// before the first stored one. They go back at most 1,000 terms, and not beyond an installed
// snapshot. The call does not block. The caller must not modify the result.
func (s *Store) CompactedTerms() (spans []raft.TermSpan, last raft.Index) {
	if t := s.terms.Load(); t != nil {
		return t.spans, t.last
	}
	return nil, 0
}

// onlyTermOf returns the terms of a log of which only the last compacted entry is known.
func onlyTermOf(start raft.EntryID) *compactedTerms {
	if start.Index == 0 {
		return nil
	}
	return &compactedTerms{[]raft.TermSpan{{Term: start.Term, First: start.Index}}, start.Index}
}

// loadTerms reads the record of the terms. It is outdated if Pebble has lost a batch.
func (s *Store) loadTerms(start raft.EntryID) *compactedTerms {
	spans, _, err := readRecord(s, termsKey, decodeTerms)
	if n := len(spans); err != nil || n == 0 || spans[n-1].Term != start.Term || spans[n-1].First > start.Index {
		return onlyTermOf(start)
	}
	return &compactedTerms{spans, start.Index}
}

// addTerms returns the terms after a compaction from start to last, and adds their record if
// it changes.
func (s *Store) addTerms(start, last raft.EntryID) *compactedTerms {
	spans, _ := s.CompactedTerms()
	if last.Term == start.Term {
		return &compactedTerms{spans, last.Index}
	}
	added, err := s.termSpans(start, last.Index)
	switch {
	case err != nil: // an unreadable entry is no reason to keep it
		spans = onlyTermOf(last).spans
	case added[0].Term == start.Term:
		spans = slices.Concat(spans, added[1:])
	default:
		spans = slices.Concat(spans, added)
	}
	spans = spans[max(0, len(spans)-maxCompactedTerms):]
	s.addRecord(termsKey, encodeTerms(spans))
	return &compactedTerms{spans, last.Index}
}

func encodeTerms(spans []raft.TermSpan) (payload []byte) {
	for _, span := range spans {
		payload = append(payload, encodePair(uint64(span.Term), uint64(span.First))...)
	}
	return payload
}

func decodeTerms(payload []byte) (spans []raft.TermSpan, err error) {
	for pair := range slices.Chunk(payload, 16) {
		term, first, err := decodePair(pair)
		if err != nil {
			return nil, fmt.Errorf("term %d of the list: %w", len(spans)+1, err)
		}
		spans = append(spans, raft.TermSpan{Term: raft.Term(term), First: raft.Index(first)})
	}
	return spans, nil
}
