package kv

import (
	"context"
	"reflect"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"balsa/kv/changes"
	"balsa/linearizability_test/level"
	"balsa/raft"
)

// withOverdueLock returns a state in which the key "lock" is the last one of a large session that has
// ended, and the revision of that key.
func withOverdueLock(t *testing.T, version StateVersion) (*stepper, raft.Index) {
	t.Helper()
	p := newStepper(t, openMem(t), version)
	token := p.do(ownedBy(p.session("data", 3*maxEnded, ""), put("lock", "dead"))).revision
	p.do(ownedBy(uint64(p.do(opensFor(60_000)).revision), put("other", "alive")))
	p.expireAll()
	wantItem(t, p.State, "lock", "dead", uint64(token))
	return p, token
}

// leaderStore returns the store of a cluster with one node.
func leaderStore(t *testing.T, s *State) *Store {
	n := &fakeNode{answers: []answer{leads(t, s)}, readIndex: func(context.Context) (raft.Index, error) { return 0, nil }}
	return NewStore(s, n, &fakeWire{}, StoreOptions{})
}

// Rules: expiry.overdue.
func TestCommandDeletesOverdueKeyFirst(t *testing.T) {
	_, token := withOverdueLock(t, NewestVersion)
	i := token + 5 // of the command
	expired := changes.Change{Revision: uint64(i), Key: []byte("lock"), Deleted: true, Expired: true}
	taken := changes.Change{Revision: uint64(i), Key: []byte("lock"), Value: []byte("new")}
	for name, c := range map[string]struct {
		command command
		outcome outcome
		changes []changes.Change
	}{
		"create":             {cas("lock", 0, "new"), applied(i), []changes.Change{expired, taken}},
		"compare twice":      {transact(transaction{conditions: []condition{at("lock", 0), at("lock", 0)}}), deleted(i), []changes.Change{expired}},
		"compare and put":    {transact(transaction{conditions: []condition{at("lock", 0)}, then: []command{put("lock", "new")}}), deleted(i), []changes.Change{expired, taken}},
		"compare and delete": {transact(transaction{conditions: []condition{at("lock", 0)}, then: []command{del("lock")}}), deleted(i), []changes.Change{expired}},
		"fenced write":       {transact(transaction{conditions: []condition{at("lock", token)}, then: []command{put("report", "late")}}), conflict(0), []changes.Change{expired}},
		"release":            {cad("lock", token), conflict(0), []changes.Change{expired}},
		"delete":             {del("lock"), applied(i), []changes.Change{expired}},
	} {
		t.Run(name, func(t *testing.T) {
			p, _ := withOverdueLock(t, NewestVersion)
			wantOutcomes(t, []outcome{p.do(c.command)}, c.outcome)
			p.finish() // the turn of the old session must not touch the key again
			var got []changes.Change
			for _, change := range p.changesAfter(i - 1) {
				if string(change.Key) == "lock" {
					got = append(got, change)
				}
			}
			if !reflect.DeepEqual(got, c.changes) {
				t.Errorf("the changes are %+v, want %+v", got, c.changes)
			}
			wantAbsent(t, p.State, "report")
			wantOutcomes(t, []outcome{p.do(cas("other", 0, ""))}, conflict(token+2))
		})
	}
}

func TestOverdueKeyEndsItsOwnSession(t *testing.T) {
	p := newStepper(t, openMem(t), NewestVersion)
	for range maxEnded {
		p.do(opensFor(2000))
	}
	p.do(expiringAfter(2000, put("single", "")))
	p.expireAll()
	before, _ := p.Sessions()
	p.do(del("single"))
	wantSessionCount(t, p.State, before-1)
	p.finish()
	wantSessionCount(t, p.State, 0)
}

func TestOverdueKeyWaitsInOldVersion(t *testing.T) {
	p, token := withOverdueLock(t, versionUnusedSessions)
	wantOutcomes(t, []outcome{p.do(cas("lock", 0, "new"))}, conflict(token))
	if _, found, err := leaderStore(t, p.State).LinearizableGet(t.Context(), []byte("lock")); !found || err != nil {
		t.Errorf("found: %v, error %v", found, err)
	}
}

