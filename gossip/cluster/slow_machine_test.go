package cluster

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"balsa/linearizability_test/level"
	"balsa/raft"
	"balsa/raft/node"
	"balsa/rpc"
)

// gate blocks the user's code while it is shut.
type gate struct {
	shut            atomic.Bool
	entered, opened chan struct{}
	open            func()
}

// newGate returns a gate that is not shut yet. Defer its open, so that the replicas can stop.
func newGate() *gate {
	g := &gate{entered: make(chan struct{}, 100), opened: make(chan struct{})}
	g.open = sync.OnceFunc(func() { g.shut.Store(false); close(g.opened) })
	return g
}

func (g *gate) pass() {
	if g.shut.Load() {
		g.entered <- struct{}{}
		<-g.opened
	}
}

// blockReader returns when a callback of Read waits at the gate.
func (g *gate) blockReader(r *Replica) {
	g.shut.Store(true)
	go r.Read(context.Background(), g.pass)
	<-g.entered
}

// gatedText is a text whose snapshots pass a gate.
type gatedText struct {
	text
	gate *gate
}

func (m *gatedText) MarshalBinary() ([]byte, error) {
	m.gate.pass()
	return m.text.MarshalBinary()
}

func (m *gatedText) UnmarshalBinary(b []byte) error {
	m.gate.pass()
	return m.text.UnmarshalBinary(b)
}

// warningLog collects the warnings of replicas.
type warningLog struct {
	mu    sync.Mutex
	lines bytes.Buffer
}

func (w *warningLog) Write(line []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.lines.Write(line)
}

func (w *warningLog) String() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.lines.String()
}

func (w *warningLog) attach(cfg *Config) {
	cfg.Logger = slog.New(slog.NewTextHandler(w, &slog.HandlerOptions{Level: slog.LevelWarn}))
}

func (w *warningLog) await(t *testing.T, text string) {
	t.Helper()
	for ctx := testContext(t); ; time.Sleep(10 * time.Millisecond) {
		lines := w.String()
		if strings.Contains(lines, text) {
			return
		}
		if ctx.Err() != nil {
			t.Fatalf("no warning contains %q:\n%s", text, lines)
		}
	}
}

// expiredRead returns the error of a read that cannot be served, once a leader confirms it before its deadline.
func expiredRead(t *testing.T, r *Replica) error {
	for limit := 100 * time.Millisecond; ; limit *= 2 {
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		err := r.Read(ctx, func() { t.Error("f was called") })
		cancel()
		if limit > 10*time.Second || !errors.Is(err, node.ErrNoQuorum) {
			return err
		}
	}
}

func TestBlockedReadOnLeaderDoesNotStopWrites(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g, log := newGate(), new(warningLog)
		defer g.open()
		all := startCluster(t, 3, nil, log.attach)
		g.blockReader(all[0].Replica)
		go all[0].Propose(t.Context(), []byte("a"))
		log.await(t, "transferring leadership")
		log.await(t, "waits for a Read callback")
		all[1].expect("a")
		for ctx := testContext(t); all[0].node.Leader() == all[0].server.cfg.ID && ctx.Err() == nil; {
			time.Sleep(10 * time.Millisecond)
		}
		all[0].append("b", "ab")

		err := expiredRead(t, all[0].Replica)
		if wantError(t, err, "waits for a Read callback"); !errors.Is(err, node.ErrNotApplied) || errors.Is(err, node.ErrNoQuorum) {
			t.Errorf("the error of the read is %v", err)
		}
		g.open()
		all[0].expect("ab")
	})
}

func TestSlowMarshalBinaryDelaysOnlyCloseWhichWarns(t *testing.T) {
	level.CI(t)
	t.Parallel()
	g, log, cfg := newGate(), new(warningLog), testConfig(t, 1)
	defer g.open()
	log.attach(&cfg)
	r, err := Replicate(t.Context(), cfg, &gatedText{gate: g})
	check(t, err)
	_, err = r.Propose(testContext(t), []byte("a"))
	check(t, err)
	g.shut.Store(true)
	go r.state.Flush()
	<-g.entered

	err = expiredRead(t, r)
	if wantError(t, err, "MarshalBinary"); !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, node.ErrNoQuorum) {
		t.Errorf("the error of the read is %v", err)
	}
	read, closed := make(chan error), make(chan error)
	go func() { read <- r.Read(context.Background(), func() { t.Error("f was called") }) }()
	go func() { closed <- r.Close() }()
	if err := <-read; !errors.Is(err, node.ErrStopped) {
		t.Errorf("a read during Close: %v", err)
	}
	log.await(t, "stopping, and waits for MarshalBinary")
	g.open()
	check(t, <-closed)
}

func TestForwardedCommandNamesLeaderThatItWaitedFor(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g := newGate()
		defer g.open()
		g.shut.Store(true)
		all := startCluster(t, 2, func(string) { g.pass() })
		ctx, cancel := context.WithCancel(t.Context())
		go func() { <-g.entered; cancel() }()
		_, err := all[1].Propose(ctx, []byte("a"))
		wantError(t, err, "outcome unknown", "context canceled", "the leader, node")
	})
}

func TestStartedCallbackIsAwaited(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r, finished := start(t, testConfig(t, 1), new(text)), false
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		err := r.Read(ctx, func() {
			cancel()
			time.Sleep(50 * time.Millisecond)
			finished = true
		})
		if err != nil || !finished {
			t.Errorf("Read has returned %v, and its callback has finished: %v", err, finished)
		}
	})
}

