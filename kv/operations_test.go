package kv

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"balsa/raft"
)

const commandAppend commandKind = 200

// addAppend adds an update to the table. It refuses the argument "!", and begins a missing key with "^". The test must
// not be parallel.
func addAppend(t *testing.T, version StateVersion) {
	update := func(old, argument []byte) ([]byte, bool) {
		if old == nil {
			old = []byte("^")
		}
		return append(old, argument...), string(argument) != "!"
	}
	operations[commandAppend] = operation{version: version, update: update, refusal: "no shouting"}
	t.Cleanup(func() { operations[commandAppend] = operation{} })
}

func appending(key, text string) command {
	return command{kind: commandAppend, key: []byte(key), value: []byte(text)}
}

func TestUpdateDoesNotDependOnBatches(t *testing.T) {
	addAppend(t, firstVersion)
	refused := outcome{code: outcomeConflict, revision: 4, failed: refusedByUpdate}
	entries := logOf(opening, put("a", "1"), appending("a", "2"), appending("a", "3"), in(1, 1, appending("a", "!")),
		put("empty", ""), appending("empty", "x"), put("gone", "1"), del("gone"), in(1, 2, appending("gone", "y")),
		in(1, 2, appending("gone", "y")))
	encoded := slices.Clone(entries[2].Data)
	for length := 1; length <= len(entries); length++ {
		s := openMem(t)
		var got []outcome
		for batch := range slices.Chunk(entries, length) {
			got = append(got, mustApply(t, s, batch)...)
		}
		wantOutcomes(t, got, applied(1), applied(2), applied(3), applied(4), refused, applied(6), applied(7),
			applied(8), deleted(9), applied(10), applied(10))
		wantItem(t, s, "a", "123", 4)
		wantItem(t, s, "empty", "x", 7)
		wantItem(t, s, "gone", "^y", 10)
	}
	if !slices.Equal(entries[2].Data, encoded) {
		t.Error("an update has changed an entry")
	}
}

// The outcomes are encoded, as they are for a follower and in a session.
func TestRefusedUpdateTellsWhy(t *testing.T) {
	addAppend(t, firstVersion)
	s := openMem(t)
	full := strings.Repeat("v", DefaultMaxValue)
	got := mustApply(t, s, logOf(put("a", full[1:]), appending("a", "v"), appending("a", "v"), appending("b", "!")))
	for i, want := range []error{nil, nil, raft.ErrTooLarge, ErrInvalid} {
		decoded, err := decodeOutcome(got[i].encode())
		if err == nil {
			_, err = decoded.result(appending("a", ""))
		}
		if !errors.Is(err, want) || want == ErrInvalid && !strings.Contains(err.Error(), "no shouting") {
			t.Errorf("entry %d: %v, want %v", i+1, err, want)
		}
	}
	wantItem(t, s, "a", full, 2)
	wantAbsent(t, s, "b")
}

func TestUpdateWaitsForItsVersionAndRoom(t *testing.T) {
	addAppend(t, NewestVersion+1)
	c := ownedBy(1, appending("a", "x"))
	if c.version() != NewestVersion+1 || !c.needsRoom() {
		t.Errorf("version %d, needs room: %t", c.version(), c.needsRoom())
	}
	_, err := decodeCommand(transact(transaction{then: []command{c}}).encode())
	wantError(t, err, errUnknownCommand) // a transaction cannot refuse one of its writes
	if n := batchLength(logOf(slices.Repeat([]command{in(1, 1, c)}, 100)...)); n != maxBatchUpdates {
		t.Errorf("a batch has %d updates", n)
	}
}

func TestWriteRejectsFieldsThatExcludeEachOther(t *testing.T) {
	addAppend(t, firstVersion)
	s, key := storeWith(t, &fakeNode{}, nil), []byte("k")
	for _, w := range []Write{
		{Key: key, Update: commandAppend, Delete: true},
		{Key: key, Update: commandAppend, Expected: new(uint64(1))},
		{Key: key, Update: commandRaiseVersion},
		{Key: key, Delete: true, Session: 1},
		{Key: key, Session: 1, Lifetime: MinLifetime},
	} {
		_, err := s.Write(inTime(t), w)
		wantError(t, err, ErrInvalid)
	}
}

func TestPrefixesDoNotHideKindOfCommand(t *testing.T) {
	commands := []command{del("k"), cad("k", 1), transact(transaction{})}
	for _, c := range []command{put("k", "v"), cas("k", 0, "v")} {
		commands = append(commands, c, ownedBy(1, c), expiringAfter(2000, c))
	}
	for _, plain := range commands {
		for _, c := range []command{plain, in(1, 1, plain)} {
			if got := kindOf(skipPrefixes(c.encode())); got != c.kind {
				t.Errorf("%+v has the kind %d", c, got)
			}
		}
	}
}
