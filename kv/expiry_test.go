package kv

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/kv/changes"
	"balsa/linearizability_test/level"
	"balsa/raft"
)

func opensFor(lifetime milliseconds) command {
	return command{kind: commandOpenExpiring, lifetime: lifetime}
}

func renewing(session uint64) command {
	return command{kind: commandRenew, request: RequestID{Session: session}}
}

// ownedBy returns a put of a key that belongs to a session.
func ownedBy(session uint64, c command) command {
	c.owner = raft.Index(session)
	return c
}

// expiringAfter returns a put of a key with a lifetime of its own.
func expiringAfter(lifetime milliseconds, c command) command {
	c.lifetime = lifetime
	return c
}

var ended = outcome{code: outcomeSessionEnded}

// Rules: expiry.committed.
func TestKeysAreDeletedWithTheirSession(t *testing.T) {
	eachWay(t, []command{
		opensFor(5000), ownedBy(1, put("a", "1")), ownedBy(1, cas("b", 0, "1")), put("c", "1"),
		advancingClock(2000), advancingClock(2000), renewing(1), advancingClock(2000), advancingClock(2000), advancingClock(2000),
		ownedBy(1, put("d", "1")), advancingClock(1000), renewing(1), ownedBy(1, put("a", "2")),
	}, []outcome{
		applied(1), applied(2), applied(3), applied(4),
		applied(5), applied(6), applied(7), applied(8), applied(9), applied(10),
		applied(11), applied(12), mismatch, ended,
	}, func(t *testing.T, s *State) {
		for _, key := range []string{"a", "b", "d"} {
			wantAbsent(t, s, key)
		}
		wantItem(t, s, "c", "1", 4)
		wantSessionCount(t, s, 0)
		if n := s.expiring.Load(); n != 0 {
			t.Errorf("%d sessions with a lifetime, want none", n)
		}
	})
}

// The keys are written in the same batch of entries in which their session ends.
func TestEndOfSessionFindsNewestKeys(t *testing.T) {
	eachWay(t, []command{opensFor(2000), ownedBy(1, put("a", "1")), closing(1), opensFor(2000), ownedBy(4, put("b", "1")), advancingClock(2000), advancingClock(2000)},
		[]outcome{applied(1), applied(2), deleted(3), applied(4), applied(5), applied(6), applied(7)},
		func(t *testing.T, s *State) {
			wantAbsent(t, s, "a")
			wantAbsent(t, s, "b")
			if records := recordsOf(t, s, prefixOwned); len(records) > 0 {
				t.Errorf("the records %q are left", records)
			}
		})
}

// The leader asks every second whether there are sessions, and metrics ask for their number.
func TestSessionsAreCountedWithoutWalk(t *testing.T) {
	s := openMem(t)
	mustApply(t, s, logOf(opensFor(2000), opening))
	// A walk would now find nothing.
	if err := s.db.DeleteRange([]byte{prefixSession}, []byte{prefixSession + 1}, pebble.NoSync); err != nil {
		t.Fatal(err)
	}
	wantSessionCount(t, s, 2)
	if opened, expiring := s.needClock(); !opened || !expiring {
		t.Errorf("sessions: %v, with a lifetime: %v; want both", opened, expiring)
	}
}

// Rules: expiry.owner.
func TestSessionDeletesOnlyItsOwnKeys(t *testing.T) {
	eachWay(t, []command{
		opensFor(5000), opensFor(50_000),
		ownedBy(1, put("lock", "1")), del("lock"), ownedBy(2, cas("lock", 0, "2")), // another session takes over
		ownedBy(1, put("kept", "1")), put("kept", "2"),
		ownedBy(1, put("deleted", "1")), del("deleted"),
		closing(1), closing(1),
	}, []outcome{
		applied(1), applied(2), applied(3), deleted(4), applied(5), applied(6), applied(7), applied(8), deleted(9), deleted(10), applied(11),
	}, func(t *testing.T, s *State) {
		wantItem(t, s, "lock", "2", 5)
		wantItem(t, s, "kept", "2", 7)
		wantOwners(t, s)
	})
}

func TestKeyWithLifetimeCanBeRenewed(t *testing.T) {
	eachWay(t, []command{
		expiringAfter(3000, put("a", "1")), expiringAfter(3000, put("b", "1")), advancingClock(2000), advancingClock(2000), renewing(2),
		advancingClock(1000), expiringAfter(3000, cas("a", 0, "2")), ownedBy(7, put("c", "1")),
	}, []outcome{
		applied(1), applied(2), applied(3), applied(4), applied(5), applied(6), applied(7), ended,
	}, func(t *testing.T, s *State) {
		wantItem(t, s, "a", "2", 7)
		wantItem(t, s, "b", "1", 2)
		wantOwners(t, s)
	})
}

