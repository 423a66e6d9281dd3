package main

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"balsa/linearizability_test/level"
)

// needFUSE skips the test if no disk can be mounted.
func needFUSE(t *testing.T) {
	t.Helper()
	out, _ := tortureCommand(t, "--faults", "power", "--node", "exit 1 {dir}", "--driver", "cat").CombinedOutput()
	if strings.Contains(string(out), "cannot inject the fault power") {
		t.Skipf("this test needs FUSE: %s", out)
	}
}

func wantExit(t *testing.T, cmd *exec.Cmd, code int, want ...string) {
	t.Helper()
	out, _ := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != code || slices.ContainsFunc(want, func(text string) bool { return !strings.Contains(string(out), text) }) {
		t.Errorf("%v, want exit code %d and %q:\n%s", cmd.ProcessState, code, want, out)
	}
}

func TestPowerLossFindsMissingSyncInRedis(t *testing.T) {
	level.CI(t)
	t.Parallel()
	for _, program := range []string{"redis-server", "python3"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("this test needs %s", program)
		}
	}
	needFUSE(t)
	driver, err := filepath.Abs("../../docs/drivers/redis_driver.py")
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		options string
		code    int
		want    []string
	}{
		"always":    {"--dir {dir} --appendfsync always", 0, []string{"no lost writes"}},
		"no":        {"--dir {dir} --appendfsync no", 1, []string{"not linearizable", "without power", "cannot see sync, syncfs"}},
		"elsewhere": {"--dir . --appendfsync no # {dir}", 2, []string{"no node has written to its {dir}"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			wantExit(t, tortureCommand(t, "--faults", "power", "--fault-interval", "2s", "--duration", "3s", "--clients", "4", "--rate", "200",
				"--node", "redis-server --bind 127.0.0.1 --port {api.port} --save '' --appendonly yes "+c.options,
				"--driver", "python3 "+driver+" {api1}"), c.code, c.want...)
		})
	}
}

func TestPowerLossSaysWhatItNeeds(t *testing.T) {
	t.Parallel()
	wantExit(t, tortureCommand(t, "--faults", "power", "--node", "cat", "--driver", "cat"), 2, "keep its data in {dir}")

	path := t.TempDir()
	for _, name := range []string{"sh", "rm"} {
		program, _ := exec.LookPath(name)
		if err := os.Symlink(program, filepath.Join(path, name)); err != nil {
			t.Fatal(err)
		}
	}
	cmd := tortureCommand(t, "--faults", "power", "--node", "echo {dir} > started", "--driver", "cat")
	cmd.Env = append(os.Environ(), "PATH="+path)
	wantExit(t, cmd, 2, "apt-get install fuse3")
	if _, err := os.Stat(filepath.Join(cmd.Dir, "started")); err == nil {
		t.Error("the node was started")
	}
	cmd = tortureCommand(t, "--faults", "all", "--node", "echo {dir}", "--driver", "cat")
	cmd.Env = append(os.Environ(), "PATH="+path)
	wantExit(t, cmd, 2, "leaves out power", "apt-get install fuse3", "node 1 ended by itself")
}

func TestNoMountIsLeftBehind(t *testing.T) {
	level.CI(t)
	t.Parallel()
	needFUSE(t)
	for _, signal := range []syscall.Signal{syscall.SIGINT, syscall.SIGKILL} {
		t.Run(signal.String(), func(t *testing.T) {
			t.Parallel()
			started, inherited, err := os.Pipe()
			if err != nil {
				t.Fatal(err)
			}
			defer started.Close()
			cmd := tortureCommand(t, "--faults", "power", "--nodes", "2", "--driver", "sleep 600",
				"--node", "cd {dir}; exec 4>file; echo {dir} >&3; while :; do echo text >&4; sleep 0.01; done")
			cmd.ExtraFiles = []*os.File{inherited}
			err = cmd.Start()
			if inherited.Close(); err != nil {
				t.Fatal(err)
			}
			line, _ := bufio.NewReader(started).ReadString('\n')
			dir := filepath.Dir(line)
			isMounted := func() bool {
				mounts, _ := os.ReadFile("/proc/self/mounts")
				return strings.Contains(string(mounts), dir+"/")
			}
			if !isMounted() {
				t.Errorf("nothing is mounted in %s", dir)
			}
			_ = cmd.Process.Signal(signal)
			_ = cmd.Wait()
			for deadline := time.Now().Add(time.Minute); ; time.Sleep(20 * time.Millisecond) {
				if _, err := os.Stat(dir); os.IsNotExist(err) && !isMounted() {
					break
				} else if time.Now().After(deadline) {
					t.Fatalf("%s is left; mounted: %v", dir, isMounted())
				}
			}
		})
	}
}
