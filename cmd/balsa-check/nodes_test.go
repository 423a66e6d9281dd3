//go:build unix

package main

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"balsa/linearizability_test/level"
)

// TestMain turns this program into balsa-check if its first argument is "torture".
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "torture" {
		main()
	}
	os.Exit(m.Run())
}

// buildStore builds the test store, and returns its path.
func buildStore(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "store")
	if out, err := exec.Command("go", "build", "-buildvcs=false", "-o", path, "./testdata/store").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return path
}

// tortureCommand returns balsa-check torture, with a directory of its own for all its files.
func tortureCommand(t *testing.T, flags ...string) *exec.Cmd {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(self, append([]string{"torture"}, flags...)...)
	cmd.Dir = t.TempDir()
	return cmd
}

func storeFlags(store, bug string) []string {
	return []string{
		"--nodes", "3", "--node", store + " node " + bug + " {id} {dir} {api} {rpc} {proxy1} {proxy2} {proxy3}",
		"--driver", store + " driver {api1} {api2} {api3}",
	}
}

func TestNodesAreStartedAndHitByFaults(t *testing.T) {
	level.CI(t)
	t.Parallel()
	store := buildStore(t)
	for _, c := range []struct {
		bug  string
		args string
		code int
		want []string
	}{
		{"none", "--faults kill-all,partition --fault-interval 2s --duration 1s", 2, []string{"the run cannot pass", "ended before these faults", "partition 3 of 3"}},
		{"none", "--check-driver", 0, []string{`"node":"n`, "The driver works."}},
		{"none", "--faults kill --fault-interval 2s --duration 4s", 0, []string{" kill, no partition)", "reads of old keys: "}},
		// An election takes longer than half of these intervals, and the faults longer than the duration.
		{"cut-off-leader", "--faults partition --fault-interval 600ms", 1, []string{"not linearizable", "cut off"}},
		{"none", "--faults partition --fault-interval 600ms --duration 2s", 0, []string{"partition)", ": another node took over after "}},
		{"none", "--faults cut-link,one-way,slow-link --fault-interval 600ms --duration 3s --failover-timeout 1s", 0,
			[]string{"  cut-link between nodes ", "  one-way from node ", "  one-way to node ", "  slow-link between nodes "}},
		{"ignored-snapshot", "--faults kill-all --fault-interval 2s", 1, []string{"not linearizable", " on node n", "killed"}},
	} {
		t.Run(c.bug+" "+c.args, func(t *testing.T) {
			t.Parallel()
			cmd := tortureCommand(t, slices.Concat(storeFlags(store, c.bug), strings.Fields(c.args+" --clients 4 --rate 200"))...)
			out, _ := cmd.CombinedOutput()
			isMissing := func(text string) bool { return !strings.Contains(string(out), text) }
			if cmd.ProcessState.ExitCode() != c.code || slices.ContainsFunc(c.want, isMissing) {
				t.Errorf("%v, want exit code %d and %q:\n%s", cmd.ProcessState, c.code, c.want, out)
			}
			if log, err := os.ReadFile(filepath.Join(cmd.Dir, "balsa-torture.node3.log")); c.code != 2 && !strings.Contains(string(log), "node 3 starts") {
				t.Errorf("the log: %v\n%s", err, log)
			}
		})
	}
}

// Neither of two nodes is a majority.
func TestPartitionWithoutFailoverLeavesNoResult(t *testing.T) {
	level.CI(t)
	t.Parallel()
	store := buildStore(t)
	cmd := tortureCommand(t, append(strings.Fields("--nodes 2 --faults partition --fault-interval 400ms --duration 1s --failover-timeout 1s --clients 4 --rate 200"),
		"--node", store+" node none {id} {dir} {api} {rpc} {proxy1} {proxy2}", "--driver", store+" driver {api1} {api2}")...)
	out, _ := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != 2 || strings.Count(string(out), "stopped all writes, and no other node took over within") != 1 {
		t.Errorf("%v:\n%s", cmd.ProcessState, out)
	}
}

func TestNoProcessIsLeftBehind(t *testing.T) {
	level.CI(t)
	t.Parallel()
	for name, signal := range map[string]syscall.Signal{"interrupt": syscall.SIGINT, "kill": syscall.SIGKILL, "failed start": 0} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			// Every process inherits the pipe, so its end means that none is left.
			alive, inherited, err := os.Pipe()
			if err != nil {
				t.Fatal(err)
			}
			defer alive.Close()
			cmd := tortureCommand(t,
				"--node", "trap '' HUP INT TERM; sleep 600 & echo {dir} >&3; kill -STOP 0",
				"--node", "until [ -e fail ]; do sleep 0.1; done",
				"--driver", "echo driver >&3; sleep 600")
			cmd.ExtraFiles = []*os.File{inherited}
			err = cmd.Start()
			if inherited.Close(); err != nil {
				t.Fatal(err)
			}
			var started []string
			for lines := bufio.NewScanner(alive); len(started) < 2 && lines.Scan(); {
				started = append(started, lines.Text())
			}
			if signal == 0 {
				err = os.WriteFile(filepath.Join(cmd.Dir, "fail"), nil, 0o600)
			} else {
				err = cmd.Process.Signal(signal)
			}
			if _ = cmd.Wait(); err != nil || signal != syscall.SIGKILL && cmd.ProcessState.ExitCode() != 2 {
				t.Errorf("%v, %v", cmd.ProcessState, err)
			}
			_ = alive.SetReadDeadline(time.Now().Add(time.Minute))
			if _, err := io.ReadAll(alive); err != nil {
				t.Errorf("a process is left: %v", err)
			}
			if _, err := os.Stat(slices.Min(started)); !os.IsNotExist(err) {
				t.Errorf("the directory of the node is left: %v, %v", started, err)
			}
		})
	}
}

// Each bug must be found within a minute in 9 of 10 runs with the default settings, and the
// correct store must always pass.
func TestBugsOfStoreAreFound(t *testing.T) {
	level.Night(t)
	level.Alone(t)
	store := buildStore(t)
	for _, bug := range []string{
		"stale-cache", "non-atomic-cas", "early-ack", "lost-delete", "repeat-20ms", "repeat-5s", "ignored-snapshot", "cut-off-leader", "none",
	} {
		t.Run(bug, func(t *testing.T) {
			runs, needed, code, limit := 10, 9, 1, time.Minute
			if bug == "none" {
				runs, needed, code, limit = 20, 20, 0, time.Hour
			}
			var mu sync.Mutex
			var times []time.Duration // of the runs with the right result
			t.Cleanup(func() {
				slices.Sort(times)
				if t.Logf("right result in %d of %d runs, after %v", len(times), runs, times); len(times) < needed {
					t.Errorf("want at least %d", needed)
				}
			})
			var running sync.WaitGroup
			defer running.Wait()
			slots := make(chan struct{}, 3)
			for range runs {
				slots <- struct{}{}
				cmd, began := tortureCommand(t, storeFlags(store, bug)...), time.Now()
				running.Go(func() {
					defer func() { <-slots }()
					out, _ := cmd.CombinedOutput()
					took := time.Since(began).Round(time.Second)
					if cmd.ProcessState.ExitCode() != code || took > limit {
						t.Logf("%v after %v:\n%s", cmd.ProcessState, took, out)
						return
					}
					mu.Lock()
					defer mu.Unlock()
					times = append(times, took)
				})
			}
		})
	}
}