// A key that is written again and again must not leave a session behind each time.
func TestReplacedKeyEndsItsSession(t *testing.T) {
	eachWay(t, []command{
		expiringAfter(9000, put("a", "1")), expiringAfter(9000, put("a", "2")), expiringAfter(9000, cas("a", 2, "3")), cas("a", 3, "4"),
		expiringAfter(9000, put("b", "1")), del("b"), expiringAfter(9000, put("c", "1")), opensFor(9000), ownedBy(8, cas("c", 7, "2")),
	}, []outcome{
		applied(1), applied(2), applied(3), applied(4), applied(5), deleted(6), applied(7), applied(8), applied(9),
	}, func(t *testing.T, s *State) {
		wantSessionCount(t, s, 1)
		wantItem(t, s, "a", "4", 4)
		wantItem(t, s, "c", "2", 9)
		wantOwners(t, s)
	})
}

// 180,000 such sessions would make it impossible to set more keys with a lifetime.
func TestPlainPutEndsSessionOfKey(t *testing.T) {
	eachWay(t, []command{
		expiringAfter(9000, put("a", "1")), expiringAfter(9000, put("b", "1")), expiringAfter(9000, put("c", "1")), opensFor(9000),
		put("a", "2"), put("a", "3"), ownedBy(4, put("b", "2")), transact(transaction{then: []command{put("c", "2")}}),
	}, []outcome{
		applied(1), applied(2), applied(3), applied(4), applied(5), applied(6), applied(7), deleted(8),
	}, func(t *testing.T, s *State) {
		wantSessionCount(t, s, 1)
		wantItem(t, s, "a", "3", 6)
		wantOwners(t, s)
		if records := recordsOf(t, s, prefixOwned); len(records) != 1 {
			t.Errorf("the records of owned keys are %q, want only b", records)
		}
	})
}

// A request in the session of a single key could delete that key, and so end its own session.
func TestSessionOfSingleKeyHasNoRequests(t *testing.T) {
	eachWay(t, []command{
		expiringAfter(5000, put("a", "1")), expiringAfter(5000, put("b", "1")),
		in(1, 1, del("a")), in(1, 1, expiringAfter(5000, put("a", "2"))), in(1, 1, put("c", "1")), renewing(1),
	}, []outcome{applied(1), applied(2), mismatch, mismatch, mismatch, applied(6)}, func(t *testing.T, s *State) {
		wantItem(t, s, "a", "1", 1)
		wantSessionCount(t, s, 2)
		wantOwners(t, s)
	})
}

// A process can create and delete a key for each job, in one session.
func TestDeletedKeysLeaveTheirSession(t *testing.T) {
	eachWay(t, []command{
		opensFor(5000), ownedBy(1, put("a", "1")), del("a"), ownedBy(1, put("b", "1")), cas("b", 4, "2"),
		ownedBy(1, put("c", "1")), ownedBy(1, cas("c", 6, "2")),
	}, []outcome{applied(1), applied(2), deleted(3), applied(4), applied(5), applied(6), applied(7)}, func(t *testing.T, s *State) {
		if records := recordsOf(t, s, prefixOwned); len(records) != 1 {
			t.Errorf("the session has the keys %q, want only c", records)
		}
		wantOwners(t, s)
	})
}

// Retries need sessions without a lifetime, which can be pushed out, and locks need the others.
func TestOnlySessionsWithLifetimeOwnKeys(t *testing.T) {
	commands := []command{opensFor(9000), ownedBy(1, put("lock", "1")), opening, ownedBy(3, put("a", "1"))}
	for range maxOldSessions {
		commands = append(commands, opening)
	}
	s := openMem(t)
	got := mustApply(t, s, logOf(append(commands, in(3, 1, put("a", "1")), renewing(1))...))
	wantOutcomes(t, got[3:4], ended)
	wantOutcomes(t, got[len(commands):], mismatch, applied(raft.Index(len(got))))
	wantItem(t, s, "lock", "1", 2)
}

