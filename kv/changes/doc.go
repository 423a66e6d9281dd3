// Package changes keeps the most recent changes of a key-value store in memory, for clients that watch
// keys, and for reads. It is public because api and cmd import it.
//
// The state machine adds the changes of each batch to a [History]. A [Watcher] reads
// those of the keys that it has selected: all of them, in the order of their revisions,
// starting after any revision that the history still covers.
//
// The history is not replicated or stored. Every replica derives the same changes from
// the log, so a watcher can continue on another node. After a restart, the history
// begins at the state on disk.
//
// # Slow watchers
//
// A watcher holds a revision and no reference to the history, so it needs the same
// memory however far it is behind. When it reads, it looks up its revision again. If the
// history no longer covers that revision, the watcher gets a [CompactedError] instead of
// an incomplete list of changes.
//
// # Reads
//
// [History.Newest] finds the newest change of a key. A read of a key that was written recently
// need not search the store, which takes ten times as long.
//
// # Wake-ups
//
// Adding changes must stay cheap, because every write waits for it. A separate goroutine
// therefore decides which watchers to wake. It looks up the beginning of each changed
// key in a map from prefixes to watchers: once for every prefix length in use, however
// many watchers there are. That is why watchers can select keys and prefixes, but not
// other ranges.
//
// Reading order: history.go, watcher.go, dispatcher.go, queue.go.
package changes
