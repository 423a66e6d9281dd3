package e2e

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"balsa/api/wire"
	"balsa/cmd/balsa/internal/cli/bench"
	"balsa/linearizability_test/level"
)

// balsa runs a client command against a node and returns its stdout, its stderr
// and its exit code.
func (n *node) balsa(t *testing.T, stdin string, args ...string) (out, errs string, code int) {
	t.Helper()
	cmd := exec.Command("balsa", append(args, "--endpoints", n.api)...)
	var stdout, stderr strings.Builder
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(stdin), &stdout, &stderr
	code = startCommand(t, cmd).exitCode()
	return stdout.String(), stderr.String(), code
}

func aloneNode(t *testing.T) *node {
	t.Helper()
	n := startNode(t, 1, filepath.Join(t.TempDir(), "n1"))
	n.ready(t)
	return n
}

var okRevision = regexp.MustCompile(`^ok, revision (\d+)\n$`)

// write runs a command that writes and returns the revision that it prints.
func (n *node) write(t *testing.T, stdin string, args ...string) string {
	t.Helper()
	out, errs, code := n.balsa(t, stdin, args...)
	found := okRevision.FindStringSubmatch(out)
	if code != exitOK || found == nil {
		t.Fatalf("%v: exit code %d, stdout %q, stderr %q", args, code, out, errs)
	}
	return found[1]
}

func TestClientCommands(t *testing.T) {
	t.Parallel()
	n := aloneNode(t)
	const binary = "\x00\xff line\n"
	first := n.write(t, "", "put", "hello", "world")
	n.write(t, binary, "put", "a/b c", "-")
	n.write(t, "", "put", "empty", "")
	n.write(t, "", "put", "locked", "me", "--if-revision", "0")
	n.write(t, "", "put", "deleted", "x", "--retry")
	n.write(t, "", "put", "expiring", "x", "--ttl", "720h")
	n.write(t, "", "del", "deleted", "--retry")

	for _, s := range []struct {
		name  string
		stdin string
		args  []string
		code  int
		out   string // all of stdout
		err   string // part of stderr
	}{
		{name: "the bytes and nothing else", args: []string{"get", "hello"}, out: "world"},
		{name: "a stale read", args: []string{"get", "hello", "--stale"}, out: "world"},
		{name: "bytes that are not UTF-8", args: []string{"get", "a/b c"}, out: binary},
		{name: "an empty value is a value", args: []string{"get", "empty"}},
		{name: "another revision", args: []string{"put", "empty", "x", "--if-revision", first}, code: exitConflict, err: "the key has revision"},
		{name: "not absent", args: []string{"put", "locked", "you", "--if-revision", "0"}, code: exitConflict, err: "the key already exists"},
		{name: "no such key", args: []string{"get", "nothing"}, code: exitNotFound, err: `balsa: key not found: "nothing"`},
		{name: "delete another revision", args: []string{"del", "hello", "--if-revision", "1"}, code: exitConflict, err: "the key has revision " + first + ", not 1"},
		{name: "a transaction with another revision", args: []string{"txn", "--if", "hello@1", "--put", "hello=x"}, code: exitConflict, err: `key "hello" has revision ` + first + ", not 1"},
		{name: "nothing to delete", args: []string{"del", "nothing"}, code: exitNotFound, err: `balsa: key not found: "nothing"`},
		{name: "an expiring key", args: []string{"get", "expiring"}, out: "x"},
		{name: "too short a life", args: []string{"put", "expiring", "y", "--ttl", "1s"}, code: exitUsage, err: "a ttl must be from 2s to 720h"},
		{name: "an expiring key that exists", args: []string{"put", "expiring", "y", "--ttl", "30s", "--if-revision", "0"}, code: exitConflict, err: "the key already exists"},
		{name: "a deleted key", args: []string{"get", "deleted"}, code: exitNotFound, err: "key not found"},
		{name: "too large", stdin: strings.Repeat("v", 1<<20+1), args: []string{"put", "large", "-"}, code: exitError, err: "Too large (413)"},
	} {
		out, errs, code := n.balsa(t, s.stdin, s.args...)
		if code != s.code || out != s.out || !strings.Contains(errs, s.err) {
			t.Errorf("%s: exit code %d, stdout %q, stderr %q; want %d, %q, %q", s.name, code, out, errs, s.code, s.out, s.err)
		}
		if s.code != exitOK && strings.Count(errs, "\n") != 1 {
			t.Errorf("%s: stderr is not one line: %q", s.name, errs)
		}
	}
	second := n.write(t, "", "put", "hello", "you", "--if-revision", first, "--ttl", "1h")
	n.write(t, "", "del", "hello", "--if-revision", second)
}

