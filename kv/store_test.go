package kv

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"balsa/raft"
	"balsa/raft/node"
)

// fakeNode is a proposer with prepared answers. Each command gets the next answer; the last
// one is repeated.
type fakeNode struct {
	leader    raft.NodeID
	mu        sync.Mutex
	answers   []answer
	proposals int
	readIndex func(ctx context.Context) (raft.Index, error)
	room      error // returned by CheckRoom
	abandoned struct{ commands, bytes int }
}

type answer func(ctx context.Context, command []byte) (any, error)

func (n *fakeNode) Leader() raft.NodeID { return n.leader }
func (n *fakeNode) CheckRoom() error    { return n.room }

func (n *fakeNode) Abandoned() (commands, bytes int) { return n.abandoned.commands, n.abandoned.bytes }

func (n *fakeNode) ProposeAll(ctx context.Context, commands [][]byte) []node.Outcome {
	outcomes := make([]node.Outcome, len(commands))
	for i, command := range commands {
		n.mu.Lock()
		n.proposals++
		next := n.answers[min(n.proposals, len(n.answers))-1]
		n.mu.Unlock()
		outcomes[i].Result, outcomes[i].Err = next(ctx, command)
	}
	return outcomes
}

func (n *fakeNode) ReadIndex(ctx context.Context) (raft.Index, error) { return n.readIndex(ctx) }

// fails returns an answer with an error.
func fails(err error) answer {
	return func(context.Context, []byte) (any, error) { return nil, err }
}

func notLeader(leader raft.NodeID) answer { return fails(&raft.NotLeaderError{Leader: leader}) }

// becomes returns an answer with an outcome of the state machine.
func becomes(o outcome) answer {
	return func(context.Context, []byte) (any, error) { return &o, nil }
}

// leads returns an answer like that of a leader without followers: it applies the
// command to its own state.
func leads(t *testing.T, s *State) answer {
	return func(_ context.Context, command []byte) (any, error) {
		last := appliedID(t, s)
		id := raft.EntryID{Term: 1, Index: last.Index + 1}
		results, err := s.Apply([]raft.Entry{raft.NewEntry(id, raft.EntryCommand, command)})
		if err != nil {
			return nil, err
		}
		return results[0], nil
	}
}

// fakeWire is a forwarder with prepared answers, like fakeNode.
type fakeWire struct {
	answers []wireAnswer
	sentTo  []raft.NodeID
}

type wireAnswer func(ctx context.Context, command []byte) (reply []byte, sent bool, err error)

func (w *fakeWire) Forward(ctx context.Context, to raft.NodeID, command []byte) ([]byte, bool, error) {
	w.sentTo = append(w.sentTo, to)
	return w.answers[min(len(w.sentTo), len(w.answers))-1](ctx, command)
}

func (w *fakeWire) ForwardReserved(ctx context.Context, to raft.NodeID, command []byte) ([]byte, bool, error) {
	return w.Forward(ctx, to, command)
}

func (*fakeWire) RoundTrip() time.Duration { return 0 }

func replies(o outcome) wireAnswer {
	return func(context.Context, []byte) ([]byte, bool, error) { return o.encode(), true, nil }
}

func breaks(sent bool) wireAnswer {
	return func(context.Context, []byte) ([]byte, bool, error) {
		return nil, sent, errors.New("connection lost")
	}
}

// notSent returns an answer of a connection that sends nothing.
func notSent(err error) wireAnswer {
	return func(context.Context, []byte) ([]byte, bool, error) { return nil, false, err }
}

// executes returns an answer that executes the command on another store.
func executes(s *Store) wireAnswer {
	return func(ctx context.Context, command []byte) ([]byte, bool, error) {
		return s.Execute(ctx, command), true, nil
	}
}

// testTimeout is much longer than a request takes, even on a slow machine. Tests that wait for it
// run in virtual time.
const testTimeout = time.Minute

// inTime returns a context for a request, which needs a deadline.
func inTime(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	t.Cleanup(cancel)
	return ctx
}

// storeWith returns the store of node 1, with the given node and wire.
func storeWith(t *testing.T, n *fakeNode, w *fakeWire) *Store {
	t.Helper()
	return NewStore(openMem(t), n, w, StoreOptions{})
}

