package main

import (
	"flag"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// This file has what the tests of chapter 13's three repairs share. Each begins with one server, which
// stays the leader however long its disk is held.

const groupCommit, overload, retries = 0, 1, 2

// repair is a cluster that runs the reader's copy.
type repair struct {
	*cluster
	syncs    map[int]*syncs
	clients  sync.WaitGroup
	keys     int  // how many keys the bursts have used
	sessions bool // whether every other write of a burst has an Idempotency-Key
}

// testRepair checks that the reader's copy solves a problem, and then that it still does what the original does.
func testRepair(t *testing.T, problem int, solves func(*repair)) {
	t.Helper()
	if *copyFolder == "" {
		const advice = "this test is for your own copy of the small server: add -copy exercises/mini"
		if strings.HasPrefix(flag.Lookup("test.run").Value.String(), "Repair") {
			t.Fatal(advice) // the reader has asked for it, and would take the "ok" of a skip for success
		}
		t.Skip(advice)
	}
	program := buildCopy(t)
	if !t.Run("solved", func(t *testing.T) { solves(startRepair(t, program)) }) {
		return
	}
	t.Run("as_before", func(t *testing.T) {
		r := startRepair(t, program)
		r.sessions = problem == retries
		r.worksAsBefore()
	})
}

func startRepair(t *testing.T, program string) *repair {
	r := &repair{cluster: newClusterOf(t, program), syncs: map[int]*syncs{}}
	t.Cleanup(r.clients.Wait) // runs after the servers have been killed
	for id := 1; id <= 3; id++ {
		r.syncs[id] = r.watchSyncs(id)
	}
	r.start(1)
	r.mustWrite(1, "started", "yes")
	if r.valueOf(1, "started") != "yes" {
		r.explain("The first write got a 200, but had no effect. If Propose fails because there is no leader yet, the write must get a 503.")
	}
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
