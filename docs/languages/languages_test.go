// Package languages_test runs the programs of docs/use/languages.md against real nodes. It needs
// python3, node, Chromium, and the packages from npm that ".ci/lint install" installs.
package languages_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"balsa/api"
	"balsa/api/client"
	"balsa/api/wire"
	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// language returns the command that runs a program, whose name has no extension.
type language func(program string, args ...string) *exec.Cmd

func python(t *testing.T) language {
	if exec.Command("python3", "-c", "from typing import NotRequired").Run() != nil {
		t.Skip("this test needs python3, version 3.11 or later")
	}
	return func(program string, args ...string) *exec.Cmd {
		cmd := exec.Command("python3", append([]string{"-B", program + ".py"}, args...)...)
		cmd.Env = append(os.Environ(), "PYTHONPATH=.")
		return cmd
	}
}

// typeScript generates the client from the OpenAPI document, and checks the types of the programs.
func typeScript(t *testing.T) language {
	if _, err := exec.LookPath("node"); err != nil {
		t.Skip("this test needs node")
	}
	modules := filepath.Join(cmp.Or(os.Getenv("XDG_CACHE_HOME"), filepath.Join(os.Getenv("HOME"), ".cache")), "balsa-lint", "npm", "node_modules")
	if _, err := os.Stat(filepath.Join(modules, "openapi-typescript")); err != nil {
		t.Skip("this test needs packages from npm: run bash .ci/lint install")
	}
	spec := httptest.NewRecorder()
	api.New(api.Config{}).ServeHTTP(spec, httptest.NewRequest(http.MethodGet, "/spec", nil))
	dir := t.TempDir()
	const config = `{"compilerOptions": {"strict": true, "target": "esnext", "module": "nodenext", "types": ["node"],
		"skipLibCheck": true, "erasableSyntaxOnly": true, "allowImportingTsExtensions": true, "noEmit": true}}`
	if err := errors.Join(
		os.CopyFS(dir, os.DirFS(".")),
		os.Symlink(modules, filepath.Join(dir, "node_modules")),
		os.WriteFile(filepath.Join(dir, "spec.json"), spec.Body.Bytes(), 0o600),
		os.WriteFile(filepath.Join(dir, "package.json"), []byte(`{"type": "module"}`), 0o600),
		os.WriteFile(filepath.Join(dir, "tsconfig.json"), []byte(config), 0o600),
	); err != nil {
		t.Fatal(err)
	}
	node := func(file string, args ...string) *exec.Cmd {
		cmd := exec.Command("node", append([]string{file}, args...)...)
		cmd.Dir = dir
		return cmd
	}
	for _, cmd := range []*exec.Cmd{
		node("node_modules/.bin/openapi-typescript", "spec.json", "-o", "api.d.ts"),
		node("node_modules/.bin/tsc"),
	} {
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", cmd, err, out)
		}
	}
	return func(program string, args ...string) *exec.Cmd { return node(program+".ts", args...) }
}

func output(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	p := testcluster.Start(t, cmd)
	if code := p.Wait(); code != 0 {
		t.Fatalf("%s: exit code %d", cmd, code)
	}
	return p.Output().String()
}

// with gives a program the addresses and the token.
func (c *cluster) with(urls []string, cmd *exec.Cmd) *exec.Cmd {
	cmd.Env = append(cmd.Environ(), "NODES="+strings.Join(urls, ","), "BALSA_TOKEN="+c.token, "NO_COLOR=1")
	return cmd
}

func TestPython(t *testing.T) {
	level.CI(t)
	t.Parallel()
	run := python(t)
	t.Run("slow cluster", func(t *testing.T) {
		cmd := run("testdata/slow")
		cmd.Env = append(cmd.Env, "NODES=http://node.invalid")
		output(t, cmd)
	})
	t.Run("renewals", func(t *testing.T) {
		cmd := run("testdata/renewals")
		cmd.Env = append(cmd.Env, "NODES=http://node.invalid")
		output(t, cmd)
	})
	t.Run("cluster is down", func(t *testing.T) { checkWithoutNodes(t, run) })
	t.Run("cluster", func(t *testing.T) { checkPrograms(t, startCluster(t), run) })
}

