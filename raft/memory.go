package raft

// A core keeps the newest entries in memory, and leaves the others to the host's disk. This file decides
// how many it keeps. Raft's guarantees do not depend on that.

const (
	// entryMemory is the memory for an entry in addition to its encoding, which can be less than half
	// as long. It counts only beyond uncountedEntries, so that small limits mean what they say.
	entryMemory      = 3*8 + 2*24 // three numbers and two slices
	uncountedEntries = 1024
	// minBacklog is the size of unapplied entries that a follower keeps whatever its limits are. So few
	// are not worth a read from the disk.
	minBacklog = 1 << 20
)

// tailMemory returns the memory for some entries, given the size of their encodings.
func tailMemory(entries, bytes int) int { return bytes + max(entries-uncountedEntries, 0)*entryMemory }

// trimLog removes durable entries from memory.
//
// A leader refuses proposals if too many entries wait to be applied. A follower cannot do that: the
// leader sends as fast as the follower writes its log, however slow its state machine is. So a follower
// also removes entries that are not applied yet, and the host reads them again: see [Apply].
func (c *Core) trimLog() {
	c.log.trim(min(c.lastApplied, c.log.durable), c.cfg.CacheBytes)
	if c.role != Leader {
		// Only half, because removed entries can take as much memory again: see removeFromMemory.
		c.log.trim(c.log.durable, max(c.cfg.MaxUnappliedBytes/2+c.cfg.CacheBytes, minBacklog))
	}
}
