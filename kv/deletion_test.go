package kv

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/kv/changes"
	"balsa/linearizability_test/level"
	"balsa/raft"
)

// stepper applies each command at once, and keeps the log.
type stepper struct {
	t testing.TB
	*State
	log logBuilder
}

func newStepper(t testing.TB, s *State, version StateVersion) *stepper {
	p := &stepper{t: t, State: s, log: logBuilder{term: 1}}
	p.log.configuration(1)
	mustApply(t, s, p.log.entries)
	p.do(raiseTo(version, 1))
	return p
}

func (p *stepper) do(c command) outcome {
	p.t.Helper()
	p.log.command(c)
	return mustApply(p.t, p.State, p.log.entries[len(p.log.entries)-1:])[0]
}

// session opens a session of 2 s that owns the keys NAME/0000000 and so on.
func (p *stepper) session(name string, keys int, value string) uint64 {
	p.t.Helper()
	id := uint64(p.do(opensFor(2000)).revision)
	for n := 0; n < keys; {
		var puts []command
		for ; n < keys && len(puts) < MaxTxnSteps && len(puts)*len(value) < MaxTxnBytes/2; n++ {
			puts = append(puts, ownedBy(id, put(fmt.Sprintf("%s/%07d", name, n), value)))
		}
		p.do(transact(transaction{then: puts}))
	}
	return id
}

// expireAll ends all sessions of 2 s with the second of two entries.
func (p *stepper) expireAll() {
	p.t.Helper()
	p.do(advancingClock(2000))
	p.do(advancingClock(2000))
}

// finish advances the clock until no keys are left to delete.
func (p *stepper) finish() {
	p.t.Helper()
	for more := true; more; {
		more = p.do(advancingClock(0)).existed
	}
}

// count returns the number of keys with a prefix, up to a page.
func (p *stepper) count(prefix string) int {
	p.t.Helper()
	page, err := p.list(Query{Prefix: []byte(prefix), Limit: MaxPageKeys, KeysOnly: true})
	if err != nil {
		p.t.Fatal(err)
	}
	return len(page.Items)
}

func (p *stepper) wantCount(prefix string, want int) {
	p.t.Helper()
	if got := p.count(prefix); got != want {
		p.t.Errorf("%d keys begin with %q, want %d", got, prefix, want)
	}
}

// changesAfter returns all changes after a revision.
func (p *stepper) changesAfter(revision raft.Index) []changes.Change {
	p.t.Helper()
	w, err := p.changes.Watch(uint64(revision), changes.Selection{Prefixes: []string{""}})
	if err != nil {
		p.t.Fatal(err)
	}
	defer w.Close()
	found, _, err := w.Read(1 << 30)
	if err != nil {
		p.t.Fatal(err)
	}
	return found
}

// Rules: expiry.turns.
func TestLargeSessionsDoNotDelaySmallOnes(t *testing.T) {
	level.CI(t)
	for name, closed := range map[string]bool{"closed": true, "expired": false} {
		t.Run(name, func(t *testing.T) {
			p := newStepper(t, openMem(t), NewestVersion)
			for n := range 3 {
				if id := p.session(fmt.Sprint("large", n), 4*maxEnded, ""); closed {
					p.do(closing(id))
				}
			}
			p.session("medium", 200, "")
			p.do(expiringAfter(2000, put("single", "")))
			p.expireAll()
			p.wantCount("single", 0)
			p.do(advancingClock(0))
			p.wantCount("medium", 0)
			for n := range 3 {
				if p.count(fmt.Sprint("large", n)) == 0 {
					t.Errorf("large session %d was finished first", n)
				}
			}
			p.finish()
			p.wantCount("", 0)
			wantSessionCount(t, p.State, 0)
		})
	}
}

func TestSmallSessionsDoNotStopLargeOne(t *testing.T) {
	p := newStepper(t, openMem(t), NewestVersion)
	p.do(closing(p.session("large", 2*maxEnded, "")))
	for n := range 2 * maxEnded {
		p.do(expiringAfter(2000, put(fmt.Sprint("single", n), "")))
	}
	p.do(closing(p.session("other", 2*maxEnded-100, "")))
	p.do(advancingClock(2000))
	large, single := p.count("large")+p.count("other"), p.count("single")
	p.do(advancingClock(2000))
	if large, single = large-p.count("large")-p.count("other"), single-p.count("single"); large < maxEnded/3 || single < maxEnded/5 {
		t.Errorf("the entry has deleted %d keys of large sessions and %d single ones", large, single)
	}
}

// While nothing else is deleted, a list shows all keys of a session or none, unless they are very many.
func TestSessionEndsInOneEntryIfItFits(t *testing.T) {
	p := newStepper(t, openMem(t), NewestVersion)
	p.session("expired", maxEnded-shortTurn, "")
	p.expireAll()
	p.wantCount("", 0)
	for range 2 * maxCloseWork / maxEnded { // no entry advances the clock between sessions that are so brief
		p.do(closing(p.session("closed", maxEnded-1, "")))
		p.wantCount("", 0)
	}
}