// Replicas read their copies of the sessions at different times.
// Rules: expiry.order.
func TestSessionsEndInSameOrderOnAllReplicas(t *testing.T) {
	const sessions = maxEnded/2 + 100
	var commands []command
	for i := range sessions {
		commands = append(commands, expiringAfter(2000, put(fmt.Sprintf("key%04d", (i*7)%sessions), "")))
	}
	for i := range sessions / 2 {
		commands = append(commands, renewing(uint64((i*11)%sessions+1)))
	}
	before := len(commands)
	l := logOf(append(commands, advancingClock(2000), advancingClock(2000), advancingClock(0))...)
	fs := vfs.NewMem()
	restarted, other := mustOpen(t, testOptions(t, fs)), openMem(t)
	mustApply(t, restarted, l[:before])
	if err := restarted.Close(); err != nil {
		t.Fatal(err)
	}
	restarted = mustOpen(t, testOptions(t, fs))
	mustApply(t, other, l[:before])
	for i, want := range []int{sessions, sessions - maxEnded/2, 0} {
		for _, s := range []*State{restarted, other} {
			got := mustApply(t, s, l[before+i:before+i+1])
			wantSessionCount(t, s, want)
			if more := want > 0 && i > 0; got[0].existed != more {
				t.Errorf("step %d reports more work: %v", i, got[0].existed)
			}
		}
		if contentHash(t, restarted) != contentHash(t, other) {
			t.Fatalf("after step %d, the replicas differ", i)
		}
	}
}

// One entry deletes a limited number of keys, so that other writes need not wait.
func TestMassExpiryIsDivided(t *testing.T) {
	const keys = 2*maxEnded + 10
	for name, end := range map[string]command{"closed": closing(1), "expired": advancingClock(2000)} {
		t.Run(name, func(t *testing.T) {
			commands := []command{opensFor(2000)}
			for i := range keys {
				commands = append(commands, ownedBy(1, put(fmt.Sprintf("key%04d", i), "")))
			}
			s := openMem(t)
			l := logOf(append(commands, advancingClock(2000), end, in(1, 1, put("a", "")), ownedBy(1, put("a", "")), advancingClock(0), advancingClock(0))...)
			mustApply(t, s, l[:keys+2])
			watcher, err := s.changes.Watch(keys+2, changes.Selection{Prefixes: []string{""}})
			if err != nil {
				t.Fatal(err)
			}
			defer watcher.Close()
			got := mustApply(t, s, l[keys+2:])
			// The session has ended although some of its keys are left.
			wantOutcomes(t, got[1:3], mismatch, ended)
			deleted := map[uint64]int{}
			for total := 0; total < keys; {
				<-watcher.Ready()
				found, _, err := watcher.Read(1 << 20)
				if err != nil {
					t.Fatal(err)
				}
				for _, c := range found {
					if !c.Deleted || !c.Expired {
						t.Fatalf("%+v is not an expired key", c)
					}
					deleted[c.Revision]++
					total++
				}
			}
			for revision, n := range deleted {
				if n > maxEnded {
					t.Errorf("entry %d deletes %d keys", revision, n)
				}
			}
			wantSessionCount(t, s, 0)
		})
	}
}

func TestTooManySessionsAreRejected(t *testing.T) {
	level.CI(t)
	s := openMem(t)
	l := logBuilder{term: 1}
	open := func(n int) {
		before := len(l.entries)
		for range n {
			l.command(opensFor(9000))
		}
		mustApply(t, s, l.entries[before:])
	}
	tooMany := outcome{code: outcomeTooManySessions}

	const single = maxExpiringKeys
	open(single)
	key := in(single+1, 1, expiringAfter(9000, put("a", "")))
	for _, c := range []command{opening, key, closing(1), key} {
		l.command(c)
	}
	wantOutcomes(t, mustApply(t, s, l.entries[single:]), applied(single+1), tooMany, deleted(single+3), applied(single+4))

	open(maxExpiringSessions - maxExpiringKeys)
	// A key that expires can be set again, because its new session replaces the old one.
	for _, c := range []command{opensFor(9000), expiringAfter(9000, put("a", "")), del("a")} {
		l.command(c)
	}
	full := raft.Index(len(l.entries) - 3)
	wantOutcomes(t, mustApply(t, s, l.entries[full:]), tooMany, applied(full+2), deleted(full+3))
}

// Versions before 25 December 2026 could end the session of a key and keep the key. A newer one must
// get such a cluster to work again, and restore its backups.
func TestKeyWithoutItsSessionStopsNoNode(t *testing.T) {
	for name, c := range map[string]command{
		"delete": del("a"), "compare and set": cas("a", 2, "2"), "set with a lifetime": expiringAfter(9000, put("a", "2")),
		"transaction": transact(transaction{then: []command{del("a")}}),
	} {
		t.Run(name, func(t *testing.T) {
			s := withoutSession(t)
			next := appliedID(t, s)
			next.Index++
			got := mustApply(t, s, []raft.Entry{raft.NewEntry(next, raft.EntryCommand, c.encode())})
			if got[0].code != outcomeApplied {
				t.Errorf("the outcome is %+v", got[0])
			}
			wantOwners(t, s)
		})
	}
	t.Run("new cluster", func(t *testing.T) {
		s := withoutSession(t)
		if err := s.BeginCluster(newIdentity.Cluster, restoreTime); err != nil {
			t.Fatal(err)
		}
		if keys := keyRecords(t, s); len(keys) != 1 || keys["kb"] == "" { // the lifetime of a has ended
			t.Errorf("the keys are %q, want only b", keys)
		}
		wantOwners(t, s)
	})
}

