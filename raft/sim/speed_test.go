package sim

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"balsa/linearizability_test/level"
	"balsa/raft"
)

// A cluster can also stop because something is slow and nothing has failed. The other
// tests only check that a cluster works again after the faults. This one measures how it
// works while one thing is slow. A tick stands for 10 ms, the default of a server.

// ticksPerSecond converts simulated time to seconds.
const ticksPerSecond = 100

// speedCase is a cluster in which something is slow. n1 is the leader at first.
type speedCase struct {
	name  string
	nodes int
	// clients write commands of this many megabytes. By default, 100 clients write short
	// ones.
	clients, megabytes int
	// slow are the actions that begin the fault.
	slow []string
	// The bounds: successful writes per second, the longest time without a successful
	// write, in ticks, and the number of elections.
	writes    float64
	pause     Time
	elections raft.Term
}

// The bandwidth of a link in bytes per tick.
const (
	mbit32  = 32_000_000 / 8 / ticksPerSecond
	mbit100 = 100_000_000 / 8 / ticksPerSecond
)

var speedCases = []speedCase{
	{name: "nothing is slow", writes: 19, pause: 10},

	{name: "the leader's disk stalls for 30 s", slow: syncs(0, 1), writes: 17, pause: 300, elections: 1},
	{name: "a follower's disk stalls for 30 s", slow: syncs(0, 2), writes: 19, pause: 10},
	{name: "two of four followers' disks stall for 30 s", nodes: 5, slow: syncs(0, 2, 3), writes: 19, pause: 10},
	{name: "the leader's disk needs 500 ms per sync", slow: syncs(50, 1), writes: 17, pause: 300, elections: 1},
	{name: "a follower's disk needs 500 ms per sync", slow: syncs(50, 2), writes: 19, pause: 10},
	{name: "all disks need 500 ms per sync", slow: syncs(50, 1, 2, 3), writes: 17, pause: 150},

	{name: "1 MB, nothing is slow", clients: 16, megabytes: 1, writes: 19, pause: 10},
	{name: "1 MB, all disks need 500 ms per sync", clients: 16, megabytes: 1, slow: syncs(50, 1, 2, 3), writes: 4, pause: 150},
	{name: "1 MB, the leader has 32 Mbit/s", clients: 16, megabytes: 1, slow: throttled(mbit32, 1), writes: 3.5, pause: 100},
	{name: "1 MB, a follower has 32 Mbit/s", clients: 16, megabytes: 1, slow: throttled(mbit32, 2), writes: 19, pause: 10},
	{name: "1 MB, all have 32 Mbit/s", clients: 16, megabytes: 1, slow: throttled(mbit32, 1, 2), writes: 3.5, pause: 100},
	{name: "1 MB, the leader has 100 Mbit/s", clients: 16, megabytes: 1, slow: throttled(mbit100, 1), writes: 11, pause: 50},
	{name: "1 MB, a follower has 100 Mbit/s", clients: 16, megabytes: 1, slow: throttled(mbit100, 2), writes: 19, pause: 10},
	{name: "1 MB, all have 100 Mbit/s", clients: 16, megabytes: 1, slow: throttled(mbit100, 1, 2), writes: 11, pause: 50},

	{name: "4 MB, all have 32 Mbit/s", clients: 1, megabytes: 4, slow: throttled(mbit32, 1, 2), writes: 0.8, pause: 120},
}

// syncs returns the actions that make each sync of some disks take this long, or with zero,
// not end.
func syncs(ticks int, ids ...raft.NodeID) []string {
	var actions []string
	for _, id := range ids {
		actions = append(actions, fmt.Sprintf("slow-disk %s sync=%d.000", id, ticks))
	}
	return actions
}

// throttled returns the actions that limit all links of some of three servers.
func throttled(bytes int, ids ...raft.NodeID) []string {
	var actions []string
	for from := raft.NodeID(1); from <= 3; from++ {
		for to := raft.NodeID(1); to <= 3; to++ {
			if from != to && (slices.Contains(ids, from) || slices.Contains(ids, to)) {
				actions = append(actions, fmt.Sprintf("throttle %s>%s bytes=%d for=10000.000", from, to, bytes))
			}
		}
	}
	return actions
}

