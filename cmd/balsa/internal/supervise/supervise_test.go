//go:build unix

package supervise

import (
	"bufio"
	"context"
	"errors"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// testLease is a lease for tests.
type testLease struct {
	ctx     context.Context
	renewed func() time.Time
}

func (t testLease) Context() context.Context { return t.ctx }
func (t testLease) Renewed() time.Time       { return t.renewed() }
func (t testLease) TTL() time.Duration       { return 50 * time.Millisecond }

// scriptProgram returns a program that runs a script. It has printed a line as soon as started returns.
func scriptProgram(t *testing.T, script string) (program *exec.Cmd, started func() string) {
	t.Helper()
	program = exec.Command("sh", "-c", script)
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		reader.Close()
		writer.Close()
	})
	program.Stdout = writer
	lines := bufio.NewScanner(reader)
	return program, func() string {
		lines.Scan()
		return lines.Text()
	}
}

func superviseInTest(t *testing.T) *Supervisor {
	t.Helper()
	s := New(t.Context())
	t.Cleanup(s.Close)
	return s
}

// exitCode returns the exit code in the result of Run, or -1 for any other error.
func exitCode(err error) int {
	if code, ok := errors.AsType[ExitCode](err); ok || err == nil {
		return int(code)
	}
	return -1
}

func TestSupervisorReturnsExitCodeOfProgram(t *testing.T) {
	for _, c := range []struct {
		script string
		code   int
	}{{"exit 0", 0}, {"exit 3", 3}, {"kill -KILL $$", 128 + 9}} {
		program, _ := scriptProgram(t, c.script)
		if code := exitCode(superviseInTest(t).Run(program, nil)); code != c.code {
			t.Errorf("%s: exit code %d, want %d", c.script, code, c.code)
		}
	}
}

// A program first gets the chance to stop. If it does not, it is killed.
func TestProgramIsStoppedBeforeLeaseEnds(t *testing.T) {
	program, started := scriptProgram(t, "trap 'exit 7' TERM; echo; while :; do sleep 0.01; done")
	running := make(chan struct{})
	go func() {
		started()
		close(running)
	}()
	renewedUntilRunning := func() time.Time {
		select {
		case <-running:
			return time.Now().Add(-time.Hour)
		default:
			return time.Now()
		}
	}
	if code := exitCode(superviseInTest(t).Run(program, testLease{t.Context(), renewedUntilRunning})); code != 7 {
		t.Errorf("exit code %d, want 7: the program did not get SIGTERM", code)
	}

	program, started = scriptProgram(t, "trap '' TERM; echo; while :; do sleep 0.01; done")
	ctx, lose := context.WithCancel(t.Context())
	go func() {
		started()
		lose()
	}()
	if code := exitCode(superviseInTest(t).Run(program, testLease{ctx, time.Now})); code != 128+9 {
		t.Errorf("exit code %d, want that of a killed program", code)
	}
}

func TestSupervisorPassesSignalsOn(t *testing.T) {
	program, started := scriptProgram(t, "trap 'exit 9' USR1; echo; while :; do sleep 0.01; done")
	s := superviseInTest(t)
	go func() {
		started()
		_ = syscall.Kill(os.Getpid(), syscall.SIGUSR1)
	}()
	if code := exitCode(s.Run(program, nil)); code != 9 {
		t.Errorf("exit code %d, want 9", code)
	}
}

func TestCommandUnderNohupSurvivesHangup(t *testing.T) {
	signal.Ignore(syscall.SIGHUP)
	defer func() {
		c := make(chan os.Signal, 1)
		signal.Notify(c, syscall.SIGHUP) // signal.Reset alone would leave signal.Ignored true
		signal.Stop(c)
	}()
	program, _ := scriptProgram(t, "kill -HUP $PPID $$; exit 5")
	if code := exitCode(superviseInTest(t).Run(program, nil)); code != 5 {
		t.Errorf("exit code %d, want 5", code)
	}
}

// Pitfall 141.
func TestSignalBeforeStartPreventsProgram(t *testing.T) {
	s := superviseInTest(t)
	if err := syscall.Kill(os.Getpid(), syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	<-s.ctx.Done()
	program, _ := scriptProgram(t, "echo")
	if err := s.Run(program, nil); program.Process != nil || exitCode(err) != 128+1 {
		t.Errorf("started: %v, %v; want no program, and the exit code for SIGHUP", program.Process != nil, err)
	}
}

// When balsa is killed, the system closes its pipes. This test does only that.
//
// Pitfall 141.
func TestProgramsEndWithBalsa(t *testing.T) {
	t.Run("in its process group", func(t *testing.T) { testEndWithBalsa(t) })
	t.Run("in a group of its own", func(t *testing.T) {
		timeout, err := exec.LookPath("timeout")
		if err != nil {
			t.Skip("this system has no timeout command")
		}
		testEndWithBalsa(t, timeout, "1000")
	})
}

func testEndWithBalsa(t *testing.T, wrapper ...string) {
	program, started := scriptProgram(t, "sleep 1000 & echo $!; wait")
	if len(wrapper) > 0 {
		program.Path, program.Args = wrapper[0], append(wrapper, program.Args...)
	}
	group, err := startGroup(program)
	if err != nil {
		t.Fatal(err)
	}
	defer group.end()
	child, err := strconv.Atoi(started())
	if err != nil {
		t.Fatal(err)
	}
	group.pipe.Close()
	if err := program.Wait(); err == nil || !strings.Contains(err.Error(), "killed") {
		t.Errorf("the program ended with %v, want that it is killed", err)
	}
	for deadline := time.Now().Add(time.Minute); !errors.Is(syscall.Kill(child, 0), syscall.ESRCH); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the child of the program still exists")
		}
	}
}
