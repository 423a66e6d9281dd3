package simulation

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/raft"
)

// fault is a fault or an action of an operator. It must not wait, because it may run on a goroutine of its victim.
type fault func(w *world, victim *process)

// allFaults are the faults that can occur in a run.
var allFaults = []fault{
	(*world).powerFails,
	(*world).powerFailsAtWrite,
	(*world).powerFailsEverywhere,
	(*world).killed,
	(*world).stopped,
	(*world).paused,
	(*world).machineStalls,
	(*world).diskFails,
	(*world).diskIsFull,
	(*world).diskIsSlow,
	(*world).partition,
	(*world).isolated,
	(*world).inMinority,
	(*world).oneWay,
	(*world).connectionsBreak,
	func(w *world, _ *process) { w.transfer() },
	func(w *world, _ *process) { w.membersChange() },
	func(w *world, _ *process) { w.membersChange() }, // twice, because promoting a new node takes several changes
}

// randomFaults returns a random selection of faults. If all of them occurred all the
// time, the cluster would never reach some states.
func randomFaults(rng *rand.Rand) []fault {
	faults := []fault{(*world).powerFails, (*world).inMinority}
	share := pick(rng, 30, 70)
	for _, f := range allFaults {
		if rng.IntN(100) < share {
			faults = append(faults, f)
		}
	}
	return faults
}

// unsynced chooses the percentage of unsynced data that survives.
func (w *world) unsynced() int { return []int{0, 0, 50, 100}[w.below(4)] }

func (w *world) powerFails(p *process) {
	percent := w.unsynced()
	w.note(p, fmt.Sprintf("lost power; %d %% of the unsynced data survives", percent))
	p.crash(percent)
}

func (w *world) powerFailsAtWrite(p *process) {
	p.crashAtOperation([]string{"", "data/log", "data/state"}[w.below(3)], w.below(40), w.unsynced())
}

// disturbSnapshot sometimes lets the disk or the power fail while a server stores the snapshot that it has just
// accepted. At a random time, such a fault would hardly ever meet a snapshot.
func (w *world) disturbSnapshot(p *process) {
	if !w.plan.disturbsSnapshots || w.healing.Load() || w.aim.Load() != nil { // an aim may wait for this snapshot
		return
	}
	switch w.below(6) {
	case 0, 1: // a small table is created, written and synced
		p.failAtOperation("received", w.below(3), 0, pick(w.source(), syscall.EIO, syscall.ENOSPC))
	case 2: // the progress file is written and renamed after it
		p.crashAtOperation("received", w.below(10), w.unsynced())
	}
}

func (w *world) powerFailsEverywhere(*process) {
	percent := w.unsynced()
	if w.bugs.DisksIgnoreSync {
		percent = 0
	}
	running := w.running()
	for _, p := range running {
		w.note(p, fmt.Sprintf("lost power, like all others; %d %% of the unsynced data survives", percent))
		p.die(func() *vfs.MemFS { return p.disk.clone(percent) })
	}
	if len(running) == len(w.all()) {
		w.seen.blackouts.Add(1)
	}
}

// killed ends a process but not its machine: everything that it has written survives.
func (w *world) killed(p *process) {
	w.note(p, "killed")
	p.crash(100)
}

func (w *world) stopped(p *process) {
	w.seen.stops.Add(1)
	select {
	case w.server(p.id).stop <- w.upTo(w.plan.downtime):
	default: // it is about to stop anyway
	}
}

// paused stops the Raft loop of a process, often for longer than an election takes.
func (w *world) paused(p *process) {
	end := w.note(p, "paused")
	p.paused.Store(true)
	time.AfterFunc(w.upTo(900*time.Millisecond), func() {
		p.paused.Store(false)
		end()
	})
}

func (w *world) diskFails(p *process) { w.failDisk(p, syscall.EIO) }

func (w *world) diskIsFull(p *process) { w.failDisk(p, syscall.ENOSPC) }

// failDisk makes a disk fail. The disk of a log fails at most once in a run, because
// the memory of that process is never freed: see world.leaked.
func (w *world) failDisk(p *process, cause error) {
	switch {
	case w.below(4) > 0:
		p.failAtOperation("data/state", w.below(10), w.unsynced(), cause)
	case w.logFailed.CompareAndSwap(false, true):
		p.failAtOperation("data/log", w.below(20), w.unsynced(), cause)
	}
}

// diskIsSlow slows down a disk for a while. A write then takes up to one second, as
// long as two elections.
func (w *world) diskIsSlow(p *process) {
	most := []time.Duration{20, 100, 1000}[w.below(3)] * time.Millisecond
	w.logf("n%d: a write to disk takes up to %v", p.id, most)
	p.slow.Store(int64(most))
	time.AfterFunc(w.upTo(4*time.Second), func() { p.slow.Store(int64(w.plan.diskDelay)) })
}

// cut cuts links for a random time, or until the next cut replaces them.
func (w *world) cut(what string, cuts []link) { w.cutFor(w.upTo(3*time.Second), what, cuts) }

func (w *world) cutFor(length time.Duration, what string, cuts []link) {
	w.logf("cut: %s", what)
	end, n := w.recorder.Annotate("network", "cut: "+what), w.seen.partitions.Add(1)
	w.net.setCuts(cuts)
	time.AfterFunc(length, func() {
		if end(); w.seen.partitions.Load() == n {
			w.logf("cut ends: %s", what)
			w.net.setCuts(nil)
		}
	})
}

// cutOff separates some servers from the others.
func (w *world) cutOff(group ...raft.NodeID) {
	var cuts []link
	for _, s := range w.all() {
		for _, id := range group {
			if !slices.Contains(group, s.id) {
				cuts = append(cuts, link{id, s.id}, link{s.id, id})
			}
		}
	}
	w.cut(fmt.Sprintf("%v from the others", group), cuts)
}

func (w *world) partition(*process) {
	var side []raft.NodeID
	for _, s := range w.all() {
		if w.below(2) == 0 {
			side = append(side, s.id)
		}
	}
	w.cutOff(side...)
}

func (w *world) isolated(p *process) { w.cutOff(p.id) }

func (w *world) inMinority(p *process) { w.cutOff(w.minorityWith(p)...) }

// minorityWith returns p's server and random other voters, which together form the largest possible minority.
func (w *world) minorityWith(p *process) []raft.NodeID {
	_, configuration := p.node.Configuration()
	others := slices.DeleteFunc(configuration.Voters(), func(id raft.NodeID) bool { return id == p.id })
	w.source().Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	return append([]raft.NodeID{p.id}, others[:max(0, len(others)/2-1)]...)
}

func (w *world) oneWay(p *process) {
	out, in := w.linksFrom(p)
	if w.below(2) == 0 {
		w.cut(fmt.Sprintf("n%d sends nothing", p.id), out)
	} else {
		w.cut(fmt.Sprintf("n%d receives nothing", p.id), in)
	}
}

// connectionsBreak breaks the victim's connections. It also reports lost connections between random servers.
func (w *world) connectionsBreak(victim *process) {
	w.note(victim, "connections broken")
	w.net.reset(victim.id)
	for _, p := range w.running() {
		for _, s := range w.all() {
			if w.below(3) == 0 {
				p.node.ConnectionLost(s.id)
			}
		}
	}
}
