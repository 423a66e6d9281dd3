package sim

import (
	"fmt"
	"slices"
	"strings"

	"balsa/raft"
	"balsa/raft/course"
	"balsa/raft/internal/check"
)

// Hand moves a simulated cluster by hand. Nothing happens without an action, and all
// consequences of an action happen at once: each server processes its core's output and
// reports the results, until the core requests nothing more. Only three things need an
// action of their own: delivering a message, finishing a write to a slow disk, and
// sending a snapshot to a follower that needs one.
//
// The scripts of package raft are actions of a Hand (raft/script_test.go), and so are
// scenarios with the word by-hand.
type Hand struct {
	w        *world
	scenario Scenario
	// waiting are the messages in flight, oldest first.
	waiting []*waitingMessage
	// happened collects the results of the current action.
	happened []Happening
	record   record
	// snapshots are the contents of the messages with which students' stores send them.
	snapshots map[*raft.InstallSnapshot]course.Snapshot
}

// waitingMessage is a message in flight.
type waitingMessage struct {
	*Flight
	// disk is the receiver's disk. If the receiver loses it, it becomes a different server,
	// and the message is lost.
	disk   raft.InstanceID
	arrive func()
}

// Happening is one result of an action: an event of a core or, if Event.Kind is zero, a
// text about something outside the cores.
type Happening struct {
	Node  raft.NodeID // None: on the network
	Event raft.Event
	Text  string
}

// Open creates the cluster of a scenario and performs its actions. The servers that
// bootstrap the cluster are running; others have to be started.
func Open(s Scenario) (*Hand, error) { return open(s, false) }

func open(s Scenario, continues bool) (*Hand, error) {
	s.ByHand = true
	if err := s.validate(); err != nil {
		return nil, err
	}
	h := s.world(nil).hand
	if continues {
		h.w.incidents = map[incident]bool{}
	}
	h.try(func() {
		h.w.begin()
		h.replay()
	})
	return h, h.err()
}

// Do performs an action, given as a line of a scenario without its time, and returns the
// results in order. The error is a [*Violation] if the action violates a guarantee.
func (h *Hand) Do(line string) ([]Happening, error) {
	a, err := parseAction(strings.Fields(line))
	if err == nil {
		err = h.scenario.validateAction(a)
	}
	if err != nil {
		return nil, fmt.Errorf("sim: %q: %w", strings.TrimSpace(line), err)
	}
	a.at = h.w.now + oneTick
	h.happened = nil
	if a.Verb == Next {
		h.w.choices.expect(a)
		return nil, nil
	}
	h.try(func() { h.act(a) })
	return h.happened, h.err()
}

// Recover ends all faults, lets the cluster run by itself, and checks that it recovers.
// The Hand cannot be used after that.
func (h *Hand) Recover() error {
	h.w.action++
	h.try(h.w.finish)
	return h.err()
}

func (h *Hand) try(do func()) {
	defer h.w.recoverPanic()
	do()
}

func (h *Hand) err() error {
	if h.w.failure != nil {
		return h.w.failure
	}
	return nil
}

// replay performs the actions of the scenario.
func (h *Hand) replay() {
	for _, a := range h.scenario.Actions {
		if a.Verb != Next {
			h.act(a)
		}
	}
}

func (h *Hand) act(a Action) {
	if h.w.until(a.at, nil); h.w.failure == nil {
		h.record.times = append(h.record.times, h.w.now)
		h.w.action = h.Actions()
		h.w.perform(a)
		h.settle()
	}
}

// settle runs all events that take no time.
func (h *Hand) settle() { h.w.until(h.w.now, nil) }

// perform performs an action that exists only in worlds moved by hand. It returns false
// for any other action.
func (h *Hand) perform(a Action) bool {
	var n *node
	if a.node != raft.None {
		n = h.w.node(a.node)
	}
	switch a.Verb {
	case Deliver, Copy, Lose, shorten:
		h.handle(a)
	case DeliverAll, LoseAll:
		for _, m := range slices.Clone(h.waiting) {
			if a.matches(m) {
				h.take(m, a.Verb == LoseAll)
			}
		}
	case Stabilize:
		h.stabilize()
	case Elect:
		h.elect(n)
	case Log:
		terms, _ := parseTerms(a.text) // validateAction has checked them
		n.startWith(terms, raft.Term(a.count))
	case Written:
		for range min(max(1, a.count), len(n.disk.unfinished)) {
			n.writeFinished()
		}
	case Flush:
		n.machine.flush()
	case SendSnapshot:
		h.sendSnapshot(n, h.w.node(a.peer))
	default:
		return false
	}
	return true
}

