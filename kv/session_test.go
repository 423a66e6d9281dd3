package kv

import (
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/raft"
)

// in returns a command as a request of a session.
func in(session, serial uint64, c command) command {
	c.request = RequestID{Session: session, Serial: serial}
	return c
}

var (
	opening  = command{kind: commandOpenSession}
	mismatch = outcome{code: outcomeSessionNotFound}
	stale    = outcome{code: outcomeStaleRequest}
)

func closing(session uint64) command {
	return command{kind: commandCloseSession, request: RequestID{Session: session}}
}

func advancingClock(elapsed milliseconds) command {
	return command{kind: commandAdvanceClock, elapsed: elapsed}
}

// eachWay applies the commands one by one, and again in a single batch. Each command
// must see the effects of earlier ones in both cases.
func eachWay(t *testing.T, commands []command, want []outcome, check func(t *testing.T, s *State)) {
	t.Helper()
	for name, size := range map[string]int{"one by one": 1, "in one batch": len(commands)} {
		t.Run(name, func(t *testing.T) {
			s := openMem(t)
			var got []outcome
			for rest := logOf(commands...); len(rest) > 0; rest = rest[size:] {
				got = append(got, mustApply(t, s, rest[:size])...)
			}
			wantOutcomes(t, got, want...)
			check(t, s)
		})
	}
}

// Rules: session.dedupe.
func TestRetryReturnsOriginalResult(t *testing.T) {
	eachWay(t, []command{
		opening,
		in(1, 1, put("a", "1")), put("a", "2"), in(1, 1, put("a", "1")), // the copy would undo the second put
		in(1, 2, cas("a", 3, "3")), in(1, 2, cas("a", 3, "3")), // the copy would conflict with its own write
		in(1, 3, cas("a", 3, "4")), cad("a", 5), put("b", "1"), in(1, 3, cas("a", 3, "4")), // the copy would succeed, but must conflict again
		in(1, 7, del("b")), in(1, 7, del("b")), // the copy would find no key
	}, []outcome{
		applied(1),
		applied(2), applied(3), applied(2),
		applied(5), applied(5),
		conflict(5), deleted(8), applied(9), conflict(5),
		deleted(11), deleted(11),
	}, func(t *testing.T, s *State) {
		wantAbsent(t, s, "a")
		wantAbsent(t, s, "b")
	})
}

// Rules: session.dedupe.
func TestStaleRequestNeverTakesEffect(t *testing.T) {
	eachWay(t, []command{
		opening, in(1, 5, put("a", "5")), in(1, 4, put("a", "4")), in(1, 0, put("a", "0")),
	}, []outcome{applied(1), applied(2), stale, stale}, func(t *testing.T, s *State) { wantItem(t, s, "a", "5", 2) })
}

func TestDifferentRequestWithSameSerialIsRejected(t *testing.T) {
	other := outcome{code: outcomeRequestMismatch}
	eachWay(t, []command{
		opening, in(1, 1, put("a", "1")), in(1, 1, put("a", "2")), in(1, 1, del("a")), in(1, 1, put("a", "1")),
	}, []outcome{applied(1), applied(2), other, other, applied(2)}, func(t *testing.T, s *State) { wantItem(t, s, "a", "1", 2) })
}

func TestSessionsAreIndependent(t *testing.T) {
	eachWay(t, []command{
		opening, opening, in(1, 1, put("a", "1")), in(2, 1, put("a", "2")), in(1, 1, put("a", "1")),
	}, []outcome{applied(1), applied(2), applied(3), applied(4), applied(3)}, func(t *testing.T, s *State) { wantItem(t, s, "a", "2", 4) })
}

// After a session has ended, its results are deleted. Its requests must be rejected,
// not executed as if they belonged to a new session.
func TestRequestWithoutSessionHasNoEffect(t *testing.T) {
	eachWay(t, []command{
		in(9, 1, put("a", "never opened")), opening, in(2, 1, put("a", "1")), closing(2), closing(2),
		put("a", "2"), in(2, 1, put("a", "1")), in(2, 2, put("a", "3")), in(0, 1, put("a", "no number")),
	}, []outcome{mismatch, applied(2), applied(3), deleted(4), applied(5), applied(6), mismatch, mismatch, mismatch},
		func(t *testing.T, s *State) { wantItem(t, s, "a", "2", 6) })
}

// Rules: session.expire.
func TestSessionExpiresByReplicatedClock(t *testing.T) {
	const half = sessionLifetime / 2
	eachWay(t, []command{
		opening, opening, in(1, 1, put("a", "1")), in(2, 1, put("b", "1")), // both are unused from here
		advancingClock(half), in(1, 2, put("a", "2")), advancingClock(half - 1), in(2, 1, put("b", "1")), // a copy does not count as use
		advancingClock(1), in(2, 1, put("b", "1")), in(1, 2, put("a", "2")), // session 2 has expired, session 1 has half of its time left
		advancingClock(half), in(1, 3, put("a", "3")),
	}, []outcome{
		applied(1), applied(2), applied(3), applied(4),
		applied(5), applied(6), applied(7), applied(4),
		applied(9), mismatch, applied(6),
		applied(12), mismatch,
	}, func(t *testing.T, s *State) {
		wantItem(t, s, "a", "2", 6)
		wantSessionCount(t, s, 0)
	})
}

func wantSessionCount(t *testing.T, s *State, want int) {
	t.Helper()
	if n, err := s.Sessions(); n != want || err != nil {
		t.Errorf("%d sessions, error %v; want %d", n, err, want)
	}
}