func TestLargeValuesCountAsMoreWork(t *testing.T) {
	const size, keys = 100 * bytesPerKey, 25
	for version, want := range map[StateVersion]int{versionUnusedSessions: 0, versionFairDeletion: keys - 10} {
		p := newStepper(t, openMem(t), version)
		p.do(closing(p.session("large", keys, strings.Repeat("x", size))))
		if got := len(keyRecords(t, p.State)); got != want {
			t.Errorf("version %d: %d keys are left, want %d", version, got, want)
		}
	}
}

// The entry of the close deletes only some of these keys.
func TestCloseRespondsWhenFewKeysAreGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newStepper(t, openMem(t), NewestVersion)
		id := p.session("large", 25, strings.Repeat("x", 100*bytesPerKey))
		s := leaderStore(t, p.State)
		s.proposer.(*fakeNode).leader = s.self
		ctx, cancel := context.WithCancel(t.Context())
		var clock sync.WaitGroup
		defer clock.Wait()
		defer cancel()
		clock.Go(func() { s.RunClock(ctx, func(context.Context) raft.Term { return 1 }) })
		time.Sleep(clockInterval * 3 / 2) // the leader begins to count at its first tick
		if _, err := s.submitOne(ctx, closing(id)); err != nil {
			t.Fatal(err)
		}
		p.wantCount("", 0)
	})
}

// The entry that advances the clock waits behind all closes in the log.
func TestClosesShareLimitedWork(t *testing.T) {
	const sessions, keys = 30, maxEnded / 2
	p := newStepper(t, openMem(t), NewestVersion)
	var ids []uint64
	for n := range sessions {
		ids = append(ids, p.session(fmt.Sprint(n), keys, ""))
	}
	lock, later := p.session("lock", 1, ""), p.session("later", keys, "")
	before := appliedID(t, p.State).Index
	for _, id := range ids {
		p.do(closing(id))
	}
	if n := len(p.changesAfter(before)); n > maxCloseWork+maxEnded+sessions*shortTurn {
		t.Errorf("the closes have deleted %d keys", n)
	}
	p.do(closing(lock))
	p.wantCount("lock", 0)
	p.do(advancingClock(0))
	p.do(closing(later))
	p.wantCount("later", 0)
}

func TestIdleSessionsEndInSeveralEntries(t *testing.T) {
	const sessions = 3*maxEnded + 1
	for version, left := range map[StateVersion]int{versionUnusedSessions: 0, versionFairDeletion: sessions - maxEnded} {
		synctest.Test(t, func(t *testing.T) {
			p := newStepper(t, openMem(t), version)
			for range sessions {
				p.do(opening)
			}
			p.do(advancingClock(sessionLifetime))
			wantSessionCount(t, p.State, left)
			// The leader does not wait a minute for each further entry.
			ctx, cancel := context.WithTimeout(t.Context(), slowClockInterval+5*clockInterval)
			defer cancel()
			leaderStore(t, p.State).RunClock(ctx, func(context.Context) raft.Term { return 1 })
			wantSessionCount(t, p.State, 0)
		})
	}
}

// Pebble keeps a tombstone for each deleted key. No entry may step over those of earlier entries.
func TestDeletionTakesLinearWork(t *testing.T) {
	const keys = 10 * maxEnded
	for _, version := range []StateVersion{versionUnusedSessions, versionFairDeletion} {
		for _, sessions := range []int{1, 5} {
			opts := testOptions(t, vfs.NewMem())
			opts.MemTableBytes = 0 // so that no compaction removes the tombstones
			p := newStepper(t, mustOpen(t, opts), version)
			for n := range sessions {
				p.session(fmt.Sprint(n), keys/sessions, "")
			}
			p.expireAll()
			for more := true; more; p.forgetSessions() { // as after a restart
				more = p.do(advancingClock(0)).existed
			}
			if p.visited < keys || p.visited > keys*11/10 {
				t.Errorf("version %d, %d sessions: Pebble has visited %d records to delete %d keys", version, sessions, p.visited, keys)
			}
			if local := recordsOf(t, p.State, prefixLocal); len(local) != 1 {
				t.Errorf("the local records are %q, want only the identity", local)
			}
		}
	}
}

// BenchmarkCloseSession reports the time per key, which must not grow with the number of keys.
func BenchmarkCloseSession(b *testing.B) {
	for _, keys := range []int{100_000, 600_000} {
		b.Run(fmt.Sprint(keys), func(b *testing.B) {
			opts := testOptions(b, vfs.NewMem())
			opts.CacheBytes, opts.MemTableBytes = 0, 0
			p := newStepper(b, mustOpen(b, opts), NewestVersion)
			for b.Loop() {
				b.StopTimer()
				id := p.session("key", keys, "")
				b.StartTimer()
				p.do(closing(id))
				p.finish()
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*keys), "ns/key")
		})
	}
}

