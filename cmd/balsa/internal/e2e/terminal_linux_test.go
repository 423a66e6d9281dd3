package e2e

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"testing"

	"balsa/cmd/balsa/internal/e2e/ptytest"
	"balsa/linearizability_test/level"
)

// startOneNodeDemo starts a demo of one node and waits until it is ready. It reads nothing more
// from the reader of its output.
func startOneNodeDemo(t *testing.T, reader io.Reader, out *os.File, attributes *syscall.SysProcAttr) (p *process, dir string) {
	t.Helper()
	cmd := exec.Command("balsa", append([]string{"demo", "--nodes", "1"}, freePorts...)...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = out, out, out, attributes
	p = startCommand(t, cmd)
	for lines := bufio.NewScanner(reader); lines.Scan(); {
		if found := bannerData.FindStringSubmatch(lines.Text()); found != nil {
			dir = found[1]
		}
		if strings.HasPrefix(lines.Text(), "Press Ctrl-C") {
			return p, dir
		}
	}
	t.Fatal("the demo ended before it was ready")
	return nil, ""
}

// wantCleanEnd checks that the demo ends by itself and deletes its data.
func wantCleanEnd(t *testing.T, p *process, dir string) {
	t.Helper()
	if code := p.exitCode(); code != exitOK {
		t.Errorf("exit code %d", code)
	}
	if _, err := os.Stat(dir); !os.IsNotExist(err) {
		t.Errorf("the temporary directory %s is still there (%v)", dir, err)
	}
}

func TestDemoStopsWhileOutputIsNotRead(t *testing.T) {
	level.CI(t)
	t.Parallel()
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer reader.Close()
	defer writer.Close()
	p, dir := startOneNodeDemo(t, reader, writer, nil)
	ptytest.Fill(t, writer)
	p.signal(syscall.SIGINT)
	wantCleanEnd(t, p, dir)
}

// Both a demo and a node get SIGHUP when their terminal is closed.
func TestClosedTerminalStopsDemo(t *testing.T) {
	level.CI(t)
	t.Parallel()
	// If this test ignores SIGHUP, for example because nohup has started it, the demo would
	// inherit that. It does not inherit a handler.
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	defer signal.Stop(hangups)
	user, terminal := ptytest.Open(t)
	p, dir := startOneNodeDemo(t, user, terminal, &syscall.SysProcAttr{Setsid: true, Setctty: true})
	terminal.Close()
	user.Close()
	wantCleanEnd(t, p, dir)
}

// The log is not on the terminal, as after "balsa serve 2>log &".
func TestNodeLogsWhyHangupStopsIt(t *testing.T) {
	level.CI(t)
	t.Parallel()
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP) // see TestClosedTerminalStopsDemo
	defer signal.Stop(hangups)
	user, terminal := ptytest.Open(t)
	n := &node{id: 1, dir: t.TempDir(), api: anyPort, rpc: anyPort, gossip: anyPort}
	cmd := exec.Command("balsa", n.serve(t)...)
	cmd.Stdin = terminal
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	n.process = startCommand(t, cmd)
	n.waitUntilListening(t)
	n.ready(t)
	terminal.Close()
	user.Close()
	if code := n.exitCode(); code != exitOK || !strings.Contains(n.out.String(), "stops: received SIGHUP") {
		t.Errorf("exit code %d: %s", code, n.out)
	}
}

// A command under a lock can ask questions, although it has a process group of its own.
func TestCommandUnderLockReadsTerminal(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n := aloneNode(t)
	user, terminal := ptytest.Open(t)
	cmd := exec.Command("balsa", "lock", "a", "--endpoints", n.api, "--", "sh", "-c", "echo continue?; read answer; [ $answer = yes ]")
	cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = terminal, terminal, terminal, &syscall.SysProcAttr{Setsid: true, Setctty: true}
	p := startCommand(t, cmd)
	lines := bufio.NewScanner(user)
	for lines.Scan() && !strings.Contains(lines.Text(), "continue?") {
	}
	noErrors(t, lines.Err())
	if _, err := user.WriteString("yes\n"); err != nil {
		t.Fatal(err)
	}
	if code := p.exitCode(); code != exitOK {
		t.Errorf("exit code %d", code)
	}
}