// hold keeps a message in flight until an action delivers it.
func (h *Hand) hold(m raft.Message, arrive func()) {
	to, flight := h.w.node(m.To), h.record.sent(m)
	if h.w.network.link(h.w.node(m.From), to).cut {
		h.record.ended(flight, true)
		h.saw(Happening{Text: fmt.Sprintf("lost: %s (the link is cut)", m)})
		return
	}
	h.waiting = append(h.waiting, &waitingMessage{flight, to.instance, arrive})
}

// matches reports whether an action applies to a message: the sender, receiver and kind
// must match, if the action gives them.
func (a Action) matches(m *waitingMessage) bool {
	return (a.node == raft.None || a.node == m.From) && (a.peer == raft.None || a.peer == m.To) &&
		(a.kind == noMessage || a.kind == messageKindOf(m.Message))
}

// handle delivers, copies, shortens or loses the oldest message that an action applies to, after
// skipping count of them.
func (h *Hand) handle(a Action) {
	matching := slices.DeleteFunc(slices.Clone(h.waiting), func(m *waitingMessage) bool { return !a.matches(m) })
	if a.count >= len(matching) {
		return
	}
	m := matching[a.count]
	if a.Verb == shorten {
		h.shorten(m, a.value)
		return
	}
	if a.Verb == Copy {
		second := h.record.sent(m.Message)
		second.Sent = m.Sent
		h.waiting = append(h.waiting, &waitingMessage{second, m.disk, m.arrive})
	}
	h.take(m, a.Verb == Lose)
}

// shorten replaces an AppendEntries in flight by one with only its first entries.
func (h *Hand) shorten(m *waitingMessage, keep int64) {
	body, ok := m.Body.(*raft.AppendEntries)
	if !ok || keep >= int64(len(body.Entries)) {
		return
	}
	short, shortBody := m.Message, *body
	short.Body, shortBody.Entries = &shortBody, body.Entries[:keep]
	to, sender := h.w.node(m.To), h.w.node(m.From).instance
	flight := h.record.sent(short)
	flight.Sent = m.Sent
	h.record.ended(m.Flight, true)
	h.waiting[slices.Index(h.waiting, m)] = &waitingMessage{flight, m.disk, func() { to.receive(func() { to.step(short, sender) }) }}
}

// take removes a message from the network and delivers it, unless it is lost.
func (h *Hand) take(m *waitingMessage, lost bool) {
	h.waiting = slices.DeleteFunc(h.waiting, func(other *waitingMessage) bool { return other == m })
	to := h.w.node(m.To)
	h.record.ended(m.Flight, lost || !to.up || to.instance != m.disk)
	switch {
	case lost:
		h.saw(Happening{Text: "lost: " + m.String()})
	case !to.up:
		h.saw(Happening{Text: fmt.Sprintf("lost: %s (%s is down)", m, m.To)})
	case to.instance != m.disk:
		h.saw(Happening{Text: fmt.Sprintf("lost: %s (%s has another disk)", m, m.To)})
	default:
		m.arrive()
		h.settle()
	}
}

// maxDeliveries limits stabilize: servers with a bug may send messages forever.
const maxDeliveries = 2000

// stabilize delivers messages until none is in flight.
func (h *Hand) stabilize() {
	for n := 0; n < maxDeliveries && len(h.waiting) > 0 && h.w.failure == nil; n++ {
		h.take(h.waiting[0], false)
	}
}

// elect makes a server the leader. All others must be up, except the old leader.
func (h *Hand) elect(n *node) {
	if !n.up {
		return
	}
	for _, other := range h.w.nodes {
		if other == n {
			continue
		}
		other.receive(func() {
			for range h.w.options.core.ElectionTicks {
				other.core.Tick() // so that it does not ignore vote requests because of the old leader
			}
		})
	}
	h.settle()
	// The first attempt may only update the servers' terms.
	for attempt := 0; attempt < 5 && n.up && n.core.Role() != raft.Leader; attempt++ {
		n.receive(n.timeout)
		h.settle()
		h.stabilize()
	}
}

