package kv

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/linearizability_test/level"
	"balsa/raft"
)

var newIdentity = Identity{Cluster: [16]byte{0xba, 0x15, 0xb}, Node: 1}

// restoreTime is when the tests begin a new cluster.
var restoreTime = time.Date(2026, time.December, 24, 0, 0, 0, 0, time.UTC)

// keyRecords returns all keys of the state with their records.
func keyRecords(t testing.TB, s *State) map[string]string {
	t.Helper()
	return recordsOf(t, s, prefixKey)
}

// recordsOf returns all records of a type.
func recordsOf(t testing.TB, s *State, prefix byte) map[string]string {
	t.Helper()
	iter, err := s.db.NewIter(&pebble.IterOptions{LowerBound: []byte{prefix}, UpperBound: []byte{prefix + 1}})
	if err != nil {
		t.Fatal(err)
	}
	records := map[string]string{}
	for ok := iter.First(); ok; ok = iter.Next() {
		records[string(iter.Key())] = string(iter.Value())
	}
	if err := iter.Close(); err != nil {
		t.Fatal(err)
	}
	return records
}

// openAs opens the state for an identity. It returns nil if the state has another one.
func openAs(t *testing.T, fs vfs.FS, id Identity) *State {
	t.Helper()
	opts := testOptions(t, fs)
	opts.Identity = id
	s, err := OpenState("state", opts)
	if err != nil {
		wantError(t, err, ErrWrongIdentity)
		return nil
	}
	t.Cleanup(func() { s.Close() })
	return s
}

// wantNewCluster checks the state after BeginCluster. Before that, it had the same keys
// and ended with entry old.
func wantNewCluster(t *testing.T, s *State, old raft.EntryID, keys map[string]string) {
	t.Helper()
	want := raft.EntryID{Term: old.Term, Index: lastSkipped(old.Index, restoreTime)}
	held, installed, err := s.AppliedState()
	if err != nil || !installed || held.Last != want || held.Configuration.Index == 0 {
		t.Errorf("AppliedState = %+v, %v, %v; want entry %s", held, installed, err, want)
	}
	if n, err := s.Sessions(); n != 0 || err != nil {
		t.Errorf("%d sessions, %v; want none", n, err)
	}
	got := keyRecords(t, s)
	if len(got) != len(keys) {
		t.Errorf("%d keys, want %d", len(got), len(keys))
	}
	for key, record := range keys {
		if got[key] != record {
			t.Errorf("the record of %q has changed", key)
		}
	}
}

func TestNewClusterKeepsKeysOnly(t *testing.T) {
	disk, _ := halfReceived(t)
	disk = disk.CrashClone(vfs.CrashCloneCfg{})
	s := mustOpen(t, testOptions(t, disk))
	entries := permanentLog(3, 99)
	entries = append(entries, raft.NewEntry(raft.EntryID{Term: entries[98].Term, Index: 100}, raft.EntryCommand, opening.encode()))
	mustApply(t, s, entries)
	keys := keyRecords(t, s)
	if n, err := s.Sessions(); n == 0 || err != nil || len(received(t, s)) == 0 {
		t.Fatalf("%d sessions, %v, %d received files: the test proves less", n, err, len(received(t, s)))
	}
	if err := s.BeginCluster(newIdentity.Cluster, restoreTime); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if openAs(t, disk, testIdentity) != nil {
		t.Error("the state still belongs to the old cluster")
	}
	s = openAs(t, disk, newIdentity)
	wantNewCluster(t, s, entries[99].ID(), keys)
	if names := received(t, s); len(names) > 0 {
		t.Errorf("an old incoming snapshot was not deleted: %q", names)
	}
	next := appliedID(t, s)
	next.Index++
	mustApply(t, s, []raft.Entry{raft.NewEntry(next, raft.EntryNoop, nil)})
}

