package kv

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"balsa/raft"
	"balsa/raft/node"
)

// slowCluster completes commands one after the other, at a limited speed. Like a log, it
// also works on those whose callers have given up.
type slowCluster struct {
	bytesPerSecond int

	mu   sync.Mutex
	idle time.Time // when all commands will be complete
}

func (c *slowCluster) execute(ctx context.Context, command []byte) (any, error) {
	c.mu.Lock()
	if now := time.Now(); c.idle.Before(now) {
		c.idle = now
	}
	c.idle = c.idle.Add(time.Duration(len(command)) * time.Second / time.Duration(c.bytesPerSecond))
	complete := time.After(time.Until(c.idle))
	c.mu.Unlock()
	select {
	case <-complete:
		return becomes(applied(1))(ctx, command)
	case <-ctx.Done():
		return nil, node.ErrOutcomeUnknown
	}
}

// Many more clients than the cluster can serve must not reduce the number of writes that
// it completes. The other writes are rejected at once, and none misses its deadline.
func TestOverloadedClusterCompletesWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const perSecond, seconds = 8, 10
		cluster := slowCluster{bytesPerSecond: perSecond << 20}
		s := NewStore(openMem(t), &fakeNode{answers: []answer{cluster.execute}}, &fakeWire{}, StoreOptions{})
		value := make([]byte, 1<<20-100)
		end := time.Now().Add(seconds * time.Second)
		var completed [128]int
		var clients sync.WaitGroup
		for i := range completed {
			clients.Go(func() {
				for time.Now().Before(end) {
					began := time.Now()
					ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
					_, err := s.Write(ctx, Write{Key: []byte("k"), Value: value})
					cancel()
					switch took := time.Since(began); {
					case err == nil:
						completed[i]++
					case !errors.Is(err, raft.ErrBusy):
						t.Errorf("after %v: %v", took, err)
					case took > 0:
						t.Errorf("the store took %v to reject a write", took)
					default:
						time.Sleep(time.Second)
					}
				}
			})
		}
		clients.Wait()
		total := 0
		for _, n := range completed {
			total += n
		}
		t.Logf("%d of %d possible writes were completed", total, perSecond*seconds)
		if total < perSecond*seconds/2 {
			t.Error("the cluster was busy with other things than its clients' writes")
		}
	})
}

// Reads add nothing to the log, so the limit for bytes does not apply to them.
func TestReadsAreAcceptedWhileWritesAreRejected(t *testing.T) {
	entered, release := make(chan struct{}), make(chan struct{})
	n := &fakeNode{
		answers: []answer{func(ctx context.Context, c []byte) (any, error) {
			close(entered)
			<-release
			return becomes(applied(1))(ctx, c)
		}},
		readIndex: func(context.Context) (raft.Index, error) { return 0, nil },
	}
	s := NewStore(openMem(t), n, &fakeWire{}, StoreOptions{MaxBytes: 1000})
	var write sync.WaitGroup
	write.Go(func() {
		if _, err := s.Write(inTime(t), Write{Key: []byte("k"), Value: make([]byte, 2000)}); err != nil {
			t.Error(err)
		}
	})
	<-entered
	if s.Accepts(1) {
		t.Error("the store does not report that it rejects writes")
	}
	if _, _, err := s.LinearizableGet(inTime(t), []byte("k")); err != nil {
		t.Errorf("a read: %v", err)
	}
	close(release)
	write.Wait()
	if !s.Accepts(2000) {
		t.Error("the store rejects a write although no other one waits")
	}
}

func TestSmallWritesDoNotKeepOutLargeOne(t *testing.T) {
	const limit = 4 << 20
	l := newLimiter(DefaultMaxRequests, limit)
	l.enter(64, 64<<12)
	if _, ok := l.enter(1, 2*limit); !ok {
		t.Error("the large write was rejected")
	}
	if _, ok := l.enter(1, 2*limit); ok {
		t.Error("a second one was accepted")
	}
}

// However slow the cluster is, the limit holds the longest value and small writes of other clients.
func TestLargeWriteDoesNotKeepOutSmallOnes(t *testing.T) {
	const longest = 8 << 20
	l := NewStore(openMem(t), &fakeNode{}, &fakeWire{}, StoreOptions{MaxValue: longest}).waiting
	l.measured(longest, time.Minute, true)
	for _, size := range []int{MaxKey + longest, 4 << 10} {
		if _, ok := l.enter(1, size); !ok {
			t.Errorf("a write of %d bytes was rejected", size)
		}
	}
}

// A waiter reads the lock and its queue.
func TestBatchesDoNotKeepOutSingleReads(t *testing.T) {
	for _, limit := range []int{16, DefaultMaxRequests} {
		n := &fakeNode{readIndex: func(context.Context) (raft.Index, error) { return 0, nil }}
		s := NewStore(openMem(t), n, &fakeWire{}, StoreOptions{MaxRequests: limit})
		for ok := true; ok; {
			_, ok = s.waiting.enter(MaxBatch, 0)
		}
		if _, _, err := s.LinearizableGet(inTime(t), []byte("lock")); err != nil {
			t.Errorf("with a limit of %d: %v", limit, err)
		}
	}
}

// Otherwise, a client with a short timeout could make renewals wait behind a log of any length.
func TestAbandonedWritesCountAgainstLimits(t *testing.T) {
	n := &fakeNode{answers: []answer{becomes(applied(1))}}
	s := NewStore(openMem(t), n, &fakeWire{}, StoreOptions{MaxRequests: 10, MaxBytes: 1000})
	for _, c := range []struct {
		commands, bytes int
		want            error
	}{{10, 10, raft.ErrBusy}, {1, 1000, raft.ErrBusy}, {9, 900, nil}} {
		n.abandoned.commands = c.commands
		n.abandoned.bytes = c.bytes
		_, err := s.Write(inTime(t), Write{Key: []byte("k")})
		wantError(t, err, c.want)
	}
}

func TestAbandonedWriteDoesNotRaiseLimit(t *testing.T) {
	l := newLimiter(DefaultMaxRequests, defaultMaxBytes)
	l.measured(freeBytes, maxWait, true)
	if l.measured(freeBytes, time.Millisecond, false); l.limit != freeBytes {
		t.Errorf("the limit is %d", l.limit)
	}
}

func TestTransactionCountsItsSteps(t *testing.T) {
	c := transact(transaction{conditions: []condition{at("a", 1)}, then: []command{put("a", ""), del("b")}, otherwise: []command{del("a")}})
	c.request = RequestID{Session: 1, Serial: 1}
	l := newLimiter(DefaultMaxRequests, defaultMaxBytes)
	admitted := l.admit([]*submission{{encoded: c.encode()}})
	if l.bytes != 4*stepBytes {
		t.Fatalf("four short steps count %d bytes", l.bytes)
	}
	if l.release(admitted); l.requests != 0 || l.bytes != 0 {
		t.Errorf("after the transaction, %d requests with %d bytes still count", l.requests, l.bytes)
	}
}