// backlogLog returns a log in which sessions of all sizes end faster than their keys are deleted, while
// other commands name these keys. After the given number of rounds, it raises the version from 3.
func backlogLog(t *testing.T, seed uint64, oldRounds int, to StateVersion) *stepper {
	rng := rand.New(rand.NewPCG(seed, 0))
	p := newStepper(t, openMem(t), versionUnusedSessions)
	var ids []uint64
	for round := range 40 {
		if round == oldRounds {
			if !p.sessions.hasBacklog() {
				t.Fatal("no deletion is pending when the version is raised")
			}
			p.do(raiseTo(to, 1))
		}
		// Sessions with the same name take over each other's keys.
		id := p.session(fmt.Sprint(rng.IntN(20)), []int{3, 40, 1200, 2500}[max(rng.IntN(4), 3-round)], "")
		ids = append(ids, id)
		for range 5 {
			key := fmt.Sprintf("%d/%07d", rng.IntN(20), rng.IntN(2500))
			p.do([]command{
				put(key, strings.Repeat("x", 3*bytesPerKey)), del(key), cas(key, 0, ""), expiringAfter(2000, put(key, "")),
				transact(transaction{conditions: []condition{at(key, 0)}, then: []command{ownedBy(id, put(key, ""))}}),
			}[rng.IntN(5)])
		}
		if rng.IntN(2) == 0 || round < 4 {
			p.do(closing(ids[max(0, len(ids)-1-rng.IntN(1+round/4))]))
		}
		if rng.IntN(4) == 0 {
			p.do(advancingClock(2000))
		}
	}
	return p
}

// The hashes are those of the releases fe347baa and 38c68dff for the same logs.
func TestOldEntriesDeleteInOldOrder(t *testing.T) {
	level.CI(t)
	for oldRounds, want := range map[int]string{
		-1: "1812659e49b9b62800218d94f60057f214a119277fc3f2e0ab6e47c2631eb1b1",
		4:  "63ca5a9ca8a76e2afc8b11682211b545f2a17ea104af5de969bfca2471e0f6b0",
	} {
		p := backlogLog(t, 1, oldRounds, versionFairDeletion)
		if !p.sessions.hasBacklog() {
			t.Fatal("no deletion is pending")
		}
		if got := contentHash(t, p.State); got != want {
			t.Errorf("the state has the hash %s, want %s", got, want)
		}
	}
}

// Replicas apply the log in other batches, restart, and install snapshots, which have no cursors.
func TestTurnsAreTheSameOnAllReplicas(t *testing.T) {
	level.CI(t)
	p := backlogLog(t, 1, 4, NewestVersion)
	hashes := map[int]string{len(p.log.entries): contentHash(t, p.State)} // while deletions are pending
	p.expireAll()
	p.finish()
	hashes[len(p.log.entries)] = contentHash(t, p.State)
	wantSessionCount(t, p.State, 0)
	wantOwners(t, p.State)

	rng := rand.New(rand.NewPCG(1, 1))
	opts := testOptions(t, vfs.NewMem())
	s := mustOpen(t, opts)
	for done := 0; done < len(p.log.entries); {
		end := done + 1
		for hashes[end] == "" && rng.IntN(10) > 0 {
			end++
		}
		mustApply(t, s, p.log.entries[done:end])
		if done = end; hashes[end] != "" && hashes[end] != contentHash(t, s) {
			t.Fatalf("the states differ after entry %d", end)
		}
		old := s
		switch rng.IntN(5) {
		case 0:
			opts = testOptions(t, vfs.NewMem())
			s = mustOpen(t, opts)
			src := mustSnapshot(t, old)
			mustTransfer(t, src, s, offerOf(src, 1))
		case 1, 2:
			if err := old.Close(); err != nil {
				t.Fatal(err)
			}
			s = mustOpen(t, opts)
		}
	}
}

// A watch that replays the changes must end with the keys that the state has.
func TestEachDeletionIsOneChange(t *testing.T) {
	level.CI(t)
	p := backlogLog(t, 2, 4, NewestVersion)
	p.expireAll()
	p.finish()
	exists := map[string]bool{}
	for _, c := range p.changesAfter(0) {
		switch key := string(c.Key); {
		case !c.Deleted:
			exists[key] = true
		case !exists[key]:
			t.Fatalf("entry %d deletes %s, which does not exist", c.Revision, key)
		default:
			delete(exists, key)
		}
	}
	if stored := len(keyRecords(t, p.State)); len(exists) != stored {
		t.Errorf("the changes leave %d keys, and the state has %d", len(exists), stored)
	}
}

func TestNewClusterFinishesPendingDeletion(t *testing.T) {
	p := newStepper(t, openMem(t), NewestVersion)
	p.do(put("kept", ""))
	p.do(closing(p.session("large", 2*maxEnded, "")))
	file := writeBackup(t, mustBackup(t, storeOf(p.State)))
	mustVerify(t, file)
	if bytes.Contains(file, closeWorkKey) {
		t.Error("the backup has a record that a restore rejects")
	}
	if err := p.BeginCluster(newIdentity.Cluster, restoreTime); err != nil {
		t.Fatal(err)
	}
	p.wantCount("", 1)
	for key := range recordsOf(t, p.State, prefixLocal) {
		if strings.HasPrefix(key, "Lcursor") {
			t.Errorf("the record %q is left", key)
		}
	}
}
