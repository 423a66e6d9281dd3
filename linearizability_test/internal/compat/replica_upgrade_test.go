//go:build unix

package compat

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"balsa/linearizability_test/level"
	"balsa/linearizability_test/testcluster"
)

// Replicas of the last release are upgraded one at a time under load, and then go back in the same way. Each is down
// for so long that it needs a snapshot, which the counter takes after 500 entries.
func TestRollingUpgradeOfReplicas(t *testing.T) {
	level.Night(t)
	t.Parallel()
	old := buildCounter(t, lastRelease().source(t))
	today := buildCounter(t, repository)
	a := testcluster.FreeAddresses(t, 9)
	web, rpc, gossip := a[:3], a[3:6], a[6:]
	dirs := []string{t.TempDir(), t.TempDir(), t.TempDir()}
	processes := make([]*testcluster.Process, len(web))
	start := func(i int, program string) {
		processes[i] = testcluster.Start(t, exec.Command(program, "-id", strconv.Itoa(i+1), "-dir", dirs[i],
			"-http", web[i], "-rpc", rpc[i], "-gossip", gossip[i], "-seed", gossip[(i+1)%len(gossip)]))
	}
	for i := range web {
		start(i, old)
	}
	initCounters(t, web[0])
	for _, address := range web {
		awaitCounter(t, address)
	}

	load := startAdding(t, web)
	for _, program := range []string{today, old} {
		for i, address := range web {
			processes[i].Terminate()
			load.await(web[(i+1)%len(web)], 400)
			start(i, program)
			load.await(address, 20)
		}
	}
	load.stop()

	for _, address := range web {
		awaitCounter(t, address)
		sum := decode[int](t, send(t, address, "GET /a", "").body)
		if least := len(load.results); sum < max(least, load.highest) || sum > least+load.unknown {
			t.Errorf("the sum is %d, after %d additions up to %d, and %d with an unknown outcome",
				sum, least, load.highest, load.unknown)
		}
	}
}

// adding is a load that adds 1 to a counter, through each node.
type adding struct {
	t    *testing.T
	stop func()

	mu sync.Mutex
	// results has the sums that additions have returned. A lost addition would let a later one return the same.
	results          map[int]bool
	highest, unknown int
	// acknowledged counts the additions by the node's address.
	acknowledged map[string]int
}

func startAdding(t *testing.T, addresses []string) *adding {
	ctx, cancel := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	l := &adding{t: t, results: map[int]bool{}, acknowledged: map[string]int{}}
	l.stop = func() { cancel(); clients.Wait() }
	t.Cleanup(l.stop)
	for _, address := range addresses {
		for range 2 {
			clients.Go(func() {
				web := &http.Client{Transport: &http.Transport{}, Timeout: time.Minute}
				defer web.CloseIdleConnections()
				for ctx.Err() == nil {
					if !l.add(web, address) {
						time.Sleep(20 * time.Millisecond)
					}
				}
			})
		}
	}
	return l
}

// add sends one addition, and reports whether it was acknowledged.
func (l *adding) add(web *http.Client, address string) bool {
	var body []byte
	r, err := web.Post("http://"+address+"/a?add=1", "", nil)
	if err == nil {
		body, err = io.ReadAll(r.Body)
		r.Body.Close()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case errors.Is(err, syscall.ECONNREFUSED), err == nil && r.StatusCode == http.StatusServiceUnavailable:
		return false
	case err != nil, r.StatusCode != http.StatusOK:
		l.unknown++
		return false
	}
	sum, err := strconv.Atoi(strings.TrimSpace(string(body)))
	if err != nil || l.results[sum] {
		l.t.Errorf("the result %q is no number, or was returned before", body)
	}
	l.results[sum] = true
	l.highest = max(l.highest, sum)
	l.acknowledged[address]++
	return true
}

// await waits until a node has acknowledged the given number of further additions.
func (l *adding) await(address string, more int) {
	l.t.Helper()
	count := func() int {
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.acknowledged[address]
	}
	want := count() + more
	testcluster.Eventually(l.t, "the node has acknowledged additions", func(context.Context) error {
		if got := count(); got < want {
			return fmt.Errorf("%d are missing", want-got)
		}
		return nil
	})
}
