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
	"slices"
	"strings"
	"testing"
	"time"

	"balsa/gossip"
	"balsa/gossip/bootstrap"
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
	f, name := &founders{t: t}, rand.Text()
	for i := range f.configs {
		f.configs[i] = testConfig(t, raft.NodeID(i+1))
		f.configs[i].BootstrapExpect, f.configs[i].Gossip.Cluster = 3, name
	}
	return f
}

func (f *founders) start(i int, initial string) {
	f.configs[i].Seeds = f.seeds
	f.running[i] = start(f.t, f.configs[i], &text{b: []byte(initial)})
	f.seeds = append(f.seeds, f.running[i].server.Gossip.Self().GossipAddr)
}

func TestFoundersWithoutImportGetItFromTheOthers(t *testing.T) {
	for _, states := range [][3]string{{"", "imported", "imported"}, {"imported", "imported", ""}, {"", "imported", ""}} {
		inBubble(t, func(t *testing.T) {
			f := newFounders(t)
			for i, state := range states {
				f.start(i, state)
			}
			f.expect("imported")
		})
	}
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
		for i, state := range []string{"", "imported", ""} {
			f.startByName(i, state, func(addr string) string { return addr })
		}
		time.Sleep(time.Minute) // each new connection first waits for a lookup
		f.expect("imported")
	})
}

func TestFounderIsNotMistakenForNodeAtItsGossipHost(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		f := newFounders(t)
		stranger := newFounders(t)
		stranger.start(2, "")
		for i := range 2 {
			f.startByName(i, "", func(string) string { return stranger.running[2].server.cfg.Gossip.RPCAddr })
		}
		time.Sleep(time.Minute)
		second, _ := f.running[1].server.planAlone()
		if answer, err := f.running[0].server.askSize(t.Context(), second.Servers[0]); !isUnresolved(err) {
			t.Errorf("got %+v, %v; want the error of the lookup", answer, err)
		}
	})
}

func TestFounderWithoutSnapshotDoesNotUseAnotherInitialState(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		f := newFounders(t)
		for i := range f.running {
			f.start(i, fmt.Sprint("secret ", i+1))
		}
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
		restored := testConfig(t, 1)
		check(t, Restore(t.Context(), restored, &text{b: []byte("secret 1")}, f.configs[0].DataDir))
		start(t, restored, new(text)).expect("secret 1!")
	})
}

func TestFoundersSayThatTheyWaitForInitialState(t *testing.T) {
	const waits = "waits for the cluster's initial state"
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

// beforeSave calls hook whenever a founder is about to save its state. An error prevents that.
func (f *founders) beforeSave(i int, hook func() error) {
	s := f.running[i].server
	save := s.saveInitial
	s.saveInitial = func(cluster gossip.UUID, first raft.Entry) error {
		if err := hook(); err != nil {
			return err
		}
		return save(cluster, first)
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
		f.expect("secret 1")
		time.Sleep(30 * time.Second)
	})
}

// A founder restarts with another state and address after node 1 was chosen, but before its state is saved.
func TestFoundingSurvivesRestart(t *testing.T) {
	for _, test := range []struct {
		founder     int
		state, want string
	}{{0, "d", "d"}, {0, "", "b"}, {1, "d", "a"}, {1, "larger", "a"}, {2, "", "a"}} {
		t.Run(fmt.Sprint(test), func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				f, repaired := newFounders(t), time.Now().Add(20*time.Second)
				f.start(0, "a")
				f.beforeSave(0, func() error {
					if time.Now().Before(repaired) {
						return errors.New("not yet")
					}
					return nil
				})
				f.start(1, "b")
				f.start(2, "c")
				time.Sleep(5 * time.Second)
				check(t, f.running[test.founder].Close())
				f.start(test.founder, test.state)
				f.expect(test.want)
			})
		})
	}
}

// Node 2 is chosen between node 1's first and second question.
func TestFounderBacksOffIfAnotherWasChosenMeanwhile(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		f := newFounders(t)
		f.start(1, "b")
		second, cfg, questions := f.running[1].server, inMemory(f.configs[0]), 0
		dial := cfg.RPC.Dial
		cfg.RPC.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			if questions++; questions == 2 {
				second.initialSize.Store(chosenSize)
			}
			return dial(ctx, addr)
		}
		first := startAsGiven(t, cfg, &text{b: []byte("a")}).server
		a, _ := first.planAlone()
		b, _ := second.planAlone()
		wantError(t, first.bootstrapWithOthers(t.Context(), bootstrap.Plan{Servers: append(a.Servers, b.Servers...)}), "node 2 takes precedence")
		if first.initialSize.Load() == chosenSize {
			t.Error("node 1 still counts as chosen")
		}
	})
}

// Node 3 has agreed, but stops before the cluster exists. When it returns, node 1 is down.
// Node 2 has restarted in the meantime, and so knows the plan only from the snapshot.
func TestLateFounderGetsStateOfCluster(t *testing.T) {
	for _, late := range []string{"", "IMPORTED", "something larger"} {
		inBubble(t, func(t *testing.T) {
			f, saving := newFounders(t), make(chan error)
			f.start(0, "imported")
			f.beforeSave(0, func() error { saving <- nil; return <-saving })
			f.start(1, "imported")
			f.start(2, "imported")
			<-saving
			saving <- f.running[2].Close()
			f.running[0].append("+", "imported+")
			for _, r := range slices.Backward(f.running[:]) {
				check(t, r.Close())
			}
			f.start(1, "")
			f.start(2, late)
			f.running[2].expect("imported+")
		})
	}
}
