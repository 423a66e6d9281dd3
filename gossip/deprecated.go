package gossip

// These kinds of conflicts of release 743903b no longer occur.
const (
	// Deprecated: Nodes may have the same name.
	ConflictName ConflictKind = "duplicate-name"
	// Deprecated: Gossip carries no state other than the metadata: see [ConflictMeta].
	ConflictState ConflictKind = "unreadable-state"
)
