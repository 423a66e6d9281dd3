package kv

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"balsa/raft"
	"balsa/raft/node"
)

// electingNode learns at the given time that node 3 leads.
type electingNode struct {
	*fakeNode
	elected time.Time
}

func (n electingNode) Leader() raft.NodeID {
	if time.Now().Before(n.elected) {
		return n.leader
	}
	return 3
}

// The old leader is another node that is suspended, or this one, whose disk has stalled.
func TestOnlySafeWritesLeaveSilentLeader(t *testing.T) {
	const election = 500 * time.Millisecond
	for _, old := range []raft.NodeID{1, 2} {
		for _, request := range []RequestID{{Session: 1, Serial: 1}, {}} {
			synctest.Test(t, func(t *testing.T) {
				silent := func(ctx context.Context, _ []byte) (any, error) {
					<-ctx.Done()
					return nil, node.ErrOutcomeUnknown
				}
				w := &fakeWire{}
				w.answers = []wireAnswer{func(ctx context.Context, command []byte) ([]byte, bool, error) {
					if w.sentTo[len(w.sentTo)-1] == old {
						_, err := silent(ctx, command)
						return nil, true, err
					}
					return outcome{code: outcomeApplied, revision: 7}.encode(), true, nil
				}}
				began := time.Now()
				s := NewStore(openMem(t), electingNode{&fakeNode{leader: old, answers: []answer{silent}}, began.Add(election)}, w, StoreOptions{})
				_, err := s.Write(inTime(t), Write{Request: request, Key: []byte("k")})
				if request == (RequestID{}) {
					if !errors.Is(err, node.ErrOutcomeUnknown) || slices.Contains(w.sentTo, 3) {
						t.Errorf("without a session: %v, forwarded to %v", err, w.sentTo)
					}
				} else if took := time.Since(began); err != nil || took > election+100*time.Millisecond {
					t.Errorf("old leader %v: %v after %v", old, err, took)
				}
			})
		}
	}
}

// observingNode is a node that learns of another leader every second, and keeps the last one.
type observingNode struct {
	*fakeNode
	began   time.Time
	leaders []raft.NodeID
}

func observing(local answer, leaders ...raft.NodeID) observingNode {
	return observingNode{&fakeNode{answers: []answer{local}}, time.Now(), leaders}
}

func (n observingNode) Leader() raft.NodeID {
	return n.leaders[min(int(time.Since(n.began)/time.Second), len(n.leaders)-1)]
}

// wireFunc is a forwarder whose reply depends on the receiver.
type wireFunc func(ctx context.Context, to raft.NodeID) (outcome, error)

func (f wireFunc) Forward(ctx context.Context, to raft.NodeID, _ []byte) ([]byte, bool, error) {
	o, err := f(ctx, to)
	return o.encode(), true, err
}

func (f wireFunc) ForwardReserved(ctx context.Context, to raft.NodeID, command []byte) ([]byte, bool, error) {
	return f.Forward(ctx, to, command)
}

func (wireFunc) RoundTrip() time.Duration { return 0 }

// Node 2 never answers a command that arrives in the first two seconds. During that time, node 3 names it
// as the leader. Later commands succeed on any node.
func TestRequestMovesOnFromSilentLeader(t *testing.T) {
	for name, leaders := range map[string][]raft.NodeID{
		"another node leads":               {2, 2, 4},
		"another node leads after a while": {2, raft.None, raft.None, 4},
		"it is named, and replaced":        {3, 3, 4},
		"it is named, and lost":            {3, raft.None, 4},
		"the node that named it leads":     {3, 2, 3},
		"only another node knew of it":     {3},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := observing(notLeader(raft.None), leaders...)
				w := wireFunc(func(ctx context.Context, to raft.NodeID) (outcome, error) {
					switch {
					case time.Since(n.began) >= 2*time.Second:
						return applied(7), nil
					case to == 3:
						return outcome{code: outcomeNotLeader}, nil
					}
					<-ctx.Done()
					return outcome{}, ctx.Err()
				})
				s := NewStore(openMem(t), n, w, StoreOptions{})
				// The deadline is far away, so that only the change of leader can end an attempt.
				soon, cancel := context.WithCancel(inTime(t))
				defer cancel()
				defer time.AfterFunc(time.Duration(len(leaders)+2)*time.Second, cancel).Stop()
				if _, err := s.Write(soon, Write{Request: RequestID{1, 1}, Key: []byte("k")}); err != nil {
					t.Error(err)
				}
			})
		})
	}
}

// slowly applies a command just before the deadline of a request that uses inTime.
func slowly(ctx context.Context) (outcome, error) {
	select {
	case <-time.After(testTimeout - time.Second):
		return applied(7), nil
	case <-ctx.Done():
		return outcome{}, node.ErrOutcomeUnknown
	}
}

// After a second, one of its heartbeats is late, and the follower knows no leader for a while.
func TestSlowLeaderGetsOneCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		copies := 0
		w := wireFunc(func(ctx context.Context, _ raft.NodeID) (outcome, error) {
			copies++
			return slowly(ctx)
		})
		s := NewStore(openMem(t), observing(notLeader(raft.None), 2, raft.None, 2), w, StoreOptions{})
		if _, err := s.Write(inTime(t), Write{Request: RequestID{1, 1}, Key: []byte("k")}); err != nil || copies != 1 {
			t.Errorf("%d copies, error %v; want one that succeeds", copies, err)
		}
	})
}

// A leader with slow followers steps down, and is elected again. Its log still has the command.
func TestReelectedLeaderProposesOneCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := observing(func(ctx context.Context, _ []byte) (any, error) {
			o, err := slowly(ctx)
			return &o, err
		}, 1, raft.None, 1)
		s := NewStore(openMem(t), n, &fakeWire{}, StoreOptions{})
		write := Write{Request: RequestID{1, 1}, Key: []byte("k")}
		if _, err := s.Write(inTime(t), write); err != nil || n.proposals != 1 {
			t.Errorf("%d copies, error %v; want one that succeeds", n.proposals, err)
		}
	})
}
