package e2e

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"balsa/api/client"
	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
	"balsa/rpc/certs"
)

// freePorts lets a demo run at the same time as other processes.
var freePorts = []string{"--base-api-port", "0", "--base-rpc-port", "0", "--base-gossip-port", "0"}

// demoProcess is a running balsa demo, with the data from its banner.
type demoProcess struct {
	*process
	apis   []string
	pids   []int
	leader int // its pid
	dir    string
}

var (
	bannerNode   = regexp.MustCompile(`(?m)^  node \d  https?://(\S+)  pid (\d+)$`)
	bannerData   = regexp.MustCompile(`(?m)^  data    (\S+) `)
	bannerKill   = regexp.MustCompile(`(?m)^  kill -9 (\d+)$`)
	restartAgain = regexp.MustCompile(`(?m)^demo\| to restart it, .*\n  (.+)$`)
)

func startDemo(t *testing.T, args ...string) *demoProcess {
	t.Helper()
	d := &demoProcess{process: start(t, append(append([]string{"demo"}, freePorts...), args...)...)}
	d.waitFor(t, bannerKill)
	text := d.out.String()
	for _, found := range bannerNode.FindAllStringSubmatch(text, -1) {
		d.apis = append(d.apis, found[1])
		d.pids = append(d.pids, atoi(t, found[2]))
	}
	d.leader = atoi(t, bannerKill.FindStringSubmatch(text)[1])
	d.dir = bannerData.FindStringSubmatch(text)[1]
	if len(d.pids) != 3 {
		t.Fatalf("the banner names %d nodes:\n%s", len(d.pids), text)
	}
	return d
}

// waitFor waits until the output matches, and returns the groups of the match.
func (d *demoProcess) waitFor(t *testing.T, pattern *regexp.Regexp) (groups []string) {
	t.Helper()
	testcluster.Eventually(t, fmt.Sprintf("the demo prints %v", pattern), func(context.Context) error {
		select {
		case <-d.exited:
			t.Fatalf("the demo ended:\n%s", d.out)
		default:
		}
		if groups = pattern.FindStringSubmatch(d.out.String()); groups == nil {
			return errors.New("it did not")
		}
		return nil
	})
	return groups
}

// interrupt stops the demo as Ctrl-C does.
func (d *demoProcess) interrupt(t *testing.T) {
	t.Helper()
	d.signal(syscall.SIGINT)
	if code := d.exitCode(); code != exitOK {
		t.Errorf("exit code %d after Ctrl-C", code)
	}
}

// tryBanner runs the printed commands for clients in a new shell. The ports are not those that the
// commands use by default.
func (d *demoProcess) tryBanner(t *testing.T) {
	t.Helper()
	_, text, _ := strings.Cut(d.out.String(), "another terminal.\n")
	text, _, _ = strings.Cut(text, "Add node 4")
	commands := strings.Join(regexp.MustCompile(`(?m)^  .*\n`).FindAllString(text, -1), "")
	if strings.Contains(commands, "#") {
		t.Errorf("zsh has no comments at its prompt:\n%s", commands)
	}
	for _, shell := range [][]string{{"bash"}, {"zsh", "-f"}} { // zsh parses all lines first, as it does after a paste
		if _, err := exec.LookPath(shell[0]); err != nil {
			t.Logf("not tried in %s: %v", shell[0], err)
			continue
		}
		if out, err := exec.Command(shell[0], append(shell[1:], "-e", "-c", commands)...).CombinedOutput(); err != nil ||
			!strings.Contains(string(out), allHealthy) || !strings.HasSuffix(string(out), "world") {
			t.Errorf("%s: %v\n%s\nprinted\n%s", shell[0], err, commands, out)
		}
	}
}

