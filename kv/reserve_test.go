package kv

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"balsa/raft"
	"balsa/raft/node"
)

// The sessions of lockedState.
const (
	holder    = 1 // owns the key "lock"
	waiter    = 2 // owns the key "waiter"
	singleKey = 3 // of the key "expiring"
	retries   = 4 // has no lifetime
)

var longestKey = strings.Repeat("k", MaxKey)

// lockedState returns a state with a lock, a waiter and data, after which it applies more commands.
func lockedState(t *testing.T, more ...command) *State {
	state := openNewest(t)
	mustApply(t, state, logOf(append([]command{
		opensFor(10_000), opensFor(10_000), expiringAfter(10_000, put("expiring", "")), opening,
		ownedBy(holder, put("lock", "")), ownedBy(holder, put(longestKey, "")), ownedBy(waiter, put("waiter", "")), put("data", ""),
	}, more...)...))
	return state
}

// overload fills the limiter of a store, as reads or writes do.
func overload(s *Store) *Store {
	s.waiting.enter(s.waiting.maxRequests, 0)
	return s
}

// fullWire is a connection that data has filled.
type fullWire struct{ to *Store }

func (fullWire) Forward(context.Context, raft.NodeID, []byte) ([]byte, bool, error) {
	return nil, false, raft.ErrBusy
}

func (w fullWire) ForwardReserved(ctx context.Context, _ raft.NodeID, command []byte) ([]byte, bool, error) {
	return w.to.Execute(ctx, command), true, nil
}

func (fullWire) RoundTrip() time.Duration { return 0 }

func TestOnlySessionsAndLocksPassFullQueues(t *testing.T) {
	take := ownedBy(waiter, put("lock", "me"))
	txn := func(key string, writes ...command) command {
		return transact(transaction{conditions: []condition{at(key, 5)}, then: writes})
	}
	asRequest := func(session uint64, c command) command {
		c.request = RequestID{Session: session, Serial: 1}
		return c
	}
	commands := map[string]struct {
		command
		passes bool
	}{
		"renew":                      {renewing(holder), true},
		"renew a single key":         {renewing(singleKey), true},
		"renew an unknown session":   {renewing(99), true},
		"close":                      {closing(holder), true},
		"open":                       {opensFor(5000), true},
		"release":                    {asRequest(holder, txn("lock", del("lock"))), true},
		"release in another session": {asRequest(retries, txn("lock", del("lock"))), true},
		"release without a session":  {cad("lock", 5), true},
		"release a single key":       {del("expiring"), true},
		"release on a late follower": {asRequest(holder, txn("new", del("new"))), true},
		"release the longest key":    {txn(longestKey, del(longestKey)), true},
		"hand over":                  {txn("lock", take, del("waiter")), true},
		"hand over the longest key":  {txn(longestKey, ownedBy(waiter, put(longestKey, longestKey[:1000])), del("w"+longestKey[1:])), true},
		"create":                     {ownedBy(waiter, cas("lock", 0, "me")), true},
		"take or wait": {transact(transaction{
			conditions: []condition{at("lock", 0)}, then: []command{take}, otherwise: []command{ownedBy(waiter, put("waiter", ""))},
		}), true},

		"put":                        {put("data", ""), false},
		"put as a holder's request":  {asRequest(holder, put("data", "")), false},
		"put in a session":           {take, false},
		"put with a lifetime":        {expiringAfter(5000, cas("new", 0, "")), false},
		"delete data":                {asRequest(holder, del("data")), false},
		"delete nothing":             {asRequest(retries, del("new")), false},
		"only compare":               {asRequest(holder, txn("lock")), false},
		"fenced write":               {asRequest(holder, txn("lock", put("data", ""))), false},
		"data with a release":        {txn("lock", put("data", ""), del("lock")), false},
		"a made-up session":          {ownedBy(99, cas("lock", 0, "")), false},
		"a session without lifetime": {ownedBy(retries, cas("lock", 0, "")), false},
		"a large value":              {ownedBy(waiter, cas("lock", 0, strings.Repeat("v", maxLockWrite))), false},
		"many keys":                  {txn("lock", ownedBy(waiter, put("a", "")), ownedBy(waiter, put("b", "")), take), false},
	}
	state := lockedState(t)
	leader := func() *Store {
		return NewStore(state, &fakeNode{answers: []answer{becomes(applied(1))}}, &fakeWire{}, StoreOptions{})
	}
	follower := func(w Forwarder) *Store { return NewStore(state, &fakeNode{leader: 2}, w, StoreOptions{}) }
	wireTo := func(s *Store) Forwarder { return &fakeWire{answers: []wireAnswer{executes(s)}} }
	for full, s := range map[string]*Store{
		"leader":            overload(leader()),
		"follower":          overload(follower(wireTo(leader()))),
		"connection":        follower(fullWire{leader()}),
		"follower's leader": follower(wireTo(overload(leader()))),
		"everything":        overload(follower(fullWire{overload(leader())})),
	} {
		for name, c := range commands {
			_, err := s.submitOne(inTime(t), c.command)
			if c.passes && err != nil || !c.passes && !errors.Is(err, raft.ErrBusy) {
				t.Errorf("%s, with a full %s: %v", name, full, err)
			}
		}
		lock := Write{Key: []byte("lock"), Delete: true}
		wantErrors(t, s.WriteAll(inTime(t), []Write{lock, lock}), raft.ErrBusy, raft.ErrBusy)
		if r := &s.waiting.reserve; len(r.bySession)+len(r.byClient) > 0 || r.byPurpose != [len(r.byPurpose)]int{} {
			t.Errorf("with a full %s, the reserve still counts %v", full, r.bySession)
		}
	}
}

func TestRenewalEntersReserveWithoutPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state := lockedState(t)
		leader := NewStore(state, &fakeNode{answers: []answer{becomes(applied(1))}}, &fakeWire{}, StoreOptions{})
		s, began := NewStore(state, &fakeNode{leader: 2}, fullWire{leader}, StoreOptions{}), time.Now()
		if err := s.RenewSession(inTime(t), holder); err != nil || time.Since(began) > 0 || s.waiting.requests != 0 {
			t.Errorf("after %v, %d requests count; error %v", time.Since(began), s.waiting.requests, err)
		}
	})
}

func TestFloodFillsOnlyItsShareOfReserve(t *testing.T) {
	const first, sessions = 9, reservedRenewals // the number of the flood's first session, and of all
	named := func(int) command { return command{kind: commandOpenFor, lifetime: 10_000, client: "flood"} }
	each := func(c func(uint64) command) func(int) command {
		return func(n int) command { return c(uint64(first + n%sessions)) }
	}
	for name, c := range map[string]struct {
		open, flood func(n int) command
		admitted    int
	}{
		"one session":                  {named, func(int) command { return renewing(first) }, reservedPerSession},
		"made-up sessions":             {named, func(n int) command { return renewing(uint64(1e6 + n)) }, reservedPerSession},
		"sessions without lifetime":    {func(int) command { return opening }, each(closing), reservedPerSession},
		"new sessions":                 {named, func(int) command { return opening }, reservedPerSession},
		"new sessions with a lifetime": {named, func(int) command { return opensFor(5000) }, reservedLockWrites},
		"sessions of a client":         {named, each(renewing), reservedRenewals},
		"single keys":                  {func(n int) command { return expiringAfter(10_000, put(fmt.Sprint(n), "")) }, each(renewing), reservedRenewals},
		"attempts to lock": {func(int) command { return opensFor(10_000) },
			each(func(s uint64) command { return ownedBy(s, cas("lock", 0, "")) }), reservedLockWrites},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var opens []command
				for n := range sessions {
					opens = append(opens, c.open(n))
				}
				slow := func(ctx context.Context, c []byte) (any, error) {
					time.Sleep(time.Second)
					return becomes(applied(1))(ctx, c)
				}
				n := &fakeNode{answers: []answer{slow}}
				s := overload(NewStore(lockedState(t, opens...), n, &fakeWire{}, StoreOptions{}))
				var clients sync.WaitGroup
				defer clients.Wait()
				for i := range 2 * sessions {
					clients.Go(func() { _, _ = s.submitOne(inTime(t), c.flood(i)) })
				}
				synctest.Wait()
				if n.proposals != c.admitted {
					t.Errorf("%d commands of the flood were admitted, want %d", n.proposals, c.admitted)
				}
				for _, other := range []command{renewing(holder), closing(waiter), cad("lock", 5)} {
					clients.Go(func() {
						if _, err := s.submitOne(inTime(t), other); err != nil {
							t.Errorf("a command of kind %d of another client: %v", other.kind, err)
						}
					})
				}
			})
		})
	}
}