// A client that held a lock when the backup was made must not find its token again.
func TestNewClusterRenewsExpiringKeys(t *testing.T) {
	fs := vfs.NewMem()
	s := mustOpen(t, testOptions(t, fs))
	l := logBuilder{term: 1}
	l.configuration(3)
	for _, c := range []command{
		opensFor(5000), ownedBy(2, put("lock", "1")), expiringAfter(5000, put("cache", "1")), expiringAfter(3000, put("kept", "1")), put("kept", "2"),
		expiringAfter(7000, cas("cache 2", 0, "1")), advancingClock(2000), ownedBy(2, put("plain", "1")), put("plain", "2"),
	} {
		l.command(c)
	}
	mustApply(t, s, l.entries)
	old := appliedID(t, s).Index
	if err := s.BeginCluster(newIdentity.Cluster, restoreTime); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	s = openAs(t, fs, newIdentity)
	first := lastSkipped(old, restoreTime) + 1
	wantItem(t, s, "lock", "1", uint64(first+1)) // after the number of its session
	first += 2
	wantItem(t, s, "kept", "2", 6)
	wantItem(t, s, "plain", "2", 10)
	wantItem(t, s, "cache", "1", uint64(first))
	wantItem(t, s, "cache 2", "1", uint64(first+1))
	wantSessionCount(t, s, 3)
	wantOwners(t, s)
	lost := map[raft.Index]error{old: nil, old + 1: ErrRevisionLost, first - 3: ErrRevisionLost, first - 2: nil}
	for revision, want := range lost {
		if err := s.checkNotLost(revision); err != want {
			t.Errorf("revision %d: %v, want %v", revision, err, want)
		}
	}
	next := appliedID(t, s)
	if next.Index != first+1 {
		t.Errorf("the state ends with entry %d, want %d", next.Index, first+1)
	}
	apply := func(c command) {
		next.Index++
		mustApply(t, s, []raft.Entry{raft.NewEntry(next, raft.EntryCommand, c.encode())})
	}
	for range 3 {
		wantItem(t, s, "cache", "1", uint64(first)) // its whole lifetime has begun again
		apply(advancingClock(2000))
	}
	apply(advancingClock(1000))
	wantAbsent(t, s, "cache")
	wantAbsent(t, s, "lock")
	wantItem(t, s, "cache 2", "1", uint64(first+1))
}

// The shared session has more keys than there may be sessions. The others have ended, but still have keys.
func TestRestoreKeepsKeysOfOpenSessions(t *testing.T) {
	const shared, closed, expired = 2, 3, 4
	keys := level.Pick(100, maxExpiringSessions+1, maxExpiringSessions+1)
	l := logBuilder{term: 1}
	l.configuration(1)
	l.command(opensFor(inMilliseconds(MaxLifetime)))
	l.command(opensFor(5000))
	l.command(opensFor(2000))
	for i := range keys {
		l.command(ownedBy(shared, put(fmt.Sprint("kept/", i), "v")))
	}
	for i := range 4 * maxEnded {
		l.command(ownedBy(uint64(closed+i%2), put(fmt.Sprint("gone/", i), "v")))
	}
	l.command(expiringAfter(2000, put("gone/alone", "v")))
	l.command(advancingClock(2000))
	l.command(advancingClock(2000))
	l.command(command{kind: commandCloseSession, request: RequestID{Session: closed}})
	old := leaderAt(t, l.entries)
	if left := len(keyRecords(t, old)) - keys; left < maxEnded {
		t.Fatalf("only %d keys of ended sessions are left: the test proves less", left)
	}
	file, s := writeBackup(t, mustBackup(t, storeOf(old))), openMem(t)
	err := s.Restore(bytes.NewReader(file), mustVerify(t, file))
	if err := errors.Join(err, s.BeginCluster(newIdentity.Cluster, restoreTime)); err != nil {
		t.Fatal(err)
	}
	session := lastSkipped(raft.Index(len(l.entries)), restoreTime) + 1
	if got := len(keyRecords(t, s)); got != keys {
		t.Errorf("%d keys, want %d", got, keys)
	}
	wantSessionCount(t, s, 1)
	wantOwners(t, s)
	if info, err := s.describeSession(t.Context(), session); err != nil || info.Remaining != MaxLifetime {
		t.Errorf("the new session is %+v, %v", info, err)
	}
	if item, _, err := s.Get([]byte("kept/0")); err != nil || item.Session != uint64(session) {
		t.Errorf("got %+v, %v; want session %d", item, err, session)
	}
}

