package main

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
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
		"no":        {"--dir {dir} --appendfsync no", 1, []string{"not linearizable", "without power", "unsynced changes: \"appendonly", "cannot see sync, syncfs"}},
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

func pathWithoutFUSE(t *testing.T) string {
	t.Helper()
	path := t.TempDir()
	for _, name := range []string{"sh", "rm"} {
		program, _ := exec.LookPath(name)
		if err := os.Symlink(program, filepath.Join(path, name)); err != nil {
			t.Fatal(err)
		}
	}
	return path
}

func TestPowerLossSaysWhatItNeeds(t *testing.T) {
	t.Parallel()
	wantExit(t, tortureCommand(t, "--faults", "power", "--node", "cat", "--driver", "cat"), 2, "keep its data in {dir}")

	path := pathWithoutFUSE(t)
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

// The drivers open the database themselves. With FULL, SQLite deletes its journal without a sync of
// the directory, so a real loss of power could roll a committed transaction back.
func TestPowerLossNamesFilesOfSQLite(t *testing.T) {
	level.CI(t)
	t.Parallel()
	if err := exec.Command("python3", "-c", "import sqlite3").Run(); err != nil {
		t.Skip("this test needs python3 with its module sqlite3")
	}
	needFUSE(t)
	driver, err := filepath.Abs("../../docs/drivers/sqlite_driver.py")
	if err != nil {
		t.Fatal(err)
	}
	for synchronous, c := range map[string]struct {
		code int
		want string
	}{
		"EXTRA": {0, `\nlinearizable, no lost writes; operations checked: \d+\n$`},
		"FULL":  {0, `\nlinearizable, .*; no directory sync followed the deletion of "db-journal"\n`},
		"OFF":   {1, `\nfiles that lost unsynced changes: .*"db"`},
	} {
		t.Run(synchronous, func(t *testing.T) {
			cmd := tortureCommand(t, "--faults", "power", "--fault-interval", "1s", "--duration", "1s", "--clients", "2", "--rate", "200",
				"--node", "sleep 600", "--driver", "python3 "+driver+" {dir1}/db "+synchronous)
			if out, _ := cmd.Output(); cmd.ProcessState.ExitCode() != c.code || !regexp.MustCompile(c.want).Match(out) {
				t.Errorf("%v, want exit code %d and %s:\n%s", cmd.ProcessState, c.code, c.want, out)
			}
		})
	}
}

// The test store syncs nothing.
func TestPassWithoutFUSEHasReservation(t *testing.T) {
	level.CI(t)
	t.Parallel()
	store := buildStore(t)
	cmd := tortureCommand(t, "--faults", "all", "--fault-interval", "400ms", "--duration", "3s", "--clients", "2", "--rate", "200",
		"--nodes", "2", "--node", store+" node none {id} {dir} {api} {rpc} {rpc1} {rpc2}", "--driver", store+" driver {api1} {api2}")
	cmd.Env = append(os.Environ(), "PATH="+pathWithoutFUSE(t), "GITHUB_ACTIONS=true")
	wantExit(t, cmd, 0, "; --faults all leaves out power; ", "\n::warning title=linearizable with a reservation::--faults all leaves out power\n")
}
