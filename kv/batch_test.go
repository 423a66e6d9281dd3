package kv

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"balsa/raft"
	"balsa/raft/node"
)

// errorsOf returns the errors of the outcomes.
func errorsOf(outcomes []WriteOutcome) []error {
	errs := make([]error, len(outcomes))
	for i, o := range outcomes {
		errs[i] = o.Err
	}
	return errs
}

func wantErrors(t *testing.T, outcomes []WriteOutcome, want ...error) {
	t.Helper()
	got := errorsOf(outcomes)
	if !slices.EqualFunc(got, want, errors.Is) {
		t.Errorf("the errors are %v, want %v", got, want)
	}
}

func TestEachWriteOfBatchHasItsOwnOutcome(t *testing.T) {
	state := openMem(t)
	s := NewStore(state, &fakeNode{answers: []answer{leads(t, state)}}, &fakeWire{}, StoreOptions{MaxValue: 5})
	absent, other := uint64(0), uint64(7)
	got := s.WriteAll(inTime(t), []Write{
		{Key: []byte("a"), Value: []byte("1")},
		{Key: nil, Value: []byte("1")},
		{Key: []byte("b"), Value: []byte("too long")},
		{Key: []byte("a"), Value: []byte("2"), Expected: &absent},
		{Key: []byte("c"), Value: []byte("3"), Expected: &absent},
		{Key: []byte("missing"), Delete: true},
		{Key: []byte("a"), Delete: true, Expected: &other},
		{Key: []byte("a"), Delete: true},
	})
	for i, expected := range map[int]uint64{3: 0, 6: 7} {
		conflict, ok := errors.AsType[*ConflictError](got[i].Err)
		if !ok || string(conflict.Key) != "a" || conflict.Expected != expected || conflict.Actual != 1 {
			t.Errorf("write %d failed with %v, want a conflict", i, got[i].Err)
		}
		got[i].Err = nil
	}
	wantErrors(t, got, nil, ErrKeyEmpty, raft.ErrTooLarge, nil, nil, nil, nil, nil)
	for i, want := range map[int]Result{0: {Revision: 1}, 4: {Revision: 3}, 5: {Revision: 4}, 7: {Revision: 6, Existed: true}} {
		if got[i].Result != want {
			t.Errorf("write %d has the result %+v, want %+v", i, got[i].Result, want)
		}
	}
}

func TestFollowerForwardsBatchInOneMessage(t *testing.T) {
	leaderState := openMem(t)
	leader := NewStore(leaderState, &fakeNode{answers: []answer{leads(t, leaderState)}}, &fakeWire{}, StoreOptions{})
	w := &fakeWire{answers: []wireAnswer{executes(leader)}}
	s := storeWith(t, &fakeNode{leader: 3}, w)
	got := s.WriteAll(inTime(t), []Write{
		{Key: []byte("a"), Value: []byte("1")},
		{Key: []byte("b"), Value: nil},
		{Key: []byte("a"), Delete: true},
	})
	wantErrors(t, got, nil, nil, nil)
	if got[0].Revision != 1 || got[1].Revision != 2 || got[2].Revision != 3 || !got[2].Existed {
		t.Errorf("the outcomes are %+v", got)
	}
	if len(w.sentTo) != 1 {
		t.Errorf("%d messages, want 1", len(w.sentTo))
	}
}

// The reply of the first attempt is lost after the leader has executed the batch. The
// second attempt must return the outcomes of the first.
func TestRepeatedBatchChangesNothingTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state := openMem(t)
		leader := NewStore(state, &fakeNode{answers: []answer{leads(t, state)}}, &fakeWire{}, StoreOptions{})
		var writes []Write
		for range 3 {
			session, err := leader.OpenSession(inTime(t))
			if err != nil {
				t.Fatal(err)
			}
			writes = append(writes, Write{Request: RequestID{Session: session, Serial: 1}, Key: []byte("k"), Value: []byte("v")})
		}
		w := &fakeWire{answers: []wireAnswer{
			func(ctx context.Context, message []byte) ([]byte, bool, error) {
				leader.Execute(ctx, message)
				return nil, true, errors.New("connection lost")
			},
			executes(leader),
		}}
		got := storeWith(t, &fakeNode{leader: 3}, w).WriteAll(inTime(t), writes)
		wantErrors(t, got, nil, nil, nil)
		if got[0].Revision != 4 || got[1].Revision != 5 || got[2].Revision != 6 {
			t.Errorf("the outcomes are %+v, want those of the first attempt", got)
		}
		if item, _, err := leader.Get([]byte("k")); err != nil || item.Revision != 6 {
			t.Errorf("the key is %+v, %v: the second copy has changed it", item, err)
		}
	})
}

// The leader changes while the batch is in progress. Writes that the old leader has applied
// keep their outcomes, those that are certainly lost are repeated, and those with an unknown
// outcome only if they belong to a session.
func TestLeaderChangeDuringBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &fakeNode{answers: []answer{
			becomes(applied(10)), fails(node.ErrDropped), fails(node.ErrOutcomeUnknown), fails(node.ErrOutcomeUnknown),
			becomes(applied(20)), becomes(applied(21)),
		}}
		session := RequestID{Session: 1, Serial: 1}
		got := storeWith(t, n, nil).WriteAll(inTime(t), []Write{
			{Key: []byte("applied")}, {Key: []byte("dropped")}, {Key: []byte("unknown")},
			{Key: []byte("unknown, in a session"), Request: session},
		})
		wantErrors(t, got, nil, nil, node.ErrOutcomeUnknown, nil)
		if got[0].Revision != 10 || got[1].Revision != 20 || got[3].Revision != 21 || n.proposals != 6 {
			t.Errorf("the outcomes are %+v after %d proposals", got, n.proposals)
		}
	})
}

