package kv

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/raft"
)

func TestPutSetsValueAndRevision(t *testing.T) {
	s := openMem(t)
	wantOutcomes(t, mustApply(t, s, logOf(put("a", "1"), put("b", "2"), put("a", "3"))),
		applied(1), applied(2), applied(3))
	wantItem(t, s, "a", "3", 3)
	wantItem(t, s, "b", "2", 2)
	wantAbsent(t, s, "c")
}

func TestEmptyValueIsNotMissingKey(t *testing.T) {
	s := openMem(t)
	mustApply(t, s, logOf(put("a", "")))
	wantItem(t, s, "a", "", 1)
}

func TestDeleteReportsWhetherKeyExisted(t *testing.T) {
	s := openMem(t)
	l := logOf(put("a", "1"), del("a"), del("a"), del("never"))
	mustApply(t, s, l[:1])
	wantOutcomes(t, mustApply(t, s, l[1:]), deleted(2), applied(3), applied(4))
	wantAbsent(t, s, "a")
}

func TestCompareAndSetChecksRevision(t *testing.T) {
	s := openMem(t)
	l := logOf(
		cas("a", 5, "no"),    // no such key
		cas("a", 0, "first"), // must not exist
		cas("a", 0, "no"),
		cas("a", 1, "no"),
		cas("a", 2, "second"),
		cas("a", 2, "no"), // a copy of the previous command
	)
	for i, want := range []outcome{conflict(0), applied(2), conflict(2), conflict(2), applied(5), conflict(5)} {
		wantOutcomes(t, mustApply(t, s, l[i:i+1]), want)
	}
	wantItem(t, s, "a", "second", 5)
}

func TestCompareAndDeleteChecksRevision(t *testing.T) {
	s := openMem(t)
	l := logOf(put("a", "1"), cad("a", 7), cad("a", 0), cad("a", 1), cad("a", 1), cad("a", 0))
	for i, want := range []outcome{applied(1), conflict(1), conflict(1), deleted(4), conflict(0), applied(6)} {
		wantOutcomes(t, mustApply(t, s, l[i:i+1]), want)
	}
	wantAbsent(t, s, "a")
}

// Each command sees the effects of the commands before it, whether or not they are in
// the same batch.
func TestCommandsSeeEarlierCommandsInBatch(t *testing.T) {
	s := openMem(t)
	wantOutcomes(t, mustApply(t, s, logOf(
		put("a", "1"), cas("a", 1, "2"), cas("a", 1, "no"), // put, then compare
		del("a"), cas("a", 2, "no"), del("a"), // delete hides what was written
		cas("a", 0, "3"), cad("a", 7), // created again
		put("b", "1"), cad("b", 8), cad("b", 9),
	)),
		applied(1), applied(2), conflict(2),
		deleted(4), conflict(0), applied(6),
		applied(7), deleted(8),
		applied(9), conflict(9), deleted(11),
	)
	wantAbsent(t, s, "a")
	wantAbsent(t, s, "b")
}

// The revisions that one batch has recorded must not be used for the next one, even if
// the batches in between record none.
func TestBatchesDoNotShareTouchedKeys(t *testing.T) {
	s := openMem(t)
	l := logOf(
		put("a", "1"), cas("a", 1, "2"), // records "a" at 2
		put("a", "3"),                   // records nothing
		put("b", "1"), cas("a", 3, "4"), // must find revision 3
	)
	mustApply(t, s, l[:2])
	mustApply(t, s, l[2:3])
	wantOutcomes(t, mustApply(t, s, l[3:]), applied(4), applied(5))
}

