package sim

import (
	"fmt"

	"balsa/raft"
	"balsa/raft/course"
)

// node is one server: a process with a core, which ends with a crash, and the data that
// survives the crash, on the disk and in the state machine's files.
type node struct {
	w      *world
	id     raft.NodeID
	random random

	// instance identifies the disk; after a wipe, the node has a new one. disks counts
	// the disks that the node has had.
	instance raft.InstanceID
	disks    int
	disk     disk
	// backup is a copy of the directory, or nil.
	backup  *backup
	machine machine
	// storeSnapshot is the snapshot that a student's store has saved.
	storeSnapshot course.Snapshot
	// receiving is a snapshot of which some or all chunks have arrived.
	receiving *reception
	// diskFullUntil is when the disk has space again.
	diskFullUntil Time
	// room is how much room the node reports to its core.
	room raft.Room

	up bool
	// incarnation counts the starts and crashes of the process. Callbacks of an earlier
	// incarnation do nothing.
	incarnation int
	// stopped is why the last process has stopped itself, if it did.
	stopped string
	core    core
	// full is the core, and guard its guard, unless it is a student's server.
	full  *raft.Core
	guard *raft.Guard
	clock clock
	// pausedUntil is when a paused process continues.
	pausedUntil Time
	inbox       []input
	waking      bool
	view        view // the oracle's view of the core
	campaigns   int  // by all its incarnations
	draws       uint64

	// applying is true while the state machine applies entries.
	applying bool
	install  installation
	// compacted is the last entry that the core has deleted from its log in this turn.
	compacted raft.EntryID

	// proposed are the proposals that wait for the entry at an index to be applied.
	proposed map[raft.Index][]*proposal
	// asked are the reads that the core has not answered yet. confirmed are those that
	// wait for the state machine to reach an index.
	asked     map[uint64]*read
	confirmed []*read
}

// input is something to tell the core. Adjacent proposals in the inbox are proposed
// together.
type input struct {
	tell     func()
	proposal *proposal
}

func newNode(w *world, id raft.NodeID) *node {
	n := &node{w: w, id: id, random: newRandom(w.options.Seed, id.String())}
	n.newDisk()
	return n
}

// newDisk gives the node an empty disk with a new instance ID.
func (n *node) newDisk() {
	n.disks++
	n.instance = diskName(n.id, n.disks)
	n.backup = nil
	n.disk, n.machine, n.receiving = disk{}, newMachine(n.w.options.Workload.Keys), nil
}

// member returns the node as a member of a configuration.
func (n *node) member(votes bool) raft.Member {
	return raft.Member{ID: n.id, Instance: n.instance, Voter: votes}
}

// is reports whether m means this node with its current disk.
func (n *node) is(m raft.Member) bool { return n.id == m.ID && n.instance == m.Instance }

// later runs a function in the process after a delay. It does not run if the process has
// crashed by then; if the process is paused, it runs when the process continues.
func (n *node) later(delay Time, do func()) { n.schedule(delay, inside, do) }

func (n *node) schedule(delay Time, rank rank, do func()) {
	incarnation := n.incarnation
	var run func()
	run = func() {
		switch {
		case n.incarnation != incarnation || !n.up:
		case n.w.now < n.pausedUntil:
			n.w.at(n.pausedUntil, run)
		default:
			do()
		}
	}
	n.w.schedule(event{at: n.w.now + delay, rank: rank, do: run})
}

