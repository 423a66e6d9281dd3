package node

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"balsa/raft"
)

// slowMachine is a machine whose calls take time. It applies nothing while it takes a snapshot.
type slowMachine struct {
	*machine
	stalled                             atomic.Bool
	perCommand, perSnapshot, perInstall atomic.Int64
	busyUntil                           atomic.Int64
	over                                context.Context
}

func (m *slowMachine) Apply(entries []raft.Entry) ([]any, error) {
	for (m.stalled.Load() || time.Now().UnixNano() < m.busyUntil.Load()) && m.over.Err() == nil {
		time.Sleep(10 * time.Millisecond)
	}
	for _, e := range entries {
		if e.Kind == raft.EntryCommand {
			time.Sleep(time.Duration(m.perCommand.Load()))
		}
	}
	return m.machine.Apply(entries)
}

func (m *slowMachine) Snapshot() (SnapshotSource, error) {
	m.busyUntil.Store(time.Now().UnixNano() + m.perSnapshot.Load())
	time.Sleep(time.Duration(m.perSnapshot.Load()))
	return m.machine.Snapshot()
}

func (m *slowMachine) Install(writer SnapshotSink) error {
	time.Sleep(time.Duration(m.perInstall.Load()))
	return m.machine.Install(writer)
}

// slowCluster has three nodes, of which node 1 leads at first.
type slowCluster struct {
	*testCluster
	machines [5]slowMachine // by ID
	term     raft.Term

	logMu    sync.Mutex
	warnings bytes.Buffer
}

func newSlowCluster(t *testing.T, changes ...func(raft.NodeID, *Config)) *slowCluster {
	c := &slowCluster{testCluster: newCluster(t, 3)}
	c.start(func(id raft.NodeID, cfg *Config) {
		m := &c.machines[id]
		m.machine, m.over = c.kvs[id], t.Context()
		cfg.StateMachine, cfg.BusyWith = m, func() string { return "the test" }
		cfg.Logger = slog.New(slog.NewTextHandler(c, &slog.HandlerOptions{Level: slog.LevelWarn}))
		for _, change := range changes {
			change(id, cfg)
		}
	})
	if leader := c.leader(); leader != c.nodes[1] {
		check(t, leader.TransferLeadership(t.Context(), 1))
	}
	c.propose(c.leader(), 1, "first")
	c.agree(1, 2, 3)
	c.term = c.status(c.nodes[1]).CurrentTerm
	return c
}

func (c *slowCluster) Write(line []byte) (int, error) {
	c.logMu.Lock()
	defer c.logMu.Unlock()
	return c.warnings.Write(line)
}

func (c *slowCluster) warned(text string) int {
	c.logMu.Lock()
	defer c.logMu.Unlock()
	return strings.Count(c.warnings.String(), text)
}

func (c *slowCluster) elections() raft.Term { return c.status(c.leader()).CurrentTerm - c.term }

// proposeWithin proposes a command to node 1.
func (c *slowCluster) proposeWithin(limit time.Duration) error {
	ctx, cancel := context.WithTimeout(c.t.Context(), limit)
	defer cancel()
	_, err := c.nodes[1].Propose(ctx, []byte("x"))
	return err
}

func TestLeaderWithStalledMachineTransfersLeadership(t *testing.T) {
	for name, test := range map[string]struct {
		stalled, full []raft.NodeID
		want          raft.NodeID
	}{
		"to the first voter":         {want: 2},
		"not to a stalled one":       {stalled: []raft.NodeID{2}, want: 3},
		"not to one without room":    {full: []raft.NodeID{2}, want: 3},
		"not if all are stalled":     {stalled: []raft.NodeID{2, 3}, want: 1},
		"not if none is of any help": {full: []raft.NodeID{2}, stalled: []raft.NodeID{3}, want: 1},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				c := newSlowCluster(t)
				for _, id := range append(test.stalled, 1) {
					c.machines[id].stalled.Store(true)
				}
				for _, id := range test.full {
					c.nodes[id].SetRoom(raft.OverQuota)
				}
				_ = c.proposeWithin(1500 * time.Millisecond)
				for range 2 {
					if got := c.leader().cfg.ID; got != test.want || c.elections() > 1 {
						t.Fatalf("%s leads after %d elections, want %s", got, c.elections(), test.want)
					}
					if c.warned("the state machine of node 1 has applied only") == 0 || c.warned("waits for the test") == 0 {
						t.Fatal("there is no warning")
					}
					time.Sleep(30 * time.Second)
				}
			})
		})
	}
}

func TestLeadershipStaysIfCommandsAreSlowEverywhere(t *testing.T) {
	for _, test := range []struct {
		clients    int
		perCommand time.Duration
	}{{1, 350 * time.Millisecond}, {1, 5 * time.Second}, {8, time.Second}, {100, 50 * time.Millisecond}} {
		inBubble(t, func(t *testing.T) {
			c := newSlowCluster(t)
			// The leader is the slowest, by a little.
			for id, percent := range map[int]time.Duration{1: 110, 2: 100, 3: 95} {
				c.machines[id].perCommand.Store(int64(test.perCommand * percent / 100))
			}
			load := c.load(test.clients)
			time.Sleep(time.Minute)
			load.end(c.testCluster, 1, 2, 3)
			if n := c.elections(); n > 0 {
				t.Errorf("%+v: %d elections", test, n)
			}
		})
	}
}