// A backup is restored twice, and a client takes the same lock in each cluster. Its second token must be
// higher than the first one, so that other systems accept it, and refuse the first one. That must not be
// valid in the second cluster either.
func TestLaterRestoreHasHigherTokens(t *testing.T) {
	backup := writeBackup(t, mustBackup(t, storeOf(leaderAt(t, permanentLog(1, 50)))))
	lockIn := func(cluster [16]byte, began time.Time) (s *State, token raft.EntryID) {
		s = openMem(t)
		if err := s.Restore(bytes.NewReader(backup), mustVerify(t, backup)); err != nil {
			t.Fatal(err)
		}
		if err := s.BeginCluster(cluster, began); err != nil {
			t.Fatal(err)
		}
		token = appliedID(t, s)
		token.Index++
		mustApply(t, s, []raft.Entry{raft.NewEntry(token, raft.EntryCommand, cas("lock", 0, "").encode())})
		return s, token
	}
	_, old := lockIn([16]byte{15: 2}, restoreTime)
	s, token := lockIn([16]byte{15: 1}, restoreTime.Add(time.Second))
	if token.Index <= old.Index {
		t.Errorf("the first cluster has assigned token %d, and the second one %d", old.Index, token.Index)
	}
	fenced := transact(transaction{conditions: []condition{at("lock", old.Index)}, then: []command{put("a", "late")}})
	next := raft.EntryID{Term: token.Term, Index: token.Index + 1}
	got := mustApply(t, s, []raft.Entry{raft.NewEntry(next, raft.EntryCommand, fenced.encode())})
	wantOutcomes(t, got, conflict(token.Index))
}

// With a wrong clock, revisions still never repeat within the state.
func TestNewClusterSkipsRevisionsWithoutClock(t *testing.T) {
	for _, now := range []time.Time{{}, time.Unix(0, 0), restoreTime} {
		old := raft.Index(restoreTime.UnixMicro())
		if last := lastSkipped(old, now); last < old+1e9 {
			t.Errorf("at %v, a new cluster skips %d revisions", now, last-old)
		}
	}
}

func TestNewClusterNeedsState(t *testing.T) {
	s := openMem(t)
	if err := s.BeginCluster(newIdentity.Cluster, restoreTime); err == nil {
		t.Error("an empty state became a cluster without a configuration")
	}
}

// After a crash, the state is either complete in the old cluster or complete in the new
// one.
func TestCrashDuringBeginCluster(t *testing.T) {
	disk, _ := halfReceived(t)
	disk = disk.CrashClone(vfs.CrashCloneCfg{})
	s := mustOpen(t, testOptions(t, disk))
	entries := permanentLog(3, 100)
	mustApply(t, s, entries)
	hash, keys := contentHash(t, s), keyRecords(t, s)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	disk = disk.CrashClone(vfs.CrashCloneCfg{})
	recorder := &crashRecorder{disk: disk, rng: rand.New(rand.NewPCG(1, 2))}
	s = mustOpen(t, testOptions(t, recorder.record()))
	if err := s.BeginCluster(newIdentity.Cluster, restoreTime); err != nil {
		t.Fatal(err)
	}
	// Pebble deletes and compacts files in the background until it is closed.
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	old := 0
	for i, p := range recorder.points {
		if s := openAs(t, p.fs, testIdentity); s != nil {
			old++
			if contentHash(t, s) != hash {
				t.Errorf("crash point %d, at %s: the state of the old cluster has changed", i, p.op)
			}
		} else if s := openAs(t, p.fs, newIdentity); s != nil {
			wantNewCluster(t, s, entries[99].ID(), keys)
		} else {
			t.Errorf("crash point %d, at %s: the state has neither identity", i, p.op)
		}
	}
	if old == 0 || old == len(recorder.points) {
		t.Errorf("%d of %d crashes left the old identity: the test proves little", old, len(recorder.points))
	}
}

