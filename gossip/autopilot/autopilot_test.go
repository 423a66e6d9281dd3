package autopilot

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"balsa/gossip"
	"balsa/raft"
	"balsa/raft/node"
)

var (
	_ Raft = (*node.Node)(nil)
	_ View = (*gossip.Gossip)(nil)
)

// fakeRaft is a leader that records the calls of the autopilot.
type fakeRaft struct {
	changed chan struct{} // see Config.Changed

	mu      sync.Mutex
	status  raft.Status
	asked   []time.Time // calls of Status
	changes []raft.Change
	// change is called for each change. Nil means success without effect.
	change func(ctx context.Context) error
}

func (f *fakeRaft) setChange(change func(ctx context.Context) error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.change = change
}

func newFakeRaft() *fakeRaft {
	f := &fakeRaft{changed: make(chan struct{}, 1), status: raft.Status{ID: 1, Role: raft.Leader, CurrentTerm: 2, CommitIndex: 7, LastIndex: 7, ConfigurationIndex: 5}}
	f.status.Configuration.Members = []raft.Member{{ID: 1, Instance: instanceOf(1), Address: addressOf(1), Voter: true}}
	return f
}

func (f *fakeRaft) Status(context.Context) (raft.Status, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.asked = append(f.asked, time.Now())
	return f.status, nil
}

func (f *fakeRaft) TickInterval() time.Duration { return 10 * time.Millisecond }

func (f *fakeRaft) ChangeMembers(ctx context.Context, change raft.Change) error {
	f.mu.Lock()
	f.changes = append(f.changes, change)
	outcome := f.change
	f.mu.Unlock()
	if outcome == nil {
		return nil
	}
	return outcome(ctx)
}

func (f *fakeRaft) TransferLeadership(context.Context, raft.NodeID) error {
	return errors.ErrUnsupported
}

func (f *fakeRaft) setRole(role raft.Role, term raft.Term) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.status.Role, f.status.CurrentTerm = role, term
}

// checks returns the times of the calls of Status since the last call of checks.
func (f *fakeRaft) checks() []time.Time {
	f.mu.Lock()
	defer f.mu.Unlock()
	asked := f.asked
	f.asked = nil
	return asked
}

// numberOfChanges returns how many changes were requested.
func (f *fakeRaft) numberOfChanges() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.changes)
}

// lockedBuilder is a log that can be read while it is written.
type lockedBuilder struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *lockedBuilder) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

// take returns what was written since the last call.
func (b *lockedBuilder) take() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	defer b.text.Reset()
	return b.text.String()
}

// alive returns the gossip entries of live nodes without a cluster.
func alive(ids ...raft.NodeID) []gossip.Member {
	var members []gossip.Member
	for _, id := range ids {
		members = append(members, gossip.Member{
			ID: uint64(id), InstanceID: gossip.UUID(instanceOf(id)), RPCAddr: addressOf(id), Status: gossip.StatusAlive,
		})
	}
	return members
}

// runs runs a test with an autopilot in a synctest bubble.
func runs(t *testing.T, cfg Config, test func(t *testing.T, f *fakeRaft, v *fakeView, a *Autopilot)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		f, v := newFakeRaft(), newFakeView()
		v.show(alive(1), nil)
		cfg.Raft, cfg.Changed, cfg.View, cfg.ClusterID = f, f.changed, v, thisCluster
		if cfg.Logger == nil {
			cfg.Logger = slog.New(slog.DiscardHandler)
		}
		a, err := Start(cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer a.Close()
		synctest.Wait()
		test(t, f, v, a)
	})
}

