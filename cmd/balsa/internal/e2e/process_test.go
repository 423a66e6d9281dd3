package e2e

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"balsa/api/client"
	"balsa/api/wire"
	"balsa/linearizability_test/testcluster"
	"balsa/rpc/ports/portstest"
)

const testTimeout = testcluster.Timeout

// process is a running balsa command. It is killed at the end of the test.
type process struct {
	*testcluster.Process
	out    *testcluster.Output // stdout and stderr
	exited <-chan struct{}
}

func start(t *testing.T, args ...string) *process {
	t.Helper()
	return startProgram(t, "balsa", args...)
}

// startProgram starts one of the programs of TestMain.
func startProgram(t *testing.T, program string, args ...string) *process {
	t.Helper()
	return startCommand(t, exec.Command(program, args...))
}

func startCommand(t *testing.T, cmd *exec.Cmd) *process {
	t.Helper()
	p := testcluster.Start(t, cmd)
	return &process{Process: p, out: p.Output(), exited: p.Exited()}
}

func (p *process) signal(s syscall.Signal) { p.Signal(s) }

// kill kills the process without a clean stop, and waits until it has ended. The process must
// still be running.
func (p *process) kill() {
	p.Signal(syscall.SIGKILL)
	p.Wait()
}

// exitCode waits until the process has ended. It returns -1 if a signal ended the process.
func (p *process) exitCode() int { return p.Wait() }

// runBalsa runs a command to its end and returns its output and exit code.
func runBalsa(t *testing.T, args ...string) (string, int) {
	t.Helper()
	p := start(t, args...)
	code := p.exitCode()
	return p.out.String(), code
}

// runUntilResponse is like runBalsa, but repeats the command if its time was up before a node
// responded. On a slow machine, that can happen with any timeout.
func runUntilResponse(t *testing.T, args ...string) (out string, code int) {
	t.Helper()
	testcluster.Eventually(t, fmt.Sprintf("balsa %v gets a response", args), func(context.Context) error {
		out, code = runBalsa(t, args...)
		// With --retry, the request whose time runs out may be the one that opens the session. The code is then 5.
		timedOut := strings.Contains(out, context.DeadlineExceeded.Error()) || strings.Contains(out, "(504)")
		if code == exitOutcomeUnknown || timedOut {
			return errors.New(out)
		}
		return nil
	})
	return out, code
}

// node is a node that runs in a separate process.
type node struct {
	*process
	program string // one of those of TestMain; "" means balsa
	id      int
	dir     string
	args    []string // in addition to ID, directory, log format and ports

	// The addresses that it listens on.
	api, rpc, gossip string
}

// anyPort lets the kernel select a port. For a node, serve reserves one instead, so that it is still
// free at a restart.
const anyPort = "127.0.0.1:0"

// startNode starts a node on free ports and waits until it listens.
func startNode(t *testing.T, id int, dir string, args ...string) *node {
	t.Helper()
	n := &node{id: id, dir: dir, args: args, api: anyPort, rpc: anyPort, gossip: anyPort}
	n.restart(t)
	return n
}

// restart starts the node on the same ports as before.
func (n *node) restart(t *testing.T) {
	t.Helper()
	n.process = startProgram(t, cmp.Or(n.program, "balsa"), n.serve(t)...)
	n.waitUntilListening(t)
}

func (n *node) waitUntilListening(t *testing.T) {
	t.Helper()
	var listening struct{ Msg, API, RPC, Gossip string }
	testcluster.Eventually(t, fmt.Sprintf("node %d listens", n.id), func(context.Context) error {
		for line := range strings.Lines(n.out.String()) {
			if json.Unmarshal([]byte(line), &listening) == nil && listening.Msg == "listening" {
				return nil
			}
		}
		select {
		case <-n.exited:
			t.Fatalf("node %d ended: %s", n.id, n.out)
		default:
		}
		return errors.New("it has not logged that")
	})
	_, n.api, _ = strings.Cut(listening.API, "://")
	n.rpc, n.gossip = listening.RPC, listening.Gossip
}

// waitForLog waits until the output of a node contains a text after the first bytes.
func waitForLog(t *testing.T, n *node, after int, text string) {
	t.Helper()
	testcluster.Eventually(t, fmt.Sprintf("node %d logs %q", n.id, text), func(context.Context) error {
		if !strings.Contains(n.out.String()[after:], text) {
			return errors.New("it has not")
		}
		return nil
	})
}

// serve returns the arguments that start the node.
func (n *node) serve(t *testing.T) []string {
	t.Helper()
	own := strings.NewReplacer(anyPort, testcluster.Loopback()+":0")
	reserve := func(address string) string {
		if host, open := strings.CutSuffix(own.Replace(address), ":0"); open {
			return portstest.Reserve(t, host)
		}
		return address
	}
	settings := testcluster.Node{
		ID: n.id, Dir: n.dir, API: reserve(n.api), RPC: reserve(n.rpc), Gossip: reserve(n.gossip),
		Flags: append([]string{"--log-format", "json"}, n.args...),
	}
	return settings.Args()
}

// clientOf returns a client that uses only the given nodes.
func clientOf(t *testing.T, nodes ...*node) *client.Client {
	t.Helper()
	var addresses []string
	for _, n := range nodes {
		addresses = append(addresses, n.api)
	}
	c, err := client.New(client.Config{Addresses: addresses, Timeout: testTimeout})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func put(t *testing.T, c *client.Client, key, value string) {
	t.Helper()
	if _, err := c.Put(t.Context(), []byte(key), []byte(value)); err != nil {
		t.Fatalf("put %s: %v", key, err)
	}
}

// wantValue checks the value of a key with a linearizable read.
func wantValue(t *testing.T, c *client.Client, key, want string) {
	t.Helper()
	item, err := c.Get(t.Context(), []byte(key))
	if err != nil || string(item.Value) != want {
		t.Fatalf("get %s = %q, %v; want %q", key, item.Value, err, want)
	}
}

func (n *node) ready(t *testing.T) {
	t.Helper()
	testcluster.Eventually(t, fmt.Sprintf("node %d is ready", n.id), func(ctx context.Context) error {
		return testcluster.Ready(ctx, n.api)
	})
}

func (n *node) status(ctx context.Context) (wire.ClusterStatus, error) {
	return testcluster.Status(ctx, n.api)
}

func getJSON(ctx context.Context, url string, into any) (code int, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return 0, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	return response.StatusCode, json.NewDecoder(response.Body).Decode(into)
}

// stopCleanly stops the node, which writes its whole state to disk.
func (n *node) stopCleanly(t *testing.T) {
	t.Helper()
	n.signal(syscall.SIGTERM)
	if code := n.exitCode(); code != exitOK {
		t.Fatalf("node %d has stopped with code %d", n.id, code)
	}
}

func noErrors(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// wantNoAcknowledgement sends one write, and gives the node more time than a sync takes.
func (n *node) wantNoAcknowledgement(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodPut, "http://"+n.api+"/api/kv/late", strings.NewReader("value"))
	noErrors(t, err)
	if response, err := http.DefaultClient.Do(request); err == nil {
		response.Body.Close()
		if response.StatusCode < http.StatusInternalServerError {
			t.Fatalf("node %d answers a write with status %d", n.id, response.StatusCode)
		}
	}
}