// The expiring keys can be larger than the memory, so they are renewed in several steps. The first start
// after a crash takes the remaining ones.
func TestCrashWhileKeysAreRenewed(t *testing.T) {
	level.CI(t)
	const keys = 20
	l := logBuilder{term: 1}
	l.configuration(1)
	l.command(opensFor(5000))
	value := strings.Repeat("v", 500)
	for i := range keys {
		l.command(ownedBy(2, put(fmt.Sprintf("shared %02d", i), value)))
		l.command(expiringAfter(5000, put(fmt.Sprintf("%02d", i), value)))
	}
	disk := vfs.NewCrashableMem()
	s := mustOpen(t, testOptions(t, disk))
	mustApply(t, s, l.entries)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	recorder := &crashRecorder{disk: disk, rng: rand.New(rand.NewPCG(1, 2))}
	opts := testOptions(t, recorder.record())
	opts.MemTableBytes = 4 << 10 // for a flush between two steps
	s = mustOpen(t, opts)
	s.chunkBytes = 1
	if err := s.BeginCluster(newIdentity.Cluster, restoreTime); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	first := lastSkipped(raft.Index(len(l.entries)), restoreTime) + 1
	found := map[raft.Index]int{} // how many crashes have left each last entry
	for _, p := range recorder.points {
		opts := testOptions(t, p.fs)
		opts.Identity = newIdentity
		unopened, err := openStore("state", opts)
		if err != nil {
			t.Fatal(err)
		}
		identity, err := readIdentity(unopened.db)
		last, lastErr := readEntryID(unopened.db, appliedKey)
		if err := errors.Join(err, lastErr, unopened.Close()); err != nil {
			t.Fatal(err)
		}
		if identity != newIdentity {
			continue
		}
		found[last.Index]++
		s := openAs(t, p.fs, newIdentity)
		for i := range keys {
			wantItem(t, s, fmt.Sprintf("shared %02d", i), value, uint64(first)+1+uint64(i))
			wantItem(t, s, fmt.Sprintf("%02d", i), value, uint64(first)+1+keys+uint64(i))
		}
		wantSessionCount(t, s, 1+keys)
		wantOwners(t, s)
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if len(found) < 3 {
		t.Errorf("the crashes have left these last entries: %v; want some between the first and the last one", found)
	}
}

// A cluster is restored twice. Reads that require a write which was lost either time must
// fail, on the node itself and on one that has received its snapshot.
func TestReadsReportLostRevisions(t *testing.T) {
	s := openMem(t)
	var l logBuilder
	l.term = 1
	l.configuration(3)
	l.command(put("a", "1"))
	mustApply(t, s, l.entries)
	write := func() uint64 {
		next := appliedID(t, s)
		next.Index++
		mustApply(t, s, []raft.Entry{raft.NewEntry(next, raft.EntryCommand, put("a", "2").encode())})
		return uint64(next.Index)
	}
	if err := s.BeginCluster(newIdentity.Cluster, restoreTime); err != nil {
		t.Fatal(err)
	}
	first := write()
	if err := s.BeginCluster(testIdentity.Cluster, restoreTime.Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	second := write()

	other := openMem(t)
	src := mustSnapshot(t, s)
	mustTransfer(t, src, other, offerOf(src, 1))
	for _, s := range []*State{s, other} {
		store := NewStore(s, &fakeNode{}, &fakeWire{}, StoreOptions{})
		for _, test := range []struct {
			revision uint64
			want     error
		}{
			{1, nil},
			{2, nil}, // the last one before the loss
			{3, ErrRevisionLost},
			{first - 1, ErrRevisionLost},
			{first, nil},
			{first + 1, ErrRevisionLost},
			{second - 1, ErrRevisionLost},
			{second, nil},
		} {
			item, found, err := store.GetMinRevision(inTime(t), []byte("a"), test.revision)
			if err != test.want || err == nil && (!found || item.Revision != second) {
				t.Errorf("min_revision %d: %+v, %v, want %v", test.revision, item, err, test.want)
			}
		}
	}
}