func TestStoreOnLeader(t *testing.T) {
	state := openMem(t)
	s := NewStore(state, &fakeNode{answers: []answer{leads(t, state)}}, &fakeWire{}, StoreOptions{})
	ctx := inTime(t)
	check := func(what string, got Result, err error, want Result) {
		t.Helper()
		if err != nil || got != want {
			t.Errorf("%s: %+v, %v; want %+v", what, got, err, want)
		}
	}
	key := []byte("key")
	r, err := s.Write(ctx, Write{Key: key, Value: []byte("1")})
	check("put", r, err, Result{Revision: 1})
	r, err = s.Write(ctx, Write{Key: key, Value: []byte("2"), Expected: new(uint64(1))})
	check("compare-and-set", r, err, Result{Revision: 2})
	_, err = s.Write(ctx, Write{Key: key, Value: []byte("3"), Expected: new(uint64(1))})
	if conflict, ok := errors.AsType[*ConflictError](err); !ok ||
		!reflect.DeepEqual(conflict, &ConflictError{Key: key, Expected: 1, Actual: 2}) {
		t.Errorf("error is %v, want a conflict", err)
	}
	item, found, err := s.Get(key)
	if err != nil || !found || string(item.Value) != "2" || item.Revision != 2 || item.Applied != 3 {
		t.Errorf("Get = %+v, %v, %v", item, found, err)
	}
	_, err = s.Write(ctx, Write{Key: key, Delete: true, Expected: new(uint64(1))})
	if conflict, ok := errors.AsType[*ConflictError](err); !ok || conflict.Actual != 2 {
		t.Errorf("error is %v, want a conflict", err)
	}
	r, err = s.Write(ctx, Write{Key: key, Delete: true, Expected: new(uint64(2))})
	check("compare-and-delete", r, err, Result{Revision: 5, Existed: true})
	r, err = s.Write(ctx, Write{Key: key, Delete: true})
	check("delete of nothing", r, err, Result{Revision: 6})
	if item, found, err := s.Get(key); found || err != nil || item.Applied != 6 {
		t.Errorf("Get of a deleted key = %+v, %v, %v", item, found, err)
	}
}

func TestStoreRejectsOversizedRequests(t *testing.T) {
	n := &fakeNode{answers: []answer{becomes(applied(1))}}
	n.readIndex = func(context.Context) (raft.Index, error) { n.proposals++; return 0, nil }
	s := NewStore(openMem(t), n, &fakeWire{}, StoreOptions{MaxValue: 10})
	ctx := inTime(t)
	large := make([]byte, MaxKey+1)
	largeSet := Write{Key: large[:1], Value: large[:11], Expected: new(uint64)}
	writing := func(w Write) func() error {
		return func() error { _, err := s.Write(ctx, w); return err }
	}
	for what, try := range map[string]struct {
		call func() error
		want error
	}{
		"put without key":          {writing(Write{Key: nil}), ErrKeyEmpty},
		"delete without key":       {writing(Write{Key: []byte{}, Delete: true}), ErrKeyEmpty},
		"get without key":          {func() error { _, _, err := s.Get(nil); return err }, ErrKeyEmpty},
		"linearizable without key": {func() error { _, _, err := s.LinearizableGet(ctx, nil); return err }, ErrKeyEmpty},
		"put with large key":       {writing(Write{Key: large}), raft.ErrTooLarge},
		"get with large key":       {func() error { _, _, err := s.Get(large); return err }, raft.ErrTooLarge},
		"put of large value":       {writing(Write{Key: large[:1], Value: large[:11]}), raft.ErrTooLarge},
		"set of large value":       {writing(largeSet), raft.ErrTooLarge},
	} {
		if err := try.call(); !errors.Is(err, try.want) {
			t.Errorf("%s: error is %v, want %v", what, err, try.want)
		}
	}
	if n.proposals != 0 {
		t.Errorf("%d invalid commands were proposed", n.proposals)
	}
	if _, err := s.Write(ctx, Write{Key: large[:MaxKey], Value: large[:10]}); err != nil {
		t.Errorf("largest key and value: %v", err)
	}
}

func TestMaxValueIsBoundedByEntrySize(t *testing.T) {
	n := &fakeNode{answers: []answer{func(_ context.Context, command []byte) (any, error) {
		if len(command) > raft.MaxEntryData {
			t.Errorf("a command of %d bytes was proposed, an entry holds %d", len(command), raft.MaxEntryData)
		}
		return becomes(applied(1))(nil, nil)
	}}}
	s := NewStore(openMem(t), n, &fakeWire{}, StoreOptions{MaxValue: 1 << 40})
	key, value := make([]byte, MaxKey), make([]byte, raft.MaxEntryData)
	_, err := s.Write(inTime(t), Write{Key: key, Value: value, Expected: new(uint64(1))})
	wantError(t, err, raft.ErrTooLarge)
	if _, err := s.Write(inTime(t), Write{Key: key, Value: value[:s.maxValue], Expected: new(uint64(1))}); err != nil {
		t.Error(err)
	}
}