// sendSnapshot sends a server's state to another server, in a single message.
func (h *Hand) sendSnapshot(n, to *node) {
	if !n.up || n.core.Role() != raft.Leader || n.machine.applied.Index == 0 {
		return
	}
	p := &snapshotCopy{from: n, term: n.core.Term(), snapshot: n.machine.snapshot(), state: n.machine.clone()}
	h.w.oracle.checkSnapshot(n, p)
	m := raft.Message{From: n.id, To: to.id, Term: p.term, Body: &raft.InstallSnapshot{Snapshot: p.snapshot}}
	h.hold(m, func() { to.receive(func() { to.offerToCore(p) }) })
	n.receive(func() { n.full.SnapshotSent(to.id) })
}

// startWith starts a server in the given term, with a log whose entries have the given
// terms. The first entry is the bootstrap entry.
func (n *node) startWith(terms []raft.Term, current raft.Term) {
	if n.up {
		n.crash("to get another log")
	}
	w := &raft.Write{}
	for i := n.disk.log.Last() + 1; int(i) <= len(terms); i++ {
		id := raft.EntryID{Term: terms[i-1], Index: i}
		if n.w.options.stage >= storeStage { // a student's store could not decode the command
			w.Entries = append(w.Entries, raft.NewEntry(id, raft.EntryNoop, nil))
			continue
		}
		c := command{serial: 1<<31 | uint64(id.Term)<<16 | uint64(i)} // no request has this number
		w.Entries = append(w.Entries, raft.NewEntry(id, raft.EntryCommand, c.encode(fmt.Appendf(nil, "c%d", i))))
	}
	if err := n.disk.log.Write(w, nil); err != nil {
		n.w.violated("Storage", err.Error())
	}
	for _, r := range n.disk.log.Stored() { // for the check of Log Matching
		n.w.oracle.chains[r.Entry.ID()] = r.Chain
	}
	n.disk.hardState = raft.HardState{CurrentTerm: current}
	n.start()
}

func (h *Hand) saw(x Happening) { h.happened = append(h.happened, x) }

// tells records a server's response to a client or an operator.
func (n *node) tells(format string, args ...any) {
	if n.w.hand != nil {
		n.w.hand.saw(Happening{Node: n.id, Text: fmt.Sprintf(format, args...)})
	}
}

// Messages returns the messages in flight, oldest first.
func (h *Hand) Messages() []raft.Message {
	var messages []raft.Message
	for _, m := range h.waiting {
		messages = append(messages, m.Message)
	}
	return messages
}

// ServerView is the state of one server.
type ServerView struct {
	ID raft.NodeID
	Up bool
	// Stopped is why the server has stopped itself, if it did: see [Explore].
	Stopped string
	// Core is the status of the core, if the server is up.
	Core raft.Status
	// Timer is the number of ticks until the election timer runs out. It is zero on a leader,
	// and on a server that is down.
	Timer int
	// Start is the last entry that was compacted. Stored is the rest of the log, as on
	// disk. Log is the core's log, which contains entries that are not on disk yet.
	Start       raft.EntryID
	Stored, Log []raft.Entry
	// Writing is the number of unfinished writes to the disk.
	Writing int
	// Applied are the texts of the commands that the state machine has applied.
	Applied []string
}

// Servers returns the servers that have been started at least once.
func (h *Hand) Servers() []ServerView {
	var views []ServerView
	for _, n := range h.w.nodes {
		if n.incarnation == 0 {
			continue
		}
		v := ServerView{ID: n.id, Up: n.up, Stopped: n.stopped, Start: n.disk.log.Start, Stored: entriesOf(&n.disk.log), Writing: len(n.disk.unfinished)}
		v.Log = v.Stored
		if n.up {
			v.Core, v.Log = n.core.Status(), entriesOf(&n.view.log)
		}
		if n.up && n.core.Role() != raft.Leader {
			elapsed, timeout := n.core.ElectionTicks()
			v.Timer = timeout - elapsed
		}
		for _, r := range h.w.oracle.appliedBy(&n.machine.state) {
			if r.Entry.Kind == raft.EntryCommand {
				v.Applied = append(v.Applied, CommandText(r.Entry))
			}
		}
		v.hideCompacted(n.storeSnapshot.Last)
		views = append(views, v)
	}
	return views
}

func entriesOf(log *check.Log) []raft.Entry {
	var entries []raft.Entry
	for _, r := range log.Stored() {
		entries = append(entries, r.Entry)
	}
	return entries
}
