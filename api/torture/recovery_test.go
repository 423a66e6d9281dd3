//go:build unix

package torture

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"balsa/kv/history"
	"balsa/linearizability_test/level"
)

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// withLateClient describes a run after whose first fault client 1 gets no answers, until the
// test removes the file down.
func withLateClient(t *testing.T, cfg Config) (_ Config, down string) {
	t.Helper()
	down = filepath.Join(t.TempDir(), "down")
	s := &valueStore{answer: func(_ http.ResponseWriter, r *http.Request, _ int64, _ history.Input, out *history.Output) bool {
		if r.URL.Path == "/1" && exists(down) {
			*out = history.Output{Outcome: history.Unknown}
		}
		return false
	}}
	cfg.Workload, cfg.Driver = "registers", driverFor(t, s)+"/$BALSA_CLIENT"
	cfg.Nodes, cfg.Faults, cfg.Nemesis = []string{"sleep 600"}, []string{noFaults}, []string{"! mkdir {dir1}/first || touch " + down}
	return cfg, down
}

func untilFaults(t *testing.T, r *Run, injected int) {
	t.Helper()
	until(t, r, func() bool { return r.Progress().Faults.Injected >= injected })
}

// wantWaitAfterFirstFault checks that the second fault comes only after recover, although the store works.
func wantWaitAfterFirstFault(t *testing.T, r *Run, recover func() error) {
	t.Helper()
	untilFaults(t, r, 1)
	enough := r.Load().OK + 400 // at this rate, several fault intervals
	until(t, r, func() bool { return r.Load().OK > enough })
	if faults := r.Progress().Faults; faults.Injected != 1 {
		t.Errorf("%v, want 1", faults)
	}
	if err := recover(); err != nil {
		t.Error(err)
	}
	untilFaults(t, r, 2)
	if report := r.Stop(t.Context()); report.Err() != nil || len(report.Reservations) > 0 {
		t.Error(report)
	}
}

func TestNextFaultWaitsForEveryClient(t *testing.T) {
	level.CI(t)
	t.Parallel()
	cfg, down := withLateClient(t, Config{FaultInterval: faultInterval})
	wantWaitAfterFirstFault(t, startSlowly(t, cfg), func() error { return os.Remove(down) })
}

// All clients get answers, as if their drivers failed over.
func TestNextFaultWaitsForRestartedNode(t *testing.T) {
	level.CI(t)
	t.Parallel()
	ready := filepath.Join(t.TempDir(), "ready")
	nodes := chatting("1", "gossip-proxy")
	for i := range nodes {
		nodes[i] = fmt.Sprintf("until [ ! -e {dir}/listens -o -e %s ]; do sleep 0.05; done; %s", ready, nodes[i])
	}
	r := startSlowly(t, Config{
		Workload: "registers", Driver: driverFor(t, &valueStore{}), Nodes: nodes, Setup: awaitChat, Faults: []string{killOne}, FaultInterval: faultInterval,
	})
	wantWaitAfterFirstFault(t, r, func() error { return os.WriteFile(ready, nil, 0o600) })
}

func TestClientThatGetsNoAnswerAgainIsReservation(t *testing.T) {
	level.Alone(t)
	for name, faults := range map[string]int{"at the end": 1, "before further faults": 3} {
		t.Run(name, func(t *testing.T) {
			cfg, _ := withLateClient(t, Config{FaultInterval: faultInterval, RecoveryTimeout: 2 * time.Second})
			r := startSlowly(t, cfg)
			untilFaults(t, r, faults)
			until(t, r, func() bool { return r.Load().OK > 100 }) // the fault can precede the workload's first write
			report := r.Stop(t.Context())
			wantLines(t, report, `linearizable, no lost writes; operations checked: \d+; client 1 got no answer within 2s after nemesis 1$`, "warning: .* raise --recovery-timeout")
		})
	}
}

func TestKillsInRowWaitForSlowStart(t *testing.T) {
	level.CI(t)
	t.Parallel()
	s, logs := storeOfNode(t)
	isDown := s.refuses
	s.refuses = func(in history.Input) bool {
		log, err := os.Stat(logs + ".node1.log")
		return isDown(in) || err != nil || time.Since(log.ModTime()) < 500*time.Millisecond
	}
	report := runRound(t, Config{Driver: driverFor(t, s), Nodes: []string{"sleep 600"}, Faults: []string{killOne}, LogPrefix: logs})
	if log, _ := os.ReadFile(logs + ".node1.log"); strings.Count(string(log), ": killed") < killsInRow || report.Err() != nil {
		t.Errorf("want %d kills:\n%s\n%v", killsInRow, log, report)
	}
}

