package raft

import "slices"

// Reads on followers (thesis 6.4). A follower asks the leader for a read index, and then reads from
// its own state machine. To the leader, this is a read like any other: see read.go.

// forwardedReads are the reads that a follower has sent to its leader, oldest first.
//
// A read fails after an election timeout, because its request or the reply may be lost, and the host
// then asks again. If the leader always took longer than that, every reply would be for a read that has
// already failed. So each late reply doubles the timeout, until one arrives within an election timeout.
type forwardedReads struct {
	waiting   []forwardedRead
	doublings int
}

// maxReadDoublings limits the timeout of a forwarded read to 32 election timeouts.
const maxReadDoublings = 5

type forwardedRead struct {
	id    uint64
	since uint64 // the tick at which its timeout began
	// committed is the commitIndex when the read arrived. The read index cannot be lower.
	committed Index
}

// forwardRead sends a read of this server's clients to the leader.
func (c *Core) forwardRead(id uint64) {
	if c.leader == None {
		c.readFailed(id)
		return
	}
	c.forwardedReads.waiting = append(c.forwardedReads.waiting, forwardedRead{id, c.now, c.commitIndex})
	c.send(c.leader, &ReadIndex{ID: id})
}

// handleReadIndex accepts a read from a follower.
func (c *Core) handleReadIndex(m Message, request *ReadIndex) {
	if c.role != Leader {
		c.ignore(m, "not leading")
		return
	}
	c.reads.waiting = append(c.reads.waiting, read{request.ID, m.From})
}

// handleReadIndexReply handles the leader's answer to a forwarded read.
func (c *Core) handleReadIndexReply(m Message, reply *ReadIndexReply) {
	reads := &c.forwardedReads
	i := slices.IndexFunc(reads.waiting, func(f forwardedRead) bool { return f.id == reply.ID })
	if i < 0 {
		reads.doublings = min(reads.doublings+1, maxReadDoublings)
		c.ignore(m, "no such read in progress")
		return
	}
	if c.now < reads.waiting[i].since+uint64(c.cfg.ElectionTicks) {
		reads.doublings = 0
	}
	reads.waiting = slices.Delete(reads.waiting, i, i+1)
	// The read index is committed, so commitIndex can advance to it, as far as this log
	// is known to equal the leader's. The read then need not wait for the next
	// AppendEntries.
	c.commitTo(min(reply.Index, c.verifiedIndex))
	// The read waits until its index is applied, and commitIndex advances only over verified
	// entries. But those committed earlier may differ from this leader's: see diverged.go.
	if c.verifiedIndex < reply.Index && reply.Index <= c.commitIndex { // rule:read.verified balsa
		c.readFailed(reply.ID)
		return
	}
	c.out.Reads = append(c.out.Reads, ReadResult{ID: reply.ID, Index: reply.Index})
}

// expiryOf returns the tick at which a forwarded read fails.
func (c *Core) expiryOf(f forwardedRead) uint64 {
	return f.since + uint64(c.cfg.ElectionTicks)<<c.forwardedReads.doublings
}

// expireForwardedReads fails the reads that the leader has not answered in time. The
// request or the reply was probably lost.
func (c *Core) expireForwardedReads() {
	waiting := c.forwardedReads.waiting
	n := 0
	for ; n < len(waiting) && c.expiryOf(waiting[n]) <= c.now; n++ {
		c.readFailed(waiting[n].id)
	}
	c.forwardedReads.waiting = slices.Delete(waiting, 0, n)
}

// failForwardedReads fails all reads that wait for the leader's answer.
func (c *Core) failForwardedReads() {
	for _, f := range c.forwardedReads.waiting {
		c.readFailed(f.id)
	}
	c.forwardedReads = forwardedReads{}
}
