package raft

import "slices"

// Flow control decides when a leader sends, and how much (thesis 10.2.2). It limits the entries in
// flight to each follower, and combines small messages. Raft's guarantees do not depend on it: it
// only delays messages, as the network may do, too.

// flowControl is the state of flow control for one follower.
type flowControl struct {
	// window lists the messages with entries that are sent and not acknowledged, oldest
	// first.
	window      []sentEntries
	windowBytes int
	// bytesOnWay is the part of windowBytes that has not reached the follower yet, and
	// bytesOnWayLimit its limit: what the connection delivers in half an election
	// timeout. Heartbeats wait behind these entries, so with more of them, a slow
	// connection would look like a dead leader. See measure.
	bytesOnWay      int
	bytesOnWayLimit int
	// commitSent is the last commitIndex that was sent to the follower, and nextCommitAt
	// the first tick in which another message may be sent only for this purpose.
	commitSent   Index
	nextCommitAt uint64
}

// sentEntries describes one message in the window.
type sentEntries struct {
	last  Index
	bytes int
	// round and tick are the latest round and the time when the message was sent, and
	// ahead is bytesOnWay at that time, including the message.
	round, tick uint64
	ahead       int
	// arrived reports whether the follower has received the message. It may still be
	// writing the entries to disk.
	arrived bool
}

// initialBytesOnWay is the limit for a connection whose speed is unknown.
const initialBytesOnWay = 256 << 10

// checkBacklog refuses proposals while too many entries wait to be applied.
func (c *Core) checkBacklog() error {
	if c.log.tailBytes > c.cfg.MaxUnappliedBytes+c.cfg.CacheBytes {
		return ErrBusy
	}
	return nil
}

// nextBatch returns the entries of the next message to a follower, from nextIndex up to end at
// most. It returns nil if they must wait.
func (c *Core) nextBatch(id NodeID, p *progress, end Index) []Entry {
	if !c.canSend(p) {
		return nil
	}
	entries := c.log.upTo(p.next, end, c.cfg.MaxMessageBytes)
	if entries == nil {
		c.requestOldEntries(id, p, end) // old_entries.go
		return nil
	}
	if c.canWait(p, entries, end) {
		return nil
	}
	return entries
}

// canSend reports whether the leader may send a follower another message with entries.
func (c *Core) canSend(p *progress) bool {
	switch f := &p.flow; p.state {
	case probing:
		return !p.probeSent && !p.loading
	case replicating:
		room := len(f.window) < c.cfg.MaxWindowMessages && f.windowBytes < c.cfg.MaxWindowBytes && f.bytesOnWay < f.bytesOnWayLimit
		return !p.loading && (len(f.window) == 0 || room)
	default:
		return false
	}
}

// smallMessage is the size below which entries wait for others.
const smallMessage = 64 << 10

// canWait reports whether entries, up to the end of the log, are so few that they should
// wait while another message is on its way to the follower. They are sent together with
// those that arrive until its reply. So under load, the followers get few large messages
// instead of many small ones, and write them to disk with fewer syncs.
//
// They wait until the next tick at most. Waiting for a distant follower's reply would add
// half a round trip to the average write.
func (c *Core) canWait(p *progress, entries []Entry, end Index) bool {
	return !c.cfg.SendAtOnce && p.flow.sentIn(c.now) &&
		entries[len(entries)-1].Index == end && entriesSize(entries) < smallMessage
}

// sentIn reports whether the newest message in the window was sent in the given tick.
func (f *flowControl) sentIn(tick uint64) bool {
	return len(f.window) > 0 && f.window[len(f.window)-1].tick == tick
}

// commitIndexDue reports whether a follower must be told the new commitIndex, although
// there are no new entries that would carry it.
//
// This happens at most once per tick. A single client can write ten times in a tick, and
// an additional message to each follower for each write would slow it down. Hardly any
// client of a follower notices the delay, and those that wait for an entry ask the leader:
// see [Core.ReadIndex].
func (c *Core) commitIndexDue(p *progress) bool {
	f := &p.flow
	if c.commitIndex < c.log.last || p.state != replicating || f.commitSent >= c.commitIndex {
		return false
	}
	if c.cfg.SendAtOnce {
		return true
	}
	due := c.now >= f.nextCommitAt
	f.nextCommitAt = c.now + 1
	return due
}

// sent adds a message to the window.
func (f *flowControl) sent(entries []Entry, round, now uint64) {
	size := entriesSize(entries)
	f.windowBytes += size
	f.bytesOnWay += size
	f.window = append(f.window, sentEntries{
		last: entries[len(entries)-1].Index, bytes: size, round: round, tick: now, ahead: f.bytesOnWay,
	})
}

// acknowledged removes the messages up to entry match from the window.
func (f *flowControl) acknowledged(match Index) {
	n := 0
	for ; n < len(f.window) && f.window[n].last <= match; n++ {
		f.windowBytes -= f.window[n].bytes
	}
	f.window = slices.Delete(f.window, 0, n)
}

func (f *flowControl) emptyWindow() { f.window, f.windowBytes, f.bytesOnWay = f.window[:0], 0, 0 }

// noteArrivals records which messages in the window a reply proves to have arrived: those that
// it acknowledges, and those that were sent before its round began. The latter can be
// known long before the follower's disk has the entries.
func (c *Core) noteArrivals(p *progress, reply *AppendEntriesReply) {
	f := &p.flow
	var newest *sentEntries
	for i := range f.window {
		s := &f.window[i]
		if s.last > reply.MatchIndex && s.round >= reply.Round {
			break
		}
		if !s.arrived {
			s.arrived = true
			f.bytesOnWay -= s.bytes
			newest = s
		}
	}
	if newest != nil {
		f.measure(newest.ahead, max(c.now-newest.tick, 1), uint64(c.cfg.ElectionTicks/2))
	}
}

// measure adapts bytesOnWayLimit when entries of the given size have arrived after some
// ticks. The target is half an election timeout.
//
// A short time proves that the connection can carry more, but not that it can carry only
// so much: there may have been little to send. So a short time only raises the limit, and
// a long one sets it. Example for an election timeout of 30 ticks: 1 MiB that takes 5
// ticks raises the limit to 3 MiB. Then other traffic slows the connection down, and 3 MiB
// take 20 ticks. That sets the limit to 2.25 MiB.
func (f *flowControl) measure(bytes int, ticks, target uint64) {
	limit := int(uint64(bytes) * target / ticks)
	if ticks > target || limit > f.bytesOnWayLimit {
		f.bytesOnWayLimit = limit
	}
}
