package sim

import (
	"slices"

	"balsa/raft"
)

// Action is something that is done to the cluster from outside at a certain time, for
// example a crash or a request. If its verb is [Next], it overrides a default inside the
// cluster instead. The verb determines which of the other fields are used.
//
// Any subset of the actions of a run is again a valid run: an action that no longer makes
// sense, such as starting a server that is up, does nothing.
type Action struct {
	at   Time
	Verb Verb
	// node is where the action happens. peer is the other end of a link, or another node
	// that the action names.
	node, peer raft.NodeID
	// length is a duration.
	length Time
	// count is a number: see the verbs.
	count int
	// client, key and padding describe a client's operation. client 0 may have several
	// requests in flight; any other client ignores a new request while it waits for a
	// response. An unchanged write has no effect if the key has changed since the client
	// last saw it.
	client, key, padding int
	unchanged            bool
	// unsafe makes RestoreAll and LoseWrites happen even if the cluster needs the lost data.
	// The tail marker is then lost as well.
	unsafe bool
	// text is the text of a client's command, or of several, separated by commas. For
	// Log, it lists the terms of the entries.
	text string
	// links are the links that Cut cuts.
	links []Link
	// change is a membership change.
	change *memberChange
	// kind is a kind of message: see messageKinds.
	kind messageKind

	// For Next: point is the default to override, value its new value. skip is how many
	// visits of the point at the same time are left unchanged first.
	point choicePoint
	skip  int
	value int64
}

// Link is the connection between two servers in one direction.
type Link struct{ From, To raft.NodeID }

// memberChange is a [raft.Change] that identifies servers by their IDs and disk numbers.
type memberChange struct {
	baseIndex raft.Index
	set       []changedServer
	remove    []raft.NodeID
}

// changedServer is a server in a memberChange.
type changedServer struct {
	id raft.NodeID
	// disk is the number of the server's disk, counted from 1. Zero means its current
	// disk.
	disk  int
	voter bool
}

// Verb is the type of an action.
type Verb string

// The actions.
const (
	Crash Verb = "crash" // crash a node; the point "survive" sets how many unfinished writes survive
	Start Verb = "start" // restart a crashed node
	Pause Verb = "pause" // pause a process for length; it then receives count ticks at once
	Wipe  Verb = "wipe"  // crash a node and erase its disk
	Full  Verb = "full"  // let the writes of snapshots and perhaps the log fail for length
	Room  Verb = "room"  // set how much room a server reports to have: count is a raft.Room

	SlowDisk Verb = "slow-disk" // make each sync of a disk take length; with zero, no write finishes
	FastDisk Verb = "fast-disk" // end SlowDisk

	LoseWrites Verb = "lose-writes" // lose the last count durable entries of a log
	BackUp     Verb = "back-up"     // copy a node's directory
	Restore    Verb = "restore"     // replace a log by the one in the copy
	Damage     Verb = "damage"      // corrupt the count-th entry from the end of a log

	RestoreAll Verb = "restore-all" // replace the whole directory by the copy

	Cut  Verb = "cut"  // cut links, and repair all others
	Heal Verb = "heal" // repair all links
	Clog Verb = "clog" // make a link hold back its messages for length

	Throttle Verb = "throttle" // make a link carry only count bytes per tick, for length

	Compact       Verb = "compact"        // compact a log, except for the last count entries whose effects are on disk
	CompactAll    Verb = "compact-all"    // compact a log as far as possible
	ExtraSnapshot Verb = "extra-snapshot" // make a leader send a snapshot that was not requested

	announce Verb = "announce" // make a leader tell its followers which entries all members have stored

	Change   Verb = "change"   // request a membership change
	Transfer Verb = "transfer" // request a transfer of leadership to peer, or to any voter
	Hint     Verb = "hint"     // notify a node that its connection to peer is lost

	Write Verb = "put"    // a client writes a key, at a node
	Erase Verb = "delete" // a client deletes a key, at a node
	Read  Verb = "read"   // a client reads a key, at a node
	Retry Verb = "retry"  // a waiting client sends its request again, to a node

	Timeout Verb = "timeout" // let the election timeout of a node elapse

	Ticks Verb = "tick" // send count ticks to a node, or one

	// Only in a world that is moved by hand (see hand.go):
	Deliver    Verb = "deliver"     // deliver the oldest message of a kind on a link, after skipping count others
	Copy       Verb = "copy"        // deliver the same message, and keep it in flight
	Lose       Verb = "lose"        // drop the same message
	shorten    Verb = "shorten"     // remove all but the first value entries from the same message
	DeliverAll Verb = "deliver-all" // deliver messages in flight
	LoseAll    Verb = "lose-all"    // drop messages in flight
	Stabilize  Verb = "stabilize"   // deliver messages until none is in flight
	Elect      Verb = "elect"       // make a node the leader, and deliver all messages
	Written    Verb = "written"     // finish the count oldest writes of a node, or the oldest one
	Flush      Verb = "flush"       // write the state of a state machine to disk
	apply      Verb = "apply"       // let a student's store apply its committed entries
	Log        Verb = "log"         // restart a node with a given log

	SendSnapshot Verb = "snapshot" // send a snapshot between two nodes, in a single message

	// Next overrides a default.
	Next Verb = "next"
)

