package testcluster

import (
	"bytes"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// Process is a started program. Call its methods on the goroutine of the test, except for
// Exited, Output and Pid.
type Process struct {
	t      testing.TB
	cmd    *exec.Cmd
	out    *Output
	exited chan struct{}
}

// Start starts a command, and kills it at the end of the test. Its stdout and stderr go to
// [Process.Output], unless the command has its own.
func Start(t testing.TB, cmd *exec.Cmd) *Process {
	t.Helper()
	p := start(t, cmd, &Output{}, (*exec.Cmd).Start)
	t.Cleanup(p.cleanUp)
	return p
}

func start(t testing.TB, cmd *exec.Cmd, out *Output, spawn func(*exec.Cmd) error) *Process {
	t.Helper()
	if cmd.Stdout == nil {
		cmd.Stdout = out
	}
	if cmd.Stderr == nil {
		cmd.Stderr = out
	}
	dieWithParent(cmd)
	if err := spawn(cmd); err != nil {
		t.Fatal(err)
	}
	p := &Process{t: t, cmd: cmd, out: out, exited: make(chan struct{})}
	go func() {
		defer close(p.exited)
		_ = cmd.Wait() // the result is in cmd.ProcessState
	}()
	return p
}

func (p *Process) cleanUp() {
	p.Kill()
	if p.t.Failed() {
		p.t.Log(p.describe())
	}
}

func (p *Process) describe() string {
	return strings.Join(p.cmd.Args, " ") + "\n" + p.out.Tail(60)
}

// Pid returns the process ID.
func (p *Process) Pid() int { return p.cmd.Process.Pid }

// Output returns what the process prints.
func (p *Process) Output() *Output { return p.out }

// Exited returns a channel that is closed when the process has ended and its output is complete.
func (p *Process) Exited() <-chan struct{} { return p.exited }

// Signal sends a signal. The test fails if the process has ended.
func (p *Process) Signal(s os.Signal) {
	p.t.Helper()
	if runtime.GOOS == "windows" && s != os.Kill {
		p.t.Skipf("Windows cannot send the signal %q", s)
	}
	if err := p.cmd.Process.Signal(s); err != nil {
		p.t.Fatalf("signal %q: %v: %s", s, err, p.describe())
	}
}

// Wait waits until the process has ended, and fails the test after a minute. It returns the exit
// code, or -1 if a signal has ended the process.
func (p *Process) Wait() int {
	p.t.Helper()
	select {
	case <-p.exited:
	case <-time.After(Timeout):
		p.t.Fatalf("the process, or a child that shares its output, still runs after %v: %s", Timeout, p.describe())
	}
	return p.cmd.ProcessState.ExitCode()
}

// Kill ends the process with SIGKILL, unless it has ended, and waits for it.
func (p *Process) Kill() {
	p.t.Helper()
	_ = p.cmd.Process.Kill() // fails if it has ended
	p.Wait()
}

// Terminate stops the process with SIGTERM and waits for it. The test fails if the exit code is
// not 0.
func (p *Process) Terminate() {
	p.t.Helper()
	p.Signal(syscall.SIGTERM)
	if code := p.Wait(); code != 0 {
		p.t.Errorf("exit code %d after SIGTERM: %s", code, p.describe())
	}
}

// Output collects what a process prints. It is safe for concurrent use.
type Output struct {
	mu   sync.Mutex
	text bytes.Buffer
}

// Write appends to the output.
func (o *Output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.Write(p)
}

// String returns all output so far.
func (o *Output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.text.String()
}

// Tail returns the last n lines, without the final line break.
func (o *Output) Tail(n int) string {
	lines := strings.Split(strings.TrimRight(o.String(), "\n"), "\n")
	return strings.ToValidUTF8(strings.Join(lines[max(0, len(lines)-n):], "\n"), "?")
}
