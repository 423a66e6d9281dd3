//go:build unix

package e2e

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"balsa/api/wire"
	"balsa/linearizability_test/level"
)

// logPipe is the reading end of the pipe that a node logs to.
type logPipe struct {
	*os.File
	lines *bufio.Scanner
}

// next returns the next line with that message.
func (p logPipe) next(t *testing.T, message string) (line struct {
	Msg, API string
	Lines    int
}) {
	t.Helper()
	for p.lines.Scan() {
		if json.Unmarshal(p.lines.Bytes(), &line) == nil && strings.Contains(line.Msg, message) {
			return line
		}
	}
	t.Fatalf("the log ended without %q: %v", message, p.lines.Err())
	return line
}

// startLogging starts a node of a single-node cluster, whose log is read only by the test.
func startLogging(t *testing.T) (*node, logPipe) {
	t.Helper()
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer writer.Close()
	log := logPipe{reader, bufio.NewScanner(reader)}
	log.lines.Buffer(nil, 1<<20)
	n := &node{id: 1, dir: filepath.Join(t.TempDir(), "n1"), api: anyPort, rpc: anyPort, gossip: anyPort, args: []string{"--log-level", "debug"}}
	cmd := exec.Command("balsa", n.serve(t)...)
	cmd.Stderr = writer
	n.process = startCommand(t, cmd)
	t.Cleanup(func() { reader.Close() })
	n.api = strings.TrimPrefix(log.next(t, "listening").API, "http://")
	return n, log
}

// fillLog makes the node log more than a pipe and its queue of log lines can hold.
func (n *node) fillLog(t *testing.T) {
	t.Helper()
	for range 400 { // 8 kB each
		ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
		var problem wire.Problem
		_, err := getJSON(ctx, "http://"+n.api+"/api/read/"+strings.Repeat("x", 8000), &problem)
		cancel()
		if err != nil {
			t.Fatal(err)
		}
	}
}

// A node whose log is not read continues to work, and can be stopped.
func TestNodeWorksWhileLogIsNotRead(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n, log := startLogging(t)
	n.fillLog(t)
	put(t, clientOf(t, n), "hello", "world")
	n.ready(t)
	response, err := http.Get("http://" + n.api + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	metrics, err := io.ReadAll(response.Body)
	if err != nil || !strings.Contains(string(metrics), "\nbalsa_logging_dropped_lines_total ") || strings.Contains(string(metrics), "\nbalsa_logging_dropped_lines_total 0\n") {
		t.Errorf("no metric counts the missing lines: %v", err)
	}
	if missing := log.next(t, "log lines are missing"); missing.Lines == 0 {
		t.Error("the log does not tell how many lines are missing")
	}
	n.fillLog(t)
	n.signal(syscall.SIGTERM)
	if code := n.exitCode(); code != exitOK {
		t.Errorf("exit code %d after SIGTERM", code)
	}
}

// Signals whose default is to end a process, or that a node gets when the reader of its log
// ends, do not end it.
func TestNodeSurvivesEndOfLogReaderAndSignals(t *testing.T) {
	level.CI(t)
	t.Parallel()
	n, log := startLogging(t)
	for _, s := range []syscall.Signal{syscall.SIGHUP, syscall.SIGPIPE, syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGALRM} {
		n.signal(s)
	}
	log.next(t, "ignored SIGHUP")
	log.Close()
	c := clientOf(t, n)
	for i := range 3 {
		put(t, c, "hello", fmt.Sprint(i))
	}
	n.signal(syscall.SIGTERM)
	if code := n.exitCode(); code != exitOK {
		t.Errorf("exit code %d after SIGTERM", code)
	}
}
