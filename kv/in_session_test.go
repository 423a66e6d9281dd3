package kv

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"balsa/raft"
	"balsa/raft/node"
)

// loses returns an answer whose command is applied although its result is lost.
func loses(a answer) answer {
	return func(ctx context.Context, command []byte) (any, error) {
		if _, err := a(ctx, command); err != nil {
			return nil, err
		}
		return nil, node.ErrOutcomeUnknown
	}
}

func TestSessionLifecycle(t *testing.T) {
	state := openMem(t)
	s := NewStore(state, &fakeNode{answers: []answer{leads(t, state)}}, &fakeWire{}, StoreOptions{})
	ctx, key := inTime(t), []byte("k")
	id, err := s.OpenSession(ctx)
	if id != 1 || err != nil {
		t.Fatalf("session %d, %v", id, err)
	}
	first := Write{Request: RequestID{id, 1}, Key: key, Value: []byte("1"), Expected: new(uint64(0))}
	for range 2 {
		if r, err := s.Write(ctx, first); r.Revision != 2 || err != nil {
			t.Errorf("compare-and-set: %+v, %v", r, err)
		}
	}
	_, err = s.Write(ctx, Write{Request: first.Request, Key: key, Value: []byte("2")})
	wantError(t, err, ErrRequestMismatch)
	if r, err := s.Write(ctx, Write{Request: RequestID{id, 2}, Key: key, Delete: true}); !r.Existed || err != nil {
		t.Errorf("delete: %+v, %v", r, err)
	}
	_, err = s.Write(ctx, first)
	wantError(t, err, ErrStaleRequest)
	for range 2 {
		if err := s.CloseSession(ctx, id); err != nil {
			t.Errorf("close: %v", err)
		}
	}
	_, err = s.Write(ctx, Write{Request: RequestID{id, 3}, Key: key})
	wantError(t, err, ErrSessionNotFound)
	wantAbsent(t, state, "k")
	if _, err := s.Write(ctx, Write{Key: key}); err != nil {
		t.Errorf("a request with the zero RequestID: %v", err)
	}
}

// The store itself retries a request whose result was lost, on this node and on others.
func TestRequestWithLostAnswerIsRetried(t *testing.T) {
	for name, connect := range map[string]func(state *State, leader answer) (*fakeNode, *fakeWire){
		"of this node": func(_ *State, leader answer) (*fakeNode, *fakeWire) {
			return &fakeNode{answers: []answer{loses(leader), leader}}, nil
		},
		"of another one": func(state *State, leader answer) (*fakeNode, *fakeWire) {
			there := executes(NewStore(state, &fakeNode{answers: []answer{leader}}, &fakeWire{}, StoreOptions{}))
			return &fakeNode{leader: 3}, &fakeWire{answers: []wireAnswer{
				func(ctx context.Context, command []byte) ([]byte, bool, error) {
					_, _, _ = there(ctx, command)
					return breaks(true)(ctx, command)
				}, there,
			}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				state := openMem(t)
				mustApply(t, state, logOf(opening))
				n, w := connect(state, leads(t, state))
				write := Write{Request: RequestID{1, 1}, Key: []byte("k"), Expected: new(uint64(0))}
				r, err := NewStore(state, n, w, StoreOptions{}).Write(inTime(t), write)
				if last := appliedID(t, state).Index; err != nil || r.Revision != 2 || last != 3 {
					t.Errorf("%+v, %v after entry %d; want revision 2 after two copies", r, err, last)
				}
			})
		})
	}
}

// If a later copy of a request is rejected, an earlier one may still have taken effect.
func TestStoreKeepsUnknownOutcomeAfterRejection(t *testing.T) {
	lost := fails(node.ErrOutcomeUnknown)
	for name, c := range map[string]struct {
		then     answer
		definite bool
	}{
		"applied":          {becomes(applied(7)), true},
		"conflict":         {becomes(conflict(7)), true},
		"session is gone":  {becomes(mismatch), false},
		"passed":           {becomes(stale), false},
		"busy":             {fails(raft.ErrBusy), false},
		"stopping":         {fails(node.ErrStopped), false},
		"never any leader": {notLeader(raft.None), false},
		"never any answer": {lost, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := &fakeNode{answers: []answer{lost, c.then}}
				write := Write{Request: RequestID{1, 1}, Key: []byte("k"), Expected: new(uint64(1))}
				_, err := storeWith(t, n, nil).Write(inTime(t), write)
				if errors.Is(err, node.ErrOutcomeUnknown) == c.definite {
					t.Errorf("error is %v, is the outcome known: %v", err, c.definite)
				}
			})
		})
	}
}

// A follower learns with the read index that the entry is committed. Otherwise, it would
// have to wait for the leader's next message.
func TestMinRevisionReadAsksLeader(t *testing.T) {
	state := openMem(t)
	l := logOf(put("k", "old"), put("k", "new"))
	mustApply(t, state, l[:1])
	s := NewStore(state, &fakeNode{readIndex: func(context.Context) (raft.Index, error) {
		mustApply(t, state, l[1:])
		return 2, nil
	}}, &fakeWire{}, StoreOptions{})
	if item, _, err := s.GetMinRevision(inTime(t), []byte("k"), 2); string(item.Value) != "new" || err != nil {
		t.Errorf("%+v, %v", item, err)
	}
}

func TestMinRevisionReadWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state := openMem(t)
		l := logOf(put("k", "old"), put("k", "new"), put("x", ""))
		mustApply(t, state, l[:1])
		noLeader := func(ctx context.Context) (raft.Index, error) {
			<-ctx.Done()
			return 0, node.ErrNoQuorum
		}
		s := NewStore(state, &fakeNode{readIndex: noLeader}, &fakeWire{}, StoreOptions{})
		time.AfterFunc(time.Second, func() { mustApply(t, state, l[1:2]) })
		if item, found, err := s.GetMinRevision(inTime(t), []byte("k"), 2); string(item.Value) != "new" || !found || err != nil {
			t.Errorf("%+v, %v, %v", item, found, err)
		}
		began := time.Now()
		_, _, err := s.GetMinRevision(inTime(t), []byte("k"), 3)
		wantError(t, err, ErrRevisionNotReached)
		if took := time.Since(began); took != testTimeout {
			t.Errorf("gave up after %v", took)
		}
	})
}
