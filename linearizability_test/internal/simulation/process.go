package simulation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"balsa/kv"
	"balsa/raft"
	"balsa/raft/logstore"
	"balsa/raft/logstore/divergence"
	"balsa/raft/node"
)

// process is one run of a server, assembled like in cmd/balsa.
//
// A killed process cannot be stopped immediately, because its goroutines belong to the
// test. Instead, its stopped flag is set, which cuts it off from the network, and then
// the remaining contents of its disk are copied. Later actions of its goroutines have
// no effect on the cluster. Everything that it acknowledged earlier must be in the
// copy.
type process struct {
	w    *world
	id   raft.NodeID
	disk *disk

	log   *logstore.Store
	state *kv.State
	node  *node.Node
	store *kv.Store
	api   func() http.Handler
	rpc   *rpcEndpoint // nil unless the plan uses package rpc
	// divergence must find nothing, because no server starts with an old copy of its disk.
	divergence *divergence.Detector

	// stopped reports that the process has crashed or ended: nothing that it does from
	// then on counts. After that, diskAfter is set to the remaining contents of the
	// disk, and exited is closed.
	stopped   atomic.Bool
	exited    chan struct{}
	diskAfter *vfs.MemFS
	// diskFailure is set when the disk has failed. The process continues until it
	// notices, and the function then returns the remaining contents of the disk.
	diskFailure atomic.Pointer[func() *vfs.MemFS]

	stopping atomic.Bool
	saving   atomic.Int64 // number of calls of Save in progress
	slow     atomic.Int64 // maximum duration of a write, in nanoseconds
	// stalledUntil is the time, in Unix nanoseconds, before which the state machine applies nothing.
	stalledUntil atomic.Int64
	// paused stops the Raft loop when it sends its next message.
	paused atomic.Bool
	// lastBatch is the number of entries in the latest call of Apply.
	lastBatch atomic.Int64
	// onSend, if it is set, is called for each Raft message after it was sent.
	onSend atomic.Pointer[func(raft.Message)]
	// hangs makes the disk hang after its next sync. hungAt then contains what was synced.
	hangs  atomic.Bool
	hungAt atomic.Pointer[vfs.MemFS]
}

// testCluster is the cluster that all servers belong to.
var testCluster = [16]byte{0xba, 0x15, 0xa}

// startProcess starts a process on a disk. Disk operations do not fail during the
// start, but the power may.
func (w *world) startProcess(id raft.NodeID, d *disk) (*process, error) {
	p := &process{w: w, id: id, disk: d, exited: make(chan struct{})}
	p.slow.Store(int64(w.plan.diskDelay))
	if w.plan.crashesInRecovery && !w.healing.Load() && w.below(6) == 0 {
		// Either all unsynced data survives or none. When Pebble opens a store, it
		// relies on directory entries being persisted in order, as journaling file
		// systems do.
		p.crashAtOperation("", w.below(60), 100*w.below(2))
	}
	logger := slog.New(&handler{p: p})
	var err error
	p.log, err = logstore.Open("data/log", logstore.Options{
		NodeID: id, Logger: logger, FS: d.fs,
		Fatal: func(message string) { p.fatal(message) },
	})
	if err != nil {
		return p, err
	}
	hard, log, err := p.log.State()
	if err != nil {
		return p, errors.Join(err, p.log.Close())
	}
	w.checker.restarts(p, hard)
	p.state, err = kv.OpenState("data/state", kv.Options{
		Identity: kv.Identity{Cluster: testCluster, Node: id}, FS: d.fs, Logger: logger,
		LogStart:   log.Start.Index,
		Fatal:      func(err error) { p.fatal(err.Error()) },
		CacheBytes: 1 << 20, MemTableBytes: w.plan.memTable,
	})
	if err != nil {
		return p, errors.Join(err, p.log.Close())
	}
	p.checkState()
	p.divergence = divergence.New(d.mem, "data", p.log, logger)
	var peers interface {
		node.Transport
		kv.Forwarder
	} = transport{p}
	if w.plan.usesRPC {
		p.rpc = newRPCEndpoint(p, logger)
		peers = p.rpc.transport
	}
	p.node, err = p.divergence.StartNode(node.Config{
		ID: id, Instance: p.log.Identity().InstanceID,
		Log: logOf{p.log, p}, StateMachine: machineOf{p.state, p}, Transport: transportOf{peers, p}, Logger: logger,
		TailEntries: w.plan.tail, TailBytes: w.plan.tailBytes,
		MaxLogEntries: w.plan.maxLog, Limits: w.plan.limits,
		IgnoreConnectionLoss: w.plan.ignoreConnectionLoss,
	})
	if err != nil {
		return p, errors.Join(err, p.rpc.stop(), p.state.Close(), p.log.Close())
	}
	p.store = kv.NewStore(p.state, proposerOf{p.node, p}, peers, kv.StoreOptions{})
	p.api = sync.OnceValue(func() http.Handler { return p.newAPI(logger) })
	return p, nil
}

