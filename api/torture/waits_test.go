//go:build unix

package torture

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"balsa/api/load"
	"balsa/kv/history"
	"balsa/linearizability_test/level"
)

// In a store that only reads, the clients go on finishing one key after the other.
func TestLaterTasksDoNotProlongRecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		working, stop := context.WithTimeout(t.Context(), time.Hour)
		r := &Run{working: working}
		r.tasks.add(task{try: func(*worker) bool { return false }})
		var client sync.WaitGroup
		client.Go(func() {
			for ; working.Err() == nil; load.Pause(working, time.Second) {
				r.tasks.add(task{try: func(*worker) bool { return true }})
				r.tasks.tryNext(nil)
				r.tasks.tryNext(nil)
			}
		})
		if r.awaitTasks(30*time.Second, 0) {
			t.Error("it has waited until the end of the run")
		}
		stop()
		client.Wait()
	})
}

func TestStoreThatOnlyReadsAfterRestartEndsRun(t *testing.T) {
	level.Alone(t)
	restarted := filepath.Join(t.TempDir(), "restarted")
	s := &valueStore{refuses: func(in history.Input) bool {
		_, err := os.Stat(restarted)
		return err == nil && in.Kind != history.Get
	}}
	r, err := Start(t.Context(), Config{
		Workload: "registers", Driver: driverFor(t, s), Clients: 4, Keys: 1, MaxPerSecond: 2000, RecoveryTimeout: 2 * time.Second,
		Nodes: []string{"mkdir {dir}/started || touch " + restarted + "; sleep 600"}, Faults: []string{killOne}, FaultInterval: 200 * time.Millisecond,
	})
	if err != nil {
		t.Fatal(err)
	}
	select {
	case <-r.Done():
	case <-time.After(time.Minute):
		t.Error("the run does not end")
	}
	if err := r.Stop(t.Context()).Err(); !errors.Is(err, ErrInconclusive) || !strings.Contains(err.Error(), "within 2s after this fault: kill; if it needs longer, raise --recovery-timeout") {
		t.Error(err)
	}
}

func TestSetupSucceedsOnceBeforeFirstRequest(t *testing.T) {
	level.CI(t)
	t.Parallel()
	done := filepath.Join(t.TempDir(), "done")
	s, logs := storeOfNode(t)
	cfg := Config{
		Driver: "test -e " + done + " && " + driverFor(t, s), LogPrefix: logs,
		Nodes: []string{"sleep 600"}, Faults: []string{killOne},
		Setup: "mkdir {dir1}/tried && exit 1; echo bucket >>" + done, // fails the first time
	}
	if err := runRound(t, cfg).Err(); err != nil {
		t.Error(err)
	}
	if text, err := os.ReadFile(done); string(text) != "bucket\n" {
		t.Errorf("%q, %v", text, err)
	}
	if err := os.Remove(done); err != nil {
		t.Fatal(err)
	}
	if _, err := cfg.CheckDriver(t.Context(), io.Discard, io.Discard); err != nil {
		t.Error(err)
	}
}

func TestFailedSetupEndsRun(t *testing.T) {
	level.CI(t)
	t.Parallel()
	for _, c := range []struct {
		setup, want string
		timeout     time.Duration
	}{
		{"no-such-command", "not found", time.Hour},
		{"echo no bucket; exit 3", "--recovery-timeout of 2s: exit status 3: no bucket", 2 * time.Second},
		{"sleep 600", "it did not end", 10 * time.Millisecond},
	} {
		if _, err := Start(t.Context(), Config{Workload: "registers", Driver: "cat", Setup: c.setup, RecoveryTimeout: c.timeout}); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want: %s", c.setup, err, c.want)
		}
	}
}

// Outside its own process group, the signal misses it, as it would miss a process of another user.
func TestWaitForCommandThatSurvivesKillEnds(t *testing.T) {
	level.CI(t)
	t.Parallel()
	p, err := newProcess("exec sleep 600", io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	p.SysProcAttr = nil
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = p.Process.Kill() }()
	if p.kill(); !errors.Is(p.wait(), errSurvived) {
		t.Error("want errSurvived")
	}
}
