package sim

import (
	"fmt"
	"slices"

	"balsa/raft"
)

// network carries messages between nodes. It loses, delays, duplicates and reorders them.
// Each direction between two nodes is a separate link.
type network struct {
	w      *world
	random random
	links  [][]link
	// sent counts the messages sent.
	sent int
}

type link struct {
	// cut means that the link loses every message.
	cut bool
	// loss and slowness are the additional loss probability and delay of this link.
	loss     float64
	slowness Time
	// cloggedUntil is when a clogged link delivers the messages that it holds back.
	cloggedUntil Time
	// bytesPerTick is the bandwidth until throttledUntil. lastCall is the end of the
	// queue: see bandwidth.go.
	bytesPerTick   int
	throttledUntil Time
	lastCall       *call
}

func newNetwork(w *world) network {
	n := network{w: w, random: newRandom(w.options.Seed, "network")}
	n.links = make([][]link, len(w.nodes))
	for i := range n.links {
		n.links[i] = make([]link, len(w.nodes))
	}
	return n
}

func (net *network) link(from, to *node) *link { return &net.links[from.id-1][to.id-1] }

// send sends a message from a node.
func (net *network) send(from *node, m raft.Message) {
	to, instance := net.w.node(m.To), from.instance
	m = net.encoded(m)
	arrives := func() { to.receive(func() { to.step(m, instance) }) }
	if net.w.hand != nil {
		net.w.hand.hold(m, arrives)
		return
	}
	net.carry(from, to, messageKindOf(m), m.Size(), arrives)
}

// carry delivers something once, twice or never. If the receiver has lost its disk in the
// meantime, it is a different server, and nothing is delivered.
func (net *network) carry(from, to *node, kind messageKind, bytes int, arrives func()) {
	w, instance := net.w, to.instance
	w.stats.Messages++
	if !net.connects(from, to) {
		w.stats.Members.MessagesRefused++
		return
	}
	link := net.link(from, to)
	at := func(p choicePoint) place { return place{p, kind, from.id, to.id} }
	if link.cut || w.flag(at(choiceLost), func() bool { return net.random.chance(max(w.faults.loss, link.loss)) }) {
		w.stats.Lost++
		return
	}
	call := net.transmit(from, to, bytes)
	if call == nil {
		w.stats.Lost++
		return
	}
	var delay Time
	var deliver func()
	deliver = func() {
		if due := call.ends + delay; w.now < due {
			w.at(due, deliver)
			return
		}
		if !to.up || to.instance != instance {
			w.stats.Lost++
			return
		}
		arrives()
	}
	delay = Time(w.decide(at(choiceDelay), int64(oneTick/4), func() int64 { return int64(net.delay(link, kind)) }))
	if clogged := link.cloggedUntil - w.now; clogged > 0 {
		w.stats.Clogged++
		delay += clogged
	}
	w.at(w.now+delay, deliver)
	again := Time(w.decide(at(choiceDuplicate), 0, func() int64 {
		if !net.random.chance(w.faults.duplicate) {
			return 0
		}
		return int64(net.random.between(1, ticks(w.faults.duplicateTicks)))
	}))
	if again > 0 {
		w.stats.Duplicated++
		w.at(w.now+delay+again, deliver)
	}
}

// connects reports whether two servers accept each other's connections. A server rejects
// a peer that it knows to be removed.
func (net *network) connects(from, to *node) bool {
	return from.admits(to) && (!to.up || to.admits(from))
}

func (n *node) admits(peer *node) bool {
	latest := n.full.Configuration()
	return latest.Index > n.core.CommitIndex() || !latest.Configuration.Excludes(peer.id, peer.instance)
}

// encoded passes one in 16 messages through the binary encoding.
func (net *network) encoded(m raft.Message) raft.Message {
	net.sent++
	if net.sent%16 != 0 || net.w.options.stage > 0 { // a student's entries need not be encoded
		return m
	}
	decoded, err := raft.DecodeMessage(m.AppendTo(nil))
	if err != nil {
		net.w.violated("Encoding", fmt.Sprintf("%s cannot be decoded: %v", m, err))
		return m
	}
	return decoded
}

const shortestDelay = oneTick / 20

