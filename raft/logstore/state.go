package logstore

import (
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"balsa/raft"
)

// State returns the hard state and a summary of the log. It is fast even for a long
// log: it reads the configurations and a few entries for each term. The number of
// entries read grows with the logarithm of the term's length, by about two for each
// doubling.
func (s *Store) State() (raft.HardState, raft.LogState, error) {
	s.writing.Lock()
	defer s.writing.Unlock()
	if s.closed {
		return raft.HardState{}, raft.LogState{}, errClosed
	}
	log := raft.LogState{
		Marker: s.marker.state().last,
		Start:  *s.start.Load(), Last: raft.Index(s.last.Load()),
	}
	var err error
	if log.Spans, err = s.termSpans(log.Start, log.Last); err != nil {
		return raft.HardState{}, raft.LogState{}, s.recordDamage(err)
	}
	if log.Configurations, err = s.configurations(); err != nil {
		return raft.HardState{}, raft.LogState{}, err
	}
	return s.hard, log, nil
}

// termSpans returns the first index of each term among the entries after start and up
// to last.
func (s *Store) termSpans(start raft.EntryID, last raft.Index) ([]raft.TermSpan, error) {
	it, err := s.db.NewIter(&pebble.IterOptions{
		LowerBound: []byte{entryPrefix}, UpperBound: prefixEnd(entryPrefix),
	})
	if err != nil {
		return nil, s.readError(0, err)
	}
	defer it.Close()
	spans, err := findTermSpans(start, last, func(i raft.Index) (raft.Term, error) {
		e, err := seekEntry(it, i)
		return e.Term, s.readError(i, err)
	})
	return spans, s.readError(0, err)
}

// seekEntry reads one entry. The result is valid until the iterator moves.
func seekEntry(it *pebble.Iterator, i raft.Index) (raft.Entry, error) {
	if !it.SeekGE(indexKey(entryPrefix, i)) {
		if err := it.Error(); err != nil {
			return raft.Entry{}, err
		}
		return raft.Entry{}, errMissing
	}
	if found, err := indexOf(it.Key()); err != nil || found != i {
		return raft.Entry{}, errMissing
	}
	value, err := it.ValueAndErr()
	if err != nil {
		return raft.Entry{}, err
	}
	return decodeEntryAt(i, value)
}

// findTermSpans finds the first index of each term, and reads as few terms as possible
// with termOf. It relies on two properties of a log: terms never decrease, and there
// are few of them.
func findTermSpans(start raft.EntryID, last raft.Index, termOf func(raft.Index) (raft.Term, error)) ([]raft.TermSpan, error) {
	if last == start.Index {
		return nil, nil
	}
	lastTerm, err := termOf(last)
	if err != nil {
		return nil, err
	}
	var spans []raft.TermSpan
	for first := start.Index + 1; ; {
		term, err := termOf(first)
		if err != nil {
			return nil, err
		}
		if term < start.Term || term > lastTerm {
			return nil, fmt.Errorf("%w: entry %d has term %d, but the log has terms %d to %d",
				raft.ErrCorrupt, first, term, start.Term, lastTerm)
		}
		spans = append(spans, raft.TermSpan{Term: term, First: first})
		if term == lastTerm {
			return spans, nil
		}
		if first, err = firstAbove(term, first, last, termOf); err != nil {
			return nil, err
		}
	}
}

// firstAbove returns the first index after low whose term is higher than term. The
// entry at low has this term or a lower one, the entry at high a higher one.
func firstAbove(term raft.Term, low, high raft.Index, termOf func(raft.Index) (raft.Term, error)) (raft.Index, error) {
	// Begin with steps that double, not in the middle: the number of reads then depends
	// on the length of this term, not on that of the whole log.
	for step := raft.Index(1); low+1 < high; {
		probe := low + step
		if probe >= high {
			probe = low + (high-low)/2
		}
		t, err := termOf(probe)
		if err != nil {
			return 0, err
		}
		if t > term {
			high = probe
		} else {
			low = probe
			step *= 2
		}
	}
	return high, nil
}

// configurations returns the stored configurations in ascending order, and checks that
// the one in force at the start of the log is present. The caller holds writing.
func (s *Store) configurations() ([]raft.IndexedConfiguration, error) {
	it, err := s.db.NewIter(&pebble.IterOptions{
		LowerBound: []byte{configurationPrefix}, UpperBound: prefixEnd(configurationPrefix),
	})
	if err != nil {
		return nil, s.readError(0, err)
	}
	defer it.Close()
	var configurations []raft.IndexedConfiguration
	last := raft.Index(s.last.Load())
	for ok := it.First(); ok; ok = it.Next() {
		c, err := configurationAt(it)
		if s.damagedFrom != 0 && c.Index >= s.damagedFrom {
			break // Recover removes it
		}
		if err == nil && c.Index > last {
			err = fmt.Errorf("%w: the configuration is newer than the last entry %d", raft.ErrCorrupt, last)
		}
		if err != nil {
			return nil, s.readError(c.Index, err)
		}
		configurations = append(configurations, c)
	}
	if err := it.Error(); err != nil {
		return nil, s.readError(0, err)
	}
	return configurations, s.readError(0, checkConfigurations(s.start.Load().Index, configurations))
}

// checkConfigurations checks that the configuration in force at the start of the log is
// present. A compacted log has exactly one configuration at or before its start, a
// complete log none.
func checkConfigurations(start raft.Index, configurations []raft.IndexedConfiguration) error {
	before, want := 0, 0
	for _, c := range configurations {
		if c.Index <= start {
			before++
		}
	}
	if start > 0 {
		want = 1
	}
	if before != want {
		return fmt.Errorf("%w: the log begins after entry %d and has %d configurations up to there, want %d", raft.ErrCorrupt, start, before, want)
	}
	return nil
}

// configurationAt reads the configuration at the iterator's position. If the
// configuration is damaged, the result still has its index if the key is readable.
func configurationAt(it *pebble.Iterator) (raft.IndexedConfiguration, error) {
	index, payload, err := indexedRecordAt(it)
	c := raft.IndexedConfiguration{Index: index}
	if err == nil {
		c.Configuration, err = raft.DecodeConfiguration(payload)
	}
	return c, err
}

// indexedRecordAt returns the index and the verified payload of the record at the iterator's position.
func indexedRecordAt(it *pebble.Iterator) (raft.Index, []byte, error) {
	index, err := indexOf(it.Key())
	if err != nil {
		return 0, nil, err
	}
	value, err := it.ValueAndErr()
	if err != nil {
		return index, nil, err
	}
	payload, err := verifyChecksum(it.Key(), value)
	return index, payload, err
}