// A script gets the type of an error, and the current revision after a conflict.
func TestClientCommandsWriteErrorsAsJSON(t *testing.T) {
	t.Parallel()
	n := aloneNode(t)
	revision := n.write(t, "", "put", "hello", "world")
	for _, s := range []struct {
		args []string
		code int
		uri  string
	}{
		{[]string{"get", "nothing"}, exitNotFound, wire.KeyNotFound},
		{[]string{"put", "hello", "you", "--if-revision", "0"}, exitConflict, wire.PreconditionFailed},
		{[]string{"remove", "4"}, exitNotFound, wire.MemberNotFound},
	} {
		out, errs, code := n.balsa(t, "", append(s.args, "--output", "json")...)
		var failure struct {
			Error    string
			ExitCode int `json:"exit_code"`
			Problem  wire.Problem
		}
		if err := json.Unmarshal([]byte(errs), &failure); err != nil || out != "" || code != s.code {
			t.Errorf("%v: exit code %d, stdout %q, stderr %q, %v", s.args, code, out, errs, err)
		}
		if failure.Error == "" || failure.ExitCode != code || failure.Problem.Type != s.uri {
			t.Errorf("%v: %+v", s.args, failure)
		}
		if r := failure.Problem.Revision; code == exitConflict && (r == nil || strconv.FormatUint(*r, 10) != revision) {
			t.Errorf("%v: the error has revision %v, want %s", s.args, r, revision)
		}
	}
}

func TestClientCommandsWriteJSON(t *testing.T) {
	t.Parallel()
	n := aloneNode(t)
	run := func(stdin string, args ...string) map[string]any {
		t.Helper()
		out, errs, code := n.balsa(t, stdin, append(args, "--output", "json")...)
		var got map[string]any
		if err := json.Unmarshal([]byte(out), &got); err != nil || code != exitOK {
			t.Fatalf("%v: exit code %d, %q, %q, %v", args, code, out, errs, err)
		}
		return got
	}
	written := run("", "put", "hello", "world")
	if written["key"] != "hello" || written["revision"] == nil {
		t.Errorf("put: %v", written)
	}
	read := run("", "get", "hello")
	if read["value"] != "world" || read["revision"] != written["revision"] || read["applied_index"] == nil {
		t.Errorf("get: %v", read)
	}
	run("\xff\x00", "put", "bytes", "-")
	if read := run("", "get", "bytes"); read["value_base64"] != "/wA=" || read["value"] != nil {
		t.Errorf("get of bytes: %v", read)
	}
	if read := run("", "put", "\xff", "x"); read["key_base64"] != "/w==" || read["key"] != nil {
		t.Errorf("put of a key that is not UTF-8: %v", read)
	}
	if read := run("", "get", "\xff"); read["key_base64"] != "/w==" || read["value"] != "x" {
		t.Errorf("get of a key that is not UTF-8: %v", read)
	}
	if deleted := run("", "del", "hello"); deleted["revision"].(float64) <= written["revision"].(float64) {
		t.Errorf("del: %v after %v", deleted, written)
	}
}

func TestStatusOfOneNode(t *testing.T) {
	t.Parallel()
	n := aloneNode(t)
	out, errs, code := n.balsa(t, "", "status", "--output", "json")
	var report wire.Overview
	if err := json.Unmarshal([]byte(out), &report); err != nil || code != exitOK {
		t.Fatalf("exit code %d, %q, %q, %v", code, out, errs, err)
	}
	if report.LeaderID != 1 || report.ClusterID == "" || len(report.Members) != 1 {
		t.Fatalf("report %+v", report)
	}
	version, _ := runBalsa(t, "--version")
	if m := report.Members[0]; !m.Voter || !m.Responds || m.Role != "leader" || "balsa "+m.Version+"\n" != version || m.CommitIndex != m.LastIndex || m.LastIndex == 0 {
		t.Errorf("member %+v", m)
	}
	out, _, _ = n.balsa(t, "", "status")
	for _, want := range []string{"Writes work. No failure is tolerated.\nNode 1 is the only voter.\n", "leader: node 1", "ID   ROLE", "1    leader   yes     leader"} {
		if !strings.Contains(out, want) {
			t.Errorf("the table lacks %q:\n%s", want, out)
		}
	}
}

