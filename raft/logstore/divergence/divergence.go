// Package divergence stops a node whose log conflicts with the leader's, and keeps it stopped. It is public
// because gossip/cluster imports it.
//
// raft/diverged.go explains how logs diverge, and finds the conflicts that the core can see. Three
// cases need the host's disk or network, and this package adds them:
//
//	applied.go   the node has crashed, and has forgotten which entries it applied
//	snapshot.go  the leader sends a snapshot, which has no entries to compare
//	mark.go      the node starts again, and does not hear from the leader
//
// Package gossip/cluster uses it for every replica and every node of the store.
package divergence

import (
	"cmp"
	"errors"
	"log/slog"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/raft"
	"balsa/raft/logstore"
	"balsa/raft/node"
)

// Detector runs one Raft node. StartNode and StopNode must not run at the same time. The other
// methods are safe for concurrent use.
type Detector struct {
	files  vfs.FS
	dir    string
	log    *logstore.Store
	logger *slog.Logger

	// run is nil before StartNode.
	run atomic.Pointer[nodeRun]
}

// nodeRun is a node that was started. It may have stopped since.
type nodeRun struct {
	node  *node.Node
	state *recordedState
	// conflict is set before the node is stopped because of a snapshot.
	conflict atomic.Pointer[raft.DivergedError]
	// warned is the last term in which the conflict with an unknown leader was logged.
	warned atomic.Uint64
}

// New returns the detector for an open log. It keeps the files "applied" and "diverged-*" in dir.
func New(files vfs.FS, dir string, log *logstore.Store, logger *slog.Logger) *Detector {
	return &Detector{files: files, dir: dir, log: log, logger: logger}
}

// Err returns nil unless the log has diverged, in this run or an earlier one. The error is or wraps a
// [*raft.DivergedError]. Call Err when [node.Node.Done] is closed: after a conflict with a snapshot,
// the node itself has no error.
func (d *Detector) Err() error {
	r := d.run.Load()
	if r == nil {
		return d.readMark()
	}
	if conflict := r.found(); conflict != nil {
		return conflict
	}
	return nil
}

func (r *nodeRun) found() *raft.DivergedError {
	inCore, _ := errors.AsType[*raft.DivergedError](r.node.Err())
	return cmp.Or(r.conflict.Load(), inCore)
}

// StartNode calls [node.Start], unless the log has diverged. Call it once, and StopNode if it succeeds.
func (d *Detector) StartNode(cfg node.Config) (*node.Node, error) {
	if err := d.Err(); err != nil {
		return nil, err
	}
	state, err := d.recordApplied(cfg.StateMachine)
	if err != nil {
		return nil, err
	}
	cfg.StateMachine, cfg.WasApplied = state, cmp.Or(cfg.WasApplied, state.beforeStart)
	n, err := node.Start(cfg)
	if err != nil {
		return nil, errors.Join(err, state.file.Close())
	}
	d.run.Store(&nodeRun{node: n, state: state})
	return n, nil
}

// StopNode stops the node. If its log has diverged, StopNode records that for later runs.
func (d *Detector) StopNode() {
	r := d.run.Load()
	_ = r.node.Stop()        // the owner gets a failure from the node
	_ = r.state.file.Close() // it was never synced
	if conflict := r.found(); conflict != nil {
		if err := d.writeMark(conflict); err != nil {
			d.logger.Error("cannot record that this node has diverged; after a restart, it serves local reads until it hears from the leader", "error", err)
		}
	}
}
