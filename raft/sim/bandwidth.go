package sim

import "balsa/raft"

// A throttled link carries a limited number of bytes per tick, first in, first out. So a
// small heartbeat waits behind the entries that were sent before it. The parts of a
// snapshot wait, too, but take no bandwidth: a server limits the rate at which it sends
// them.

// maxQueueing is how long a throttled link may need to deliver a message, in minimum
// election timeouts. It loses a message that would take longer, like the transport of a
// server whose queue is full.
const maxQueueing = 10

// throttleSome throttles one link, or all links of a node in both directions.
func (net *network) throttleSome() {
	w, f := net.w, net.w.faults
	n, peer, length := w.randomNode(), pick(w.faultRandom, w.nodes...), w.faultRandom.around(f.throttleTicks)
	all := w.faultRandom.coin()
	for _, other := range w.nodes {
		if other == n || !all && other != peer {
			continue
		}
		w.act(Action{Verb: Throttle, node: n.id, peer: other.id, count: f.bandwidth, length: length})
		if all {
			w.act(Action{Verb: Throttle, node: other.id, peer: n.id, count: f.bandwidth, length: length})
		}
	}
}

// throttle makes a link carry only some bytes per tick for a while.
func (net *network) throttle(from, to raft.NodeID, bytesPerTick int, length Time) {
	l := net.link(net.w.node(from), net.w.node(to))
	l.bytesPerTick, l.throttledUntil = max(1, bytesPerTick), net.w.now+length
	net.w.stats.Throttled++
	net.w.note(nil, "link %s->%s carries %d bytes per tick until %s", from, to, l.bytesPerTick, l.throttledUntil)
}

// call is a group of messages that were sent at the same time. They arrive together, when
// the last byte has arrived, because the transport of a server sends them as one call.
type call struct {
	sentAt, ends Time
	bytes        int
}

// maxCallBytes limits the size of a call of several messages, as in package rpc.
const maxCallBytes = 4 << 20

// transmit adds a message to the queue of a link. It returns the call that contains the
// message, or nil if it would take too long.
func (net *network) transmit(from, to *node, bytes int) *call {
	l, now := net.link(from, to), net.w.now
	c := l.lastCall
	if c == nil || c.sentAt < now || c.bytes+bytes > maxCallBytes {
		c = &call{sentAt: now, ends: now}
		if l.lastCall != nil {
			c.ends = max(now, l.lastCall.ends)
		}
	}
	begins, ends := c.ends, c.ends
	if now < l.throttledUntil {
		ends += Time(bytes) * oneTick / Time(l.bytesPerTick)
	}
	if ends > now+maxQueueing*net.w.timeout() {
		return nil
	}
	c.bytes, c.ends, l.lastCall = c.bytes+bytes, ends, c
	net.receiving(from, to, begins, ends)
	return c
}

// receiving tells the receiver's core about once per tick that a part of a message has
// arrived.
func (net *network) receiving(from, to *node, begins, ends Time) {
	instance := to.instance
	for t := begins + oneTick; t < ends; t += oneTick {
		net.w.at(t, func() {
			if to.up && to.instance == instance {
				to.receive(func() { to.full.Receiving(from.id) })
			}
		})
	}
}
