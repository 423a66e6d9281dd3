package kv

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/raft"
)

// randomLog returns a log that begins with a configuration, as every log does, followed
// by commands of all kinds. They use few keys, so that they interact often. To let
// comparisons succeed, randomLog tracks the revisions of a serial execution. Commands
// that are applied twice or skipped change the outcomes: the second copy of a
// compare-and-set conflicts, and the second copy of a deletion finds no key.
//
// Some commands are requests of sessions, which are opened, closed and evicted all the
// time, and some requests appear twice.
func randomLog(seed uint64, n int) []raft.Entry { return randomCommands(seed, n, true) }

// permanentLog returns a random log without expiring keys.
func permanentLog(seed uint64, n int) []raft.Entry { return randomCommands(seed, n, false) }

func randomCommands(seed uint64, n int, expiring bool) []raft.Entry {
	rng := rand.New(rand.NewPCG(seed, 0))
	revisions := map[string]raft.Index{}
	l := logBuilder{term: 1}
	l.configuration(3)
	sessions := make([]uint64, 3) // the most recent sessions
	owners := make([]uint64, 3)   // those with a lifetime
	var single uint64             // the last session of a single key
	write := func(c command) {
		opened := sessions
		if expiring && c.kind.sets() {
			switch rng.IntN(8) {
			case 0, 1:
				c = ownedBy(owners[rng.IntN(len(owners))], c)
			case 2:
				c = expiringAfter(milliseconds(1000+rng.IntN(20_000)), c)
			}
			opened = slices.Concat(sessions, owners, []uint64{single})
		}
		if rng.IntN(2) == 0 {
			// Sessions share a counter, so their serial numbers have gaps.
			c = in(opened[rng.IntN(len(opened))], uint64(len(l.entries)), c)
		}
		if c.lifetime != 0 {
			single = uint64(len(l.entries) + 1)
		}
		l.command(c)
	}
	for len(l.entries) < n {
		index := raft.Index(len(l.entries) + 1)
		key := fmt.Sprintf("key%d", rng.IntN(8))
		expected := revisions[key]
		if rng.IntN(3) == 0 {
			expected = raft.Index(rng.Uint64N(uint64(index)))
		}
		length := 200
		if rng.IntN(8) == 0 {
			length = 4 * minSeparateValue
		}
		value := fmt.Sprintf("value %d %0*d", index, rng.IntN(length), 0)
		kinds := 18
		if expiring {
			kinds = 21
		}
		switch rng.IntN(kinds) {
		case 0:
			l.term++
			l.add(raft.EntryNoop, nil)
		case 1:
			l.configuration(1 + rng.IntN(5))
		case 2:
			l.command(opening)
			sessions = append(sessions[1:], uint64(index))
		case 12:
			l.command(advancingClock(milliseconds(rng.Uint64N(uint64(sessionLifetime / 4)))))
		case 13:
			l.command(closing(sessions[rng.IntN(len(sessions))]))
		case 14, 15: // a copy of an earlier command
			if again := l.entries[max(0, len(l.entries)-1-rng.IntN(30))]; again.Kind == raft.EntryCommand {
				l.add(again.Kind, again.Data)
			}
		case 16, 17:
			other := fmt.Sprintf("other%d", rng.IntN(8))
			set, remove := []command{put(key, value), put(other, value)}, []command{del(key), del(other)}
			write(transact(transaction{
				conditions: []condition{at(key, expected), at(other, revisions[other])},
				then:       set, otherwise: remove[:rng.IntN(3)],
			}))
			if expected == revisions[key] {
				revisions[key], revisions[other] = index, index
			}
		case 18:
			l.command(opensFor(milliseconds(1000 + rng.IntN(20_000))))
			owners = append(owners[1:], uint64(index))
		case 19:
			l.command(renewing(owners[rng.IntN(len(owners))]))
		case 20:
			l.command(advancingClock(milliseconds(rng.IntN(3000))))
		case 3, 4:
			write(del(key))
			delete(revisions, key)
		case 5:
			write(cad(key, expected))
			if expected == revisions[key] {
				delete(revisions, key)
			}
		case 6, 7, 8:
			write(cas(key, expected, value))
			if expected == revisions[key] {
				revisions[key] = index
			}
		default:
			write(put(key, value))
			revisions[key] = index
		}
	}
	return l.entries
}

