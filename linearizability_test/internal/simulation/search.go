package simulation

import (
	"context"
	"slices"
	"sync"
	"time"

	"balsa/kv"
	"balsa/raft"
)

// Most bugs show only if a fault strikes within a millisecond of some event, and a fault at a random time almost
// never does. So each step of a random run picks an event and a fault, causes the event, and lets the fault strike
// the server on which it happens.

// event is something that happens on one server.
type event string

const (
	elected             event = "is elected"
	electedAgain        event = "is elected again"
	voted               event = "sends its vote"
	handsOver           event = "tells its successor to take over"
	sendsEntries        event = "sends entries"
	storesEntries       event = "is about to store entries"
	answersWrite        event = "has answered a write"
	replacesEntries     event = "has replaced entries"
	storesConfiguration event = "has stored a configuration"
	sendsSnapshot       event = "has sent a part of a snapshot"
	installsSnapshot    event = "has installed a snapshot"
	starts              event = "has started"
)

// causes lists the events, each with an action that makes it likely.
var causes = []struct {
	event
	cause func(*world)
}{
	{elected, (*world).disturbLeader},
	{electedAgain, (*world).recallLeader},
	{electedAgain, (*world).recallLeader},
	{voted, (*world).disturbLeader},
	{handsOver, (*world).transfer},
	{sendsEntries, (*world).startRequests},
	{storesEntries, (*world).startRequests},
	{answersWrite, (*world).startRequests},
	{answersWrite, (*world).disturbLeader},
	{replacesEntries, (*world).recallLeader},
	{storesConfiguration, (*world).membersChange},
	{sendsSnapshot, (*world).leaveFarBehind},
	{installsSnapshot, (*world).leaveBehind},
	{starts, (*world).restart},
}

// aim is a fault that waits for an event.
type aim struct {
	event
	fault
	struck chan struct{}
}

// search injects one fault after another for the duration of the plan.
func (w *world) search() {
	for end := time.Now().Add(w.plan.duration); time.Now().Before(end) && !w.failed.Load(); {
		w.load.quiet.Store(w.below(4) == 0) // some shortcuts apply only in an idle cluster
		f := w.plan.faults[w.below(len(w.plan.faults))]
		switch n, p := w.below(7), w.victim(); {
		case n < 4:
			c := causes[w.below(len(causes))]
			if (c.event == elected || c.event == electedAgain) && w.below(2) == 0 {
				f = (*world).inMinority // a new leader knows least about its followers, and must commit nothing
			}
			w.strikeAt(c.event, f, c.cause)
		case n < 5:
			w.holdMessage()
		case n < 6:
			w.endOpenWrites()
		case p != nil:
			w.strike(p, f)
		}
		// Sometimes the next fault strikes a cluster that has not recovered.
		time.Sleep(w.upTo(w.plan.pause) >> w.below(3))
	}
}

// strikeAt calls cause, and injects a fault when the event happens. It waits at most a second for the event.
func (w *world) strikeAt(e event, f fault, cause func(*world)) {
	a := &aim{e, f, make(chan struct{})}
	w.aim.Store(a)
	cause(w)
	select {
	case <-a.struck:
	case <-time.After(time.Second):
		if !w.aim.CompareAndSwap(a, nil) {
			<-a.struck
		}
	}
}

// happens reports an event, on the goroutine that causes it.
func (w *world) happens(p *process, e event) {
	if a := w.aim.Load(); a != nil && a.event == e && !p.stopped.Load() && w.server(p.id).process() == p && w.aim.CompareAndSwap(a, nil) {
		w.logf("n%d %s", p.id, e)
		w.seen.aimedFaults.Add(1)
		w.strike(p, a.fault)
		close(a.struck)
	}
}

// strike injects a fault, and sends requests to the victim at once and a little later.
func (w *world) strike(p *process, f fault) {
	f(w, p)
	w.startRequests()
	w.probe(p.id, 0)
	w.probe(p.id, w.upTo(time.Second))
}

// probe sends a few requests to a server after a delay.
func (w *world) probe(id raft.NodeID, delay time.Duration) {
	w.clients.Go(func() {
		time.Sleep(time.Until(nextStep(time.Now().Add(delay))))
		if p := w.server(id).process(); p != nil {
			w.sendSome(p)
		}
	})
}

func (w *world) startRequests() {
	if !w.load.quiet.Load() {
		w.startBurst(20)
	} else if p := w.victim(); p != nil {
		w.probe(p.id, 0)
	}
}

