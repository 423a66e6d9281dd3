package kv

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"

	"balsa/raft"
	"balsa/raft/node"
)

func TestFollowerForwardsToLeader(t *testing.T) {
	leaderState := openMem(t)
	leader := NewStore(leaderState, &fakeNode{answers: []answer{leads(t, leaderState)}}, &fakeWire{}, StoreOptions{})
	n, w := &fakeNode{leader: 3}, &fakeWire{answers: []wireAnswer{executes(leader)}}
	s := storeWith(t, n, w)

	r, err := s.Write(inTime(t), Write{Key: []byte("k"), Value: []byte("v")})
	if err != nil || r.Revision != 1 {
		t.Errorf("put: %+v, %v", r, err)
	}
	_, err = s.Write(inTime(t), Write{Key: []byte("k"), Expected: new(uint64(7))})
	if c, ok := errors.AsType[*ConflictError](err); !ok || c.Expected != 7 || c.Actual != 1 || string(c.Key) != "k" {
		t.Errorf("error is %v, want a conflict", err)
	}
	r, err = s.Write(inTime(t), Write{Key: []byte("k"), Delete: true})
	if err != nil || r.Revision != 3 || !r.Existed {
		t.Errorf("delete: %+v, %v", r, err)
	}
	if !reflect.DeepEqual(w.sentTo, []raft.NodeID{3, 3, 3}) {
		t.Errorf("forwarded to %v", w.sentTo)
	}
}

// These are the ways in which forwarding can fail, and the error that the client gets.
func TestForwardingErrors(t *testing.T) {
	garbled := func(context.Context, []byte) ([]byte, bool, error) { return []byte("?"), true, nil }
	for name, c := range map[string]struct {
		wire  []wireAnswer
		want  error // nil for success
		tries int   // messages to other nodes
	}{
		"connection busy":          {wire: []wireAnswer{notSent(raft.ErrBusy)}, want: raft.ErrBusy, tries: 1},
		"leader busy":              {wire: []wireAnswer{replies(outcome{code: outcomeBusy})}, want: raft.ErrBusy, tries: 1},
		"leader does not know":     {wire: []wireAnswer{replies(outcome{code: outcomeUnknown})}, want: node.ErrOutcomeUnknown, tries: 1},
		"leader is of old version": {wire: []wireAnswer{replies(outcome{code: outcomeUnknownCommand})}, want: ErrUnknownCommand, tries: 1},
		"reply lost":               {wire: []wireAnswer{breaks(true)}, want: node.ErrOutcomeUnknown, tries: 1},
		"reply garbled":            {wire: []wireAnswer{garbled}, want: node.ErrOutcomeUnknown, tries: 1},
		"never sent, then sent":    {wire: []wireAnswer{breaks(false), replies(applied(4))}, tries: 2},
		"dropped, then applied":    {wire: []wireAnswer{replies(outcome{code: outcomeDropped}), replies(applied(4))}, tries: 2},
		"leader stops, then a new": {wire: []wireAnswer{replies(outcome{code: outcomeStopped}), replies(applied(4))}, tries: 2},
		"deposed, then applied":    {wire: []wireAnswer{replies(outcome{code: outcomeNotLeader}), replies(applied(4))}, tries: 2},
		"dropped, then reply lost": {wire: []wireAnswer{replies(outcome{code: outcomeDropped}), breaks(true)}, want: node.ErrOutcomeUnknown, tries: 2},
		"leader never reachable":   {wire: []wireAnswer{breaks(false)}, want: raft.ErrNoLeader, tries: -1},
		"never any leader":         {wire: []wireAnswer{replies(outcome{code: outcomeNotLeader})}, want: raft.ErrNoLeader, tries: -1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, w := &fakeNode{leader: 2}, &fakeWire{answers: c.wire}
				r, err := storeWith(t, n, w).Write(inTime(t), Write{Key: []byte("k")})
				if !errors.Is(err, c.want) || (c.want == nil && r.Revision != 4) {
					t.Errorf("%+v, %v; want %v", r, err, c.want)
				}
				if c.tries >= 0 && len(w.sentTo) != c.tries {
					t.Errorf("%d messages, want %d", len(w.sentTo), c.tries)
				}
			})
		})
	}
}

