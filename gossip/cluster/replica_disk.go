package cluster

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync/atomic"

	"balsa/raft"
	"balsa/raft/node"
)

// replicaDisk is the part of a replica that reacts to a full disk and to missing files: see room.go and
// deleted_dir.go.
type replicaDisk struct {
	// files is nil if the program has its own Config.Log.FS.
	files    *guardedFS
	snapshot string
	// problem describes a missing file, or is "".
	problem atomic.Value
	// waiting receives an error from an operation that waits for a missing file, if the replica is stopping.
	waiting chan error
	// proposed counts the bytes of the commands in progress, and maxProposed limits them unless it is zero.
	proposed    atomic.Int64
	maxProposed int64
}

// prepare is [Prepare] for a replica.
func (d *replicaDisk) prepare(ctx context.Context, cfg Config) (*Prepared, error) {
	d.waiting = make(chan error)
	p, err := prepare(ctx, cfg, 0, func(err error) { // the state is in memory, so no table is needed
		select {
		case d.waiting <- err:
		default:
		}
	}, Config.claimDataDir)
	if err == nil && p.disk != nil {
		d.files = p.disk
		d.files.Require(filepath.Join(cfg.DataDir, "state"))
		d.snapshot = filepath.Join(cfg.DataDir, "snapshot")
		d.maxProposed = int64(d.files.sizeOfDisk(cfg.DataDir) / 32)
	}
	return p, err
}

// requireSnapshot begins to guard the snapshot, if there is one.
func (d *replicaDisk) requireSnapshot() {
	if d.files != nil {
		d.files.Require(d.snapshot)
	}
}

// checkWritable returns an error if a command would only wait for missing files.
func (d *replicaDisk) checkWritable() error {
	if problem, _ := d.problem.Load().(string); problem != "" {
		return errors.New("nothing was written: " + problem)
	}
	return nil
}

// changeSnapshot calls a function that writes files of the state, which do not pass through the guard.
// They must not end up in another directory that has taken the place of this one. If only the snapshot
// itself is missing, a new one repairs that.
func (d *replicaDisk) changeSnapshot(change func() error) error {
	if d.files == nil {
		return change()
	}
	if missing := d.files.Missing(); missing != "" && missing != d.snapshot {
		return fmt.Errorf("the state was not saved, because %s was deleted, moved or replaced", missing)
	}
	defer d.requireSnapshot()
	return change()
}

// guardedState is the state of a replica, which saves no snapshot while other files are missing.
type guardedState struct {
	node.StateMachine
	disk *replicaDisk
}

func (s guardedState) Flush() error { return s.disk.changeSnapshot(s.StateMachine.Flush) }

func (s guardedState) Receive(offer node.SnapshotOffer) (writer node.SnapshotSink, err error) {
	err = s.disk.changeSnapshot(func() (err error) {
		writer, err = s.StateMachine.Receive(offer)
		return err
	})
	return writer, err
}

func (s guardedState) Install(writer node.SnapshotSink) error {
	return s.disk.changeSnapshot(func() error { return s.StateMachine.Install(writer) })
}

// closePorts ends a shutdown that waits for a missing file. The log stays open until the file is back,
// or the process ends.
func (r *Replica) closePorts(reason error) error {
	if r.hasStarted() {
		<-r.node.Done()
	}
	return errors.Join(reason, r.server.Gossip.Close(), r.server.Transport.Close())
}

// beginCommand waits while the commands in progress would take too much of the disk. They have all passed
// checkRoom before any of them is written, so a burst could otherwise take the last byte of a small disk.
func (d *replicaDisk) beginCommand(ctx context.Context, bytes int) error {
	var waits bool
	node.Retry(ctx, func() bool {
		others := d.proposed.Add(int64(bytes)) - int64(bytes)
		if waits = d.maxProposed > 0 && others >= d.maxProposed; waits {
			d.endCommand(bytes)
		}
		return waits
	})
	if waits {
		return fmt.Errorf("%w (%w)", raft.ErrBusy, ctx.Err())
	}
	return nil
}

func (d *replicaDisk) endCommand(bytes int) { d.proposed.Add(-int64(bytes)) }

// checkRoom returns an error if this node, which may be the leader, must not propose a command. Unlike
// the store, a replica does not know which commands add data, so it assumes that all do.
func (r *Replica) checkRoom() error {
	if err := r.disk.checkWritable(); err != nil {
		return fmt.Errorf("%w: node %d: %v", raft.ErrNoLeader, r.server.cfg.ID, err) // it lets another node lead
	}
	return r.node.CheckRoom()
}

func (replicaService) Quota() (size, limit uint64) { return 0, 0 }
func (replicaService) SetRoom(raft.Room, string)   {}

func (s replicaService) SetMissingFile(path, problem string) string {
	switch {
	case path == "":
	case !s.machine.hasData.Load():
		problem = NothingToRescue(path)
	default:
		problem += `. Otherwise see "Failures" in docs/use/embedding.md`
	}
	s.disk.problem.Store(problem)
	return problem
}