// The benchmark reports latencies, and how many writes share an fsync.
func TestBenchMeasuresNode(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n := aloneNode(t)
	out, errs, code := n.balsa(t, "", "bench", "--connections", "1,8", "--requests", "200", "--duration", testTimeout.String(),
		"--warmup", "0s", "--read-ratio", "0.5", "--output", "json")
	var report bench.Report
	if err := json.Unmarshal([]byte(out), &report); err != nil || code != exitOK {
		t.Fatalf("exit code %d, %q, %q, %v", code, out, errs, err)
	}
	if len(report.Runs) != 2 {
		t.Fatalf("%d runs, want 2", len(report.Runs))
	}
	for i, connections := range []int{1, 8} {
		run := report.Runs[i]
		if run.Connections != connections || run.Writes.Count+run.Reads.Count != 200 || len(run.Errors) != 0 {
			t.Errorf("run %+v, want 200 requests on %d connections without an error", run, connections)
		}
		if run.Writes.Count == 0 || run.Reads.Count == 0 || run.Writes.P50 <= 0 || run.Writes.Max < run.Writes.P99 || run.PerSecond <= 0 {
			t.Errorf("run %+v has no latencies of reads and writes", run)
		}
		if run.LeaderSyncs == nil || *run.LeaderSyncs == 0 || run.SyncsByWrite == nil {
			t.Errorf("run %+v does not count syncs", run)
		} else if connections == 1 && *run.SyncsByWrite < 1 {
			t.Errorf("%v syncs per write, although each write of a single client waits for one", *run.SyncsByWrite)
		}
	}
	out, errs, code = n.balsa(t, "", "bench", "--connections", "4", "--requests", "50", "--duration", testTimeout.String(), "--warmup", "0s")
	if code != exitOK || !strings.Contains(out, "fsyncs/write") || !strings.Contains(out, "write") {
		t.Errorf("exit code %d, %q:\n%s", code, errs, out)
	}
}

func TestBenchFailsIfNoRequestSucceeds(t *testing.T) {
	level.CI(t)
	t.Parallel()
	var address string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/api/cluster" {
			http.Error(w, "no", http.StatusTeapot)
			return
		}
		_ = json.NewEncoder(w).Encode(wire.ClusterStatus{NodeID: 1, LeaderID: 1, Members: []wire.Member{{ID: 1, Role: wire.RoleLeader, APIAddr: address}}})
	}))
	defer server.Close()
	address = server.Listener.Addr().String()
	out, code := runBalsa(t, "bench", "--endpoints", server.URL, "--requests", "3", "--warmup", "0s")
	if code != exitError || !strings.Contains(out, "no request succeeded") || !strings.Contains(out, "418") {
		t.Errorf("exit code %d: %s", code, out)
	}
}

// Many machines have a proxy for the internet, which answers instead of a node.
func TestClientCommandsNameTheProxy(t *testing.T) {
	level.CI(t)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "<!DOCTYPE HTML>", http.StatusServiceUnavailable)
	}))
	defer proxy.Close()
	get := func() string {
		cmd := exec.Command("balsa", "get", "key", "--endpoints", "balsa.example:3001", "--timeout", "100ms")
		cmd.Env = append(os.Environ(), "HTTP_PROXY="+proxy.URL, "NO_PROXY=")
		out, _ := cmd.CombinedOutput()
		return string(out)
	}
	for _, state := range []string{"running", "stopped"} {
		if out, want := get(), "the request went through the proxy "+proxy.URL; !strings.Contains(out, want) {
			t.Errorf("the proxy is %s: %swant %q", state, out, want)
		}
		proxy.Close()
	}
}