// raisedAt replaces the entry after the first configuration from the given position on, if there is one, with an
// entry that raises the state version.
func raisedAt(entries []raft.Entry, from int, to StateVersion) []raft.Entry {
	for i := from; i+1 < len(entries); i++ {
		if entries[i].Kind == raft.EntryConfiguration {
			entries[i+1] = raft.NewEntry(entries[i+1].ID(), raft.EntryCommand, raiseTo(to, entries[i].Index).encode())
			break
		}
	}
	return entries
}

// serially applies the entries one by one. It returns their outcomes and the final
// contents.
func serially(t *testing.T, entries []raft.Entry) ([]outcome, string) {
	t.Helper()
	s := openMem(t)
	var all []outcome
	for i := range entries {
		all = append(all, mustApply(t, s, entries[i:i+1])...)
	}
	return all, contentHash(t, s)
}

// Replicas receive the same entries in different batches, and flush and restart at
// different times. Their states must be the same.
//
// Pitfall 73.
// Rules: apply.deterministic.
func TestStateDoesNotDependOnBatches(t *testing.T) {
	for seed := range uint64(5) {
		entries := raisedAt(randomLog(seed, 600), 130*int(seed), NewestVersion)
		want, wantHash := serially(t, entries)
		kinds := map[outcomeCode]int{}
		for _, o := range want {
			kinds[o.code]++
		}
		if kinds[outcomeApplied] < 100 || kinds[outcomeConflict] < 20 || kinds[outcomeSessionEnded] == 0 ||
			kinds[outcomeSessionNotFound] < 5 || kinds[outcomeStaleRequest] == 0 {
			t.Fatalf("seed %d: the log has too few kinds of outcomes: %v", seed, kinds)
		}

		for _, largest := range []int{600, 64, 7} {
			rng := rand.New(rand.NewPCG(seed, uint64(largest)))
			fs := vfs.NewMem()
			opts := testOptions(t, fs)
			if largest == 7 {
				opts.HistoryBytes = 1 // only the store knows the versions of the keys
			}
			s := mustOpen(t, opts)
			var got []outcome
			for rest := entries; len(rest) > 0; {
				n := min(1+rng.IntN(largest), len(rest))
				got = append(got, mustApply(t, s, rest[:n])...)
				rest = rest[n:]
				if rng.IntN(20) == 0 {
					if err := s.Flush(); err != nil {
						t.Fatal(err)
					}
				}
				if rng.IntN(40) == 0 {
					if err := s.Close(); err != nil {
						t.Fatal(err)
					}
					s = mustOpen(t, opts)
				}
			}
			wantOutcomes(t, got, want...)
			wantOwners(t, s)
			if hash := contentHash(t, s); hash != wantHash {
				t.Errorf("seed %d, batches up to %d: contents differ from serial execution", seed, largest)
			}
		}
	}
}

// The history and the store must always agree.
func TestRecentKeysAreReadAsStored(t *testing.T) {
	s := openMem(t)
	entries := randomLog(1, 3000)
	fromHistory := 0
	for i := range entries {
		mustApply(t, s, entries[i:i+1])
		for n := range 8 {
			key := fmt.Appendf(nil, "key%d", n)
			got, gotFound, err := s.Get(key)
			want, wantFound, errStored := s.getStored(key, uint64(i+1))
			if err != nil || errStored != nil || gotFound != wantFound || !reflect.DeepEqual(got, want) {
				t.Fatalf("after entry %d, %s is %+v, %v, %v; stored is %+v, %v, %v", i+1, key, got, gotFound, err, want, wantFound, errStored)
			}
			if _, recent := s.changes.Newest(key, uint64(i+1)); recent {
				fromHistory++
			}
		}
	}
	if fromHistory < 3000 {
		t.Errorf("only %d reads used the history", fromHistory)
	}
}
