//go:build unix

package compat

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"balsa/api/client"
	"balsa/api/wire"
	"balsa/kv"
	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

func waitForStateVersion(t *testing.T, n *testcluster.Node, want kv.StateVersion) {
	t.Helper()
	eventually(t, fmt.Sprintf("the state version is %d", want), func() error {
		if got := decode[wire.Overview](t, send(t, n.API, "GET /api/view", "").body); got.StateVersion != uint32(want) {
			return errors.New(got.Text)
		}
		return nil
	})
}

// survivesUnusedSessions reports whether a session that has just been used is still open after 10,000
// others were opened. All nodes must have the same state then.
func survivesUnusedSessions(t *testing.T, nodes []*testcluster.Node) bool {
	t.Helper()
	address := nodes[0].API
	request := fmt.Sprintf(`"%d-1"`, decode[wire.Session](t, send(t, address, "POST /api/sessions", "").body).Session)
	write := func() int { return send(t, address, "PUT /api/kv/key", "value", "Idempotency-Key", request).status }
	if status := write(); status != http.StatusOK {
		t.Fatalf("the first write: status %d", status)
	}
	const workers = 50
	web := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: workers}}
	defer web.CloseIdleConnections()
	var all sync.WaitGroup
	for range workers {
		all.Go(func() {
			for opened := 0; opened < 10_000/workers; {
				r, err := web.Post("http://"+address+"/api/sessions", "", nil)
				if err != nil {
					t.Error(err)
					return
				}
				_, _ = new(bytes.Buffer).ReadFrom(r.Body) // so that the connection is reused
				r.Body.Close()
				if r.StatusCode == http.StatusOK {
					opened++
				}
			}
		})
	}
	all.Wait()
	survives := write() == http.StatusOK
	compareStates(t, nodes)
	return survives
}

// The new policy begins only when all nodes know it, and a node that replays older entries follows
// the old one.
func TestSessionsAreEvictedAlikeDuringUpgrade(t *testing.T) {
	level.CI(t)
	old := withVersion2.program(t)
	nodes := testcluster.New(t, 3)
	nodes[2].Program = old
	testcluster.Bootstrap(nodes)
	waitUntilReady(t, nodes...)
	waitForStateVersion(t, nodes[0], 2)
	if survivesUnusedSessions(t, nodes) {
		t.Error("the session is still open in a mixed cluster")
	}
	nodes[2].Kill() // so that it applies the entries again
	nodes[2].Program = ""
	nodes[2].Start()
	waitUntilReady(t, nodes...)
	waitForStateVersion(t, nodes[0], kv.NewestVersion)
	if !survivesUnusedSessions(t, nodes) {
		t.Error("unused sessions have evicted one that is in use")
	}

	// The way back.
	file, back := filepath.Join(t.TempDir(), "backup"), testcluster.New(t, 1)[0]
	mustRun(t, "", testcluster.Program(t), "backup", file, "--endpoints", nodes[0].API)
	mustRun(t, "", old, "restore", file, "--id", "1", "--data-dir", back.Dir)
	back.Program = old
	back.Start()
	waitUntilReady(t, back)
	if got := send(t, back.API, "GET /api/kv/key", "").body; got != "value" {
		t.Errorf("the key is %q after the restore", got)
	}
}

// A job fails if another one runs, because it cannot create the directory.
func TestOldAndNewLocksExcludeEachOther(t *testing.T) {
	level.CI(t)
	programs := []string{withVersion2.program(t), testcluster.Program(t)}
	for _, server := range programs {
		n := startCluster(t, server, 1)[0]
		waitForTransactions(t, n)
		dir := t.TempDir()
		var jobs []*testcluster.Process
		for i := range 8 {
			cmd := exec.Command(programs[i%2], "lock", "job", "--endpoints", n.API, "--ttl", "1m", "--",
				"sh", "-c", "mkdir running && echo $BALSA_LOCK >>tokens && sleep 0.1 && rmdir running")
			cmd.Dir = dir
			jobs = append(jobs, testcluster.Start(t, cmd))
		}
		for _, job := range jobs {
			if code := job.Wait(); code != 0 {
				t.Errorf("exit code %d: %s", code, job.Output())
			}
		}
		if tokens := strings.Fields(readFile(t, filepath.Join(dir, "tokens"))); len(tokens) != len(jobs) {
			t.Errorf("the jobs that ran: %v", tokens)
		}
	}
}

// The releases name the keys of their waiters differently.
func TestOldAndNewWaitersAreServedInOrder(t *testing.T) {
	level.CI(t)
	programs := []string{newestRelease().program(t), testcluster.Program(t)}
	for _, server := range programs {
		n := startCluster(t, server, 1)[0]
		waitForTransactions(t, n)
		c, err := client.New(client.Config{Addresses: []string{n.API}})
		check(t, err)
		defer c.Close()
		holder, err := c.OpenSession(t.Context(), time.Hour)
		check(t, err)
		_, err = holder.Lock(t.Context(), []byte("job"), nil)
		check(t, err)
		dir := t.TempDir()
		var jobs []*testcluster.Process
		for i, program := range []int{0, 1, 1, 0, 0, 1, 0, 1, 1} {
			cmd := exec.Command(programs[program], "lock", "job", "--endpoints", n.API, "--ttl", "1m", "--", "sh", "-c", fmt.Sprintf("printf %d >>order", i))
			cmd.Dir = dir
			jobs = append(jobs, testcluster.Start(t, cmd))
			eventually(t, "the job waits", func() error {
				if page := decode[wire.Page](t, send(t, n.API, "GET /api/kv?prefix="+wire.WaitersPrefix("job"), "").body); len(page.Items) != len(jobs) {
					return fmt.Errorf("there are %d waiters", len(page.Items))
				}
				return nil
			})
		}
		check(t, holder.Close(t.Context()))
		for _, job := range jobs {
			if code := job.Wait(); code != 0 {
				t.Errorf("exit code %d: %s", code, job.Output())
			}
		}
		if order := readFile(t, filepath.Join(dir, "order")); order != "012345678" {
			t.Errorf("the jobs ran in the order %s", order)
		}
	}
}