// Entries before versionUnusedSessions must keep their effect.
func TestLeastRecentlyUsedSessionIsEvicted(t *testing.T) {
	commands := []command{opening, opening, in(1, 1, put("a", "1"))}
	for range maxOldSessions - 2 {
		commands = append(commands, opening)
	}
	s, l := openMem(t), logOf(append(commands, opening, in(2, 1, put("b", "1")), in(1, 1, put("a", "1")), in(1, 2, put("a", "2")))...)
	mustApply(t, s, l[:len(commands)])
	wantSessionCount(t, s, maxOldSessions)
	last := raft.Index(len(l))
	wantOutcomes(t, mustApply(t, s, l[len(commands):]), applied(last-3), mismatch, applied(3), applied(last))
	wantSessionCount(t, s, maxOldSessions)
}

// Each step is one batch, so the new policy must begin in the middle of one. The server restarts
// between the steps, and must then tell unused sessions from their records.
func TestUnusedSessionsEvictOnlyEachOther(t *testing.T) {
	fs := vfs.NewMem()
	l := logBuilder{term: 1}
	l.configuration(3)
	step := func(openings int, commands ...command) []outcome {
		t.Helper()
		begin := len(l.entries)
		for _, c := range append(commands, slices.Repeat([]command{opening}, openings)...) {
			l.command(c)
		}
		s := mustOpen(t, testOptions(t, fs))
		got := mustApply(t, s, l.entries[appliedID(t, s).Index:])
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		return got[len(got)-(len(l.entries)-begin):][:len(commands)]
	}
	step(maxUnusedSessions, opening, opening, in(2, 1, put("a", "1")), raiseTo(versionUnusedSessions, 1))
	wantOutcomes(t, step(maxUnusedSessions, in(2, 1, put("a", "1")), in(3, 1, put("b", "1"))), applied(4), mismatch)
	wantOutcomes(t, step(0, in(2, 1, put("a", "1")), in(6, 1, put("b", "1"))), applied(4), mismatch)
}

func TestUsedSessionsAreLimited(t *testing.T) {
	all := &sessions{version: versionUnusedSessions, byID: map[raft.Index]*session{}, byClient: map[string]*queues{}}
	for id := raft.Index(1); id < maxSessions; id++ {
		all.add(&session{id: id, used: id + maxSessions})
	}
	if evicted := all.toEvict(""); evicted != nil {
		t.Errorf("session %d is evicted below the limit", evicted.id)
	}
	all.add(&session{id: 2 * maxSessions, used: 2 * maxSessions}) // its first request is on the way
	all.use(all.byID[1], 2*maxSessions+1)
	if evicted := all.toEvict(""); evicted == nil || evicted.id != 2 {
		t.Errorf("%+v is evicted, want the least recently used session 2", evicted)
	}
}

// Sessions are stored like keys, so a restarted server knows them, and their order of
// use.
func TestSessionsSurviveRestart(t *testing.T) {
	fs := vfs.NewMem()
	s := mustOpen(t, testOptions(t, fs))
	l := logOf(opening, opening, opening, advancingClock(5), in(2, 1, put("a", "1")), in(1, 4, cas("a", 1, "2")), advancingClock(sessionLifetime-5),
		in(2, 1, put("a", "1")), in(1, 4, cas("a", 1, "2")), in(3, 1, put("a", "3")), advancingClock(5), in(2, 2, put("a", "4")))
	mustApply(t, s, l[:6])
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	s = mustOpen(t, testOptions(t, fs))
	wantOutcomes(t, mustApply(t, s, l[6:]), applied(7), applied(5), conflict(5), mismatch, applied(11), mismatch)
}

// Pitfall 72.
// Rules: session.dedupe.
func TestSnapshotContainsSessions(t *testing.T) {
	l := logBuilder{term: 1}
	l.configuration(3)
	for _, c := range []command{opening, in(2, 1, put("a", "1")), put("a", "2"), in(2, 1, put("a", "1")), in(2, 2, put("a", "3"))} {
		l.command(c)
	}
	from, to := openMem(t), openMem(t)
	mustApply(t, from, l.entries[:4])
	mustApply(t, to, l.entries[:2]) // now its copy of the sessions is outdated
	src := mustSnapshot(t, from)
	mustTransfer(t, src, to, offerOf(src, 1))
	wantOutcomes(t, mustApply(t, to, l.entries[4:]), applied(3), applied(6))
	mustApply(t, from, l.entries[4:])
	if contentHash(t, from) != contentHash(t, to) {
		t.Error("the two states differ")
	}
}

func TestFailedBatchLeavesSessionsUnchanged(t *testing.T) {
	s := openMem(t)
	l := logOf(opening, put("a", "1"), in(1, 1, put("b", "1")), cas("a", 2, "2"))
	mustApply(t, s, l[:2])
	s.changes.Reset(2) // otherwise, the applier would not read the record
	damaged := storedKey(nil, []byte("a"))
	record, err := read(s.db, damaged)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.db.Set(damaged, []byte("damaged"), pebble.NoSync); err != nil {
		t.Fatal(err)
	}
	_, err = s.Apply(l[2:])
	wantError(t, err, ErrCorrupt)
	if err := s.db.Set(damaged, record, pebble.NoSync); err != nil {
		t.Fatal(err)
	}
	wantOutcomes(t, mustApply(t, s, l[2:]), applied(3), applied(4))
	wantItem(t, s, "b", "1", 3)
}