// after advances the virtual time.
func after(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func TestChecksEveryInterval(t *testing.T) {
	runs(t, Config{Interval: 3 * time.Second}, func(t *testing.T, f *fakeRaft, _ *fakeView, _ *Autopilot) {
		start := time.Now()
		after(9 * time.Second)
		for i, at := range f.checks() {
			if want := time.Duration(i) * 3 * time.Second; at.Sub(start) != want {
				t.Errorf("check %d after %v, want %v", i, at.Sub(start), want)
			}
		}
		after(3 * time.Second)
		if n := len(f.checks()); n != 1 {
			t.Errorf("%d checks in the next interval", n)
		}
	})
}

func TestChangesTriggerRateLimitedChecks(t *testing.T) {
	runs(t, Config{}, func(t *testing.T, f *fakeRaft, v *fakeView, _ *Autopilot) {
		after(500 * time.Millisecond)
		f.checks()
		v.show(alive(1), nil)
		synctest.Wait()
		if n := len(f.checks()); n != 1 {
			t.Errorf("%d checks when gossip changed", n)
		}
		after(500 * time.Millisecond)
		f.checks()
		f.changed <- struct{}{}
		synctest.Wait()
		if n := len(f.checks()); n != 1 {
			t.Errorf("%d checks when Raft changed", n)
		}
		for range 1000 {
			v.show(alive(1), nil)
			after(time.Millisecond)
		}
		if n := len(f.checks()); n < 9 || n > 11 {
			t.Errorf("%d checks in a second of changes, want about 10", n)
		}
	})
}

func TestChangesIncludeBaseIndex(t *testing.T) {
	runs(t, Config{Enabled: true}, func(t *testing.T, f *fakeRaft, v *fakeView, a *Autopilot) {
		v.show(alive(1, 2), nil)
		after(500 * time.Millisecond)
		f.mu.Lock()
		defer f.mu.Unlock()
		if len(f.changes) == 0 {
			t.Fatal("nothing was changed")
		}
		want := raft.Member{ID: 2, Instance: instanceOf(2), Address: addressOf(2)}
		if c := f.changes[0]; c.BaseIndex != 5 || len(c.Set) != 1 || c.Set[0] != want || len(c.Remove) != 0 {
			t.Errorf("got %+v", c)
		}
		if got := a.Report(); len(got) != 2 || got[1] != (Note{2, gossip.UUID(instanceOf(2)), "is being added as a learner"}) {
			t.Errorf("reports %+v", got)
		}
	})
}

// Rules: version.join.
func TestRejectedNodeIsAddedLater(t *testing.T) {
	var admits atomic.Bool
	admit := func(_ context.Context, candidate raft.Member) error {
		if candidate.ID != 2 || !admits.Load() {
			return errors.New("its program is too old")
		}
		return nil
	}
	runs(t, Config{Enabled: true, Admit: admit}, func(t *testing.T, f *fakeRaft, v *fakeView, a *Autopilot) {
		v.show(alive(1, 2), nil)
		after(500 * time.Millisecond)
		for range 50 {
			after(100 * time.Millisecond)
			if got := a.Report(); len(got) != 2 || got[1].Text != "rejected: its program is too old" {
				t.Fatalf("reports %+v", got)
			}
		}
		if n := f.numberOfChanges(); n != 0 {
			t.Errorf("%d changes", n)
		}
		admits.Store(true)
		after(5 * time.Second)
		if f.numberOfChanges() == 0 {
			t.Error("the node was not added")
		}
	})
}

func TestActionTriggersEarlyCheck(t *testing.T) {
	runs(t, Config{Enabled: true}, func(t *testing.T, f *fakeRaft, v *fakeView, _ *Autopilot) {
		after(500 * time.Millisecond)
		f.checks()
		v.show(alive(1, 2), nil)
		synctest.Wait()
		if n := f.numberOfChanges(); n != 1 {
			t.Fatalf("%d changes", n)
		}
		after(100 * time.Millisecond)
		if n := len(f.checks()); n != 2 {
			t.Errorf("%d checks within a tenth of the interval", n)
		}
	})
}

func TestOnlyALeaderActsAndReports(t *testing.T) {
	runs(t, Config{Enabled: true}, func(t *testing.T, f *fakeRaft, v *fakeView, a *Autopilot) {
		f.setRole(raft.Follower, 2)
		v.show(alive(1, 2), nil)
		after(10 * time.Second)
		if f.numberOfChanges() > 0 || a.Report() != nil {
			t.Errorf("a follower reports %+v after %d changes", a.Report(), f.numberOfChanges())
		}
		f.setRole(raft.Leader, 3)
		after(time.Second)
		if f.numberOfChanges() == 0 || len(a.Report()) != 2 {
			t.Errorf("a leader reports %+v after %d changes", a.Report(), f.numberOfChanges())
		}
		f.setRole(raft.Follower, 4)
		after(time.Second)
		if a.Report() != nil {
			t.Errorf("after its term it reports %+v", a.Report())
		}
	})
}

func TestNewTermResetsMemory(t *testing.T) {
	runs(t, Config{}, func(t *testing.T, f *fakeRaft, v *fakeView, a *Autopilot) {
		f.mu.Lock()
		f.status.Configuration.Members = append(f.status.Configuration.Members, raft.Member{ID: 2, Instance: instanceOf(2), Address: addressOf(2)})
		f.status.Peers = []raft.PeerStatus{{ID: 2, MatchIndex: 7, State: "replicate"}}
		f.mu.Unlock()
		v.show(alive(1, 2), nil)
		after(5500 * time.Millisecond)
		if got := a.Report()[1].Text; got != "caught up; stable for 5 of 10 s" {
			t.Errorf("the note is %q", got)
		}
		f.setRole(raft.Leader, 3) // elected again between two checks
		after(time.Second)
		if got := a.Report()[1].Text; got != "caught up; stable for 0 of 10 s" {
			t.Errorf("the note is %q", got)
		}
	})
}

func TestCloseWaitsForPendingChange(t *testing.T) {
	ended := false
	runs(t, Config{Enabled: true}, func(t *testing.T, f *fakeRaft, v *fakeView, a *Autopilot) {
		f.setChange(func(ctx context.Context) error {
			<-ctx.Done()
			time.Sleep(time.Second) // virtual time: a node that is slow to stop
			ended = true
			return context.Cause(ctx)
		})
		v.show(alive(1, 2), nil)
		after(time.Second)
		a.Close()
		if !ended {
			t.Error("Close returned while a change was in progress")
		}
	})
}

func TestHangingChangeTimesOut(t *testing.T) {
	runs(t, Config{Enabled: true}, func(t *testing.T, f *fakeRaft, v *fakeView, a *Autopilot) {
		f.setChange(func(ctx context.Context) error { <-ctx.Done(); return context.Cause(ctx) })
		v.show(alive(1, 2), nil)
		after(raftTimeout + time.Second)
		if got := a.Report()[1].Text; !strings.HasPrefix(got, "will be added as a learner; the last attempt failed and will be repeated: ") {
			t.Errorf("the note is %q", got)
		}
	})
}

func TestRejectionsAreLoggedOnce(t *testing.T) {
	var log lockedBuilder
	cfg := Config{Enabled: true, Logger: slog.New(slog.NewTextHandler(&log, nil))}
	runs(t, cfg, func(t *testing.T, f *fakeRaft, v *fakeView, _ *Autopilot) {
		f.setChange(func(context.Context) error { return raft.ErrLeaderNotReady })
		v.show(alive(1, 2), nil)
		after(60 * time.Second)
		if n := strings.Count(log.take(), "n2 is added as a learner"); n != 1 || f.numberOfChanges() < 10 {
			t.Errorf("%d lines about %d refusals", n, f.numberOfChanges())
		}
		f.setChange(func(context.Context) error {
			f.setRole(raft.Follower, 2)
			return nil
		})
		after(10 * time.Second)
		if got := log.take(); strings.Count(got, "\n") != 1 || !strings.Contains(got, `msg="autopilot: n2 is added as a learner"`) {
			t.Errorf("the log has %s", got)
		}
	})
}

func TestInvalidSettingsAreRejected(t *testing.T) {
	good := Config{Raft: newFakeRaft(), View: newFakeView(), ClusterID: thisCluster, Logger: slog.New(slog.DiscardHandler)}
	for want, alter := range map[string]func(c *Config){
		"required":                           func(c *Config) { c.ClusterID = gossip.UUID{} },
		"negative":                           func(c *Config) { c.Interval = -1 },
		"is 4, but must be odd":              func(c *Config) { c.MaxVoters = 4 },
		"cannot remove dead nodes after 9s":  func(c *Config) { c.RemoveDeadAfter = 9 * time.Second },
		"a healthy member may be silent":     func(c *Config) { c.StabilizationTime = 500 * time.Millisecond },
		"cannot remove dead nodes after -1s": func(c *Config) { c.RemoveDeadAfter = -time.Second },
	} {
		c := good
		alter(&c)
		if _, err := Start(c); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q, got %v", want, err)
		}
	}
	c, err := good.withDefaults()
	if err != nil || c.MaxVoters != 5 || c.MinVoters != 3 || c.StabilizationTime != 10*time.Second || c.RemoveDeadAfter != 0 ||
		c.MaxLag != 1000 || c.Silence != 600*time.Millisecond || c.Interval != time.Second || c.Enabled {
		t.Errorf("the defaults are %+v, %v", c, err)
	}
}

