package kv

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"balsa/raft"
	"balsa/raft/node"
)

func transact(t transaction) command { return command{kind: commandTransaction, transaction: &t} }

func at(key string, revision raft.Index) condition { return condition{[]byte(key), revision} }

// succeeded and otherwise are the outcomes of a transaction that has carried out a branch.
func succeeded(revision raft.Index) outcome { return deleted(revision) }
func otherwise(revision raft.Index) outcome { return applied(revision) }

// Comparisons see the writes of earlier entries, even of the same batch, but not those of
// their own transaction.
//
// Pitfall 116.
// Rules: txn.compare.
func TestTransactionComparesStateBeforeIt(t *testing.T) {
	eachWay(t, []command{
		put("a", "1"),
		transact(transaction{conditions: []condition{at("a", 1), at("b", 0)}, then: []command{put("a", "2"), put("b", "2")}}),
		transact(transaction{conditions: []condition{at("a", 2), at("b", 2)}, then: []command{del("a"), put("b", "3")}}),
		transact(transaction{conditions: []condition{at("a", 0), at("b", 3)}, then: []command{put("a", "4"), del("b"), del("never")}}),
		transact(transaction{conditions: []condition{at("a", 4), at("b", 0)}}),
		transact(transaction{conditions: []condition{at("a", 4)}, then: []command{put("a", "6")}}),
	}, []outcome{applied(1), succeeded(2), succeeded(3), succeeded(4), succeeded(5), succeeded(6)}, func(t *testing.T, s *State) {
		wantItem(t, s, "a", "6", 6)
		wantAbsent(t, s, "b")
		wantChanges(t, s, 0, "1 a=1", "2 a=2", "2 b=2", "3 a", "3 b=3", "4 a=4", "4 b", "6 a=6")
	})
}

// Rules: txn.atomic.
func TestTransactionCarriesOutOneBranchCompletely(t *testing.T) {
	then, instead := []command{put("a", "then"), put("b", "then")}, []command{del("a"), put("c", "else"), put("d", "else")}
	eachWay(t, []command{
		put("a", "1"),
		transact(transaction{conditions: []condition{at("a", 1), at("b", 7), at("c", 7)}, then: then}),
		transact(transaction{conditions: []condition{at("a", 1), at("b", 7)}, then: then, otherwise: instead}),
		transact(transaction{conditions: []condition{at("a", 9)}, then: then}),
		transact(transaction{then: then}),
	}, []outcome{
		applied(1), {code: outcomeConflict, failed: 1}, otherwise(3), {code: outcomeConflict}, succeeded(5),
	}, func(t *testing.T, s *State) {
		wantChanges(t, s, 0, "1 a=1", "3 a", "3 c=else", "3 d=else", "5 a=then", "5 b=then")
		wantItem(t, s, "b", "then", 5)
		wantItem(t, s, "d", "else", 3)
	})
}

// The copies would have another result than the first attempt: the comparisons fail, or no
// longer fail.
//
// Pitfall 117.
// Rules: session.dedupe.
func TestRetriedTransactionReturnsOriginalResult(t *testing.T) {
	create := in(1, 1, transact(transaction{conditions: []condition{at("a", 0)}, then: []command{put("a", "1"), put("b", "1")}}))
	fail := in(1, 2, transact(transaction{conditions: []condition{at("b", 2), at("a", 0)}, then: []command{put("b", "2")}}))
	instead := in(1, 3, transact(transaction{conditions: []condition{at("a", 1)}, otherwise: []command{put("b", "3")}}))
	failed := outcome{code: outcomeConflict, revision: 2, failed: 1}
	eachWay(t, []command{opening, create, create, fail, del("a"), fail, instead, put("b", "4"), instead},
		[]outcome{applied(1), succeeded(2), succeeded(2), failed, deleted(5), failed, otherwise(7), applied(8), otherwise(7)},
		func(t *testing.T, s *State) { wantItem(t, s, "b", "4", 8) })
	s := openMem(t)
	mustApply(t, s, logOf(opening, create, fail))
	if err := s.Flush(); err != nil {
		t.Fatal(err)
	}
	s.sessions = nil // read the result from the store, as after a restart
	data := fail.encode()
	results, err := s.Apply([]raft.Entry{raft.NewEntry(raft.EntryID{Term: 1, Index: 4}, raft.EntryCommand, data)})
	if err != nil {
		t.Fatal(err)
	}
	wantOutcomes(t, outcomes(results), failed)
}