func TestFollowerForwardsWithoutProposing(t *testing.T) {
	n, w := &fakeNode{leader: 2}, &fakeWire{answers: []wireAnswer{replies(applied(4))}}
	_, err := storeWith(t, n, w).Write(inTime(t), Write{Key: []byte("k")})
	if err != nil || n.proposals != 0 || !reflect.DeepEqual(w.sentTo, []raft.NodeID{2}) {
		t.Errorf("%d proposals, sent to %v, error %v; want none, and the leader 2", n.proposals, w.sentTo, err)
	}
}

// Node 2 is unreachable or rejects the write, until this node learns of its successor.
func TestWriteReachesSuccessorOfLeader(t *testing.T) {
	for _, old := range []wireAnswer{breaks(false), replies(outcome{code: outcomeNotLeader})} {
		for _, successor := range []raft.NodeID{testIdentity.Node, 3} {
			synctest.Test(t, func(t *testing.T) {
				w := &fakeWire{}
				w.answers = []wireAnswer{func(ctx context.Context, command []byte) ([]byte, bool, error) {
					if w.sentTo[len(w.sentTo)-1] == successor {
						return replies(applied(4))(ctx, command)
					}
					return old(ctx, command)
				}}
				n := observing(becomes(applied(4)), 2, successor)
				_, err := NewStore(openMem(t), n, w, StoreOptions{}).Write(inTime(t), Write{Key: []byte("k")})
				if err != nil || slices.Contains(w.sentTo, testIdentity.Node) {
					t.Errorf("successor %v: sent to %v, error %v", successor, w.sentTo, err)
				}
			})
		}
	}
}

func TestExecuteNeverForwards(t *testing.T) {
	// The wire is nil: forwarding would panic.
	for name, c := range map[string]struct {
		local answer
		want  outcome
	}{
		"applied":       {becomes(deleted(3)), deleted(3)},
		"conflict":      {becomes(conflict(3)), conflict(3)},
		"not leader":    {notLeader(2), outcome{code: outcomeNotLeader}},
		"no leader":     {notLeader(raft.None), outcome{code: outcomeNotLeader}},
		"busy":          {fails(raft.ErrBusy), outcome{code: outcomeBusy}},
		"dropped":       {fails(node.ErrDropped), outcome{code: outcomeDropped}},
		"unknown":       {fails(node.ErrOutcomeUnknown), outcome{code: outcomeUnknown}},
		"stopped":       {fails(node.ErrStopped), outcome{code: outcomeStopped}},
		"anything else": {fails(errors.New("?")), outcome{code: outcomeUnknown}},
	} {
		n := &fakeNode{answers: []answer{c.local}}
		got, err := decodeOutcome(storeWith(t, n, nil).Execute(inTime(t), put("k", "v").encode()))
		if err != nil || got != c.want || n.proposals != 1 {
			t.Errorf("%s: %+v, %v after %d proposals; want %+v after 1", name, got, err, n.proposals, c.want)
		}
	}
}

// Pitfall 76.
// Rules: apply.known.
func TestExecuteRejectsUnknownCommands(t *testing.T) {
	n := &fakeNode{answers: []answer{becomes(applied(1))}}
	s := storeWith(t, n, nil)
	for _, command := range [][]byte{nil, {77, 1, 0, 'a'}, {1, 0, 0}} {
		got, err := decodeOutcome(s.Execute(inTime(t), command))
		if err != nil || got.code != outcomeUnknownCommand {
			t.Errorf("%x: %+v, %v", command, got, err)
		}
	}
	if n.proposals != 0 {
		t.Errorf("%d proposals", n.proposals)
	}
}