// act performs an action and records it. Only functions scheduled with plan may call it,
// because the replay of a scenario performs its actions at the same point.
func (w *world) act(a Action) {
	if !w.external {
		panic("sim: an action from inside the cluster: " + string(a.Verb))
	}
	a.at = w.now
	if w.choices != nil {
		w.choices.actions = append(w.choices.actions, a)
	}
	w.perform(a)
}

// plan schedules a function that acts on the cluster from outside. It never runs in the
// middle of an event in the cluster, and not after the end of the faults.
func (w *world) plan(t Time, do func()) {
	w.schedule(event{at: max(t, w.now+1), do: func() {
		if w.faultsActive {
			w.external = true
			do()
			w.external = false
		}
	}})
}

// perform carries out an action, if it makes sense now.
func (w *world) perform(a Action) {
	w.stats.Steps++
	w.recorder.record(traceLine{at: w.now, action: &a, comment: true})
	if w.hand != nil && w.hand.perform(a) {
		return
	}
	if a.node == raft.None {
		w.performOnNetwork(a)
		return
	}
	switch a.Verb {
	case Pause, Full, SlowDisk, FastDisk, Clog, Throttle: // only change when something happens
	case Start, Crash, Change, Write, Erase, Read, Retry: // recorded where they take effect
	default:
		w.moved(a)
	}
	n := w.node(a.node)
	switch a.Verb {
	case Start:
		if !n.up && w.now >= n.diskFullUntil {
			n.start()
		}
	case Wipe:
		w.wipe(n)
	case LoseWrites:
		n.loseLastEntries(a.count, a.unsafe)
	case BackUp:
		n.backUp()
	case Restore:
		n.restore()
	case RestoreAll:
		n.restoreAll(a.unsafe)
	case Damage:
		n.damage(a.count)
	case Full:
		n.diskFullUntil = w.now + a.length
	case Room:
		n.setRoom(raft.Room(a.count))
	case SlowDisk:
		n.setSpeed(a.length, a.length == 0)
	case FastDisk:
		n.setSpeed(0, false)
	case Clog:
		w.network.clog(a.node, a.peer, a.length)
	case Throttle:
		w.network.throttle(a.node, a.peer, a.count, a.length)
	default:
		if n.up {
			n.perform(a)
		}
	}
}

func (w *world) performOnNetwork(a Action) {
	switch a.Verb {
	case Heal:
		w.network.heal()
	case Cut:
		w.network.partition(func(from, to raft.NodeID) bool { return !slices.Contains(a.links, Link{from, to}) })
	}
}

// perform carries out an action that needs a running server.
func (n *node) perform(a Action) {
	w := n.w
	if store := storeOf(n); store != nil && store.perform(a) {
		return
	}
	switch a.Verb {
	case Crash:
		n.crash("because of an action")
	case Pause:
		n.pause(a.length, a.count)
	case Compact:
		n.compact(raft.Index(a.count))
	case CompactAll:
		n.compactAll()
	case announce:
		n.announceStored()
	case ExtraSnapshot:
		if to := w.node(a.peer); to != n && n.core.Role() == raft.Leader {
			n.sendExtraSnapshot(to)
		}
	case Change:
		change := w.resolve(a.change)
		n.receive(w.ifFaultsContinue(func() { n.changeMembers(change) }))
	case Transfer:
		n.receive(w.ifFaultsContinue(func() { n.transferLeadership(a.peer) }))
	case Hint:
		n.receive(func() { n.full.ConnectionLost(a.peer) })
	case Write, Erase, Read, Retry:
		w.clientRequest(n, a)
	case Timeout:
		n.receive(n.timeout)
	case Ticks:
		for range max(1, a.count) {
			n.receive(func() { n.core.Tick() })
			if w.hand != nil {
				w.hand.settle()
			}
		}
	}
}

// timeout sends ticks to one server until it starts an election, or another one.
func (n *node) timeout() {
	if s, ok := n.core.(*student); ok {
		s.timeOut()
		return
	}
	// The longest timeout is that of a server whose disk has not stored the current term.
	for range 12*n.w.options.core.ElectionTicks + 1 {
		if before := n.campaigns; n.core.Role() != raft.Leader {
			n.core.Tick()
			if n.campaigns > before {
				return
			}
		}
	}
}

// resolve translates a change for the core.
func (w *world) resolve(c *memberChange) raft.Change {
	change := raft.Change{BaseIndex: c.baseIndex, Remove: c.remove}
	for _, s := range c.set {
		m := w.node(s.id).member(s.voter)
		if s.disk > 0 {
			m.Instance = diskName(s.id, s.disk)
		}
		change.Set = append(change.Set, m)
	}
	return change
}

// described is the inverse of resolve.
func (w *world) described(change raft.Change) *memberChange {
	c := &memberChange{baseIndex: change.BaseIndex, remove: change.Remove}
	for _, m := range change.Set {
		s := changedServer{id: m.ID, voter: m.Voter}
		if !w.node(m.ID).is(m) {
			s.disk = int(m.Instance[1]) | int(m.Instance[2])<<8
		}
		c.set = append(c.set, s)
	}
	return c
}

// diskName returns the instance ID of a node's first, second, ... disk.
func diskName(id raft.NodeID, number int) raft.InstanceID {
	return raft.InstanceID{byte(id), byte(number), byte(number >> 8)}
}