func TestNodeErrorsReachCaller(t *testing.T) {
	for said, want := range map[error]error{
		raft.ErrBusy:                      raft.ErrBusy,
		node.ErrStopped:                   node.ErrStopped,
		node.ErrOutcomeUnknown:            node.ErrOutcomeUnknown,
		context.DeadlineExceeded:          node.ErrOutcomeUnknown, // not documented by node.Proposer, so the outcome is unknown
		errors.New("something new"):       node.ErrOutcomeUnknown,
		fmt.Errorf("x: %w", raft.ErrBusy): raft.ErrBusy,
		fmt.Errorf("%w: %w", node.ErrOutcomeUnknown, node.ErrStopped): node.ErrOutcomeUnknown,
	} {
		n := &fakeNode{answers: []answer{fails(said)}}
		_, err := storeWith(t, n, nil).Write(inTime(t), Write{Key: []byte("k")})
		if !errors.Is(err, want) {
			t.Errorf("%v becomes %v, want %v", said, err, want)
		}
		// A command of unknown outcome must not be proposed again.
		if n.proposals != 1 {
			t.Errorf("%v: proposed %d times, want once", said, n.proposals)
		}
	}
}

func TestDroppedCommandIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &fakeNode{answers: []answer{fails(node.ErrDropped), fails(node.ErrDropped), becomes(applied(9))}}
		r, err := storeWith(t, n, nil).Write(inTime(t), Write{Key: []byte("k")})
		if err != nil || r.Revision != 9 || n.proposals != 3 {
			t.Errorf("%+v, %v after %d proposals; want revision 9 after 3", r, err, n.proposals)
		}
	})
}

func TestWriteWithoutLeaderTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &fakeNode{answers: []answer{notLeader(raft.None)}}
		start := time.Now()
		_, err := storeWith(t, n, nil).Write(inTime(t), Write{Key: []byte("k")})
		wantError(t, err, raft.ErrNoLeader)
		if got := time.Since(start); got != testTimeout {
			t.Errorf("gave up after %s, want %s", got, testTimeout)
		}
		// At least 80 ms between attempts, except for a few quick ones at the start.
		if most := 10 + int(testTimeout/(maxPause/2)); n.proposals < 3 || n.proposals > most {
			t.Errorf("%d proposals in %s, want 3 to %d", n.proposals, testTimeout, most)
		}
	})
}

func TestWriteWaitsForNewLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := storeWith(t, &fakeNode{}, nil)
		elected := time.Now().Add(700 * time.Millisecond)
		s.proposer.(*fakeNode).answers = []answer{func(ctx context.Context, c []byte) (any, error) {
			if time.Now().Before(elected) {
				return notLeader(raft.None)(ctx, c)
			}
			return becomes(applied(2))(ctx, c)
		}}
		if _, err := s.Write(inTime(t), Write{Key: []byte("k")}); err != nil {
			t.Error(err)
		}
		if late := time.Since(elected); late > 2*maxPause {
			t.Errorf("the write took %s longer than the election", late)
		}
	})
}

// While a leader transfers its leadership, it rejects commands and knows no other
// leader. The store must wait.
func TestWriteWaitsForLeadershipTransfer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := observing(notLeader(raft.None), 2, raft.None, 3)
		w := wireFunc(func(_ context.Context, to raft.NodeID) (outcome, error) {
			if to == 2 {
				return outcome{code: outcomeNotLeader}, nil
			}
			return applied(9), nil
		})
		r, err := NewStore(openMem(t), n, w, StoreOptions{}).Write(inTime(t), Write{Key: []byte("k")})
		if err != nil || r.Revision != 9 {
			t.Errorf("%+v, %v", r, err)
		}
	})
}

func TestCanceledContextDoesNothing(t *testing.T) {
	n := &fakeNode{answers: []answer{becomes(applied(1))}}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := storeWith(t, n, nil).Write(ctx, Write{Key: []byte("k")})
	wantError(t, err, context.Canceled)
	if n.proposals != 0 {
		t.Error("the command was proposed")
	}
}

// stuckStore returns a store whose node does not respond until release is called.
func stuckStore(t *testing.T, opts StoreOptions) (s *Store, entered <-chan struct{}, release func()) {
	t.Helper()
	in, out := make(chan struct{}, 100), make(chan struct{})
	wait := func() { in <- struct{}{}; <-out }
	n := &fakeNode{
		answers: []answer{func(ctx context.Context, c []byte) (any, error) {
			wait()
			return becomes(applied(1))(ctx, c)
		}},
		readIndex: func(context.Context) (raft.Index, error) { wait(); return 1, nil },
	}
	return NewStore(openMem(t), n, &fakeWire{}, opts), in, sync.OnceFunc(func() { close(out) })
}