func (d *demoProcess) client(t *testing.T) *client.Client {
	t.Helper()
	c, err := client.New(client.Config{Addresses: d.apis, Timeout: testTimeout})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func atoi(t *testing.T, text string) int {
	t.Helper()
	n, err := strconv.Atoi(text)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func (d *demoProcess) killLeader(t *testing.T) {
	t.Helper()
	killProcess(t, d.leader)
}

func killProcess(t *testing.T, pid int) {
	t.Helper()
	p, err := os.FindProcess(pid)
	if err == nil {
		err = errors.Join(p.Kill(), p.Release())
	}
	if err != nil {
		t.Fatal(err)
	}
}

// processGone returns an error while the process exists.
func processGone(pid int) error {
	p, err := os.FindProcess(pid)
	if err != nil {
		return nil // only Windows looks for the process here
	}
	defer p.Release()
	if err := p.Signal(syscall.Signal(0)); !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("process %d is still there (%v)", pid, err)
	}
	return nil
}

// The demo prints the commands that kill the leader and restart it. It leaves neither processes
// nor files behind.
func TestDemoLifecycle(t *testing.T) {
	level.CI(t)
	t.Parallel()
	d := startDemo(t)
	d.tryBanner(t)
	put(t, d.client(t), "hello", "world")

	d.killLeader(t)
	command := d.waitFor(t, restartAgain)[1]
	if !strings.Contains(d.out.String(), fmt.Sprintf("(pid %d) ended: signal: killed", d.leader)) ||
		!strings.Contains(d.out.String(), "2 of 3 voters are running, which is a majority") {
		t.Errorf("the demo does not report which node ended, and how:\n%s", d.out)
	}
	put(t, d.client(t), "without the leader", "yes")

	// The printed command works.
	words := strings.Fields(command)
	again := &node{process: start(t, words[1:]...), id: 0}
	again.api = words[indexOf(t, words, "--api-addr")+1]
	again.ready(t)
	wantValue(t, clientOf(t, again), "without the leader", "yes")
	again.signal(syscall.SIGTERM)
	if code := again.exitCode(); code != exitOK {
		t.Errorf("the restarted node ended with %d", code)
	}

	d.interrupt(t)
	for _, pid := range d.pids {
		if err := processGone(pid); err != nil {
			t.Error(err)
		}
	}
	if _, err := os.Stat(d.dir); !os.IsNotExist(err) {
		t.Errorf("the temporary directory %s is still there (%v)", d.dir, err)
	}
	if strings.Contains(d.out.String(), "\x1b[") {
		t.Error("the output contains colours, but does not go to a terminal")
	}
}

func indexOf(t *testing.T, words []string, word string) int {
	t.Helper()
	for i, w := range words {
		if w == word {
			return i
		}
	}
	t.Fatalf("%q is not among %q", word, words)
	return 0
}

// With --data-dir, the demo keeps the data and uses it again, with the same certificates and token.
func TestSecureDemoKeepsItsDataDirectory(t *testing.T) {
	level.CI(t)
	t.Parallel()
	dir := t.TempDir()
	working, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	relative, err := filepath.Rel(working, dir)
	if err != nil {
		t.Fatal(err)
	}
	d := startDemo(t, "--secure", "--data-dir", relative)
	if d.dir != dir {
		t.Errorf("the demo prints the directory %s, want an absolute path for other terminals", d.dir)
	}
	d.tryBanner(t)
	token, err := os.ReadFile(filepath.Join(dir, "token"))
	if err != nil {
		t.Fatal(err)
	}
	ca, err := certs.OpenClient(filepath.Join(dir, "certs"))
	if err != nil {
		t.Fatal(err)
	}
	d.interrupt(t)
	d = startDemo(t, "--secure", "--data-dir", dir)
	c, err := client.New(client.Config{Addresses: d.apis, TLS: ca.Client(), Token: strings.TrimSpace(string(token)), Timeout: testTimeout})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	wantValue(t, c, "hello", "world")
	d.interrupt(t)
}

// A data directory keeps its members, whatever --nodes is in the next run.
func TestDemoCountsVotersOfEarlierRun(t *testing.T) {
	level.CI(t)
	t.Parallel()
	dir := t.TempDir()
	run := func(nodes, banner string) *demoProcess {
		d := &demoProcess{process: start(t, append([]string{"demo", "--data-dir", dir, "--nodes", nodes}, freePorts...)...)}
		d.waitFor(t, regexp.MustCompile(banner))
		return d
	}
	const ready = "Press Ctrl-C"
	run("5", ready).interrupt(t)

	d := run("3", ready)
	banner := d.out.String()
	if !strings.Contains(banner, "does not start nodes 4, 5: to start all, run the demo with --nodes 5") ||
		!strings.Contains(banner, "Add node 6") || bannerKill.MatchString(banner) {
		t.Errorf("the banner ignores nodes 4 and 5:\n%s", banner)
	}
	killProcess(t, atoi(t, bannerNode.FindStringSubmatch(banner)[2]))
	d.waitFor(t, restartAgain)
	if !strings.Contains(d.out.String(), "of 5 voters") || !strings.Contains(d.out.String(), "but a majority is 3: writes") {
		t.Errorf("the demo does not report the lost majority:\n%s", d.out)
	}
	d.interrupt(t)

	run("2", "does not start nodes 3, 4, 5: to start all, run the demo with --nodes 5").interrupt(t)
}

func TestDemoCompletesInterruptedStart(t *testing.T) {
	level.CI(t)
	t.Parallel()
	dir := t.TempDir()
	for id := 1; id <= 3; id++ {
		startNode(t, id, filepath.Join(dir, fmt.Sprint("n", id)), "--seed-gossip-addrs", "127.0.0.1:1").kill()
	}
	put(t, startDemo(t, "--data-dir", dir).client(t), "hello", "world")
}

// Node 2 has the only data that is left.
func TestDemoCreatesNoClusterBesideOldData(t *testing.T) {
	level.CI(t)
	t.Parallel()
	dir := t.TempDir()
	startNode(t, 2, filepath.Join(dir, "n2")).stopCleanly(t)
	d := &demoProcess{process: start(t, append([]string{"demo", "--data-dir", dir, "--nodes", "1"}, freePorts...)...)}
	said := d.waitFor(t, regexp.MustCompile(`is ready after|created no cluster: .*n2`))[0]
	if said == "is ready after" {
		t.Errorf("the demo has created a cluster:\n%s", d.out)
	}
}

func TestDemoRestartsEmptiedNodeWithoutCluster(t *testing.T) {
	level.CI(t)
	t.Parallel()
	dir := t.TempDir()
	args := append([]string{"demo", "--data-dir", dir, "--nodes", "1", "--restart"}, freePorts...)
	d := &demoProcess{process: start(t, args...)}
	banner := d.waitFor(t, bannerNode)
	noErrors(t, os.Rename(filepath.Join(dir, "n1"), filepath.Join(t.TempDir(), "n1")))
	killProcess(t, atoi(t, banner[2]))
	d.waitFor(t, regexp.MustCompile(`(?s)restarting node 1.*`+waitingToJoin))
	(&node{id: 1, api: banner[1]}).wantWaiting(t)
}

// A removed node would exit again at every restart.
func TestDemoDoesNotRestartRemovedNode(t *testing.T) {
	level.CI(t)
	t.Parallel()
	d := startDemo(t, "--restart")
	testcluster.Eventually(t, "node 3 is removed", func(context.Context) error {
		if out, code := runBalsa(t, "remove", "3", "--endpoints", d.apis[0]); code != exitOK && code != exitNotFound {
			return errors.New(out)
		}
		return nil
	})
	if said := d.waitFor(t, regexp.MustCompile(`node 3 is no longer a member|restarting node 3`))[0]; said == "restarting node 3" {
		t.Errorf("the demo restarts a removed node:\n%s", d.out)
	}
	d.interrupt(t)
}

func TestDemoRestartsNodesIfAsked(t *testing.T) {
	level.CI(t)
	t.Parallel()
	d := startDemo(t, "--restart")
	d.killLeader(t)
	d.waitFor(t, regexp.MustCompile(`node \d restarted, pid \d+`))
	for i, api := range d.apis {
		(&node{id: i + 1, api: api}).ready(t)
	}
	d.interrupt(t)
}

// The nodes exit even if the demo is killed and cannot stop them.
func TestNodesExitWithDemo(t *testing.T) {
	level.CI(t)
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("on other systems the nodes notice the end of their stdin")
	}
	d := startDemo(t)
	t.Cleanup(func() { _ = os.RemoveAll(d.dir) })
	d.kill()
	for _, pid := range d.pids {
		testcluster.Eventually(t, fmt.Sprintf("process %d ends", pid), func(context.Context) error { return processGone(pid) })
	}
}

