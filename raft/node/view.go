package node

import (
	"slices"

	"balsa/raft"
)

// view is a snapshot of the state that other goroutines can read without asking the
// loop. It is immutable: when something changes, the loop publishes a new view and
// closes the changed channel of the old one.
type view struct {
	role          raft.Role
	leader        raft.NodeID
	configuration raft.IndexedConfiguration
	committed     bool // whether the configuration is committed
	room          error
	changed       chan struct{}
}

func newView(core *raft.Core) *view {
	configuration := core.Configuration()
	return &view{
		role: core.Role(), leader: core.Leader(),
		configuration: configuration, committed: configuration.Index <= core.CommitIndex(),
		room:    core.CheckRoom(),
		changed: make(chan struct{}),
	}
}

// publish publishes the core's new state. The loop calls it in every turn before it
// acts on that state. So a caller that is told about a completed request also sees its
// effect in the view. And a deposed leader stops sending snapshots before its state
// machine applies entries that another leader has committed.
func (l *loop) publish() {
	n := l.node
	n.term.Store(uint64(l.core.Term()))
	n.commitIndex.Store(uint64(l.core.CommitIndex()))
	old, configuration := n.view.Load(), l.core.Configuration()
	sameConfiguration := configuration.Index == old.configuration.Index &&
		// Another leader's entry may have replaced the one at that index.
		slices.Equal(configuration.Configuration.Members, old.configuration.Configuration.Members)
	if sameConfiguration && l.core.Role() == old.role && l.core.Leader() == old.leader &&
		(configuration.Index <= l.core.CommitIndex()) == old.committed && l.core.CheckRoom() == old.room {
		return
	}
	if !sameConfiguration {
		c := configuration.Configuration
		n.cfg.Logger.Info("raft: members", "voters", c.Voters(), "old_voters", c.OldVoters(),
			"learners", c.Learners(), "configuration_index", configuration.Index)
		l.followers.forgetRemoved(c)
	}
	n.view.Store(newView(l.core))
	close(old.changed)
	n.snapshotSender.cancelUnless(l.core)
}

// Leader returns the leader that this node follows, itself if it leads, or raft.None.
// It does not block, and the result may be outdated.
func (n *Node) Leader() raft.NodeID { return n.view.Load().leader }

// Configuration returns the configuration in force and the index of its entry, which
// may be uncommitted. It does not block, and the result may be outdated. The caller
// must not modify it.
func (n *Node) Configuration() (raft.Index, raft.Configuration) {
	c := n.view.Load().configuration
	return c.Index, c.Configuration
}

// Changed returns a channel that is closed when this node's role, its leader, its
// configuration or the result of CheckRoom changes, or the configuration is committed. To
// miss no change, call Changed before you read the state. The channel is not closed when the
// node stops; see [Node.Done].
func (n *Node) Changed() <-chan struct{} { return n.view.Load().changed }
