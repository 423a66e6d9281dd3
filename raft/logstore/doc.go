// Package logstore stores a Raft server's persistent state in Pebble: the log, currentTerm and votedFor
// (Figure 2), and the identity of the node. It implements node.LogStore. It is public because users reach
// its settings through cluster.Config.
//
// README.md lists the files in reading order.
//
// # Guarantees
//
// After [Store.Save] has returned nil, its writes survive a crash of the process or the system, and a power
// failure. A Save is atomic. After a crash, term and vote always match (thesis 3.8),
// the log has no gap, and it is never found between two steps of one Save: after a
// conflicting suffix was removed, but before the entries that replace it were written.
//
// When the beginning of the log is removed, by [Store.Compact] or by a snapshot from
// the leader, the store keeps the index and term of the last removed entry, and the
// configuration in force there. A crash may undo a Compact, but only as a whole;
// nothing depends on the entries being gone.
//
// After a failed write or sync the state of the disk is unknown. The operating system
// may have dropped the data and cleared the error, so that a second sync reports
// success although the data is lost. The store therefore never retries: it rejects all
// further calls, and the process ends.
//
// All data is verified when it is read: each entry by the CRC-32C that the leader
// computed when it created the entry, each other record by a checksum of its own. The
// error for damaged data names the directory, the index and a remedy.
//
// # Lost and damaged entries
//
// If the end of Pebble's newest write-ahead log is damaged or missing, Pebble assumes
// that the last crash interrupted a write there. So if the disk loses the last
// kilobytes after they were synced, the log opens without them and without an error.
//
// The tail marker reveals such a loss. It is a separate file next to the log that
// records the last entry, the term and the vote. If the log is older than its marker, it
// has lost entries. The store reports this in [raft.LogState] and takes term and vote from
// the marker. The core then recovers the lost entries from the leader
// (raft/recovering.go). If only the last write is missing, the store can usually repeat it by itself, because the
// marker has a copy of its entries.
//
// A damaged entry is handled in the same way. Reading it returns an error, which stops
// the node, and the marker records its index. When the store is opened again, it
// truncates the log there, provided that the cluster has another voter that can send
// the entries again. It does the same if Pebble has lost batches from the middle of the log.
//
// If the marker is missing, unreadable or belongs to another log, the store refuses to
// open, because it cannot know whether the log is complete.
package logstore