func TestLinearizableReadFindsNoOverdueKey(t *testing.T) {
	p, _ := withOverdueLock(t, NewestVersion)
	s, before := leaderStore(t, p.State), appliedID(t, p.State).Index
	for key, want := range map[string]bool{"lock": false, "other": true, "missing": false} {
		if _, found, err := s.LinearizableGet(t.Context(), []byte(key)); found != want || err != nil {
			t.Errorf("%s was found: %v, error %v", key, found, err)
		}
	}
	if added := appliedID(t, p.State).Index - before; added != 1 {
		t.Errorf("the reads have added %d entries, want 1", added)
	}
}

func TestReadReturnsOverdueKeyThatCannotBeDeleted(t *testing.T) {
	p, token := withOverdueLock(t, NewestVersion)
	s := leaderStore(t, p.State)
	s.proposer.(*fakeNode).answers = []answer{fails(raft.ErrBusy)}
	if item, _, err := s.LinearizableGet(t.Context(), []byte("lock")); item.Revision != uint64(token) || err != nil {
		t.Errorf("the key is %+v, error %v", item, err)
	}
}

func TestOverdueKeyIsDeletedWhileDataFillsQueue(t *testing.T) {
	p, _ := withOverdueLock(t, NewestVersion)
	s := leaderStore(t, p.State)
	s.waiting.enter(DefaultMaxRequests, 0)
	s.deleteIfOverdue(t.Context(), []string{"lock", "other"})
	wantAbsent(t, p.State, "lock")
	p.wantCount("other", 1)
}

// No entry advances the clock in this test, so the session gets no further turn.
func TestAwaitedKeyIsDeletedBeforeItsTurn(t *testing.T) {
	watch := func(selection changes.Selection) func(*testing.T, *Store) {
		return func(t *testing.T, s *Store) {
			w, err := s.Watch(t.Context(), s.Applied(), selection)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(w.Close)
		}
	}
	for name, await := range map[string]func(*testing.T, *Store){
		"watch of the key":  watch(changes.Selection{Keys: []string{"other", "lock"}}),
		"watch of a prefix": watch(changes.Selection{Prefixes: []string{"", "lock"}}),
		"local read": func(t *testing.T, s *Store) {
			if _, found, err := s.Get([]byte("lock")); !found || err != nil {
				t.Errorf("found: %v, error %v", found, err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, _ := withOverdueLock(t, NewestVersion)
				s, before := leaderStore(t, p.State), appliedID(t, p.State).Index
				await(t, s)
				ctx, cancel := context.WithTimeout(t.Context(), awaitedInterval)
				defer cancel()
				s.RunClock(ctx, func(context.Context) raft.Term { return 0 })
				if got := p.changesAfter(before); len(got) != 1 || string(got[0].Key) != "lock" || !got[0].Expired {
					t.Errorf("the changes are %+v, want the expiry of the lock", got)
				}
			})
		})
	}
}

// The holder of the lock dies while its own session and others have many keys, and each entry takes 250 ms.
func TestWaiterGetsLockInTimeDuringLargeDeletions(t *testing.T) {
	level.CI(t)
	synctest.Test(t, func(t *testing.T) {
		p := newStepper(t, openMem(t), NewestVersion)
		for _, name := range []string{"a", "b"} {
			p.do(closing(p.session(name, 10*maxEnded, "")))
		}
		p.do(ownedBy(p.session("data", 10*maxEnded, ""), put("lock", "dead")))
		s, died := leaderStore(t, p.State), time.Now()
		var applying sync.Mutex
		s.proposer.(*fakeNode).answers = []answer{func(ctx context.Context, command []byte) (any, error) {
			time.Sleep(250 * time.Millisecond)
			applying.Lock()
			defer applying.Unlock()
			return leads(t, p.State)(ctx, command)
		}}
		w, err := s.Watch(t.Context(), s.Applied(), changes.Selection{Prefixes: []string{"lock"}})
		if err != nil {
			t.Fatal(err)
		}
		defer w.Close()
		ctx, cancel := context.WithCancel(t.Context())
		var clock sync.WaitGroup
		defer clock.Wait()
		defer cancel()
		clock.Go(func() { s.RunClock(ctx, func(context.Context) raft.Term { return 1 }) })
		<-w.Ready()
		// The leader begins to count at its first tick.
		if late := time.Since(died) - clockInterval - 2*time.Second; late < 0 || late > 3*time.Second {
			t.Errorf("the lock was free %v after its lifetime", late)
		}
	})
}