// These are the ways in which forwarding a batch can fail as a whole.
func TestForwardingErrorsOfBatch(t *testing.T) {
	short := func(context.Context, []byte) ([]byte, bool, error) { return make([]byte, 2*outcomeSize), true, nil }
	invalid := func(context.Context, []byte) ([]byte, bool, error) {
		return append(applied(1).encode(), make([]byte, 2*outcomeSize)...), true, nil
	}
	for name, c := range map[string]struct {
		answer wireAnswer
		want   error
	}{
		"connection busy":          {notSent(raft.ErrBusy), raft.ErrBusy},
		"leader is of old version": {replies(outcome{code: outcomeUnknownCommand}), ErrUnknownCommand},
		"reply lost":               {breaks(true), node.ErrOutcomeUnknown},
		"reply too short":          {short, node.ErrOutcomeUnknown},
		"reply invalid":            {invalid, node.ErrOutcomeUnknown},
		"no leader":                {breaks(false), raft.ErrNoLeader},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := storeWith(t, &fakeNode{leader: 2}, &fakeWire{answers: []wireAnswer{c.answer}})
				got := s.WriteAll(inTime(t), []Write{{Key: []byte("a")}, {Key: []byte("b")}, {Key: []byte("c")}})
				wantErrors(t, got, c.want, c.want, c.want)
			})
		})
	}
}

// The limit applies to the writes, not to the batches, and rejects only those beyond it.
func TestBatchCountsEachWriteAsRequest(t *testing.T) {
	n := &fakeNode{answers: []answer{becomes(applied(1))}, readIndex: func(context.Context) (raft.Index, error) { return 0, nil }}
	s := NewStore(openMem(t), n, &fakeWire{}, StoreOptions{MaxRequests: 2})
	for range 2 { // the second time, the first batch must no longer count
		got := s.WriteAll(inTime(t), []Write{{Key: []byte("a")}, {Key: []byte("b")}, {Key: []byte("c")}})
		wantErrors(t, got, nil, nil, raft.ErrBusy)
		if err := s.ReadBarrier(inTime(t), 3); err != nil {
			t.Errorf("a barrier for 3 reads while no other request waits: %v", err)
		}
		s.waiting.enter(1, 0)
		if err := s.ReadBarrier(inTime(t), 2); !errors.Is(err, raft.ErrBusy) {
			t.Errorf("a barrier for 2 reads while another request waits: %v, want ErrBusy", err)
		}
		if err := s.ReadBarrier(inTime(t), 1); err != nil {
			t.Errorf("a barrier for 1 read while another request waits: %v", err)
		}
		s.waiting.leave(1, 0)
	}
}

func TestBatchAfterEndOfContextWritesNothing(t *testing.T) {
	n := &fakeNode{answers: []answer{becomes(applied(1))}}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	got := storeWith(t, n, nil).WriteAll(ctx, []Write{{Key: []byte("a")}, {Key: []byte("b")}})
	wantErrors(t, got, context.Canceled, context.Canceled)
	if n.proposals != 0 {
		t.Errorf("%d commands were proposed", n.proposals)
	}
}

// A message from another node must not be able to stop this one, or to use much memory.
func TestInvalidMessagesChangeNothing(t *testing.T) {
	batch := func(commands ...string) []byte {
		var submissions []*submission
		for _, c := range commands {
			submissions = append(submissions, &submission{encoded: []byte(c)})
		}
		return encodeMessage(submissions)
	}
	valid := string(put("k", "v").encode())
	many := strings.Split(strings.Repeat("x", MaxBatch+1), "")
	for name, c := range map[string]struct {
		message  []byte
		proposed int
		outcomes int
	}{
		"empty":                    {nil, 0, 1},
		"batch of nothing":         {[]byte{byte(commandBatch)}, 0, 0},
		"truncated length":         {append(batch(valid, valid), 1, 0), 0, 1},
		"truncated command":        {batch(valid, valid)[:17], 0, 1},
		"length beyond the end":    {append(batch(valid, valid), 0xff, 0xff, 0xff, 0xff), 0, 1},
		"too many commands":        {batch(many...), 0, 1},
		"batch in a batch":         {batch(valid, string(batch(valid, valid))), 1, 2},
		"one command of no kind":   {batch(valid, "?", valid), 2, 3},
		"a command without length": {batch(valid, "", valid), 2, 3},
		"new state version":        {command{kind: commandRaiseVersion, raising: raising{to: 99, configuration: 1}}.encode(), 0, 1},
	} {
		t.Run(name, func(t *testing.T) {
			n := &fakeNode{answers: []answer{becomes(applied(1))}}
			reply := storeWith(t, n, nil).Execute(inTime(t), c.message)
			if n.proposals != c.proposed || len(reply) != c.outcomes*outcomeSize {
				t.Errorf("%d commands were proposed, and the reply has %d bytes; want %d and %d outcomes",
					n.proposals, len(reply), c.proposed, c.outcomes)
			}
		})
	}
}

func FuzzMessage(f *testing.F) {
	f.Add(put("a", "b").encode())
	f.Add(encodeMessage([]*submission{newSubmission(put("a", "b")), newSubmission(del("c"))}))
	f.Fuzz(func(t *testing.T, message []byte) {
		submissions, err := decodeMessage(message)
		if err != nil || len(submissions) == 0 {
			return
		}
		isBatch := len(message) > 0 && commandKind(message[0]) == commandBatch
		if again := encodeMessage(submissions); !bytes.Equal(again, message) && (!isBatch || len(submissions) > 1) {
			t.Errorf("%x was accepted, but encodes as %x", message, again)
		}
	})
}