// TestTwoNewServersBecomeVoters measures, with real Raft cores, how long it takes until
// two new nodes next to a single one have become voters.
func TestTwoNewServersBecomeVoters(t *testing.T) {
	for name, test := range map[string]struct {
		cfg   Config
		limit time.Duration
	}{
		"defaults": {Config{}, 15 * time.Second},
		"demo":     {Config{StabilizationTime: time.Second, Interval: 200 * time.Millisecond}, 5 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 1, 1, 3, test.cfg)
				defer c.close()
				c.until(test.limit, func() bool { return c.leader() != nil })
				start := time.Now()
				c.gossip(0, truthful)
				c.until(test.limit, func() bool { return len(c.inForce.Voters()) == 3 && !c.inForce.Joint() })
				t.Logf("three voters after %v", time.Since(start))
			})
		})
	}
}

// TestLeavingLeaderIsReplacedAndRemoved lets the leader of three nodes leave:
// first it announces that it is leaving, and once another node leads it exits.
func TestLeavingLeaderIsReplacedAndRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1, 3, 3, Config{})
		defer c.close()
		c.until(5*time.Second, func() bool { return c.leader() != nil })
		first := c.leader()
		for _, m := range c.servers {
			members := c.truth()
			members[first.id-1].Status = gossip.StatusLeft
			m.view.show(members, nil)
		}
		c.until(5*time.Second, func() bool { return c.leader() != nil && c.leader() != first })
		c.mu.Lock()
		first.down = true
		c.mu.Unlock()
		c.until(20*time.Second, func() bool { _, still := c.inForce.Member(first.id); return !still })
	})
}

// until advances the time until a condition holds, up to a limit.
func (c *cluster) until(limit time.Duration, holds func() bool) {
	c.t.Helper()
	for start := time.Now(); ; c.tick() {
		c.mu.Lock()
		done := holds()
		c.mu.Unlock()
		if done {
			return
		}
		if time.Since(start) > limit {
			c.t.Fatalf("timeout after %v; the configuration is %v", limit, c.inForce)
		}
	}
}