func TestPanicOfCallbackLeavesReplicaUsable(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		r := start(t, testConfig(t, 1), new(text))
		defer func() {
			if recover() == nil {
				t.Error("the panic has not reached the caller")
			}
			r.append("a", "a")
		}()
		_ = r.Read(testContext(t), func() { panic("wrong") })
	})
}

func TestShutdownGivesUpAndContinues(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g, cfg := newGate(), testConfig(t, 1)
		defer g.open()
		// As Replicate, but without run, which has the real limit.
		r := &Replica{started: make(chan struct{}), running: t.Context()}
		own := inMemory(cfg)
		check(t, r.start(t.Context(), own, new(text)))
		testReplica{r, t, nil}.append("a", "a")
		g.blockReader(r)
		wantError(t, r.shutDownWithin(100*time.Millisecond, errClosed), "a Read callback", "stays locked")
		g.open()
		for ctx := testContext(t); ; time.Sleep(10 * time.Millisecond) {
			m := new(text)
			if again, err := Replicate(ctx, inMemory(cfg), m); err == nil {
				testReplica{again, t, m}.expect("a")
				check(t, again.Close())
				return
			}
			check(t, ctx.Err())
		}
	})
}

func TestCloseEndsInitThatWaitsForCallback(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g, cfg := newGate(), testConfig(t, 1)
		defer g.open()
		cfg.Seeds = absentSeed()
		r := start(t, cfg, new(text))
		g.shut.Store(true)
		go r.ReadLocal(context.Background(), g.pass)
		<-g.entered
		time.AfterFunc(time.Second, func() { _ = r.Close() })
		wantError(t, r.Init(t.Context(), 1), "the replica was closed")
	})
}

func TestReplicateHonoursContextDuringUnmarshalBinary(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g, cfg := newGate(), filled(t)
		defer g.open()
		g.shut.Store(true)
		ctx, cancel := context.WithCancel(t.Context())
		go func() { <-g.entered; cancel() }()
		_, err := Replicate(ctx, inMemory(cfg), &gatedText{gate: g})
		wantError(t, err, "UnmarshalBinary", "context canceled")
		start(t, cfg, new(text)).expect("ab")
	})
}

func TestStateOfMachineThatEndsItsGoroutineIsNotSaved(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg, exiting := filled(t), make(chan struct{})
		r := start(t, cfg, &text{onApply: func(string) { close(exiting); runtime.Goexit() }})
		go r.Propose(t.Context(), []byte("c"))
		<-exiting
		wantError(t, r.Close(), "runtime.Goexit")
		start(t, cfg, new(text)).expect("abc")
	})
}

func TestInitialStateReachesNewNodesAndSurvivesCrash(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		cfg := testConfig(t, 1)
		cfg.Gossip.Cluster = rand.Text()
		first := start(t, cfg, &text{b: []byte("loaded")})
		first.append("+", "loaded+")
		first.stop(errors.New("crash")) // without a last snapshot
		wantError(t, first.failure(), "crash")
		first = start(t, cfg, new(text))
		first.expect("loaded+")

		for i, own := range []string{"", "loaded", "other"} {
			joining := testConfig(t, raft.NodeID(2+i))
			joining.Gossip.Cluster, joining.Seeds = cfg.Gossip.Cluster, []string{first.server.Gossip.Self().GossipAddr}
			start(t, joining, &text{b: []byte(own)}).expect("loaded+")
		}
	})
}

// sized returns nil for an empty command, and otherwise as many bytes as the command names. It then
// overwrites its command and its previous result.
type sized struct {
	text
	previous []byte
}

func (m *sized) Apply(command []byte) []byte {
	size, err := strconv.Atoi(string(command))
	clear(command)
	clear(m.previous)
	if m.previous = nil; err == nil {
		m.previous = append([]byte{}, bytes.Repeat([]byte("x"), size)...)
	}
	return m.previous
}

func TestResultIsTheSameOnEveryNode(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var all []*Replica
		name := rand.Text()
		for id := range raft.NodeID(2) {
			cfg := testConfig(t, id+1)
			cfg.Gossip.Cluster, cfg.Node.Election = name, time.Second
			if id > 0 {
				cfg.Seeds = []string{all[0].server.Gossip.Self().GossipAddr}
			}
			r, err := Replicate(t.Context(), inMemory(cfg), new(sized))
			check(t, err)
			defer r.Close()
			all = append(all, r)
		}
		for i, r := range all {
			results := map[string][]byte{}
			for _, command := range []string{"3", "", "0", strconv.Itoa(rpc.MaxCommand - 1)} {
				result, err := r.Propose(testContext(t), []byte(command))
				check(t, err)
				results[command] = result
			}
			if string(results["3"]) != "xxx" || results[""] != nil || results["0"] == nil || len(results["0"]) > 0 {
				t.Errorf("node %d: the results are %#v, %#v and %#v", i+1, results["3"], results[""], results["0"])
			}
			result, err := r.Propose(testContext(t), []byte(strconv.Itoa(rpc.MaxCommand)))
			if result != nil || !errors.Is(err, rpc.ErrReplyTooLarge) || !errors.Is(err, node.ErrOutcomeUnknown) || errors.Is(err, raft.ErrTooLarge) {
				t.Errorf("node %d: a large result has %d bytes, and the error %v", i+1, len(result), err)
			}
		}
	})
}
