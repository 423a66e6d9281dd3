// Package node runs a raft.Core with a real clock, log store, network and state machine. It is public for
// use in your own programs. These calls matter most:
//
//   - [Start] starts a node with a [LogStore], a [Transport] and a [StateMachine].
//   - [Node.Propose] replicates a command, and returns the result of applying it.
//   - [Node.ReadIndex] waits until a read of the state machine is linearizable.
//   - [Node.Deliver] takes the messages that the transport has received.
//   - [Node.Stop] stops the node.
//
// # Goroutines
//
// One goroutine, the loop, owns the core; no other goroutine touches it. The other
// goroutines exchange data with the loop through queues:
//
//	clients, network ---> inbox ---> loop (owns the raft.Core)
//	                        ^          |  Send ----------------------> Transport
//	                        |          |  Write, SendAfterWrite -> log writer
//	                        |          |  Apply, Install ------------> applier
//	                        |          |  Load ----------------------> loader
//	                        |          |  SendSnapshot --> one goroutine per snapshot
//	                        +---- written, applied, loaded, ... ------+
//
//	log writer, applier --- progress ------> compactor --- compact up to here ---> inbox
//	Transport --- snapshot chunks ---------> receiver  --- complete snapshot ----> inbox
//
// The loop never waits for a disk, the network or a client. In each turn it takes all
// inputs that have arrived, passes them to the core, and distributes the core's output.
//
// There is no batching timer that could delay a single request. Batches form by
// themselves: while the log writer waits for one fsync, the next writes collect in its
// queue.
//
// README.md lists the files in reading order.
package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"balsa/raft"
)

// Node is a running member of a cluster. Its methods are safe for concurrent use.
type Node struct {
	cfg            Config
	inbox          *inbox
	loop           *loop
	logWriter      *worker[writeJob]
	apply          *worker[applyJob]
	load           *worker[raft.Load]
	comparer       *worker[indexRange]
	compactor      *compactor
	snapshotSender *snapshotSender
	receiver       *receiver

	// State that can be read without asking the loop; see view.go.
	view        atomic.Pointer[view]
	term        atomic.Uint64
	commitIndex atomic.Uint64
	// appliedIndex is written by the applier.
	appliedIndex atomic.Uint64
	abandoned    abandonedEntries

	proposals   proposalPool
	readWaiters sync.Pool // of *readWaiter
	goroutines  sync.WaitGroup
	running     context.Context // ends when the node begins to stop
	endRunning  context.CancelFunc
	stopping    <-chan struct{} // running's Done
	stopped     chan struct{}   // closed when all goroutines have ended
	stopOnce    sync.Once
	err         error // why the node stopped by itself; valid once stopping is closed
}

var _ Proposer = (*Node)(nil)

// Propose replicates one command. It returns the result of the state machine, or one of the
// errors of [Proposer].
func (n *Node) Propose(ctx context.Context, command []byte) (any, error) {
	o := n.ProposeAll(ctx, [][]byte{command})[0]
	return o.Result, o.Err
}

// ProposeAll replicates commands; see [Proposer].
func (n *Node) ProposeAll(ctx context.Context, commands [][]byte) []Outcome {
	outcomes := make([]Outcome, len(commands))
	proposals := make([]*proposal, len(commands))
	for i, command := range commands {
		proposals[i] = n.proposals.get(ctx, command)
	}
	err := n.inbox.propose(proposals)
	// Commands are usually applied in their order. If this goroutine waits for the last one
	// first, it wakes up only once.
	for i, p := range slices.Backward(proposals) {
		if err != nil {
			outcomes[i].Err = err
		} else {
			outcomes[i] = n.proposals.await(p)
		}
		if n.cfg.OnOutcome != nil {
			n.cfg.OnOutcome(outcomes[i].Err)
		}
	}
	return outcomes
}

// ReadIndex waits until a linearizable read can be served from this node's state
// machine; see [Proposer].
func (n *Node) ReadIndex(ctx context.Context) (raft.Index, error) {
	r, ok := n.readWaiters.Get().(*readWaiter)
	if !ok {
		r = &readWaiter{done: make(chan readOutcome, 1)}
	}
	r.ctx = ctx
	if err := n.inbox.read(r); err != nil {
		return 0, err
	}
	o := <-r.done
	r.ctx = nil
	n.readWaiters.Put(r) // no other goroutine uses it any more
	return o.index, o.err
}

// Deliver queues messages from the network, in order. It does not block: messages that
// do not fit into the inbox are dropped.
func (n *Node) Deliver(messages []raft.Message) { n.inbox.deliver(messages) }

// Start reads the stored state from the log store and the state machine, and starts the
// node. The caller must call Stop when it no longer needs the node.
func Start(cfg Config) (*Node, error) {
	if cfg.Log == nil || cfg.Transport == nil || cfg.StateMachine == nil {
		return nil, errors.New("node: Log, Transport and StateMachine are required")
	}
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	n := &Node{cfg: cfg, stopped: make(chan struct{})}
	core, err := n.newCore()
	if err != nil {
		return nil, err
	}
	n.running, n.endRunning = context.WithCancel(context.Background())
	n.stopping = n.running.Done()
	n.inbox = newInbox(cfg, n.stopping)
	status := core.Status()
	n.term.Store(uint64(status.CurrentTerm))
	n.commitIndex.Store(uint64(status.CommitIndex))
	n.appliedIndex.Store(uint64(status.LastApplied))
	n.view.Store(newView(core))
	n.logWriter = newWorker(n.writeLog)
	n.apply = newWorker(n.applyJobs)
	n.load = newWorker(n.loadEntries)
	n.comparer = newWorker(n.readStored)
	n.compactor = newCompactor(n, status.FirstIndex, status.LastIndex)
	n.snapshotSender = newSnapshotSender(n)
	n.receiver = newReceiver(n)
	n.loop = newLoop(n, core)
	n.hideFirstEntry(core)

	for _, run := range []func() error{
		n.loop.run, n.logWriter.run, n.apply.run, n.load.run, n.comparer.run, n.compactor.checks.run,
	} {
		n.goroutines.Go(func() {
			if err := run(); err != nil {
				n.stop(err)
			}
		})
	}
	go func() {
		n.goroutines.Wait()
		n.receiver.close()
		close(n.stopped)
	}()
	return n, nil
}

