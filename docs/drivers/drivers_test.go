// Package drivers_test runs the drivers with the real servers, while these are paused and
// killed. Debian's packages are redis-server, etcd-server, postgresql and python3-psycopg2.
//
// Only Redis is tested by default, because it starts quickly. To test all servers, run
// TEST_LEVEL=night go test ./docs/drivers.
package drivers_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"balsa/api/load"
	"balsa/api/torture"
	"balsa/linearizability_test/level"
	"balsa/rpc/ports"
	"balsa/rpc/ports/portstest"
)

// python is the interpreter that can use Debian's packages.
const python = "/usr/bin/python3"

func need(t *testing.T, programs ...string) {
	t.Helper()
	for _, name := range append(programs, python) {
		if _, err := exec.LookPath(name); err != nil {
			t.Skipf("this test needs %s: see the package comment for the packages of Debian", name)
		}
	}
}

// startServer runs a server until the test ends, and restarts it if it is killed. It returns a
// shell expression for the process ID.
func startServer(t *testing.T, command ...string) (id string) {
	t.Helper()
	dir := t.TempDir()
	log, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		for ctx.Err() == nil {
			server := exec.CommandContext(ctx, command[0], command[1:]...)
			server.Cancel = func() error { return server.Process.Signal(os.Interrupt) }
			server.WaitDelay = 10 * time.Second // then it is killed
			server.Stdout, server.Stderr = log, log
			err := server.Start()
			if err == nil {
				err = os.WriteFile(filepath.Join(dir, "pid"), fmt.Append(nil, server.Process.Pid), 0o600)
				err = errors.Join(err, server.Wait())
			}
			fmt.Fprintf(log, "the server ended: %v\n", err)
			load.Pause(ctx, 20*time.Millisecond) // a server that does not start would take all the CPU time
		}
	}()
	t.Cleanup(func() {
		stop()
		<-stopped
		log.Close()
		if t.Failed() {
			text, _ := os.ReadFile(log.Name())
			t.Logf("%s:\n%s", command[0], text)
		}
	})
	return "$(cat " + filepath.Join(dir, "pid") + ")"
}

func freeAddress(t *testing.T) string { return portstest.Reserve(t, ports.Localhost) }

// startRedis starts a server that acknowledges a write when it is on disk.
func startRedis(t *testing.T, options ...string) (address, id string) {
	t.Helper()
	address = freeAddress(t)
	host, port, _ := net.SplitHostPort(address)
	return address, startServer(t, append([]string{"redis-server", "--bind", host, "--port", port, "--dir", t.TempDir(),
		"--save", "", "--appendonly", "yes", "--appendfsync", "always"}, options...)...)
}

// waitFor waits until the store behind a driver gives correct answers.
func waitFor(t *testing.T, driver string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for {
		report, err := torture.CheckDriver(ctx, driver, 5*time.Second, io.Discard, io.Discard)
		switch {
		case ctx.Err() != nil:
			t.Fatalf("the server does not work: %v", err)
		case err == nil && len(report.Unsupported) > 0:
			t.Fatalf("the driver does not support %v", report.Unsupported)
		case err == nil && report.Verdict.Result.String() == "linearizable":
			return
		}
		load.Pause(ctx, 100*time.Millisecond)
	}
}

