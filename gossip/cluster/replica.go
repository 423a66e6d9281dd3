package cluster

import (
	"cmp"
	"context"
	"errors"
	"sync"

	"balsa/gossip/cluster/internal/inmemory"
	"balsa/raft"
	"balsa/raft/logstore"
	"balsa/raft/node"
)

// Replica is a node that runs a [node.Machine]. Its methods are safe for concurrent use, and work on
// any member. Those with a context wait for a leader until it ends.
type Replica struct {
	prepared *Prepared
	server   *Server
	log      *logstore.Store // that of prepared
	state    *inmemory.State
	machine  *clusterMachine
	disk     replicaDisk

	// started is closed once node is set.
	started chan struct{}
	node    *node.Node

	// running ends when the replica begins to stop. Its cause is the reason, or errClosed.
	running context.Context
	stop    context.CancelCauseFunc
	serving sync.WaitGroup
	// stopped is closed once closeErr is set.
	stopped  chan struct{}
	closeErr error
	failed   chan error
}

// defaultName is the default of Config.Gossip.Cluster.
const defaultName = "balsa-replica"

var errClosed = errors.New("the replica was closed")

// Replicate starts a node, which runs until Close. From now on, only the function that is passed to
// [Replica.Read] may use m.
//
// Replicate does not wait for other nodes. A node without data joins the cluster of its seeds, or waits for
// [Replica.Init]. Only if it has no seeds, and its RPC address is on loopback, does Replicate create a cluster.
// After [Restore], a node always waits for Init.
//
// The content of m is the initial state of the cluster if this node creates one. On all other nodes, a snapshot
// from the data directory or from the leader replaces it.
//
// ctx applies only to this call. An error loses no data.
// If ctx ends during a method of m, that method continues, so do not use m again.
func Replicate(ctx context.Context, cfg Config, m node.Machine) (*Replica, error) {
	r := &Replica{started: make(chan struct{}), stopped: make(chan struct{}), failed: make(chan error, 1)}
	r.running, r.stop = context.WithCancelCause(context.Background())
	if err := r.start(ctx, cfg, m); err != nil {
		r.stop(err)
		_ = r.closeParts()
		return nil, ExplainOwner(cfg.DataDir, cfg.Wording.WithAdvice(err))
	}
	go r.run()
	return r, nil
}

func (r *Replica) start(ctx context.Context, cfg Config, m node.Machine) (err error) {
	if m == nil {
		if cfg.RPC.Listener != nil {
			_ = cfg.RPC.Listener.Close() // as after all other errors
		}
		return errors.New("the state machine is nil")
	}
	cfg.Gossip.Cluster = cmp.Or(cfg.Gossip.Cluster, defaultName)
	if r.prepared, err = r.disk.prepare(ctx, cfg); err != nil {
		return err
	}
	cfg = r.prepared.Config
	r.log = r.prepared.Log
	if err = discardInitialState(cfg.DataDir, r.log); err != nil {
		return err
	}
	r.disk.requireSnapshot()
	r.machine = &clusterMachine{Machine: m, log: r.log}
	r.machine.hasData.Store(!r.log.Empty())
	if r.state, err = openStateWithin(ctx, cfg, r.log, r.machine); err != nil {
		return err
	}
	var save saveInitialState
	if cfg.bootstrapsAlone() {
		if save, err = r.marshalInitialState(ctx); err != nil {
			return err
		}
	}
	cfg.Node.Preloaded, cfg.Node.BusyWith = true, r.state.BusyWith
	if cfg.Node.SnapshotSize == nil && cfg.Node.MaxLogEntries == 0 && cfg.Node.MaxLogBytes == 0 {
		cfg.Node.SnapshotSize = r.state.SnapshotSize // the node sees only the wrappers of the state
	}
	if r.server, err = open(ctx, cfg, r.log, save); err != nil {
		return err
	}
	cfg.Logger.Info("listening", "rpc", cfg.Gossip.RPCAddr, "gossip", r.server.Gossip.Self().GossipAddr, "data", cfg.DataDir)
	isMember := r.server.joined.Load()
	if err = r.server.Start(replicaService{r}); err != nil || !isMember {
		return err
	}
	return r.startNode()
}

func (r *Replica) startNode() (err error) {
	if r.disk.files != nil {
		r.state.ClaimSpaceWith(r.disk.files.Claim)
	}
	if r.node, _, err = r.server.StartNode(sharedState{guardedState{r.state, &r.disk}, r.server.cfg.DataDir}, raft.EntryID{}); err == nil {
		close(r.started)
	}
	return err
}

// run stops all parts at Close or after a failure. It does not rely on a reader of Failed: a copy of
// another node, for example, must not vote.
func (r *Replica) run() {
	r.serving.Go(func() { r.stop(r.serve()) }) // the start of the Raft node can wait for a callback of ReadLocal
	<-r.running.Done()
	reason := context.Cause(r.running)
	r.closeErr = r.shutDownWithin(closeLimit, reason)
	if reason != errClosed {
		r.failed <- r.server.cfg.Wording.WithAdvice(reason)
	}
	close(r.stopped)
}

// serve starts the Raft node once there is a cluster, and waits for a reason to stop.
func (r *Replica) serve() error {
	for {
		joined, done := r.server.Joined(), (<-chan struct{})(nil)
		if r.node != nil {
			joined, done = nil, r.node.Done()
		}
		select {
		case <-joined:
			if err := r.startNode(); err != nil {
				return err
			}
		case <-done:
			return cmp.Or(r.server.Diverged(), r.node.Err())
		case err := <-r.server.Failed():
			return err
		case <-r.running.Done():
			return nil
		}
	}
}

func (r *Replica) closeParts() (err error) {
	if r.server != nil {
		err = r.server.Close()
	}
	if r.prepared != nil {
		err = errors.Join(err, r.prepared.Close())
	}
	return err
}

// Failed receives the reason if the replica has stopped by itself: Apply or UnmarshalBinary has failed,
// the node was removed ([*RemovedError]), or its data must not be used, as with a [*raft.DivergedError].
// After a failure of MarshalBinary, the replica logs a warning and continues.
func (r *Replica) Failed() <-chan error { return r.failed }

// Close stops the replica. If it leads, it transfers leadership first. The node stays a member, and
// rejoins when it starts with the same data directory. Close may be called more than once. It returns
// an error of the last snapshot, but not the reason that Failed receives.
//
// Close waits for the machine and for callbacks of Read, and logs a warning if they are slow. After 30
// seconds it returns an error that names them. The data directory then stays locked until they return.
func (r *Replica) Close() error {
	r.stop(errClosed)
	<-r.stopped
	return r.closeErr
}