func (n *Node) newCore() (*raft.Core, error) {
	hardState, log, err := n.cfg.Log.State()
	if err != nil {
		return nil, fmt.Errorf("node: cannot read the log: %w", err)
	}
	if err := n.applyFirstEntry(log); err != nil {
		return nil, err
	}
	state, installed, err := n.cfg.StateMachine.AppliedState()
	if err != nil {
		return nil, fmt.Errorf("node: cannot read the state machine: %w", err)
	}
	cfg := n.cfg.Limits
	cfg.ID, cfg.Instance = n.cfg.ID, n.cfg.Instance
	cfg.ElectionTicks = int(n.cfg.Election / n.cfg.Tick)
	cfg.HeartbeatTicks = int(n.cfg.Heartbeat / n.cfg.Tick)
	// A distant follower gets a message in every tick, and acknowledges it many ticks later.
	cfg.MaxWindowMessages = cmp.Or(cfg.MaxWindowMessages, max(cfg.ElectionTicks, raft.DefaultElectionTicks))
	cfg.Random = rand.IntN
	cfg.Trace = n.tracer()
	core, err := raft.New(cfg, raft.InitialState{
		HardState: hardState, Log: log, State: state, Installed: installed,
	})
	if errors.Is(err, raft.ErrStateBeyondLog) {
		err = fmt.Errorf("%w; if the log or the state machine was copied from another node or an older backup, put the matching pair back. "+
			"Otherwise keep the data directory: if a majority of the voters runs without this node, remove this node from the cluster, "+
			"and let it join again with a new directory. Otherwise recover a cluster from this directory", err)
	}
	return core, err
}

// ConnectionLost tells the core that the connection to a peer broke, so that it can
// start an election early if the peer was the leader. Config.IgnoreConnectionLoss
// disables it.
func (n *Node) ConnectionLost(id raft.NodeID) {
	if !n.cfg.IgnoreConnectionLoss {
		n.inbox.connectionLost(id)
	}
}

// Receiving tells the core that a part of a message from a peer has arrived, so that a
// slow link does not look like a dead leader.
func (n *Node) Receiving(id raft.NodeID) { n.inbox.receivingFrom(id) }

// SetRoom tells the node how much more it can store: see [raft.Room]. The caller measures
// this, because the loop must not wait for a disk.
func (n *Node) SetRoom(room raft.Room) { n.inbox.setRoom(room) }

// CheckRoom reports whether there is room for more data; see [Proposer].
func (n *Node) CheckRoom() error { return n.view.Load().room }

// wait waits for the result of a request to the loop. When it returns early, the
// request stays in progress.
func (n *Node) wait(ctx context.Context, done <-chan error) error {
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return abandoned(ctx)
	case <-n.stopping:
	}
	// Both may be ready: prefer the result.
	select {
	case err := <-done:
		return err
	default:
		return fmt.Errorf("%w: the node stopped", ErrOutcomeUnknown)
	}
}

// Status returns a copy of the core's state. [Node.Leader] and [Node.Configuration] are
// cheaper, because they do not ask the loop.
func (n *Node) Status(ctx context.Context) (raft.Status, error) {
	reply := make(chan raft.Status, 1)
	if err := n.inbox.askStatus(reply); err != nil {
		return raft.Status{}, err
	}
	select {
	case s := <-reply:
		return s, nil
	case <-ctx.Done():
		return raft.Status{}, context.Cause(ctx)
	case <-n.stopping:
		return raft.Status{}, ErrStopped
	}
}

// TickInterval returns the length of a tick, the unit of the durations in a Status.
func (n *Node) TickInterval() time.Duration { return n.cfg.Tick }

// Done returns a channel that is closed when the node begins to stop, by Stop or after
// a failure.
func (n *Node) Done() <-chan struct{} { return n.stopping }

// Err returns the failure of the log store or the state machine that stopped the node, or a
// [*raft.DivergedError]. It returns nil while the node runs and after a regular Stop.
func (n *Node) Err() error {
	select {
	case <-n.stopping:
		return n.err
	default:
		return nil
	}
}

// Stop stops the node and waits for its goroutines. A disk write in progress is
// completed first, and so is a call of the state machine; Stop warns if that takes long. It returns the
// same error as Err.
func (n *Node) Stop() error {
	n.stop(nil)
	warning := time.AfterFunc(stopWarning, func() {
		n.cfg.Logger.Warn("raft: this node is stopping, and waits for "+cmp.Or(n.cfg.BusyWith(), "its disk or its state machine"), "for", stopWarning)
	})
	defer warning.Stop()
	<-n.stopped
	return n.err
}

func (n *Node) stop(err error) {
	n.stopOnce.Do(func() {
		n.err = err
		if err != nil {
			n.cfg.Logger.Error("the node is stopping after a failure; the rest of the cluster continues without it", "error", err)
		}
		n.endRunning()
		n.inbox.close()
		n.logWriter.close()
		n.apply.close()
		n.load.close()
		n.comparer.close()
		n.compactor.checks.close()
	})
}