// runUntil runs all workloads until done returns true.
func runUntil(t *testing.T, cfg torture.Config, done func(*torture.Run) bool) torture.Report {
	t.Helper()
	cfg.Workload, cfg.Clients = "mixed", 8
	run, err := torture.Start(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	for !done(run) {
		select {
		case <-run.Done(): // it cannot continue
			return run.Stop(t.Context())
		case <-time.After(20 * time.Millisecond):
		}
	}
	return run.Stop(t.Context())
}

// wantLinearizable runs the workloads while the server is paused and killed in turn.
func wantLinearizable(t *testing.T, driver, id string) {
	t.Helper()
	waitFor(t, driver)
	faults, interval := 2, time.Second
	if level.Pick(false, false, true) {
		faults, interval = 6, 5*time.Second // etcd needs more than a second to elect a leader
	}
	cfg := torture.Config{
		Driver: driver, Nemesis: []string{torture.PauseCommand(id), torture.KillCommand(id)}, FaultInterval: interval,
	}
	report := runUntil(t, cfg, func(r *torture.Run) bool {
		return r.Load().OK >= 1000 && len(r.Recorder().History().Events) >= faults
	})
	if err := report.Err(); err != nil || report.Conflicts == 0 {
		t.Errorf("%v\n%v", err, report)
	}
	t.Log(report)
}

func TestRedisIsLinearizable(t *testing.T) {
	level.CI(t)
	need(t, "redis-server")
	address, id := startRedis(t)
	wantLinearizable(t, python+" redis_driver.py "+address, id)
}

// Redis replicates asynchronously, so a replica may return old values.
func TestRedisReplicaReturnsStaleReads(t *testing.T) {
	level.CI(t)
	need(t, "redis-server")
	primary, _ := startRedis(t, "--repl-diskless-sync-delay", "0")
	replica, _ := startRedis(t, "--replicaof", strings.Replace(primary, ":", " ", 1))
	driver := python + " redis_driver.py " + primary + " " + replica
	waitFor(t, driver)
	report := runUntil(t, torture.Config{Driver: driver}, func(r *torture.Run) bool {
		return errors.Is(r.Progress().Err(), torture.ErrViolated)
	})
	if c, ok := report.Verdict.Contradiction(time.Minute); !ok || !c.Minimal {
		t.Errorf("no explanation: %v", report)
	}
}

// The isolated primary goes on acknowledging writes, and Sentinel needs longer for a failover
// than a fault usually lasts.
func TestSentinelLosesWritesInPartition(t *testing.T) {
	wantSentinelToLoseWrites(t, "redis-server", torture.Config{MaxPerSecond: 1000})
}

// The replicas miss the first time that the Sentinels ask the primary for them, and the partition
// usually begins before the second.
func TestSentinelLosesWritesInEarlyPartition(t *testing.T) {
	late := filepath.Join(t.TempDir(), "late-server")
	script := "#!/bin/sh\n! grep -q ^replicaof \"$1\" || sleep 2\nexec redis-server \"$@\"\n"
	if err := os.WriteFile(late, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	wantSentinelToLoseWrites(t, late, torture.Config{MaxPerSecond: 5000, FaultInterval: 4 * time.Second})
}

func wantSentinelToLoseWrites(t *testing.T, server string, cfg torture.Config) {
	t.Helper()
	level.Night(t)
	need(t, "redis-server")
	node := "sh sentinel_node.sh " + server + " {id} {dir} {api.port} {proxy.port} {gossip.port} {gossip-proxy.port} {proxy1.port}"
	driver := python + " sentinel_driver.py"
	for _, id := range []string{"1", "2", "3"} {
		driver += strings.ReplaceAll(" {gossipN.port},{proxyN.port},{apiN.port}", "N", id)
	}
	cfg.Nodes, cfg.Driver, cfg.Faults = []string{node, node, node}, driver, []string{"partition"}
	report := runUntil(t, cfg, func(r *torture.Run) bool {
		return r.FaultsLeft() == 0 || errors.Is(r.Progress().Err(), torture.ErrViolated)
	})
	if !errors.Is(report.Err(), torture.ErrViolated) || strings.Contains(report.String(), "leaks") {
		t.Error("want a violation, and no leak")
	}
	t.Log(report)
}

func TestEtcdIsLinearizable(t *testing.T) {
	level.Night(t)
	need(t, "etcd")
	address, peers := freeAddress(t), "http://"+freeAddress(t)
	id := startServer(t, "etcd", "--data-dir", t.TempDir(), "--listen-client-urls", "http://"+address,
		"--advertise-client-urls", "http://"+address, "--listen-peer-urls", peers,
		"--initial-advertise-peer-urls", peers, "--initial-cluster", "default="+peers)
	wantLinearizable(t, python+" etcd_driver.py "+address, id)
}

func TestPostgreSQLIsLinearizable(t *testing.T) {
	level.Night(t)
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin")
	if len(found) == 0 {
		t.Skip("this test needs Debian's package postgresql")
	}
	need(t)
	if err := exec.Command(python, "-c", "import psycopg2").Run(); err != nil {
		t.Skip("this test needs Debian's package python3-psycopg2")
	}
	bin := found[len(found)-1]
	// PostgreSQL refuses to run as root.
	var as []string
	if os.Getuid() == 0 {
		as = []string{"setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups"}
	}
	output := func(command ...string) string {
		command = slices.Concat(as, command)
		out, err := exec.Command(command[0], command[1:]...).CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", command, err, out)
		}
		return strings.TrimSpace(string(out))
	}
	dir := output("mktemp", "--directory", "--tmpdir=/tmp")
	t.Cleanup(func() { os.RemoveAll(dir) })
	output(bin+"/initdb", "--no-sync", "--auth=trust", "--username=test", "--pgdata="+dir)
	id := startServer(t, slices.Concat(as, []string{
		bin + "/postgres", "-D", dir, "-c", "listen_addresses=", "-c", "unix_socket_directories=" + dir,
	})...)

	connection := "host=" + dir + " user=test dbname=postgres"
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	create := exec.CommandContext(ctx, "sh", "-c", `until `+bin+`/psql "$0" -c 'CREATE TABLE torture (key text PRIMARY KEY, value text)'; do sleep 0.1; done`, connection)
	if out, err := create.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	wantLinearizable(t, python+" postgresql_driver.py '"+connection+"'", id)
}