// newTxnStore returns a store whose cluster has state version 2.
func newTxnStore(t *testing.T) (*Store, *State, *fakeNode) {
	t.Helper()
	state := openMem(t)
	l := logBuilder{term: 1}
	l.configuration(1)
	l.command(raiseTo(2, 1))
	mustApply(t, state, l.entries)
	n := &fakeNode{leader: 1, answers: []answer{leads(t, state)}}
	return NewStore(state, n, &fakeWire{}, StoreOptions{MaxValue: MaxValue}), state, n
}

func TestTxn(t *testing.T) {
	s, state, _ := newTxnStore(t)
	ctx := inTime(t)
	a, b := []byte("a"), []byte("b")
	got, err := s.Write(ctx, Write{Txn: &Txn{
		If:   []Condition{{a, 0}, {b, 0}},
		Then: []Op{{Key: b, Value: []byte("1")}, {Key: a, Value: []byte("1")}}, // not sorted
	}})
	if want := (Result{Succeeded: true, Revision: 3}); got != want || err != nil {
		t.Errorf("transaction: %+v, %v; want %+v", got, err, want)
	}
	_, err = s.Write(ctx, Write{Txn: &Txn{If: []Condition{{a, 3}, {b, 2}}, Then: []Op{{Key: a, Delete: true}}}})
	if e, ok := errors.AsType[*ConflictError](err); !ok || string(e.Key) != "b" || e.Expected != 2 || e.Actual != 3 {
		t.Errorf("failed comparison: %v; want that key b is at revision 3, not 2", err)
	}
	got, err = s.Write(ctx, Write{Txn: &Txn{If: []Condition{{b, 2}}, Else: []Op{{Key: a, Delete: true}}}})
	if want := (Result{Revision: 5}); got != want || err != nil {
		t.Errorf("with an alternative: %+v, %v; want %+v", got, err, want)
	}
	wantAbsent(t, state, "a")
	wantItem(t, state, "b", "1", 3)
}

func TestInvalidTxnIsRejected(t *testing.T) {
	s, state, _ := newTxnStore(t)
	var many []Op
	for i := range MaxTxnSteps {
		many = append(many, Op{Key: fmt.Append(nil, i), Value: make([]byte, 4100)})
	}
	k := []byte("k")
	for name, test := range map[string]struct {
		txn  Txn
		want error
	}{
		"an empty key":            {Txn{Then: []Op{{Value: k}}}, ErrKeyEmpty},
		"an empty key to compare": {Txn{If: []Condition{{}}}, ErrKeyEmpty},
		"a long key":              {Txn{If: []Condition{{make([]byte, MaxKey+1), 0}}}, raft.ErrTooLarge},
		"a key twice":             {Txn{Then: []Op{{Key: k}, {Key: []byte("a")}, {Key: k, Delete: true}}}, ErrKeyRepeated},
		"a key twice otherwise":   {Txn{Else: []Op{{Key: k}, {Key: k}}}, ErrKeyRepeated},
		"too many steps":          {Txn{If: []Condition{{k, 0}}, Then: many[:500], Else: many[500:]}, raft.ErrTooLarge},
		"too many bytes":          {Txn{Then: many[:600], Else: many[600:]}, nil},
		"more than 4 MiB":         {Txn{Then: append([]Op{{Key: k, Value: make([]byte, MaxTxnBytes/2)}}, many[:600]...)}, raft.ErrTooLarge},
	} {
		_, err := s.Write(inTime(t), Write{Txn: &test.txn})
		if test.want == nil && err != nil || test.want != nil && !errors.Is(err, test.want) {
			t.Errorf("%s: error %v, want %v", name, err, test.want)
		}
	}
	if last := appliedID(t, state).Index; last != 3 {
		t.Errorf("the log has %d entries, want 3: only one transaction was valid", last)
	}
}

func TestBatchWaitsOnlyOnceForStateVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state := openMem(t)
		n := &fakeNode{leader: 1, answers: []answer{leads(t, state)}}
		n.readIndex = func(context.Context) (raft.Index, error) { return 0, nil }
		writes := slices.Repeat([]Write{{Txn: &Txn{Then: []Op{{Key: []byte("k")}}}}}, 64)
		ctx, cancel := context.WithTimeout(t.Context(), 2*versionWait)
		defer cancel()
		s := NewStore(state, n, &fakeWire{}, StoreOptions{})
		outcomes := s.WriteAll(ctx, append(writes, Write{Key: []byte("k")}))
		for _, o := range outcomes[:len(writes)] {
			wantError(t, o.Err, ErrUnknownCommand)
		}
		if err := errors.Join(outcomes[len(writes)].Err, ctx.Err()); err != nil {
			t.Errorf("the put behind the transactions: %v", err)
		}
	})
}