// victim returns a running process, most often the leader, or nil.
func (w *world) victim() *process {
	if leader := w.leader(); leader != nil && w.below(2) == 0 {
		return leader
	}
	return w.anyProcess(w.source())
}

func (w *world) disturbLeader() {
	if leader := w.leader(); leader != nil {
		w.strike(leader, pick(w.source(), (*world).inMinority, (*world).killed, (*world).powerFails, (*world).paused, (*world).stopped))
	}
}

// recallLeader lets a leader lose entries, and then makes it lead again. In its new term, the leader must not rely on
// what it knew about its followers and their logs.
func (w *world) recallLeader() {
	former := w.leaderSoon(raft.None)
	if former == nil {
		return
	}
	w.load.quiet.Store(w.below(4) > 0) // without load, the successor's log stays shorter than the former leader's
	minority := w.minorityWith(former)
	w.cutOff(minority...)
	for range w.below(40) {
		w.clients.Go(func() {
			// If their clients still waited, the server would repeat these writes in the next term.
			ctx, cancel := context.WithTimeout(context.Background(), 10*time.Millisecond)
			defer cancel()
			_, _ = former.store.Write(ctx, kv.Write{Key: []byte("abandoned")})
		})
	}
	w.sendSome(former)
	suspect(former, w.running())
	successor := w.leaderSoon(former.id)
	if successor == nil {
		return
	}
	w.cutOff(minority[1 : 1+w.below(len(minority))]...) // followers that stay cut off keep the lost entries
	time.Sleep(100 * time.Millisecond)
	w.recalled.Store(former)
	w.askForTransfer(successor, former.id)
}

// leaderSoon waits briefly for a leader besides one server. It returns nil if there is none.
func (w *world) leaderSoon(besides raft.NodeID) *process {
	for end := time.Now().Add(time.Second); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
		if leader := w.leaderBesides(besides)(); leader != nil {
			return leader
		}
	}
	return nil
}

// leaveBehind keeps a follower away while the others write more than their logs keep. Without the leader, they would
// spend that time on an election.
func (w *world) leaveBehind() {
	leader := w.leaderSoon(raft.None)
	if leader == nil {
		return
	}
	_, configuration := leader.node.Configuration()
	followers := slices.DeleteFunc(configuration.Voters(), func(id raft.NodeID) bool { return id == leader.id })
	if len(followers) == 0 || w.plan.maxLog > 100 { // to fill a long log would slow the search down
		return
	}
	w.load.quiet.Store(false)
	w.cutOff(pick(w.source(), followers...))
	w.startBurst(40)
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	var writes sync.WaitGroup
	for range w.plan.maxLog + w.plan.tail { // the clients are too slow for that
		writes.Go(func() { _, _ = leader.store.Write(ctx, kv.Write{Key: []byte("filler")}) })
	}
	writes.Wait()
	time.Sleep(100 * time.Millisecond) // for the compaction
	w.cutOff()
}

// leaveFarBehind also makes the state so large that a snapshot has several parts. That is slow, so only some runs
// do it.
func (w *world) leaveFarBehind() {
	if leader := w.leader(); leader != nil && w.plan.largeValue > 1000 && w.enlarged.CompareAndSwap(false, true) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		for _, key := range []string{"large/1", "large/2", "large/3"} {
			// On failure, sendsSnapshot may just not happen.
			_, _ = leader.store.Write(ctx, kv.Write{Key: []byte(key), Value: make([]byte, 140_000)})
		}
	}
	w.leaveBehind()
}

func (w *world) restart() {
	if p := w.victim(); p != nil {
		w.strike(p, pick(w.source(), (*world).killed, (*world).powerFails, (*world).stopped))
	}
}

// sent reports the events that a message shows.
func (w *world) sent(p *process, m raft.Message) {
	switch body := m.Body.(type) {
	case *raft.AppendEntries:
		if len(body.Entries) > 0 {
			w.happens(p, sendsEntries)
		}
	case *raft.TimeoutNow:
		w.happens(p, handsOver)
	}
	if isVote(m) {
		w.happens(p, voted)
	}
}

// stored reports the events that a write to the log shows.
func (w *world) stored(p *process, write raft.Write) {
	if write.TruncateFrom != 0 {
		w.happens(p, replacesEntries)
	}
	for _, e := range write.Entries {
		if e.Kind == raft.EntryConfiguration {
			w.happens(p, storesConfiguration)
		}
	}
}

// elected reports the events of an election.
func (w *world) elected(p *process) {
	w.happens(p, elected)
	if w.recalled.CompareAndSwap(p, nil) {
		w.seen.recalls.Add(1)
		w.happens(p, electedAgain)
	}
}