func TestTypeScript(t *testing.T) {
	level.CI(t)
	t.Parallel()
	run := typeScript(t)
	t.Run("slow cluster", func(t *testing.T) { output(t, run("testdata/slow")) })
	t.Run("renewals", func(t *testing.T) { output(t, run("testdata/renewals")) })
	t.Run("timeout", func(t *testing.T) {
		cmd := run("testdata/timeout")
		cmd.Args = slices.Insert(cmd.Args, 1, "--expose-gc")
		output(t, cmd)
	})
	t.Run("cluster is down", func(t *testing.T) { checkWithoutNodes(t, run) })
	t.Run("cluster", func(t *testing.T) { // .ci/lint skips this
		c := startCluster(t)
		output(t, c.with(c.urls, run("testdata/generated")))
		checkPrograms(t, c, run)
	})
}

// checkPrograms runs two workers, a watch, and a Go client that competes for the lock, while it kills
// the leader twice.
func checkPrograms(t *testing.T, c *cluster, run language) {
	const want = "visits: 1\nwith the lock: true\ntoo late: false\napp/visits 1\napp/report done\n"
	untidy := []string{"", " " + c.urls[0] + " ", " " + c.urls[1] + " "}
	if got := output(t, c.with(untidy, run("example"))); !strings.EqualFold(strings.ReplaceAll(got, "\r", ""), want) {
		t.Errorf("the example prints\n%swant\n%s", got, want)
	}

	wantLossesReported := loseLocks(t, c, run)
	checkCancellation(t, c, run)
	checkService(t, c, run)
	checkServiceAfterRecovery(t, c, run)
	urls := c.lossyURLs()
	watcher := testcluster.Start(t, c.with(urls, run("testdata/work", fmt.Sprint(c.put("start", "")))))
	workers := []*testcluster.Process{testcluster.Start(t, c.with(urls, run("testdata/work"))), testcluster.Start(t, c.with(urls, run("testdata/work")))}
	var guarded []int
	advance := func() {
		guarded = append(guarded, c.addOneUnderLock())
		for _, p := range workers {
			waitForLines(t, p, "guarded", len(numbers(t, p, "guarded"))+2)
		}
		waitForLines(t, watcher, "saw", c.number("counter"))
	}
	for range 2 {
		advance()
		leader := c.leader()
		leader.Kill()
		advance()
		leader.Start()
		testcluster.AwaitReady(c.nodes...)
	}

	c.put("stop", "")
	var counted []int
	for _, p := range workers {
		if code := p.Wait(); code != 0 {
			t.Fatalf("a worker has exit code %d", code)
		}
		counted, guarded = append(counted, numbers(t, p, "counted")...), append(guarded, numbers(t, p, "guarded")...)
	}
	count := c.number("counter")
	testcluster.Until(t, "the watch has seen the last change", func() bool {
		return slices.Contains(numbers(t, watcher, "saw"), count)
	})
	wantSequence(t, "the increments", slices.Sorted(slices.Values(counted)), count)
	wantSequence(t, "the changes", numbers(t, watcher, "saw"), count)
	wantSequence(t, "the writes under the lock", slices.Sorted(slices.Values(guarded)), c.number("guarded"))
	wantLossesReported()
}

// loseLocks takes the locks of four programs away. It returns a function that waits until each has
// reported its loss, which takes up to the ttl. For the faults that a lock must outlive, see
// linearizability_test/one_node_test.go.
func loseLocks(t *testing.T, c *cluster, run language) (wantReports func()) {
	var holders []*testcluster.Process
	hold := func(key string, urls ...string) {
		p := testcluster.Start(t, c.with(urls, run("testdata/outlive", key)))
		testcluster.Until(t, "the program has the lock", func() bool { return p.Output().String() != "" }) // it prints only then
		holders = append(holders, p)
	}
	address, fail := c.failingURL(func(http.ResponseWriter, *http.Request) { <-t.Context().Done() })
	hold("no response", address)
	fail()

	// openapi-fetch reports no error for a response without a body.
	address, fail = c.failingURL(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNotFound) })
	hold("only a proxy responds", address)
	fail()

	hold("key replaced", c.urls...)
	c.put("key replaced", "another holder")

	hold("session closed", c.urls...)
	c.closeSessionOf("session closed")

	return func() {
		for _, p := range holders {
			if code, out := p.Wait(), p.Output().String(); code == 0 || !strings.Contains(out, " is lost: ") || !strings.Contains(out, "LockLost") {
				t.Errorf("exit code %d and the output %q, want a warning and the error LockLost", code, out)
			}
		}
	}
}

