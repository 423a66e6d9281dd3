package raft

import "slices"

// Reads on followers (thesis 6.4). A follower asks the leader for a read index, and then reads from
// its own state machine. To the leader, this is a read like any other: see read.go.

// forwardedRead is a read that a follower has sent to its leader.
type forwardedRead struct {
	id      uint64
	expires uint64 // the tick at which it fails
	// committed is the commitIndex when the read arrived. The read index cannot be lower.
	committed Index
}

// forwardRead sends a read of this server's clients to the leader.
func (c *Core) forwardRead(id uint64) {
	if c.leader == None {
		c.readFailed(id)
		return
	}
	c.forwardedReads = append(c.forwardedReads, forwardedRead{id, c.now + uint64(c.cfg.ElectionTicks), c.commitIndex})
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
	i := slices.IndexFunc(c.forwardedReads, func(f forwardedRead) bool { return f.id == reply.ID })
	if i < 0 {
		c.ignore(m, "no such read in progress")
		return
	}
	c.forwardedReads = slices.Delete(c.forwardedReads, i, i+1)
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

// expireForwardedReads fails the reads that the leader has not answered in time. The
// request or the reply was probably lost.
func (c *Core) expireForwardedReads() {
	n := 0
	for ; n < len(c.forwardedReads) && c.forwardedReads[n].expires <= c.now; n++ {
		c.readFailed(c.forwardedReads[n].id)
	}
	c.forwardedReads = slices.Delete(c.forwardedReads, 0, n)
}

// failForwardedReads fails all reads that wait for the leader's answer.
func (c *Core) failForwardedReads() {
	for _, f := range c.forwardedReads {
		c.readFailed(f.id)
	}
	c.forwardedReads = nil
}
