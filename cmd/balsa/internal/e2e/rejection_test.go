package e2e

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"balsa/linearizability_test/level"
)

// stoppedNode returns a stopped single-node cluster that contains some keys.
func stoppedNode(t *testing.T) *node {
	t.Helper()
	n := startNode(t, 1, filepath.Join(t.TempDir(), "n1"))
	c := clientOf(t, n)
	for i := range 100 {
		put(t, c, fmt.Sprintf("key %d", i), strings.Repeat("v", 2000))
	}
	n.signal(syscall.SIGTERM)
	if code := n.exitCode(); code != exitOK {
		t.Fatalf("exit code %d after SIGTERM", code)
	}
	return n
}

// wantRejected starts a node that must refuse to start.
func wantRejected(t *testing.T, args []string, wants ...string) {
	t.Helper()
	wantExit(t, exitError, args, wants...)
}

// wantExit starts a node that must end with an exit code. Its last line of output must contain all
// the wanted texts.
func wantExit(t *testing.T, wantCode int, args []string, wants ...string) {
	t.Helper()
	p := start(t, args...)
	if code := p.exitCode(); code != wantCode {
		t.Errorf("exit code %d, want %d", code, wantCode)
	}
	last := lastWords(t, args, p.out.String())
	for _, want := range wants {
		if !strings.Contains(last, want) {
			t.Errorf("it ended with %q, which lacks %q", last, want)
		}
	}
}

// lastWords returns the reason why a command has failed. That must be its last line, in the format of its log.
func lastWords(t *testing.T, args []string, out string) string {
	t.Helper()
	lines := strings.Split(strings.TrimSpace(out), "\n")
	last := lines[len(lines)-1]
	if !strings.Contains(strings.Join(args, " "), "--log-format json") {
		if !strings.HasPrefix(last, "balsa: ") {
			t.Errorf("the reason is not the last line of\n%s", out)
		}
		return last
	}
	var record struct{ Time, Level, Msg string }
	if err := json.Unmarshal([]byte(last), &record); err != nil || record.Level != "ERROR" || record.Time == "" {
		t.Errorf("the last line is no error in JSON (%v):\n%s", err, out)
	}
	return "balsa: " + record.Msg
}

// replaced returns a copy of the arguments with another value for a flag.
func replaced(args []string, flag, value string) []string {
	args = slices.Clone(args)
	args[slices.Index(args, flag)+1] = value
	return args
}

func TestForeignDataDirectoryIsRejected(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n := stoppedNode(t)
	wantRejected(t, replaced(n.serve(t), "--id", "2"),
		"is the log of node 1, but this node was started as node 2", "start it as node 1", "--id")
	n.restart(t) // the data is unchanged
	wantValue(t, clientOf(t, n), "key 0", strings.Repeat("v", 2000))
}

func TestDataDirectoryInUseIsRejected(t *testing.T) {
	t.Parallel()
	n := startNode(t, 1, filepath.Join(t.TempDir(), "n1"))
	args := n.serve(t)
	for _, flag := range []string{"--api-addr", "--rpc-addr", "--gossip-addr"} {
		args = replaced(args, flag, anyPort)
	}
	wantRejected(t, args, "the directory is in use by another balsa process")
	n.ready(t) // the first process is not affected
}

func TestStateWithoutLogIsRejected(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n := stoppedNode(t)
	if err := os.RemoveAll(filepath.Join(n.dir, "log")); err != nil {
		t.Fatal(err)
	}
	wantRejected(t, n.serve(t), "log.marker", "belongs to a log that no longer exists", "balsa remove")
	if err := os.Remove(filepath.Join(n.dir, "log.marker")); err != nil {
		t.Fatal(err)
	}
	wantRejected(t, n.serve(t), "--data-dir", "holds the state of a cluster member, but its log", "is empty or gone", "if balsa restore was interrupted")
}

func TestLogWithoutMarkerIsRejected(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n := stoppedNode(t)
	if err := os.Remove(filepath.Join(n.dir, "log.marker")); err != nil {
		t.Fatal(err)
	}
	wantRejected(t, n.serve(t), "log.marker", "is missing", "balsa recover")
}

func TestDamagedLogIsRejected(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n := stoppedNode(t)
	// The largest file of the log contains the entries. Damage an early one: Pebble cannot distinguish
	// damage after one of the last syncs from the end of the log.
	files, err := fs.Glob(os.DirFS(n.dir), "log/*.log")
	if err != nil {
		t.Fatal(err)
	}
	largest, content := "", []byte(nil)
	for _, name := range files {
		file := filepath.Join(n.dir, name)
		if b, err := os.ReadFile(file); err == nil && len(b) > len(content) {
			largest, content = file, b
		}
	}
	if len(content) < 150<<10 {
		t.Fatalf("the log's files are %v, the largest has %d bytes", files, len(content))
	}
	content[len(content)/8] ^= 0xff
	if err := os.WriteFile(largest, content, 0o644); err != nil {
		t.Fatal(err)
	}
	wantRejected(t, n.serve(t), "is damaged", filepath.Join(n.dir, "log"), "balsa remove")
}

func TestPortInUseIsReported(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n := startNode(t, 1, filepath.Join(t.TempDir(), "n1"))
	for flag, taken := range map[string]string{"--api-addr": n.api, "--rpc-addr": n.rpc, "--gossip-addr": n.gossip} {
		t.Run(flag, func(t *testing.T) {
			other := &node{id: 2, dir: filepath.Join(t.TempDir(), "n2"), api: anyPort, rpc: anyPort, gossip: anyPort}
			wantRejected(t, replaced(other.serve(t), flag, taken),
				flag+" "+taken+": the port is in use by another process: stop that process, or use another port")
			if _, err := os.Stat(other.dir); !os.IsNotExist(err) {
				t.Errorf("the data directory exists: %v", err)
			}
		})
	}
}