// addOneUnderLock does what the workers do, with the Go client. It keeps the lock for longer than they
// wait between two attempts, and writes without a fence: only the lock prevents a lost update.
func (c *cluster) addOneUnderLock() int {
	ctx, cancel := context.WithTimeout(c.t.Context(), 90*time.Second)
	defer cancel()
	session, err := c.OpenSession(ctx, time.Minute)
	if err != nil {
		c.t.Fatal(err)
	}
	defer session.Close(ctx)
	if _, err := session.Lock(ctx, []byte("lock"), []byte("Go")); err != nil {
		c.t.Fatal(err)
	}
	count := c.number("guarded") + 1
	time.Sleep(300 * time.Millisecond)
	c.put("guarded", strconv.Itoa(count))
	return count
}

// number returns the value of a key, or 0.
func (c *cluster) number(key string) int {
	c.t.Helper()
	item, err := c.Get(c.t.Context(), []byte(key))
	if errors.Is(err, client.ErrNotFound) {
		return 0
	}
	n, invalid := strconv.Atoi(string(item.Value))
	if err := cmp.Or(err, invalid); err != nil {
		c.t.Fatal(err)
	}
	return n
}

// numbers returns what a program has printed after a word, in complete lines.
func numbers(t *testing.T, p *testcluster.Process, word string) (found []int) {
	t.Helper()
	for line := range strings.Lines(p.Output().String()) {
		if text, ok := strings.CutPrefix(line, word+" "); ok && strings.HasSuffix(text, "\n") {
			n, err := strconv.Atoi(strings.TrimSpace(text))
			if err != nil {
				t.Fatal(err)
			}
			found = append(found, n)
		}
	}
	return found
}

// waitForLines waits until a program, which must keep running, has printed n lines with a word.
func waitForLines(t *testing.T, p *testcluster.Process, word string, n int) {
	t.Helper()
	testcluster.Until(t, fmt.Sprintf("a program has printed %q %d times", word, n), func() bool {
		select {
		case <-p.Exited():
			t.Fatal("a program has ended early")
		default:
		}
		return len(numbers(t, p, word)) >= n
	})
}

func wantSequence(t *testing.T, what string, got []int, last int) {
	t.Helper()
	want := make([]int, last)
	for i := range want {
		want[i] = i + 1
	}
	if last == 0 || !slices.Equal(got, want) {
		t.Errorf("%s are %v, want 1 to %d", what, got, last)
	}
}

// checkWithoutNodes runs the example with a node that is never ready, and with a proxy in the
// environment. The program must send its requests to the node, and report that it retries them.
func checkWithoutNodes(t *testing.T, run language) {
	var proxied atomic.Bool
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		proxied.Store(true)
		w.WriteHeader(http.StatusBadGateway)
	}))
	t.Cleanup(proxy.Close)
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(wire.HeaderNode, "1")
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	t.Cleanup(node.Close)

	cmd := run("example")
	cmd.Env = append(cmd.Environ(), "NODES="+node.URL, "http_proxy="+proxy.URL, "HTTP_PROXY="+proxy.URL, "no_proxy=", "NO_PROXY=")
	p := testcluster.Start(t, cmd)
	testcluster.Until(t, "the program prints something", func() bool {
		return proxied.Load() || strings.Contains(p.Output().String(), "\n")
	})
	if proxied.Load() {
		t.Fatal("the program sends its requests to the proxy")
	}
	if out := p.Output().String(); !strings.Contains(out, "still retrying") || !strings.Contains(out, node.URL+": 503") {
		t.Errorf("the program prints %q, want a warning with the node and its response", out)
	}
}