func TestLeadershipSettlesIfEveryNewLeaderStalls(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newSlowCluster(t)
		for last, end := raft.None, time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
			n := c.leader()
			if n.cfg.ID != last {
				last = n.cfg.ID
				c.machines[last].busyUntil.Store(time.Now().Add(2 * time.Second).UnixNano())
			}
			go n.Propose(t.Context(), nil)
		}
		if n := c.elections(); n == 0 || n > 10 {
			t.Errorf("%d elections", n)
		}
	})
}

func TestTransferAvoidsVoterThatIsStillApplying(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newSlowCluster(t)
		// After its restart, node 2 has the whole log, and has applied nothing.
		check(t, c.nodes[2].Stop())
		c.kvs[2] = &machine{}
		c.machines[2].stalled.Store(true)
		c.startNode(2)
		time.Sleep(2 * DefaultHeartbeat)
		check(t, c.nodes[1].TransferLeadership(t.Context(), raft.None))
		if got := c.leader().cfg.ID; got != 3 {
			t.Errorf("%s leads", got)
		}
	})
}

func TestSlowSnapshotReachesNewMember(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newSlowCluster(t, func(_ raft.NodeID, cfg *Config) { cfg.Preloaded = true })
		for id := range c.machines {
			c.machines[id].perSnapshot.Store(int64(5 * time.Second))
			c.machines[id].perInstall.Store(int64(12 * time.Second))
		}
		c.join(4)
		index, _ := c.nodes[1].Configuration()
		check(t, c.nodes[1].ChangeMembers(t.Context(), raft.Change{BaseIndex: index, Set: []raft.Member{{ID: 4}}}))
		time.Sleep(time.Second)
		check(t, c.proposeWithin(time.Minute))
		c.agree(1, 4)
		time.Sleep(time.Minute)
		if taken, installed := c.kvs[1].count(&c.kvs[1].snapshots), c.kvs[4].count(&c.kvs[4].installs); taken != 1 || installed != 1 || c.elections() > 0 {
			t.Errorf("%d snapshots were taken and %d installed, with %d elections", taken, installed, c.elections())
		}
	})
}

func TestPauseAfterVerySlowSnapshotIsLimited(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newSlowCluster(t, func(_ raft.NodeID, cfg *Config) { cfg.Preloaded = true })
		m := &c.machines[1]
		m.perSnapshot.Store(int64(maxSnapshotPause))
		m.set(func() { m.snapshotErr = errDisk })
		c.join(4)
		index, _ := c.nodes[1].Configuration()
		check(t, c.nodes[1].ChangeMembers(t.Context(), raft.Change{BaseIndex: index, Set: []raft.Member{{ID: 4}}}))
		eventually(t, "it takes a snapshot", func() bool { return m.busyUntil.Swap(0) > 0 }) // and applies, so it keeps leading
		time.Sleep(maxSnapshotPause + 10*time.Second)
		m.perSnapshot.Store(0)
		m.set(func() { m.snapshotErr = nil })
		time.Sleep(maxSnapshotPause)
		if installed := c.kvs[4].count(&c.kvs[4].installs); installed != 1 || c.elections() > 0 {
			t.Errorf("%d snapshots were installed, with %d elections", installed, c.elections())
		}
	})
}

func TestStopWarnsWhileItWaitsForMachine(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newSlowCluster(t)
		c.machines[1].perCommand.Store(int64(2 * stopWarning))
		_ = c.proposeWithin(100 * time.Millisecond)
		check(t, c.nodes[1].Stop())
		if c.warned("is stopping, and waits for the test") != 1 {
			t.Error("there is no warning")
		}
	})
}

func TestTimeoutsNameWhatTheyWaitedFor(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newSlowCluster(t)
		read := func(id raft.NodeID) error {
			ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
			defer cancel()
			_, err := c.nodes[id].ReadIndex(ctx)
			return err
		}
		expect := func(err, kind error, text string) {
			t.Helper()
			if !errors.Is(err, kind) || !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), text) {
				t.Errorf("the error is %v; want %v with %q", err, kind, text)
			}
		}
		for id := range c.machines {
			c.machines[id].stalled.Store(true)
		}
		expect(c.proposeWithin(time.Second), ErrOutcomeUnknown, "the state machine of node 1 has applied only")
		expect(read(2), ErrNotApplied, "the state machine of node 2 has applied only")
		expect(read(2), ErrNoQuorum, "waits for the test")
		if err := read(1); strings.Contains(err.Error(), "majority") {
			t.Errorf("the error blames the majority: %v", err)
		}
		c.isolate(1, true)
		expect(c.proposeWithin(100*time.Millisecond), ErrOutcomeUnknown, "no majority of the voters has stored")
		if err := read(1); !errors.Is(err, ErrNoQuorum) || errors.Is(err, ErrNotApplied) {
			t.Errorf("without a majority: %v", err)
		}
	})
}