// withoutSession returns a state with two expiring keys, a and b. The session of a is missing.
func withoutSession(t *testing.T) *State {
	t.Helper()
	s := openMem(t)
	l := logBuilder{term: 1}
	l.configuration(1)
	l.command(expiringAfter(9000, put("a", "1")))
	l.command(expiringAfter(9000, put("b", "1")))
	mustApply(t, s, l.entries)
	if err := s.db.Delete(sessionKey(2), pebble.NoSync); err != nil {
		t.Fatal(err)
	}
	s.forgetSessions()
	return s
}

// Nothing may be written if one of the keys cannot belong to its session.
func TestTransactionWritesKeysOfSession(t *testing.T) {
	eachWay(t, []command{
		opensFor(2000),
		transact(transaction{then: []command{put("a", "1"), ownedBy(1, put("b", "1"))}}),
		transact(transaction{then: []command{put("a", "2"), ownedBy(9, put("b", "2"))}}),
		closing(1),
		transact(transaction{then: []command{del("a"), ownedBy(1, put("b", "2"))}}),
	}, []outcome{
		applied(1), deleted(2), ended, deleted(4), ended,
	}, func(t *testing.T, s *State) {
		wantItem(t, s, "a", "1", 2)
		wantAbsent(t, s, "b")
	})
}

// Many keys can take long, and the client may have gone.
func TestCountingKeysOfSessionCanBeCancelled(t *testing.T) {
	s := openMem(t)
	mustApply(t, s, logOf(opensFor(9000), ownedBy(1, put("a", ""))))
	ctx, cancel := context.WithCancel(t.Context())
	if info, err := s.describeSession(ctx, 1); err != nil || info.Keys != 1 {
		t.Errorf("%+v, %v; want one key", info, err)
	}
	cancel()
	_, err := s.describeSession(ctx, 1)
	wantError(t, err, context.Canceled)
}

// wantOwners checks that each key that belongs to a session is listed as one of it, and that the
// session exists.
func wantOwners(t *testing.T, s *State) {
	t.Helper()
	for stored, record := range keyRecords(t, s) {
		current, _, err := decodeValue([]byte(stored), []byte(record))
		if err != nil {
			t.Fatal(err)
		}
		if current.owner == 0 {
			continue
		}
		if _, err := read(s.db, sessionKey(current.owner)); err != nil {
			t.Errorf("key %q belongs to session %d: %v", stored[1:], current.owner, err)
		}
		if _, err := read(s.db, ownedKey(current.owner, []byte(stored[1:]))); err != nil {
			t.Errorf("key %q is not listed as one of session %d: %v", stored[1:], current.owner, err)
		}
	}
}

func TestTooManySessionsErrorNamesLimitsAndRemedy(t *testing.T) {
	// A follower gets only the code from the leader, so the leader's release does not affect the text.
	forwarded, err := decodeOutcome(outcome{code: outcomeTooManySessions}.encode())
	if err != nil {
		t.Fatal(err)
	}
	_, err = forwarded.result(expiringAfter(9000, put("a", "")))
	if !errors.Is(err, ErrTooManySessions) || !errors.Is(err, raft.ErrBusy) || strings.Contains(err.Error(), "pause") {
		t.Errorf("the error is %q, want an ErrBusy that does not advise a pause", err)
	}
	for _, want := range []string{
		fmt.Sprintf("keys with a ttl at %d,000", maxExpiringKeys/1000),
		fmt.Sprintf("sessions with a ttl at %d,000", maxExpiringSessions/1000),
		"shorter ttl",
	} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("the error %q lacks %q", err, want)
		}
	}
	if _, err := (outcome{code: outcomeBusy}).result(put("a", "")); strings.Contains(err.Error(), "ttl") {
		t.Errorf("an overloaded node reports %q", err)
	}
}

func TestExpiringSessionsCountsOnlyThoseWithLifetime(t *testing.T) {
	s := openMem(t)
	if open, _ := s.ExpiringSessions(); open != -1 {
		t.Errorf("the count is %d before the first entry, want -1", open)
	}
	l := logBuilder{term: 1}
	for _, c := range []command{opening, opensFor(9000), expiringAfter(9000, put("a", "")), put("b", "")} {
		l.command(c)
	}
	mustApply(t, s, l.entries)
	if open, limit := s.ExpiringSessions(); open != 2 || limit != 180_000 {
		t.Errorf("%d of %d sessions, want 2 of 180000", open, limit)
	}
}
