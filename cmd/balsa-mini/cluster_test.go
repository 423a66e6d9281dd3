package main

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"balsa/linearizability_test/testcluster"
	"balsa/raft"
	"balsa/raft/platform"
)

// TestMain lets the tests start their own binary as a server, so they need not build one.
func TestMain(m *testing.M) {
	if os.Getenv("BALSA_MINI_TEST_SERVER") != "" {
		main()
	}
	if flag.Parse(); flag.NArg() > 0 { // otherwise the original would pass in place of a reader's copy
		log.Fatalf("unexpected argument: to test a copy, use -copy %s", flag.Arg(0))
	}
	m.Run()
}

func readText(t *testing.T, file string) string {
	t.Helper()
	text, err := platform.ReadText(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func need(t *testing.T, programs ...string) {
	t.Helper()
	for _, program := range programs {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip("needs", program)
		}
	}
}

// cluster runs up to four servers as processes.
type cluster struct {
	t                *testing.T
	program, dir     string
	rpc, api, gossip []string // addresses, by ID
	env              map[int][]string
	running          map[int]*testcluster.Process
	explanation      string
	hangs            atomic.Bool // whether a request has reached the client's timeout
}

func newCluster(t *testing.T) *cluster {
	if *copyFolder != "" {
		return newClusterOf(t, buildCopy(t))
	}
	return newClusterOf(t, os.Args[0])
}

func newClusterOf(t *testing.T, program string) *cluster {
	c := &cluster{
		t: t, program: program, dir: t.TempDir(), env: map[int][]string{}, running: map[int]*testcluster.Process{},
		rpc: testcluster.FreeAddresses(t, 5), api: testcluster.FreeAddresses(t, 5), gossip: testcluster.FreeAddresses(t, 5),
	}
	t.Cleanup(func() {
		if c.explanation != "" {
			fmt.Fprintf(t.Output(), "\n%s\n\n", c.explanation)
		}
	})
	return c
}

// explain fails the test. Its message comes after the servers' logs, where a reader sees it without scrolling.
func (c *cluster) explain(format string, args ...any) {
	c.explanation = fmt.Sprintf(format, args...)
	c.t.FailNow()
}

// start starts servers with server 1 as their seed, which makes server 1 the founder.
func (c *cluster) start(ids ...int) {
	for _, id := range ids {
		c.running[id] = c.exec(id, "--seed-gossip-addrs", c.gossip[1])
	}
}

// exec starts a process with the usual flags of a server, followed by the given ones.
func (c *cluster) exec(id int, flags ...string) *testcluster.Process {
	cmd := exec.Command(c.program, "--id", fmt.Sprint(id), "--data-dir", c.dataDir(id),
		"--rpc-addr", c.rpc[id], "--api-addr", c.api[id], "--gossip-addr", c.gossip[id])
	cmd.Args = append(cmd.Args, flags...)
	cmd.Env = append(os.Environ(), "BALSA_MINI_TEST_SERVER=1", "GORACE=halt_on_error=1")
	cmd.Env = append(cmd.Env, c.env[id]...)
	return testcluster.Start(c.t, cmd)
}

func (c *cluster) dataDir(id int) string { return filepath.Join(c.dir, fmt.Sprint(id)) }

func (c *cluster) kill(ids ...int) {
	c.checkRunning()
	for _, id := range ids {
		c.running[id].Kill()
		delete(c.running, id)
	}
}

func (c *cluster) checkRunning() {
	for id, process := range c.running {
		select {
		case <-process.Exited():
			c.explain("n%d has stopped by itself: see its log above.", id)
		default:
		}
	}
	if c.hangs.Load() {
		c.explain("A request got no response for a minute. Every request needs a timeout, and every task must be run.\n" +
			"The loop must not call inLoop, or block on the channel of a request that has timed out.")
	}
}

// These stand for the status of a request that got no response.
const notSent, noResponse = -1, -2

// client opens a connection for each request, so a failure to connect means that nothing was sent.
var client = http.Client{Timeout: time.Minute, Transport: &http.Transport{DisableKeepAlives: true}}

// request takes headers as pairs of a name and a value.
func (c *cluster) request(id int, method, path, body string, headers ...string) (status int, reply []byte) {
	request, err := http.NewRequest(method, "http://"+c.api[id]+path, strings.NewReader(body))
	if err != nil {
		panic(err)
	}
	for header := range slices.Chunk(headers, 2) {
		request.Header.Set(header[0], header[1])
	}
	response, err := client.Do(request)
	if failure, ok := errors.AsType[*net.OpError](err); ok && failure.Op == "dial" {
		return notSent, nil
	} else if err != nil {
		if os.IsTimeout(err) {
			c.hangs.Store(true)
		}
		return noResponse, nil
	}
	defer response.Body.Close()
	if reply, err = io.ReadAll(response.Body); err != nil {
		return noResponse, nil
	}
	return response.StatusCode, reply
}

func (c *cluster) write(id int, key, value string) (status int) {
	status, _ = c.request(id, "POST", "/api/write", string(toJSON(map[string]string{"key": key, "value": value})))
	return status
}

// read is a linearizable read. The value of a missing key is "".
func (c *cluster) read(id int, key string) (value string, answered bool) {
	route := "/api/read/"
	if *copyFolder != "" {
		route = "/api/consistent_read/" // in copies from a4aba3ee and before, /api/read is always stale
	}
	status, reply := c.request(id, "GET", route+url.PathEscape(key), "")
	var it struct{ Value string }
	err := json.Unmarshal(reply, &it)
	return it.Value, err == nil && (status == http.StatusOK || status == http.StatusNotFound)
}

// mustWrite retries a write until it is acknowledged.
func (c *cluster) mustWrite(id int, key, value string) {
	c.t.Helper()
	c.waitFor("a write", func() bool { return c.write(id, key, value) == http.StatusOK })
}

// valueOf retries a read until it is answered.
func (c *cluster) valueOf(id int, key string) (value string) {
	c.waitFor("a read", func() (answered bool) { value, answered = c.read(id, key); return answered })
	return value
}

func (c *cluster) mustRead(id int, key, want string) {
	c.t.Helper()
	if got := c.valueOf(id, key); got != want {
		c.t.Errorf("n%d has %q = %q, want %q", id, key, got, want)
	}
}

type view struct {
	Role             string
	Term             raft.Term
	Voters, Learners []int
	FirstIndex       int `json:"first_index"`
	LastIndex        int `json:"last_index"`
	AppliedIndex     int `json:"applied_index"`
}

func (c *cluster) view(id int) (v view) {
	c.waitFor(fmt.Sprintf("n%d to start", id), func() bool {
		_, reply := c.request(id, "GET", "/api/cluster", "")
		return json.Unmarshal(reply, &v) == nil
	})
	return v
}

func (c *cluster) leader() (id int) {
	c.waitFor("a leader", func() bool {
		for id = range c.running {
			if c.view(id).Role == "leader" {
				return true
			}
		}
		return false
	})
	return id
}

// waitForVoters waits until these are the voters, and all running servers have the entries that say so.
func (c *cluster) waitForVoters(voters ...int) {
	c.t.Helper()
	for id := range c.running {
		c.waitFor(fmt.Sprint("the voters ", voters), func() bool { return slices.Equal(c.view(id).Voters, voters) })
	}
	// A promotion takes two entries, and the leader appends the second when the first is committed.
	for _, entry := range []string{"first", "second"} {
		c.mustWrite(c.leader(), "after the "+entry, "done")
	}
	for id := range c.running {
		c.mustRead(id, "after the second", "done")
	}
}

// waitForCompaction waits until the servers have deleted all entries that they have now, and some more.
func (c *cluster) waitForCompaction(ids ...int) {
	c.t.Helper()
	end := c.view(c.leader()).LastIndex + keepEntries/2
	for _, id := range ids {
		c.waitFor("compaction", func() bool { return c.view(id).FirstIndex > end })
	}
}

func (c *cluster) waitForLog(id int, text string) {
	c.t.Helper()
	c.waitFor(fmt.Sprintf("n%d to log %q", id, text), func() bool { return strings.Contains(c.running[id].Output().String(), text) })
}

// waitFor has a generous deadline, because the machine may be busy.
func (c *cluster) waitFor(what string, done func() bool) {
	c.t.Helper()
	for deadline := time.Now().Add(3 * time.Minute); !done(); time.Sleep(20 * time.Millisecond) {
		c.checkRunning()
		if time.Now().After(deadline) {
			c.explain("Timed out waiting for %s.", what)
		}
	}
}