// delay returns the delay of a message on a link that is not clogged.
func (net *network) delay(l *link, kind messageKind) Time {
	w := net.w
	delay := l.slowness + net.random.between(shortestDelay, max(w.faults.maxDelay, shortestDelay))
	if kind == messageTimeoutNow && net.random.IntN(3) == 0 {
		delay += net.random.between(0, ticks(w.faults.timeoutNowTicks))
	}
	if net.random.chance(w.faults.late) {
		w.stats.Late++
		delay += net.random.between(0, ticks(w.faults.lateTicks))
	}
	return delay
}

// heal repairs every link. Messages that a clogged or throttled link holds back still
// arrive late.
func (net *network) heal() {
	net.w.note(nil, "the network is repaired")
	for _, links := range net.links {
		for i := range links {
			links[i].cut, links[i].cloggedUntil, links[i].throttledUntil = false, 0, 0
		}
	}
}

// repairForever repairs every link, and removes additional loss and delay.
func (net *network) repairForever() {
	for _, links := range net.links {
		clear(links)
	}
}

// partition cuts all links except those for which connected returns true.
func (net *network) partition(connected func(from, to raft.NodeID) bool) {
	for _, from := range net.w.nodes {
		for _, to := range net.w.nodes {
			link := net.link(from, to)
			link.cut = from != to && !connected(from.id, to.id)
			if link.cut {
				net.w.trueHint(to, from)
			}
		}
	}
}

// cut performs a partition as an action.
func (net *network) cut(connected func(from, to raft.NodeID) bool) {
	cut := Action{Verb: Cut}
	for _, from := range net.w.nodes {
		for _, to := range net.w.nodes {
			if from != to && !connected(from.id, to.id) {
				cut.links = append(cut.links, Link{from.id, to.id})
			}
		}
	}
	net.w.act(cut)
}

// isolate disconnects a node.
func (net *network) isolate(n *node) {
	net.w.comment(n, "is disconnected")
	net.cut(func(from, to raft.NodeID) bool { return from != n.id && to != n.id })
}

// partitionRandomly partitions the network in a random shape. The shape determines which
// voters are connected; each other server is connected like one of the voters. In half of
// the cases, the leader gets the first place, which has the fewest connections in most
// shapes.
func (net *network) partitionRandomly() {
	voters := net.w.voters()
	places := make([]int, len(net.links))
	for i := range places {
		places[i] = net.random.IntN(len(voters))
	}
	for place, i := range net.random.Perm(len(voters)) {
		places[voters[i].id-1] = place
	}
	if leader := net.w.leader(); leader != nil && net.random.IntN(2) == 0 {
		first, l := slices.Index(places, 0), int(leader.id)-1
		places[first], places[l] = places[l], places[first]
	}
	shape := pick(net.random, partitionShapes...)
	connected := shape.connected(net.random, len(voters))
	net.w.comment(nil, "partition: %s", shape.name)
	net.w.stats.Partitions++
	net.cut(func(from, to raft.NodeID) bool { return connected(places[from-1], places[to-1]) })
}

// clogSome clogs a random link.
func (net *network) clogSome() {
	from, to := pick(net.random, net.w.nodes...), pick(net.random, net.w.nodes...)
	if from != to {
		net.w.act(Action{Verb: Clog, node: from.id, peer: to.id, length: net.random.around(net.w.faults.clogTicks)})
	}
}

// clog makes a link hold back its messages for a while.
func (net *network) clog(from, to raft.NodeID, length Time) {
	until := net.w.now + length
	net.link(net.w.node(from), net.w.node(to)).cloggedUntil = until
	net.w.note(nil, "link %s->%s is clogged until %s", from, to, until)
}

// degrade gives each link, separately for each direction, a random additional loss and
// delay.
func (net *network) degrade() {
	f := net.w.faults
	for _, links := range net.links {
		for i := range links {
			switch net.random.IntN(4) {
			case 0:
				links[i].loss = net.random.Float64() * f.linkLoss
			case 1:
				links[i].slowness = net.random.between(0, f.linkDelay)
			case 2:
				links[i].loss, links[i].slowness = net.random.Float64()*f.linkLoss, net.random.between(0, f.linkDelay)
			}
		}
	}
}
