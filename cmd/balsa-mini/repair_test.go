package main

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// This file has what the tests of chapter 11's three repairs share. Each begins with one server, which
// stays the leader however long its disk is held.

// repair is a cluster that runs the reader's copy.
type repair struct {
	*cluster
	syncs   map[int]*syncs
	clients sync.WaitGroup
	keys    int // how many keys the bursts have used
}

func startRepair(t *testing.T) *repair {
	t.Helper()
	if *copyFolder == "" {
		const advice = "this test is for your own copy of the small server: add -copy exercises/mini"
		if strings.HasPrefix(flag.Lookup("test.run").Value.String(), "Repair") {
			t.Fatal(advice) // the reader has asked for it, and would take the "ok" of a skip for success
		}
		t.Skip(advice)
	}
	r := &repair{cluster: newCluster(t), syncs: map[int]*syncs{}}
	t.Cleanup(r.clients.Wait) // runs after the servers have been killed
	for id := 1; id <= 3; id++ {
		r.syncs[id] = r.watchSyncs(id)
	}
	r.start(1)
	r.mustWrite(1, "started", "yes")
	return r
}

// roles returns the leader of three servers, and the other two.
func (r *repair) roles() (leader int, followers []int) {
	leader = r.leader()
	return leader, slices.DeleteFunc([]int{1, 2, 3}, func(id int) bool { return id == leader })
}

// pause gives a server time to handle the requests that were sent to it. Each step includes a request
// that does not need the loop, so the pause is longer on a slower machine.
func (r *repair) pause(id, steps int) {
	for range steps {
		r.request(id, "GET", "/", "")
		time.Sleep(10 * time.Millisecond)
	}
	r.checkRunning()
}

// patiently repeats an experiment with longer and longer pauses, until it returns no complaint. On a busy
// machine, writes may arrive too far apart to wait together, which is not the server's fault.
func (r *repair) patiently(experiment func(pause int) (complaint string)) {
	var complaint string
	for _, pause := range []int{10, 20, 40, 60, 80, 100} {
		if complaint = experiment(pause); complaint == "" {
			return
		}
	}
	r.explain("%s", complaint)
}

// burst is a set of concurrent writes, each of which sets a new key to "written".
type burst struct {
	size     int
	mu       sync.Mutex
	statuses map[string]int // by key, once the write has ended
}

func (r *repair) startBurst(id, size int) *burst {
	b := &burst{size: size, statuses: map[string]int{}}
	for i := range size {
		r.keys++
		key := fmt.Sprint("key", r.keys)
		r.clients.Go(func() {
			status := r.write(id, key, "written")
			b.mu.Lock()
			defer b.mu.Unlock()
			b.statuses[key] = status
		})
		if i%20 == 19 { // macOS queues at most 128 new connections
			r.pause(id, 1)
		}
	}
	return b
}

// with returns the keys whose writes have ended with a status so far.
func (b *burst) with(status int) (keys []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for key, got := range b.statuses {
		if got == status {
			keys = append(keys, key)
		}
	}
	return keys
}

func (b *burst) hasEnded() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.statuses) == b.size
}