func TestStoreThatNeverStartsAgainIsDescribed(t *testing.T) {
	level.Alone(t)
	logs := filepath.Join(t.TempDir(), "run")
	s := &valueStore{refuses: func(history.Input) bool {
		log, _ := os.ReadFile(logs + ".node1.log")
		return strings.Contains(string(log), ": killed")
	}}
	r := startSlowly(t, Config{
		Workload: "registers", Driver: driverFor(t, s), FaultInterval: faultInterval, RecoveryTimeout: 2 * time.Second,
		Nodes: []string{"mkdir {dir}/lock && sleep 600"}, LogPrefix: logs,
	})
	if <-r.Done(); r.FaultsLeft() != 0 {
		t.Error("a test would wait for the other faults forever")
	}
	report := r.Stop(t.Context())
	if wantLines(t, report, "  kill: writes did not resume within"); !errors.Is(report.Err(), ErrInconclusive) {
		t.Error(report)
	}
}

func TestOnlyAnotherWriterProvesFailover(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ before, after, want string }{
		{"old", "new", tookOver},
		{"old", "old", writesStopped},
		{"old", "", writesResumed},
		{"", "", writesResumed},
		{"", "new", writesResumed}, // several nodes answer, and may all forward to one
	} {
		r := &Run{cfg: Config{FaultInterval: faultInterval}, working: t.Context(), waitedInVain: map[string]bool{}, workers: []*worker{{}}}
		p := r.writes.begin()
		r.fault = &attempt{writes: p, injected: true}
		r.writes.succeeded(p.began.Add(time.Nanosecond), c.after)
		p.seen.first, p.seen.longestGap = 1500*time.Millisecond, 1500*time.Millisecond
		r.awaitFailover(survey{soleWriter: c.before, nodes: []*member{{}}}, &member{}, p)
		p.end()
		if r.recordEffect(r.fault); r.effects[0].Outcome != c.want {
			t.Errorf("%+v: %v", c, r.effects[0])
		}
	}
}

func TestLeakIsNamedAsCauseOfMissingFailover(t *testing.T) {
	level.Alone(t)
	for peer, want := range map[string]string{"gossip": "the likely cause is that the partition leaks", "gossip-proxy": "raise --failover-timeout"} {
		t.Run(peer, func(t *testing.T) {
			logs := filepath.Join(t.TempDir(), "run")
			s := &valueStore{refuses: func(history.Input) bool { return isCutOff(logs, "1") || isCutOff(logs, "2") || isCutOff(logs, "3") }}
			r := startSlowly(t, Config{
				Workload: "registers", Driver: driverFor(t, s), Nodes: chatting("1", peer), Setup: awaitChat, LogPrefix: logs,
				Faults: []string{isolation}, FaultInterval: 400 * time.Millisecond, FailoverTimeout: time.Second,
			})
			untilFaults(t, r, 1)
			if report := r.Stop(t.Context()); len(report.Inconclusive) == 0 || !strings.Contains(report.Inconclusive[0], want) {
				t.Errorf("want %q:\n%v", want, report)
			}
		})
	}
}

// The writes stall for 1.5 s whenever a node is cut off, but node 1 always sends the most.
func TestFixedPrimaryThatStallsIsNoFailover(t *testing.T) {
	level.Alone(t)
	logs := filepath.Join(t.TempDir(), "run")
	s := &valueStore{refuses: func(history.Input) bool {
		return slices.ContainsFunc([]string{"1", "2", "3"}, func(id string) bool {
			log, err := os.Stat(logs + ".node" + id + ".log")
			return err == nil && isCutOff(logs, id) && time.Since(log.ModTime()) < 1500*time.Millisecond
		})
	}}
	nodes := chatting("100", "gossip-proxy")
	for i := 1; i < len(nodes); i++ {
		nodes[i] = os.Args[0] + " node 1 {dir} {rpc} {gossip} {proxy1}"
	}
	r := startSlowly(t, Config{
		Workload: "registers", Driver: driverFor(t, s), Nodes: nodes, Setup: awaitChat, LogPrefix: logs,
		Faults: []string{isolation}, FaultInterval: 400 * time.Millisecond,
	})
	until(t, r, func() bool { return len(r.Progress().effects) > 0 })
	report := r.Stop(t.Context())
	if wantLines(t, report, `  partition of node \d.*: writes resumed after`); !strings.Contains(fmt.Sprint(report.Reservations), "no failover was seen") {
		t.Errorf("reservations: %q", report.Reservations)
	}
}

func isCutOff(logs, id string) bool {
	log, _ := os.ReadFile(logs + ".node" + id + ".log")
	return strings.HasSuffix(string(log), "cut off\n")
}

func TestInterruptedRunDoesNotWaitForLateClient(t *testing.T) {
	level.CI(t)
	t.Parallel()
	ctx, interrupt := context.WithCancel(t.Context())
	cfg, _ := withLateClient(t, Config{Clients: 2, MaxPerSecond: 500, FaultInterval: faultInterval, RecoveryTimeout: time.Minute})
	r, err := Start(ctx, cfg)
	if err != nil {
		t.Fatal(err)
	}
	untilFaults(t, r, 1)
	interrupt()
	if report := r.Stop(t.Context()); len(report.Reservations) > 0 {
		t.Errorf("it has waited: %q", report.Reservations)
	}
}
