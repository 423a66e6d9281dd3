// Package kv implements the replicated key-value store. [State] is the state machine, which applies
// committed log entries; [Store] serves the requests of clients. It is public because api and cmd import
// it. These calls matter most:
//
//   - [OpenState] opens the state, and [NewStore] connects it to a Raft node.
//   - [Store.Write] sets or deletes a key through the log.
//   - [Store.LinearizableGet] reads the latest value, and [Store.Get] a possibly stale one.
//   - [State.Apply] executes the committed commands. The node calls it.
//
// State keeps the keys in a Pebble database. The applier of the node passes it
// committed entries in log order. It is deterministic (§2, "replicated state
// machines"): replicas that have applied the same entries hold the same keys, values
// and revisions, whatever their clocks and settings, and however the entries were
// batched.
//
// Store checks a request, encodes it as a command, and proposes it on this node or
// forwards it to the leader. It retries where that is safe and returns the result.
//
// # Revisions
//
// The revision of a key is the index of the log entry that last wrote it. It is the
// same on every replica, is never reused, and grows with every write. A client can
// therefore make a write conditional on the revision that it has read
// (compare-and-set). Revision 0 means that the key does not exist.
//
// # Transactions
//
// A transaction compares the revisions of some keys, and then writes others ([Txn]). It
// is a single log entry, and Raft applies the entries in order, so it needs no locks: nothing
// can happen between the comparisons and the writes. All keys that it sets get the same
// revision.
//
// A transaction returns no values, because its result must fit into the record of a session,
// so that a retry gets it. To decide on several keys, read them and compare their revisions.
//
// # Sessions
//
// Raft applies a command once for every copy in the log, and a client that gets no
// response cannot know whether its command is there already. To make retries safe, a
// client opens a session and numbers its requests ([RequestID]). The replicated
// state stores the last request of each session and its result (thesis 6.3). A copy of
// that request changes nothing and returns the stored result, even if that was a failed
// comparison, and even if there is a new leader.
//
// A session without a lifetime ends when the client closes it, when it has been unused for an
// hour, or when there are too many sessions and it is the least recently used one. Its requests
// are then rejected; they are never executed as if they were new. The hour is measured
// in the log, by commands that the leader proposes ([Store.RunClock]), not by the clock
// of a replica.
//
// # Keys that expire
//
// A session with a lifetime of its own can own keys, which are deleted with it
// ([Store.OpenExpiringSession]). That is the only way in which keys expire: a key with a lifetime
// has a session for itself. A crashed client cannot renew its session, so its locks and its
// registrations disappear.
//
// One entry deletes only so many keys, so the sessions that have ended take turns. A key that a
// client compares, reads or watches by its name does not wait for its turn. That is why a lock is
// free in time, however many other keys are being deleted.
//
// # Durability
//
// The state store has no write-ahead log, because the Raft log is one. [State.Apply]
// commits atomic batches. Each contains the effects of some entries, and the index and
// term of the last one. After a crash, the store reopens at the last batch that was
// flushed. [State.Applied] returns its last entry, and the node applies the rest of the
// log again. No entry is applied twice or skipped, because its effects and the applied
// index are always written together.
//
// For the same reason, the Raft log may be compacted only up to [State.FlushedIndex]:
// the effects of later entries are not on disk yet.
//
// # Snapshots
//
// A server that needs log entries which the leader has already deleted receives a
// snapshot of the state (§7). A snapshot is a sequence of chunks, which contain all
// replicated records, including the latest configuration and the last applied entry.
// The receiver compares these two records with the description that was sent ahead of
// the snapshot.
//
// The sender reads from a consistent view of its state, which later entries do not
// change ([State.Snapshot]). The receiver writes the records into Pebble tables,
// without touching its current state ([State.Receive]). When the snapshot is complete
// and on disk, [State.Install] replaces the whole state with these tables in one atomic
// step. A crash or a concurrent read therefore sees either the old state or the new
// one. Sender and receiver need memory only for one chunk and a few blocks of a table.
//
// After a broken connection, the sender continues where it stopped. After a restart of
// the receiver, it continues after the last complete table. If the receiver's disk fails
// or is full while it writes these tables, only the snapshot fails; the server
// continues.
//
// A new server can receive its first state for a long time. Until that is complete, local
// reads fail instead of telling clients that existing keys do not exist ([ErrIncomplete]).
//
// # Watches
//
// After each batch, Apply adds the changes that it has made to a bounded history in
// memory, from which clients are told of them ([Store.Watch]). Only Apply knows these
// changes: an entry in the log does not tell whether its comparison failed, or whether
// the request was a repetition.
//
// # Backups
//
// A backup is a snapshot in a file ([Store.Backup]). To restore it, the state of a new
// node receives and installs it like a snapshot from a leader ([State.Restore]). Then
// the state begins a new cluster ([State.BeginCluster]), as it does when a cluster is
// recovered after the loss of a majority. In both cases, clients may know revisions and
// sessions that the state has never seen.
//
// # Files
//
// README.md lists the files in reading order.
//
// # Limitations
//
// A session handles one request at a time. A client that writes concurrently needs one
// session for each concurrent write. Allowing several requests in one session would
// save sessions, but clients would have to report which results the store may delete.
//
// A command without a session can take effect more than once if the client repeats it.
// A compare-and-set is safe even so: if the first copy took effect, the second one
// fails with a conflict.
package kv
