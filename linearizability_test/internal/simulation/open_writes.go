package simulation

import (
	"context"
	"fmt"
	"slices"
	"time"

	"balsa/kv"
	"balsa/kv/history"
	"balsa/linearizability_test/internal/routes"
	"balsa/raft"
)

// A write is open from the moment when a leader appends it until its client gets a response. It can end in many ways,
// each with its own code. If one of them wrongly says that nothing was done, the client is misled, or the server
// repeats the write. Other faults seldom show that: they strike few open writes, whose keys are soon overwritten.

// openWriteFaults has a fault for each way in which the open writes of a leader can end. The leader has appended the
// writes, and no follower has received them yet. With each fault, some writes also time out. A fault that often misses
// its ending is listed twice.
var openWriteFaults = []func(w *world, leader *process){
	(*world).successorReplaces,
	(*world).replacedButCommitted,
	whileDeposed(func(*world, *process, *process) {}), // the leader learns of the commit from its successor
	whileDeposed((*world).compactPast),
	whileDeposed((*world).compactPast),
	whileDeposed(func(w *world, former, _ *process) { w.stopped(former) }),
	whileDeposed((*world).endForwarding),
	whileDeposed((*world).endForwarding),
	func(w *world, leader *process) { // the writes are committed, but not applied
		leader.stall(time.Second)
		time.Sleep(300 * time.Millisecond)
		w.stopped(leader)
	},
}

// endOpenWrites sends writes to the leader and through its followers, and injects a fault while they are open.
func (w *world) endOpenWrites() {
	leader := w.leaderSoon(raft.None)
	if leader == nil {
		return
	}
	trip := 2 * (w.plan.network.delay + w.plan.network.jitter) // of a forwarded write
	out, _ := w.linksFrom(leader)
	for _, l := range out {
		w.net.hold(l, 2*trip)
	}
	for _, p := range append(w.running(), leader, leader) {
		w.clients.Go(func() { w.writeNewKey(p, leader) })
	}
	time.Sleep(trip)
	pick(w.source(), openWriteFaults...)(w, leader)
}

// writeNewKey writes a key that no other client changes, so that the reads at the end of the run show the true outcome.
// It also reads the key from the leader's successor, because a second copy of the write would hide the first.
func (w *world) writeNewKey(p, leader *process) {
	rng := w.source()
	key := history.Text(fmt.Sprint("open/", w.seen.openWrites.Add(1)))
	in := history.Input{Kind: pick(rng, history.Put, history.CompareAndSet), Key: key, Value: w.api.NewValue(rng)}
	w.clients.Go(func() {
		if successor := w.leaderSoon(leader.id); successor != nil {
			w.send(successor, routes.For(history.Get)[0], history.Input{Kind: history.Get, Key: key})
		}
	})
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	n := p.endpoint()
	if rng.IntN(3) == 0 {
		n.Timeout = time.Millisecond + w.upTo(time.Second)
	}
	w.api.Do(ctx, n, routes.RandomRoute(rng, in.Kind), in)
}

// whileDeposed returns a fault in which the leader receives nothing. Its successor therefore commits the writes without
// its knowledge. The fault calls then, and heals the network.
func whileDeposed(then func(w *world, former, successor *process)) func(*world, *process) {
	return func(w *world, leader *process) {
		_, in := w.linksFrom(leader)
		w.cutFor(requestTimeout, fmt.Sprintf("n%d receives nothing", leader.id), in)
		if successor := w.leaderSoon(leader.id); successor != nil {
			time.Sleep(100 * time.Millisecond)
			then(w, leader, successor)
		}
		w.cutOff()
	}
}

// compactPast writes until the successor has deleted the entries of the former leader, which then needs a snapshot.
func (w *world) compactPast(former, successor *process) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	behind, err := former.node.Status(ctx)
	for status := (raft.Status{}); err == nil && ctx.Err() == nil && status.FirstIndex <= behind.LastIndex+2; {
		successor.store.WriteAll(ctx, slices.Repeat([]kv.Write{{Key: []byte("filler")}}, 30))
		time.Sleep(10 * time.Millisecond)
		status, err = successor.node.Status(ctx)
	}
	w.net.reset(former.id) // its connections still hold the entries
}

// endForwarding ends the writes that followers have forwarded to the former leader.
func (w *world) endForwarding(former, _ *process) {
	for _, p := range w.running() {
		if p.rpc != nil {
			p.rpc.transport.AbandonForwarded(former.id) // as gossip/cluster does
		}
	}
}

// successorReplaces lets no follower receive the writes.
func (w *world) successorReplaces(leader *process) {
	w.isolated(leader)
	w.leaderSoon(leader.id)
	w.cutOff()
}

// replacedButCommitted lets only a minority receive the writes, and the successor reach only the former leader. With five
// voters, a third leader then commits the writes that the first has deleted from its log, as in the paper's Figure 8.
func (w *world) replacedButCommitted(leader *process) {
	w.strikeAt(elected, func(w *world, successor *process) { w.cutOff(leader.id, successor.id) }, func(w *world) { w.inMinority(leader) })
}
