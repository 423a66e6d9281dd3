package check

import (
	"reflect"
	"testing"

	"balsa/raft"
)

// testLog returns a log of term 2 with configurations at the given indexes.
func testLog(t *testing.T, last raft.Index, configurations ...raft.Index) Log {
	t.Helper()
	var l Log
	w := &raft.Write{}
	for i := raft.Index(1); i <= last; i++ {
		kind, data := raft.EntryCommand, []byte(nil)
		for _, c := range configurations {
			if c == i {
				members := []raft.Member{{ID: raft.NodeID(i), Voter: true}}
				kind, data = raft.EntryConfiguration, raft.Configuration{Members: members}.Encode()
			}
		}
		w.Entries = append(w.Entries, raft.NewEntry(raft.EntryID{Term: 2, Index: i}, kind, data))
	}
	if err := l.Write(w, nil); err != nil {
		t.Fatal(err)
	}
	return l
}

func TestCompactedLogKeepsTermAndConfiguration(t *testing.T) {
	l := testLog(t, 10, 1, 3, 8)
	l.Compact(raft.EntryID{Term: 2, Index: 5})
	if l.Last() != 10 || l.ID(5) != (raft.EntryID{Term: 2, Index: 5}) || len(l.Stored()) != 5 {
		t.Errorf("log %s to %s with %d entries", l.Start, l.LastID(), len(l.Stored()))
	}
	if l.Read(5, 10, 1000) != nil || len(l.Read(6, 10, 1000)) != 5 {
		t.Error("entry 5 is still there, or entry 6 is not")
	}
	s := l.State()
	want := []raft.TermSpan{{Term: 2, First: 6}}
	if s.Start != (raft.EntryID{Term: 2, Index: 5}) || s.Last != 10 || !reflect.DeepEqual(s.Spans, want) {
		t.Errorf("the log store reports %+v", s)
	}
	if len(s.Configurations) != 2 || s.Configurations[0].Index != 3 || s.Configurations[1].Index != 8 {
		t.Errorf("configurations %+v, want those of 3 and 8", s.Configurations)
	}
	l.Compact(raft.EntryID{Term: 2, Index: 4}) // a late compaction has no effect
	if l.Start.Index != 5 || l.Last() != 10 {
		t.Errorf("log %s to %s after an old compaction", l.Start, l.LastID())
	}
	if err := l.Write(&raft.Write{TruncateFrom: 5}, nil); err == nil {
		t.Error("a compacted entry can be removed")
	}
}

func TestTruncationRestoresLogConfiguration(t *testing.T) {
	l := testLog(t, 10, 1, 8)
	if err := l.Write(&raft.Write{TruncateFrom: 8}, nil); err != nil {
		t.Fatal(err)
	}
	if l.InForce().Index != 1 || l.Last() != 7 {
		t.Errorf("log to %d, the configuration of entry %d is in force", l.Last(), l.InForce().Index)
	}
}

func TestResetReplacesLogWithSnapshot(t *testing.T) {
	l, other := testLog(t, 10, 1), testLog(t, 20, 1, 12)
	snapshot := raft.Snapshot{Last: other.LastID(), Configuration: other.InForce()}
	next := raft.NewEntry(raft.EntryID{Term: 4, Index: 21}, raft.EntryNoop, nil)
	if err := l.Write(&raft.Write{Reset: &snapshot, Entries: []raft.Entry{next}}, other.Records); err != nil {
		t.Fatal(err)
	}
	if chain, _ := other.ChainAt(20); l.Start != snapshot.Last || !l.Holds(20, chain) || l.Last() != 21 || l.InForce().Index != 12 {
		t.Errorf("log %s to %s, configuration of entry %d", l.Start, l.LastID(), l.InForce().Index)
	}
}

func TestCloneIsIndependent(t *testing.T) {
	for name, change := range map[string]func(one, other *Log){
		"original first": func(one, other *Log) { replaceLast(t, one, 3); replaceLast(t, other, 4) },
		"clone first":    func(one, other *Log) { replaceLast(t, other, 4); replaceLast(t, one, 3) },
	} {
		one := testLog(t, 10, 1)
		other := one.Clone()
		change(&one, &other)
		if one.LastID().Term != 3 || other.LastID().Term != 4 || one.Last() != 11 || other.Last() != 11 {
			t.Errorf("%s: the logs end with %s and %s", name, one.LastID(), other.LastID())
		}
	}
}

// replaceLast replaces the last entry with two of another term.
func replaceLast(t *testing.T, l *Log, term raft.Term) {
	last := l.Last()
	err := l.Write(&raft.Write{TruncateFrom: last, Entries: []raft.Entry{
		raft.NewEntry(raft.EntryID{Term: term, Index: last}, raft.EntryNoop, nil),
		raft.NewEntry(raft.EntryID{Term: term, Index: last + 1}, raft.EntryNoop, nil),
	}}, nil)
	if err != nil {
		t.Fatal(err)
	}
}
