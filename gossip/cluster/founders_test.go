package cluster

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"balsa/raft"
	"balsa/raft/node"
)

// founders starts the nodes of one new cluster. They keep their directories, and get new addresses.
type founders struct {
	t       *testing.T
	configs [3]Config
	running [3]testReplica
	seeds   []string
}

func newFounders(t *testing.T) *founders {
	f, name := &founders{t: t, seeds: absentSeed()}, rand.Text()
	for i := range f.configs {
		f.configs[i] = testConfig(t, raft.NodeID(i+1))
		f.configs[i].Gossip.Cluster = name
	}
	return f
}

func (f *founders) start(i int, initial string) {
	f.configs[i].Seeds = f.seeds
	f.running[i] = start(f.t, f.configs[i], &text{b: []byte(initial)})
	f.seeds = append(f.seeds, f.running[i].server.Gossip.Self().GossipAddr)
}

func (f *founders) init() {
	f.t.Helper()
	initAll(f.running[:]...)
}

// startByName starts a founder that announces a host name, and whose lookups all time out. redirect returns the
// address that a dial to an IP address reaches.
func (f *founders) startByName(i int, initial string, redirect func(addr string) string) {
	cfg := inMemory(f.configs[i])
	cfg.Seeds = f.seeds
	cfg.Gossip.RPCAddr = fmt.Sprint("node", i+1, rpcPort)
	dial := cfg.RPC.Dial
	cfg.RPC.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		if strings.HasPrefix(addr, "node") {
			<-ctx.Done()
			return nil, &net.DNSError{Err: "i/o timeout", IsTimeout: true}
		}
		return dial(ctx, redirect(addr))
	}
	f.running[i] = startAsGiven(f.t, cfg, &text{b: []byte(initial)})
	f.seeds = append(f.seeds, f.running[i].server.Gossip.Self().GossipAddr)
}

func TestFoundersBootstrapDespiteSlowLookups(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		f := newFounders(t)
		for i, state := range []string{"imported", "", "something larger"} {
			f.startByName(i, state, func(addr string) string { return addr })
		}
		f.init()
		time.Sleep(time.Minute) // each new connection first waits for a lookup
		f.expect("imported")
	})
}

func TestFounderIsNotMistakenForNodeAtItsGossipHost(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		f := newFounders(t)
		stranger := newFounders(t)
		stranger.start(1, "")
		for i := range 2 {
			f.startByName(i, "", func(string) string { return stranger.running[1].server.cfg.Gossip.RPCAddr })
		}
		wantError(t, f.running[0].Init(testContext(t), 1, 2), "cannot reach node 2", "another data directory")
		if !stranger.running[1].log.Empty() || !f.running[0].log.Empty() {
			t.Error("a cluster was created")
		}
	})
}

func TestFounderWithoutSnapshotDoesNotUseAnotherInitialState(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		f := newFounders(t)
		for i := range f.running {
			f.start(i, fmt.Sprint("secret ", i+1))
		}
		f.init()
		f.running[0].append("!", "secret 1!")
		f.expect("secret 1!")
		for i, cfg := range f.configs {
			check(t, errors.Join(f.running[i].Close(), os.Remove(filepath.Join(cfg.DataDir, "snapshot"))))
			r, err := Replicate(t.Context(), inMemory(cfg), &text{b: []byte("secret 9")})
			if err == nil {
				check(t, r.Close())
			}
			wantError(t, err, "is missing or too old", "Replica.Remove")
			if hasFirstEntry := i == 0; strings.Contains(err.Error(), "call Restore") != hasFirstEntry {
				t.Errorf("node %d: %v", cfg.ID, err)
			}
		}
		cfg := testConfig(t, 1)
		check(t, Restore(t.Context(), cfg, &text{b: []byte("secret 1")}, f.configs[0].DataDir))
		restored := start(t, cfg, new(text))
		check(t, restored.Init(testContext(t), 1))
		restored.expect("secret 1!")
	})
}

func TestFoundersSayThatTheyWaitForInitialState(t *testing.T) {
	const waits = "waits for the cluster's state"
	wantText := func(r testReplica, want bool) {
		r.t.Helper()
		_, proposeErr := r.Propose(testContext(r.t), []byte("a"))
		readErr := r.Read(testContext(r.t), func() {})
		for kind, err := range map[error]error{raft.ErrNoLeader: proposeErr, node.ErrNoQuorum: readErr} {
			if !errors.Is(err, kind) || !errors.Is(err, context.DeadlineExceeded) || strings.Contains(err.Error(), waits) != want {
				r.t.Errorf("node %d: %v", r.server.cfg.ID, err)
			}
		}
	}
	inBubble(t, func(t *testing.T) {
		f := newFounders(t)
		f.configs[0].Node.Election = time.Hour // node 1 has the state, and does not lead before it is lost
		for i := range f.running {
			f.start(i, "state")
		}
		f.init()
		<-f.running[1].started
		<-f.running[2].started
		check(t, f.running[0].Close())
		wantText(f.running[1], true)
		check(t, f.running[2].Close())
		f.start(2, "state")
		wantText(f.running[2], true)
	})
	inBubble(t, func(t *testing.T) {
		all := startCluster(t, 3, nil)
		check(t, errors.Join(all[1].Close(), all[2].Close()))
		time.Sleep(time.Minute)
		wantText(all[0], false)
	})
}

func (f *founders) expect(state string) {
	f.t.Helper()
	for _, r := range f.running {
		r.expect(state)
	}
}

// failingLog fails the test with each line.
type failingLog struct{ t *testing.T }

func (l failingLog) Write(line []byte) (int, error) {
	l.t.Errorf("%s", line)
	return len(line), nil
}

func TestFoundersWithDifferentStatesAgreeWithoutWarning(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		f, level := newFounders(t), new(slog.LevelVar)
		level.Set(slog.LevelWarn)
		defer level.Set(slog.LevelError + 1)
		for i := range f.running {
			f.configs[i].Logger = slog.New(slog.NewTextHandler(failingLog{t}, &slog.HandlerOptions{Level: level}))
			f.start(i, fmt.Sprint("secret ", i+1))
		}
		f.init()
		f.expect("secret 1")
		time.Sleep(30 * time.Second)
	})
}

func TestInitDoesNotMarshalDuringRead(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		g, cfg := newGate(), testConfig(t, 1)
		cfg.Seeds = absentSeed()
		r := start(t, cfg, new(text))
		g.shut.Store(true)
		go r.ReadLocal(context.Background(), g.pass)
		<-g.entered
		wantError(t, r.Init(testContext(t), 1), "no cluster was created", "deadline")
		g.open()
		initAll(r)
		r.append("a", "a")
	})
}