func TestSlownessDoesNotStopWrites(t *testing.T) {
	level.CI(t)
	table := "| | writes/s | failed | longest pause, ms | elections |\n|---|---|---|---|---|\n"
	for _, c := range speedCases {
		t.Run(c.name, func(t *testing.T) {
			load, elections := c.run(t)
			writes := float64(load.succeeded) / float64(load.w.now-load.began) * float64(ticksPerSecond*oneTick)
			table += fmt.Sprintf("| %s | %.1f | %d | %d | %d |\n", c.name, writes, load.failed, load.pause*1000/ticksPerSecond/oneTick, elections)
			if writes < c.writes || load.pause > c.pause*oneTick || elections > c.elections {
				t.Errorf("%.1f writes/s, a pause of %s ticks and %d elections; want at least %.1f, at most %d and at most %d",
					writes, load.pause, elections, c.writes, c.pause, c.elections)
			}
			if load.failed > 0 && c.elections == 0 {
				t.Errorf("%d writes failed although the leader should not change", load.failed)
			}
		})
	}
	t.Log("\n" + table)
}

// run simulates the case for 40 s, or with large commands for 10 s. It returns what the
// clients have experienced, and the number of elections.
func (c speedCase) run(t *testing.T) (*speedLoad, raft.Term) {
	o, err := Options{Seed: *seedFlag, Nodes: max(3, c.nodes), Faults: &Faults{}, core: &raft.Config{}, Workload: &Workload{}}.withDefaults()
	if err != nil {
		t.Fatal(err)
	}
	w := newWorld(o)
	w.begin()
	w.perform(Action{Verb: Timeout, node: 1})
	w.until(ticks(100), nil)
	term := w.newestTerm()
	for _, line := range c.slow {
		a, err := parseAction(strings.Fields(line))
		if err != nil {
			t.Fatal(err)
		}
		w.perform(a)
	}
	load := &speedLoad{w: w, clients: cmp.Or(c.clients, 100), padding: c.megabytes * 1_000_000, began: w.now, last: w.now}
	seconds := 40
	if c.megabytes > 0 {
		seconds = 10
		for range c.clients { // all at once
			load.write()
		}
	}
	for second := range seconds {
		if second == 30 {
			for _, n := range w.nodes {
				w.perform(Action{Verb: FastDisk, node: n.id})
			}
		}
		for range ticksPerSecond {
			load.tick()
			w.until(w.now+oneTick, nil)
		}
	}
	if w.failure != nil {
		t.Fatal(w.failure)
	}
	return load, w.newestTerm() - term
}

// newestTerm returns the latest term of any server. Each election begins a new one.
func (w *world) newestTerm() raft.Term {
	var newest raft.Term
	for _, n := range w.nodes {
		newest = max(newest, n.core.Term())
	}
	return newest
}

// speedLoad sends a write to the leader every 50 ms, as long as a client is free. A client
// waits for a response for 5 s, like the API of a server.
type speedLoad struct {
	w                 *world
	clients, padding  int
	waiting           []*request
	succeeded, failed int
	// began is the time of the first write, last that of the last success. pause is the
	// longest time without a success.
	began, last, pause Time
}

func (l *speedLoad) tick() {
	waiting := l.waiting[:0]
	l.pause = max(l.pause, l.w.now-l.last)
	for _, r := range l.waiting {
		switch op := l.w.history[r.place]; {
		case op.Outcome == Done:
			l.succeeded++
			l.last = l.w.now
		case r.open && l.w.now < op.Call+5*ticksPerSecond*oneTick:
			waiting = append(waiting, r)
		default:
			l.failed++
			l.w.close(r, Unknown)
		}
	}
	l.waiting = waiting
	if len(l.waiting) < l.clients && (l.w.now-l.began)%(5*oneTick) == 0 {
		l.write()
	}
}

func (l *speedLoad) write() {
	if leader := l.w.leader(); leader != nil {
		l.waiting = append(l.waiting, l.w.write(leader, &client{w: l.w}, Put, 0, make([]byte, l.padding)))
	}
}