// crash ends the process. The given percentage of unsynced data survives.
func (p *process) crash(unsyncedPercent int) {
	p.die(func() *vfs.MemFS { return p.disk.clone(p.w.bugs.unsynced(unsyncedPercent)) })
}

func (p *process) die(remains func() *vfs.MemFS) bool {
	if !p.stopped.CompareAndSwap(false, true) {
		return false
	}
	if p.saving.Load() > 0 {
		p.w.seen.crashesInSave.Add(1)
	}
	p.w.seen.crashes.Add(1)
	p.disk.repair() // let the remaining goroutines end without errors
	p.diskAfter = cmp.Or(p.hungAt.Load(), remains())
	close(p.exited)
	return true
}

// failDisk records that a disk operation has failed. If it belongs to the log, the
// remaining contents of the disk are copied now: the process must not acknowledge
// anything that it writes after the failure. If it belongs to the state, the log keeps
// working, and so do acknowledgements, until the process ends.
func (p *process) failDisk(path string, unsyncedPercent int, err error) {
	remains := func() *vfs.MemFS { return p.disk.clone(p.w.bugs.unsynced(unsyncedPercent)) }
	if strings.Contains(path, "data/log") {
		now := remains()
		remains = func() *vfs.MemFS { return now }
	}
	if !p.diskFailure.CompareAndSwap(nil, &remains) {
		return
	}
	p.w.logf("n%d: %v", p.id, err)
	p.w.background.Go(func() {
		select {
		case <-p.exited:
		case <-time.After(10 * time.Second):
			p.w.fail("n%d continued after its disk had failed: %v", p.id, err)
			p.crash(100)
		}
	})
}

// fatal is called where a real process would exit. The only valid reason is a disk
// failure that the test has injected.
func (p *process) fatal(message string) {
	remains := p.diskFailure.Load()
	if remains == nil {
		p.w.fail("n%d exited without a disk failure: %s", p.id, message)
		p.crash(100)
		return
	}
	if p.die(*remains) {
		p.w.logf("n%d exits: %s", p.id, message)
		p.w.seen.diskFailures.Add(1)
	}
}

// runClock advances the replicated clock while the process leads, like a real server.
func (p *process) runClock(ctx context.Context) {
	p.store.RunClock(ctx, func(ctx context.Context) raft.Term {
		if status, err := p.node.Status(ctx); err == nil && status.Role == raft.Leader {
			return status.CurrentTerm
		}
		return 0
	})
}

// watch fails the run if a node stops by itself. Only a disk failure may cause
// that.
func (p *process) watch() {
	select {
	case <-p.node.Done():
	case <-p.exited:
		return
	}
	if p.stopping.Load() || p.stopped.Load() {
		return
	}
	if remains := p.diskFailure.Load(); remains != nil {
		p.w.logf("n%d stops because of its disk: %v", p.id, p.node.Err())
		p.die(*remains)
		return
	}
	p.w.fail("n%d stopped without a reason: %v", p.id, cmp.Or(p.divergence.Err(), p.node.Err()))
	p.crash(100)
}

// end stops all goroutines of the process. If it has not crashed, this is an orderly
// shutdown. If it has, its goroutines must still be stopped, because the test
// continues.
func (p *process) end() {
	p.stopping.Store(true)
	p.divergence.StopNode()
	err := errors.Join(p.node.Err(), p.rpc.stop(), p.state.Close(), p.log.Close())
	if remains := p.diskFailure.Load(); remains != nil {
		p.die(*remains)
	}
	if p.stopped.CompareAndSwap(false, true) {
		if err != nil {
			p.w.fail("n%d failed to shut down: %v", p.id, err)
		}
		p.diskAfter = p.disk.mem
		close(p.exited)
		return
	}
	<-p.exited
	if strings.Contains(fmt.Sprint(err), "the log store in") {
		p.w.mu.Lock()
		defer p.w.mu.Unlock()
		p.w.leaked = append(p.w.leaked, p)
	}
}

// crashAtOperation simulates a power failure before one of the next disk operations.
func (p *process) crashAtOperation(part string, after, unsyncedPercent int) {
	p.disk.set(&faultTrigger{part: part, after: after, fire: func(op errorfs.Op) error {
		p.w.logf("n%d loses power before operation %d on %s; %d %% of the unsynced data survives", p.id, op.Kind, op.Path, unsyncedPercent)
		p.w.seen.crashesAtWrite.Add(1)
		p.crash(unsyncedPercent)
		return nil
	}})
}

// failAtOperation makes one of the next disk operations fail.
func (p *process) failAtOperation(part string, after, unsyncedPercent int, cause error) {
	p.disk.set(&faultTrigger{part: part, after: after, matches: mayFail, fire: func(op errorfs.Op) error {
		err := &fs.PathError{Op: "operation " + strconv.Itoa(int(op.Kind)), Path: op.Path, Err: cause}
		if strings.Contains(op.Path, "received") {
			p.w.logf("n%d: %v", p.id, err) // only the transfer of the snapshot fails
			p.w.seen.failuresInReceived.Add(1)
		} else {
			p.failDisk(op.Path, unsyncedPercent, err)
		}
		return err
	}})
}