// start starts the process with the data on its disk.
func (n *node) start() {
	n.w.moved(Action{Verb: Start, node: n.id})
	n.detectDamage(0, n.disk.log.Last())
	// After a crash, the tail marker may be behind the log. Update it before the server
	// answers anyone. Otherwise the server could acknowledge entries whose loss it would
	// not detect.
	if older(n.disk.marker, n.disk.log.LastID()) {
		n.disk.marker = n.disk.log.LastID()
	}
	n.incarnation++
	n.up, n.stopped, n.waking, n.pausedUntil = true, "", false, 0
	n.disk.lastWrite = 0
	n.applying, n.install, n.compacted = false, installation{}, raft.EntryID{}
	n.inbox, n.proposed, n.asked, n.confirmed = nil, map[raft.Index][]*proposal{}, map[uint64]*read{}, nil
	cfg := *n.w.options.core
	cfg.ID, cfg.Instance = n.id, n.instance
	cfg.Random = n.draw
	cfg.Trace = n.trace
	n.view = newView(n)
	n.w.oracle.dropUnsyncedLosses(n)
	log := n.disk.log.State()
	log.Marker = n.disk.marker
	err := n.startCore(cfg, raft.InitialState{
		HardState: n.disk.hardState, Log: log,
		State: n.machine.snapshot(), Installed: n.machine.installed != nil,
	})
	if err != nil {
		n.up, n.stopped = false, err.Error()
		n.w.violated("Restart", fmt.Sprintf("%s cannot start: %v", n.id, err))
		return
	}
	n.w.note(n, "starts: term %d, log %d to %s, applied %s",
		n.disk.hardState.CurrentTerm, n.disk.log.Start.Index+1, n.disk.log.LastID(), n.machine.applied)
	n.clock = clock{}
	n.setClock()
	n.scheduleTick(n.time(choicePhase, oneTick, func() Time { return n.random.between(0, n.clock.period) }))
}

// crash ends the process. Some of its unfinished writes may survive, oldest first.
func (n *node) crash(cause string) {
	all := len(n.disk.unfinished)
	survivors := n.number(choiceSurvive, 0, all, 0, func() int { return n.random.IntN(all + 1) })
	marker := n.disk.marker
	if survivors > 0 {
		n.w.moved(Action{Verb: Written, node: n.id, count: survivors})
	}
	n.w.moved(Action{Verb: Crash, node: n.id})
	n.w.note(n, "crashes (%s); %d of %d unfinished writes survive", cause, survivors, len(n.disk.unfinished))
	n.w.stats.Crashes++
	n.w.stats.LostWrites += len(n.disk.unfinished) - survivors
	for range survivors {
		n.finishWrite()
	}
	// The log may be synced before the marker, which then lacks entries that were never acknowledged.
	if older(marker, n.disk.marker) && n.flag(choiceMarkerLate, n.random.coin) {
		n.disk.marker = marker
	}
	n.crashedInstalling()
	n.disk.unfinished, n.disk.busyUntil = nil, 0
	n.machine.crash()
	n.up, n.core, n.full = false, nil, nil
	n.incarnation++
	n.w.crashed(n)
}

// crashPoint crashes the process with probability [Faults].crashPoint, and returns
// whether it did.
func (n *node) crashPoint(where choicePoint) bool { return n.crashesAt(where, n.w.faults.crashPoint) }

func (n *node) crashesAt(where choicePoint, probability float64) bool {
	if !n.flag(where, func() bool { return n.random.chance(probability) }) {
		return false
	}
	n.crash(choicePoints[where].name)
	return true
}

// receive puts an input into the inbox.
func (n *node) receive(tell func()) { n.put(input{tell: tell}) }

func (n *node) put(in input) {
	if !n.up {
		return
	}
	n.inbox = append(n.inbox, in)
	if n.waking {
		return
	}
	n.waking = true
	if n.w.hand != nil {
		n.schedule(0, atLast, n.wake)
		return
	}
	delay := n.time(choiceWake, 0, n.wakeDelay)
	if delay == 0 && n.w.now >= n.pausedUntil {
		n.wake()
		return
	}
	n.later(delay, n.wake)
}

// wakeDelay returns how long the inbox fills: usually briefly, sometimes so long that
// messages of several leaders are processed in one turn.
func (n *node) wakeDelay() Time {
	longest := n.w.faults.maxWake
	if longest == 0 {
		return 0
	}
	if n.random.IntN(10) > 0 {
		longest = min(longest, oneTick/2)
	}
	return n.random.between(0, longest)
}

// wake is one turn: it passes the whole inbox to the core and processes its output.
func (n *node) wake() {
	defer n.stopOnPanic()
	inbox := n.inbox
	n.inbox, n.waking = nil, false
	n.view.turn(n)
	inputs := len(inbox)
	for len(inbox) > 0 {
		if inbox[0].proposal == nil {
			inbox[0].tell()
			inbox = inbox[1:]
		} else {
			inbox = n.propose(inbox)
		}
		n.w.oracle.checkInvariants(n)
	}
	out := n.core.TakeOutput()
	if inputs == n.view.ticks && n.full != nil {
		n.w.oracle.checkQuietTicks(n, out)
	}
	n.w.oracle.checkOutput(n, out)
	n.carryOut(out)
}
