package node

import (
	"fmt"

	"balsa/raft"
)

// A state machine that has data before its first command: see Config.Preloaded.
//
// That data is in no log entry. A new member that applied the log from its beginning would lack it, and so
// would this node after a crash. Therefore the data counts as the effect of entry 1, the configuration with
// which the cluster was bootstrapped. The node saves it before it starts, and its core begins
// with a log that is compacted up to entry 1. So as a leader, it sends each new member a snapshot.
//
// The log store keeps entry 1 until the first real compaction. Until then, the log can still rebuild a state
// whose files are damaged.

// applyFirstEntry applies and saves entry 1 before the node starts, if the state machine is preloaded and has not
// done that yet. The entry is committed from the beginning: see [raft.BootstrapEntry].
func (n *Node) applyFirstEntry(log raft.LogState) error {
	if !n.cfg.Preloaded || log.Start.Index > 0 || log.Last == 0 {
		return nil
	}
	if state, _, err := n.cfg.StateMachine.AppliedState(); err != nil || state.Last.Index > 0 {
		return err
	}
	first, err := n.cfg.Log.Entries(1, 1, raft.MaxEntryData)
	if err == nil {
		_, err = n.cfg.StateMachine.Apply(first)
	}
	if err != nil {
		return fmt.Errorf("node: cannot apply the first entry: %w", err)
	}
	if err := n.cfg.StateMachine.Flush(); err != nil {
		n.cfg.Logger.Warn("cannot save the initial state: until a snapshot succeeds, start this node only with the same initial state", "error", err)
	}
	return nil
}

// hideFirstEntry makes the core send snapshots in place of entry 1. Call it before the goroutines start.
func (n *Node) hideFirstEntry(core *raft.Core) {
	if n.cfg.Preloaded {
		core.Compact(1)
	}
}
