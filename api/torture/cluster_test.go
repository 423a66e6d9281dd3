//go:build unix

package torture

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"balsa/linearizability_test/level"
	"balsa/rpc/ports"
	"balsa/rpc/ports/portstest"
)

func TestPlaceholders(t *testing.T) {
	p := placeholders{nodes: 2, dir: t.TempDir(), values: map[placeholder]string{}}
	defer p.ports.Release()
	got, err := p.expand(`{id} {id1} {api} {api2} {api.port} {api1} ${id} {} { print } {"a":1} {dir}`, 2)
	own, other := p.values[placeholder{"api", 2}], p.values[placeholder{"api", 1}]
	want := strings.Join([]string{"2 1", own, own, strings.TrimPrefix(own, "127.0.0.1:"), other, `${id} {} { print } {"a":1}`, filepath.Join(p.dir, "node2")}, " ")
	if err != nil || got != want || own == other {
		t.Errorf("%v:\n%s, want\n%s", err, got, want)
	}
	for command, want := range map[string]string{
		"{port}": "want {id}", "{data-dir}": "want {id}", "{api1.host}": "want {id}", "{dir1.port}": "want {id}",
		"{api3}": "from 1 to 2", "{api0}": "from 1 to 2", "{api}": "as in {api1}", "{api99999999999999999999}": "from 1 to 2",
	} {
		if _, err := p.expand(command, 0); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), command) {
			t.Errorf("%s: %v, want: %s", command, err, want)
		}
	}
}

func TestInvalidNodesAreRefused(t *testing.T) {
	t.Parallel()
	const driver, idle = `while read -r _; do echo '{"outcome":"failed"}'; done`, "sleep 600"
	logs := filepath.Join(t.TempDir(), "run")
	for want, cfg := range map[string]Config{
		"give it --api-addr {api}":          {Nodes: []string{idle}},
		"{proxy1} leads nowhere":            {Nodes: []string{idle + " # {proxy}"}, Driver: driver},
		"let node 1 listen on {gossip}":     {Nodes: []string{idle + " # {api} {gossip-proxy}"}, Driver: driver},
		"a partition needs proxies":         {Nodes: []string{idle}, Driver: driver, Faults: []string{"partition"}},
		`invalid fault "crash"`:             {Nodes: []string{idle}, Driver: driver, Faults: []string{"crash"}},
		"--faults needs --node":             {Driver: driver, Faults: []string{"kill"}},
		"node 2 ended by itself":            {Nodes: []string{idle, "false"}, Driver: driver},
		`(exit status 3: no \u001b[1mdisk)`: {Nodes: []string{`echo hello; printf 'no \033[1mdisk\n' >&2; exit 3`}, Driver: driver},
		"(exit status 1: Error: no disk)": {
			Nodes: []string{`printf 'Error: no disk\nUsage:\n'; yes '  --flag' | head -n 500; echo Flags:; exit 1`}, Driver: driver,
		},
		"the nodes' logs, " + logs + ".node*.log": {
			Nodes: []string{idle}, Driver: driver, LogPrefix: logs, RecoveryTimeout: time.Millisecond,
		},
		"a node must stay in the foreground":   {Nodes: []string{idle + " &"}, Driver: driver},
		"log.node1.log: no such file or direc": {Nodes: []string{idle}, Driver: driver, LogPrefix: filepath.Join(t.TempDir(), "no", "log")},
	} {
		cfg.Workload = "mixed"
		if _, err := Start(t.Context(), cfg); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, want: %s", err, want)
		}
	}
}

// The store of this run is not in its nodes, so they need not listen anywhere.
func TestPartitionThatCutsNothingLeavesNoResult(t *testing.T) {
	level.CI(t)
	t.Parallel()
	logs := filepath.Join(t.TempDir(), "run")
	r := startSlowly(t, Config{
		Workload: "registers", Driver: driverFor(t, &valueStore{}), FaultInterval: faultInterval, LogPrefix: logs,
		Nodes: []string{"sleep 600 # {rpc} {proxy}"},
	})
	until(t, r, func() bool { return r.FaultsLeft() == 0 })
	report := r.Stop(t.Context())
	if err := report.Err(); !errors.Is(err, ErrInconclusive) || !strings.Contains(err.Error(), "the partition of node 1 cut no connection") {
		t.Error(err)
	}
	if f := report.NodeFaults; f[killOne] == 0 || f[pauseOne] == 0 || f[isolation] != 0 {
		t.Errorf("injected: %v", f)
	}
	log, err := os.ReadFile(logs + ".node1.log")
	if !regexp.MustCompile(`(?s)starting sleep.*killed.*starting sleep.*paused`).Match(log) {
		t.Errorf("%v:\n%s", err, log)
	}
}