func TestReleaseDoesNotWaitForReadsOfValues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state := lockedState(t, ownedBy(holder, put("lock", strings.Repeat("v", 2*smallValue))))
		for range cap(state.reads) {
			state.reads <- struct{}{} // as if a read had begun
		}
		release := cad("lock", 9)
		release.request = RequestID{Session: holder, Serial: 1}
		if got, ok := state.shareOf(release.encode()); !ok || got.session != holder {
			t.Errorf("the share is %+v, %v", got, ok)
		}
	})
}

// A node deletes the keys of ended sessions that clients wait for. That must not keep out releases.
func TestEndedSessionsDoNotUseShareOfOthers(t *testing.T) {
	more := slices.Repeat([]command{advancingClock(maxStep), renewing(waiter)}, 6)
	for i := range 2 * maxEnded { // so that the lock is still there
		more = slices.Insert(more, 0, ownedBy(holder, put(fmt.Sprint("a", i), "")))
	}
	state := lockedState(t, more...)
	ended, _ := state.shareOf(cad("lock", 5).encode())
	open, _ := state.shareOf(cad("waiter", 7).encode())
	if ended.session != holder || open.session != waiter || ended.ofClient() == open.ofClient() {
		t.Errorf("the shares are %+v and %+v", ended, open)
	}
}

// Each copy would count against the limit of the log, which has no reserve.
func TestLeaderDoesNotProposeSlowWriteAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &fakeNode{leader: testIdentity.Node, answers: []answer{(&slowCluster{bytesPerSecond: 1}).execute}}
		write := Write{Request: RequestID{Session: 1, Serial: 1}, Key: []byte("k"), Value: make([]byte, 1000)}
		_, err := storeWith(t, n, nil).Write(inTime(t), write)
		if !errors.Is(err, node.ErrOutcomeUnknown) || n.proposals != 1 {
			t.Errorf("%d proposals, %v", n.proposals, err)
		}
	})
}

func TestReserveIsBounded(t *testing.T) {
	var r reserve
	admitted := 0
	for n := range 10 * reservedRenewals {
		if r.enter(share{purpose: toRenew, client: fmt.Sprint(n), session: raft.Index(n)}) {
			admitted++
		}
	}
	if admitted != reservedClients*reservedRenewals {
		t.Errorf("%d commands were admitted", admitted)
	}
}

func TestClockRunsWhileWritesAreRejected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state := lockedState(t)
		s := overload(NewStore(state, &fakeNode{answers: []answer{leads(t, state)}}, &fakeWire{}, StoreOptions{}))
		ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
		defer cancel()
		s.RunClock(ctx, func(context.Context) raft.Term { return 1 })
		wantAbsent(t, state, "lock")
	})
}

// submitOne submits any command, even one that no method of the store would build.
func (s *Store) submitOne(ctx context.Context, c command) (Result, error) {
	sub := newSubmission(c)
	s.submit(ctx, sub)
	return sub.result()
}
