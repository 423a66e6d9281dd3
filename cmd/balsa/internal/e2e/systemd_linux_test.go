package e2e

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// expectNotifications opens a socket like that of systemd, for the nodes that the test starts. The
// returned function waits for a message that matches a pattern. Only changes of STATUS may precede it.
func expectNotifications(t *testing.T, name string) (receive func(pattern string)) {
	t.Helper()
	socket, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: name, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = socket.Close() })
	t.Setenv("NOTIFY_SOCKET", name)
	return func(pattern string) {
		t.Helper()
		if err := socket.SetReadDeadline(time.Now().Add(testTimeout)); err != nil {
			t.Fatal(err)
		}
		for message := make([]byte, 4096); ; {
			n, err := socket.Read(message)
			if err != nil {
				t.Fatalf("systemd has not received %q: %v", pattern, err)
			}
			if regexp.MustCompile("^" + pattern + "$").Match(message[:n]) {
				return
			}
			if !regexp.MustCompile("^STATUS=.*$").Match(message[:n]) {
				t.Fatalf("systemd has received %q, want %q", message[:n], pattern)
			}
		}
	}
}

// socketPath returns a path for a socket. It may have only 107 bytes, so it does not depend on TMPDIR.
func socketPath(t *testing.T) string {
	t.Chdir(t.TempDir())
	return fmt.Sprintf("/proc/%d/cwd/notify", os.Getpid())
}

func TestNodeReportsStartAndStopToSystemd(t *testing.T) {
	level.CI(t)
	sockets := map[string]string{"path": socketPath(t), "abstract": "@balsa-test-" + strconv.Itoa(syscall.Getpid())}
	for kind, name := range sockets {
		t.Run(kind, func(t *testing.T) {
			receive := expectNotifications(t, name)
			n := startNode(t, 1, t.TempDir())
			receive("READY=1\nSTATUS=ready: leading 1 voter")
			put(t, clientOf(t, n), "a", "1")
			n.signal(syscall.SIGTERM)
			receive("STOPPING=1")
			receive("STATUS=")
			if code := n.exitCode(); code != exitOK {
				t.Errorf("exit code %d", code)
			}
		})
	}
}

// Otherwise, "systemctl start" on the first machine would wait for the machines that the operator
// starts after it.
func TestNodeThatWaitsForOthersReportsItsStart(t *testing.T) {
	level.CI(t)
	receive := expectNotifications(t, socketPath(t))
	n := startNode(t, 1, t.TempDir(), "--seed-gossip-addrs", "127.0.0.1:1")
	receive("READY=1\nSTATUS=waiting: .+")
	t.Setenv("NOTIFY_SOCKET", "")
	initCluster(t, []*node{n, startNode(t, 2, t.TempDir(), "--seed-gossip-addrs", n.gossip)})
	receive("STATUS=ready: (leading 2 voters.*|following node 2)")
}

// Go ends a program that crashes with exit code 2, after which the unit does not restart it.
func TestSystemdRestartsNodeThatCrashes(t *testing.T) {
	level.CI(t)
	t.Parallel()
	unit, err := os.ReadFile("../../../../docs/deploy/balsa.service")
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("sh", "-c", `ulimit -c 0; exec balsa serve --id 1 --rpc-addr 127.0.0.1:0 --api-addr 127.0.0.1:0 --gossip-addr 127.0.0.1:0`)
	cmd.Dir = t.TempDir()
	for _, variable := range regexp.MustCompile(`(?m)^Environment=(.*)$`).FindAllStringSubmatch(string(unit), -1) {
		cmd.Env = append(cmd.Environ(), variable[1])
	}
	p := testcluster.Start(t, cmd)
	testcluster.Eventually(t, "the node runs", func(context.Context) error {
		if !strings.Contains(p.Output().String(), "listening") {
			return errors.New(p.Output().String())
		}
		return nil
	})
	p.Signal(syscall.SIGSEGV)
	if code := p.Wait(); code != -1 {
		t.Errorf("exit code %d, want the end by a signal", code)
	}
}

// A node with one of these exit codes would otherwise fail again every few seconds.
func TestSystemdDoesNotRestartHopelessNodes(t *testing.T) {
	unit, err := os.ReadFile("../../../../docs/deploy/balsa.service")
	if err != nil {
		t.Fatal(err)
	}
	if want := fmt.Sprintf("\nRestartPreventExitStatus=%d %d\n", exitUsage, exitRemoved); !strings.Contains(string(unit), want) {
		t.Errorf("balsa.service lacks the line %q", want)
	}
}