func TestNodeThatDoesNotRestartLeavesNoResult(t *testing.T) {
	t.Parallel()
	r := startSlowly(t, Config{
		Workload: "registers", Driver: driverFor(t, &valueStore{}), FaultInterval: faultInterval,
		Nodes: []string{"mkdir {dir}/lock && sleep 600"},
	})
	<-r.Done()
	if err := r.Stop(t.Context()).Err(); !errors.Is(err, ErrInconclusive) || !strings.Contains(err.Error(), "node 1 ended by itself (exit status 1: mkdir:") {
		t.Error(err)
	}
}

// connectThrough starts the proxy of a node that repeats what it receives, and connects to it.
func connectThrough(t *testing.T, ctx context.Context, n *network, node int) net.Conn {
	t.Helper()
	echo, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { echo.Close() })
	go func() {
		if conn, err := echo.Accept(); err == nil {
			_, _ = io.Copy(conn, conn)
			conn.Close()
		}
	}()
	address := portstest.Reserve(t, ports.Localhost)
	if err := n.listen(ctx, address, node, echo.Addr().String()); err != nil {
		t.Fatal(err)
	}
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

func TestPartitionCutsOnlyConnectionsOfItsNode(t *testing.T) {
	t.Parallel()
	var n network
	ctx, stop := context.WithCancel(t.Context())
	defer n.running.Wait()
	defer stop()
	to, from, other := connectThrough(t, ctx, &n, 1), connectThrough(t, ctx, &n, 2), connectThrough(t, ctx, &n, 3)
	// Node 1 is a process that shares one of the connections.
	file, err := from.(*net.TCPConn).File()
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	node := shellCommand("exec sleep 600")
	node.ExtraFiles = []*os.File{file}
	if err := node.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		killGroup(node)
		_ = node.Wait()
	}()
	groups := [][]int{{node.Process.Pid}}
	t.Run("lsof", func(t *testing.T) {
		if _, err := exec.LookPath("lsof"); err != nil {
			t.Skip("this test needs lsof")
		}
		for _, conn := range []net.Conn{from, other} {
			s := socket{conn.LocalAddr().(*net.TCPAddr).Port, conn.RemoteAddr().(*net.TCPAddr).Port}
			if owner := lsofOwners(groups)[s]; (owner == 1) != (conn == from) {
				t.Errorf("for lsof, %v belongs to node %d", s, owner)
			}
		}
	})
	dialerOf, err := dialers(groups)
	if err != nil {
		t.Skip(err)
	}

	d := n.disturb(dialerOf, func(d direction) bool { return d.from == 1 || d.to == 1 }, 0)
	for _, conn := range []net.Conn{to, from, other} {
		_, _ = conn.Write([]byte("x"))
	}
	if _, err := other.Read(make([]byte, 1)); err != nil {
		t.Error(err)
	}
	awaitAffected(d, 2)
	_ = to.SetReadDeadline(time.Now().Add(20 * time.Millisecond))
	if _, err := to.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a read during the partition: %v", err)
	}
	if _, cut := d.end(); len(cut) != 2 || !slices.Contains(cut, direction{0, 1}) || !slices.Contains(cut, direction{1, 2}) {
		t.Errorf("cut %v, want one connection to the node and one from it", cut)
	}
	for _, conn := range []net.Conn{to, from} {
		_ = conn.SetReadDeadline(time.Time{})
		_ = conn.(*net.TCPConn).CloseWrite()
		if late, err := io.ReadAll(conn); err != nil || string(late) != "x" {
			t.Errorf("after the partition: %q, %v", late, err)
		}
	}
}

func awaitAffected(d *disturbance, connections int) {
	for affected := 0; affected < connections; time.Sleep(time.Millisecond) {
		d.mu.Lock()
		affected = len(d.affected)
		d.mu.Unlock()
	}
}

func TestOneDirectionIsCutOrDelayed(t *testing.T) {
	t.Parallel()
	for _, delay := range []time.Duration{0, 50 * time.Millisecond} {
		var n network
		ctx, stop := context.WithCancel(t.Context())
		conn := connectThrough(t, ctx, &n, 2)
		d := n.disturb(func(*link) int { return 1 }, func(d direction) bool { return d == direction{2, 1} }, delay)
		began := time.Now()
		_, _ = conn.Write([]byte("x"))
		awaitAffected(d, 1) // so the request has arrived
		if delay == 0 {
			_ = conn.SetReadDeadline(time.Now().Add(20 * time.Millisecond))
		}
		if _, err := conn.Read(make([]byte, 1)); (err == nil) != (delay > 0) || time.Since(began) < delay {
			t.Errorf("with a delay of %v, the response: %v, after %v", delay, err, time.Since(began))
		}
		if sent, _ := d.end(); sent[direction{1, 2}] != 1 || sent[direction{2, 1}] != 1 {
			t.Errorf("traffic: %v", sent)
		}
		stop()
		n.running.Wait()
	}
}