func TestWaitingWriteKeepsOnlyItsEncoding(t *testing.T) {
	s, entered, release := stuckStore(t, StoreOptions{})
	values := make(chan weak.Pointer[byte], 1)
	var writing sync.WaitGroup
	writing.Go(func() {
		value := make([]byte, DefaultMaxValue)
		values <- weak.Make(&value[0])
		if _, err := s.Write(t.Context(), Write{Key: []byte("k"), Value: value}); err != nil {
			t.Error(err)
		}
	})
	<-entered
	runtime.GC()
	if (<-values).Value() != nil {
		t.Error("the value is still in memory")
	}
	release()
	writing.Wait()
}

func TestWaitingRequestsAreLimited(t *testing.T) {
	s, entered, release := stuckStore(t, StoreOptions{MaxRequests: 3})
	key := []byte("k")
	var waiting sync.WaitGroup
	for _, request := range []func() error{
		func() error { _, err := s.Write(inTime(t), Write{Key: key}); return err },
		func() error { _, _, err := s.LinearizableGet(inTime(t), key); return err },
		func() error { _, err := decodeOutcome(s.Execute(inTime(t), put("k", "v").encode())); return err },
	} {
		waiting.Go(func() {
			if err := request(); err != nil {
				t.Errorf("an admitted request failed: %v", err)
			}
		})
		<-entered
	}
	_, err := s.Write(inTime(t), Write{Key: key})
	wantError(t, err, raft.ErrBusy)
	_, _, err = s.LinearizableGet(inTime(t), key)
	wantError(t, err, raft.ErrBusy)
	if o, _ := decodeOutcome(s.Execute(inTime(t), put("k", "v").encode())); o.code != outcomeBusy {
		t.Errorf("a forwarded command ends as %+v, want busy", o)
	}
	if _, _, err := s.Get(key); err != nil {
		t.Errorf("a local read needs no waiting, but failed with %v", err)
	}
	release()
	waiting.Wait()
	if _, err := s.Write(inTime(t), Write{Key: key}); err != nil {
		t.Errorf("after the other requests have ended: %v", err)
	}
}

func TestWaitingBytesAreLimited(t *testing.T) {
	s, entered, release := stuckStore(t, StoreOptions{MaxBytes: 1000})
	key, large := []byte("k"), []byte(strings.Repeat("v", 2000))
	var waiting sync.WaitGroup
	waiting.Go(func() {
		if _, err := s.Write(inTime(t), Write{Key: key, Value: large}); err != nil {
			t.Errorf("a command over the limit, alone: %v", err)
		}
	})
	<-entered
	_, err := s.Write(inTime(t), Write{Key: key})
	wantError(t, err, raft.ErrBusy)
	release()
	waiting.Wait()
	if s.waiting.requests != 0 || s.waiting.bytes != 0 {
		t.Errorf("%d requests with %d bytes are still counted as waiting", s.waiting.requests, s.waiting.bytes)
	}
}

// Pitfall 67.
// Rules: read.wait.
func TestConfirmedReadWaitsForReadIndex(t *testing.T) {
	state := openMem(t)
	l := logOf(put("k", "old"), put("k", "new"))
	mustApply(t, state, l[:1])
	n := &fakeNode{readIndex: func(ctx context.Context) (raft.Index, error) {
		if deadline, ok := ctx.Deadline(); !ok || time.Until(deadline) > testTimeout {
			t.Error("the read has no time limit")
		}
		mustApply(t, state, l[1:]) // the node catches up to the read index
		return 2, nil
	}}
	item, found, err := NewStore(state, n, &fakeWire{}, StoreOptions{}).LinearizableGet(inTime(t), []byte("k"))
	if err != nil || !found || string(item.Value) != "new" || item.Applied < 2 {
		t.Errorf("read %+v, %v, %v; want the new value", item, found, err)
	}
}

func TestUnconfirmedReadFails(t *testing.T) {
	for said, want := range map[error]error{
		node.ErrNoQuorum:         node.ErrNoQuorum,
		raft.ErrBusy:             raft.ErrBusy,
		node.ErrStopped:          node.ErrStopped,
		context.DeadlineExceeded: context.DeadlineExceeded,
	} {
		state := openMem(t)
		mustApply(t, state, logOf(put("k", "stale")))
		n := &fakeNode{readIndex: func(context.Context) (raft.Index, error) { return 0, said }}
		item, found, err := NewStore(state, n, &fakeWire{}, StoreOptions{}).LinearizableGet(inTime(t), []byte("k"))
		wantError(t, err, want)
		if found || item.Value != nil {
			t.Errorf("%v: the failed read returns %+v", said, item)
		}
	}
}

// maxPause is the longest pause of [node.Retry].
const maxPause = 160 * time.Millisecond