// A port in use is detected before any node starts.
func TestDemoRejectsPortInUse(t *testing.T) {
	level.CI(t)
	t.Parallel()
	l, err := net.Listen("tcp", anyPort)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	_, port, _ := net.SplitHostPort(l.Addr().String())
	dir := t.TempDir()
	out, code := runBalsa(t, "demo", "--nodes", "1", "--base-api-port", "0", "--base-rpc-port", port, "--base-gossip-port", "0", "--data-dir", dir)
	want := "balsa: port " + port + " for node 1 is in use"
	if code != exitError || !strings.HasPrefix(out, want) || strings.Count(out, "\n") != 1 {
		t.Errorf("ended with %d and %q, want one line that begins %q", code, out, want)
	}
	if files, err := os.ReadDir(dir); err != nil || len(files) > 0 {
		t.Errorf("it left %v (%v)", files, err)
	}
}

// If a node cannot start, the demo reports that and exits.
func TestDemoFailsIfNodesCannotStart(t *testing.T) {
	level.CI(t)
	t.Parallel()
	args := append(append([]string{"demo"}, freePorts...), "--data-dir", t.TempDir(), "--", "--heartbeat-interval", "1s")
	out, code := runBalsa(t, args...)
	if code != exitError || !strings.Contains(out, "--election-timeout 300ms is too short") ||
		!strings.Contains(out, "ended before the cluster was ready (exit status 2)") {
		t.Errorf("ended with %d:\n%s", code, out)
	}
}
