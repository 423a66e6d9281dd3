package simulation

import (
	"reflect"
	"time"

	"balsa/kv/history"
	"balsa/linearizability_test/internal/routes"
	"balsa/raft"
	"balsa/raft/node"
)

// A message that arrives after its receiver has stopped waiting for it must not be taken for the answer to a later
// request. The network delays single messages at random, but seldom the right one, for the right time.

// lateKinds has one message of each kind that is held back.
var lateKinds = []raft.Body{
	&raft.AppendEntries{}, &raft.AppendEntriesReply{}, &raft.ReadIndex{}, &raft.ReadIndexReply{}, &raft.ReadIndexReply{},
	&raft.RequestVote{}, &raft.RequestVoteReply{}, &raft.TimeoutNow{},
}

// holdMessage stalls the link that carries the next message of a random kind, for about an election timeout.
// Meanwhile, one key is written and is read on both ends of the link.
func (w *world) holdMessage() {
	kind := pick(w.source(), lateKinds...)
	held := make(chan link, 1)
	length := node.DefaultElection/2 + w.upTo(node.DefaultElection)
	w.beforeSend.Store(new(func(m raft.Message) {
		if reflect.TypeOf(m.Body) == reflect.TypeOf(kind) && w.beforeSend.Swap(nil) != nil {
			w.logf("the link from n%d to n%d stalls for %v, with a %T in it", m.From, m.To, length, kind)
			w.net.hold(link{m.From, m.To}, length)
			held <- link{m.From, m.To}
		}
	}))
	defer w.beforeSend.Store(nil)
	switch kind.(type) {
	case *raft.RequestVote, *raft.RequestVoteReply:
		w.disturbLeader()
	case *raft.TimeoutNow:
		w.transfer()
	default:
		w.load.quiet.Store(false)
		w.startRequests()
	}
	select {
	case l := <-held:
		w.seen.heldMessages.Add(1)
		w.readSteadily(l, length+20*time.Millisecond)
	case <-time.After(time.Second):
	}
}

// readSteadily reads a key on both ends of a link every few milliseconds, and now and then writes it elsewhere.
func (w *world) readSteadily(l link, length time.Duration) {
	rng := w.source()
	key := w.api.RandomKey(rng, w.plan.keys)
	for i, end := 0, time.Now().Add(length); time.Now().Before(end); i++ {
		in, p := history.Input{Kind: history.Get, Key: key}, w.server(l.to).process()
		switch i % 16 {
		case 0:
			in, p = history.Input{Kind: history.Put, Key: key, Value: w.api.NewValue(rng)}, w.leaderBesides(l.to)()
		case 8:
			p = w.server(l.from).process()
		}
		if route := routes.RandomRoute(rng, in.Kind); p != nil {
			w.clients.Go(func() { w.send(p, route, in) })
		}
		time.Sleep(6 * time.Millisecond)
	}
}