// A later version has proposed a command that this one does not know. After the
// upgrade, the node continues where it has stopped, without a gap.
//
// Pitfall 76.
// Rules: apply.known.
func TestUnknownCommandStopsApply(t *testing.T) {
	disk := vfs.NewMem()
	for name, unknown := range map[string][]byte{
		"nothing":              nil,
		"kind of a later time": {200, 1, 0, 'a', 'x'},
		"malformed delete":     {2, 9, 9, 'a'},
	} {
		s := mustOpen(t, testOptions(t, disk))
		before := appliedID(t, s)
		l := logBuilder{term: 1, entries: make([]raft.Entry, before.Index)}
		l.command(put("a", name))
		l.add(raft.EntryCommand, unknown)
		l.command(put("b", name))
		added := l.entries[before.Index:]
		results, err := s.Apply(added)
		if !errors.Is(err, errUnknownCommand) || results != nil {
			t.Errorf("%s: results %v, error %v", name, results, err)
		} else if want := fmt.Sprintf("entry %d needs a newer version of balsa", before.Index+2); !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %q, want %q", name, err, want)
		}
		if got := appliedID(t, s); got != before {
			t.Errorf("%s: applied is %s, want %s", name, got, before)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}

		s = mustOpen(t, testOptions(t, disk))
		added[1] = raft.NewEntry(added[1].ID(), raft.EntryCommand, del("a").encode()) // what it means to a later version
		wantOutcomes(t, mustApply(t, s, added), applied(before.Index+1), deleted(before.Index+2), applied(before.Index+3))
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// Pitfall 75.
func TestNoopsAndConfigurationsAdvanceApplied(t *testing.T) {
	s := openMem(t)
	l := logBuilder{term: 1}
	l.add(raft.EntryConfiguration, []byte("a configuration is not a command"))
	l.term = 2
	l.add(raft.EntryNoop, nil)
	results, err := s.Apply(l.entries)
	if err != nil || len(results) != 2 || results[0] != nil || results[1] != nil {
		t.Errorf("results are %v, error %v; want two nils", results, err)
	}
	if got, want := appliedID(t, s), (raft.EntryID{Term: 2, Index: 2}); got != want {
		t.Errorf("applied is %s, want %s", got, want)
	}
}

func TestApplyRejectsGapsAndRepetitions(t *testing.T) {
	l := logBuilder{term: 1}
	for range 3 {
		l.command(put("a", "1"))
	}
	l.term = 2
	l.command(put("a", "2"))
	old := raft.NewEntry(raft.EntryID{Term: 1, Index: 5}, raft.EntryCommand, put("a", "old term").encode())

	s := openMem(t)
	mustApply(t, s, l.entries[:2])
	for name, entries := range map[string][]raft.Entry{
		"applied already": l.entries[1:2],
		"overlap":         l.entries[1:4],
		"gap":             l.entries[3:4],
		"gap inside":      {l.entries[2], old},
		"repeated inside": {l.entries[2], l.entries[2]},
		"older term":      {l.entries[2], l.entries[3], old},
	} {
		if results, err := s.Apply(entries); err == nil {
			t.Errorf("%s: applied, results %v", name, results)
		} else if !strings.Contains(err.Error(), "cannot apply entry") {
			t.Errorf("%s: unexpected error %v", name, err)
		}
	}
	wantItem(t, s, "a", "1", 2)
	mustApply(t, s, l.entries[2:]) // the rejected calls changed nothing
	wantItem(t, s, "a", "2", 4)
}

func TestApplyOfNothingDoesNothing(t *testing.T) {
	s := openMem(t)
	if results, err := s.Apply(nil); results != nil || err != nil {
		t.Errorf("Apply(nil) = %v, %v", results, err)
	}
}

// Pebble handles a batch that is larger than a memtable differently.
func TestBatchLargerThanMemtableIsAtomic(t *testing.T) {
	s := openMem(t)
	var commands []command
	for _, key := range []string{"a", "b", "c"} {
		commands = append(commands, put(key, strings.Repeat(key, 1<<20)))
	}
	mustApply(t, s, logOf(commands...))
	wantItem(t, s, "b", strings.Repeat("b", 1<<20), 2)
	if got := appliedID(t, s).Index; got != 3 {
		t.Errorf("applied is %d, want 3", got)
	}
}

// Keys that have a special meaning in the store or in Pebble are ordinary user keys.
func TestUserKeysCannotReachInternalRecords(t *testing.T) {
	s := openMem(t)
	keys := []string{"identity", "applied", "midentity", "mapplied", "k", "\x00", "\xff\xff", "a/b", strings.Repeat("x", MaxKey)}
	var commands []command
	for _, key := range keys {
		commands = append(commands, put(key, "value of "+key))
	}
	mustApply(t, s, logOf(commands...))
	for i, key := range keys {
		wantItem(t, s, key, "value of "+key, uint64(i+1))
	}
	if got := appliedID(t, s).Index; got != raft.Index(len(keys)) {
		t.Errorf("applied is %d, want %d", got, len(keys))
	}
}

func TestOnlyRequestsForKeysCountAsWrites(t *testing.T) {
	s := openMem(t)
	retried := put("a", "1")
	retried.request = RequestID{1, 1}
	mustApply(t, s, logOf(
		command{kind: commandOpenSession}, retried, retried, del("a"),
		command{kind: commandAdvanceClock, elapsed: 1000},
		command{kind: commandCloseSession, request: RequestID{Session: 1}},
	))
	if got := s.Writes(); got != 2 {
		t.Errorf("%d writes, want 2", got)
	}
}