// A cluster at state version 1 may have members that would stop at a transaction.
func TestTxnNeedsStateVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state := openMem(t)
		n := &fakeNode{leader: 1, answers: []answer{leads(t, state)}, readIndex: func(context.Context) (raft.Index, error) { return 0, nil }}
		s := NewStore(state, n, &fakeWire{}, StoreOptions{})
		_, err := s.Write(inTime(t), Write{Txn: &Txn{Then: []Op{{Key: []byte("k")}}}})
		wantError(t, err, ErrUnknownCommand)
		if n.proposals > 0 {
			t.Error("the transaction was proposed")
		}
	})
}

// On full disks, transactions must still be able to delete.
func TestTxnWithoutRoomOnlyDeletes(t *testing.T) {
	s, _, n := newTxnStore(t)
	n.room = raft.ErrNoRoom
	k := []byte("k")
	_, err := s.Write(inTime(t), Write{Txn: &Txn{If: []Condition{{k, 0}}, Then: []Op{{Key: k, Delete: true}}}})
	wantError(t, err, nil)
	_, err = s.Write(inTime(t), Write{Txn: &Txn{If: []Condition{{k, 0}}, Else: []Op{{Key: k}}}})
	wantError(t, err, raft.ErrNoRoom)
}

func TestTxnIsForwarded(t *testing.T) {
	leader, state, _ := newTxnStore(t)
	s := NewStore(openMem(t), &fakeNode{leader: 2}, &fakeWire{answers: []wireAnswer{executes(leader)}}, StoreOptions{})
	for revision := uint64(3); revision <= 4; revision++ {
		got, err := s.Write(inTime(t), Write{Txn: &Txn{Then: []Op{{Key: []byte("k"), Value: []byte("v")}}}})
		if want := (Result{Succeeded: true, Revision: revision}); got != want || err != nil {
			t.Errorf("%+v, %v; want %+v", got, err, want)
		}
	}
	_, err := s.Write(inTime(t), Write{Txn: &Txn{If: []Condition{{[]byte("k"), 4}, {[]byte("k"), 3}}}})
	if e, ok := errors.AsType[*ConflictError](err); !ok || e.Expected != 3 || e.Actual != 4 {
		t.Errorf("error %v, want that the key is at revision 4, not 3", err)
	}
	wantItem(t, state, "k", "v", 4)

	// An invalid reply must not be mistaken for the failure of another comparison.
	s = NewStore(openMem(t), &fakeNode{leader: 2}, &fakeWire{answers: []wireAnswer{replies(outcome{code: outcomeConflict, failed: 7})}}, StoreOptions{})
	_, err = s.Write(inTime(t), Write{Txn: &Txn{If: []Condition{{[]byte("k"), 4}}}})
	wantError(t, err, node.ErrOutcomeUnknown)
}

func TestDecoderRejectsInvalidTransactions(t *testing.T) {
	valid := transact(transaction{conditions: []condition{at("a", 1)}, then: []command{put("a", "1"), del("b")}, otherwise: []command{put("a", "2")}})
	encoded := valid.encode()
	if _, err := decodeCommand(encoded); err != nil {
		t.Fatal(err)
	}
	for n := range encoded {
		if _, err := decodeCommand(encoded[:n]); !errors.Is(err, errUnknownCommand) {
			t.Errorf("the first %d bytes of a transaction: error %v", n, err)
		}
	}
	var many []condition
	for range MaxTxnSteps + 1 {
		many = append(many, at("a", 1))
	}
	for name, b := range map[string][]byte{
		"more bytes":              append(bytes.Clone(encoded), 0),
		"an empty key":            transact(transaction{conditions: []condition{at("", 1)}}).encode(),
		"a long key":              transact(transaction{conditions: []condition{at(strings.Repeat("k", MaxKey+1), 1)}}).encode(),
		"keys in another order":   transact(transaction{then: []command{put("b", ""), put("a", "")}}).encode(),
		"a key twice":             transact(transaction{otherwise: []command{put("a", ""), del("a")}}).encode(),
		"a comparison in a write": transact(transaction{then: []command{cas("a", 1, "")}}).encode(),
		"too many comparisons":    transact(transaction{conditions: many}).encode(),
		"too many bytes":          transact(transaction{then: []command{put("a", strings.Repeat("v", MaxTxnBytes))}}).encode(),
		"a huge count":            binary.LittleEndian.AppendUint16([]byte{byte(commandTransaction)}, 0xffff),
	} {
		if _, err := decodeCommand(b); !errors.Is(err, errUnknownCommand) {
			t.Errorf("%s: error %v", name, err)
		}
	}
}
