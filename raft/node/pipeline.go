package node

import (
	"fmt"
	"slices"
	"sync"

	"balsa/raft"
)

// worker is a goroutine with a queue. It processes everything in the queue as one batch,
// so a slower worker works in larger batches.
//
// The queues need no limit of their own. The core has at most one Apply, and one Load
// per follower, in progress. Its writes are limited by MaxUnappliedBytes on a leader
// and by the inbox on a follower.
type worker[T any] struct {
	work func(batch []T) error

	mu     sync.Mutex
	cond   sync.Cond
	queue  []T
	closed bool
}

func newWorker[T any](work func([]T) error) *worker[T] {
	w := &worker[T]{work: work}
	w.cond.L = &w.mu
	return w
}

func (w *worker[T]) add(item T) {
	w.mu.Lock()
	w.queue = append(w.queue, item)
	w.mu.Unlock()
	w.cond.Signal()
}

// run processes batches until the worker is closed or work fails. It then drops the
// items that are still queued.
func (w *worker[T]) run() error {
	var batch []T
	for {
		w.mu.Lock()
		for len(w.queue) == 0 && !w.closed {
			w.cond.Wait()
		}
		if w.closed {
			w.mu.Unlock()
			return nil
		}
		clear(batch)
		batch, w.queue = w.queue, batch[:0]
		w.mu.Unlock()
		if err := w.work(batch); err != nil {
			return err
		}
	}
}

func (w *worker[T]) close() {
	w.mu.Lock()
	w.closed = true
	w.mu.Unlock()
	w.cond.Signal()
}

// writeJob is a write, with the messages that must wait until it and all earlier writes
// are durable. If compact is set, the job instead removes all entries up to that one.
type writeJob struct {
	write   *raft.Write
	after   []raft.Message
	compact raft.EntryID
}

// writeLog is the log writer. It saves all queued writes as one batch. A compaction keeps its place among the
// writes, so that it applies to the same log that the core saw when it requested it.
func (n *Node) writeLog(jobs []writeJob) error {
	for len(jobs) > 0 {
		compaction := slices.IndexFunc(jobs, func(job writeJob) bool { return job.compact.Index != 0 })
		if compaction < 0 {
			return n.save(jobs)
		}
		if err := n.save(jobs[:compaction]); err != nil {
			return err
		}
		if err := n.compactLog(jobs[compaction].compact); err != nil {
			return err
		}
		jobs = jobs[compaction+1:]
	}
	return nil
}

// save makes one batch durable. Then it sends the messages that have waited for the batch, and tells the loop.
func (n *Node) save(jobs []writeJob) error {
	if len(jobs) == 0 {
		return nil
	}
	var writes []raft.Write
	var toPeers, toSelf []raft.Message
	for _, job := range jobs {
		if job.write != nil {
			writes = append(writes, *job.write)
		}
		for _, m := range job.after {
			if m.To == n.cfg.ID {
				toSelf = append(toSelf, m)
			} else {
				toPeers = append(toPeers, m)
			}
		}
	}
	var last raft.WriteID
	if len(writes) > 0 {
		if err := n.cfg.Log.Save(writes); err != nil {
			return fmt.Errorf("writing the log failed: %w", err)
		}
		last = writes[len(writes)-1].ID
		n.compactor.wrote(writes)
	}
	if len(toPeers) > 0 {
		n.cfg.Transport.Send(toPeers)
	}
	n.inbox.written(last, toSelf)
	return nil
}

// applyJob is a range of committed entries. If install is set, the job instead installs a
// snapshot.
type applyJob struct {
	apply   raft.Apply
	install *incomingSnapshot
}

// applyJobs is the applier.
func (n *Node) applyJobs(jobs []applyJob) error {
	for _, job := range jobs {
		var err error
		switch {
		case job.install != nil:
			err = n.installSnapshot(job.install)
		case job.apply.Entries != nil:
			err = n.applyBatch(job.apply.Entries)
		default:
			err = n.applyFromLog(job.apply)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// applyBatch applies entries and passes the results to the waiting proposals.
func (n *Node) applyBatch(entries []raft.Entry) error {
	results, err := n.cfg.StateMachine.Apply(entries)
	if err != nil {
		return fmt.Errorf("applying entries %d to %d failed: %w", entries[0].Index, entries[len(entries)-1].Index, err)
	}
	n.loop.waiters.applying.finishWrites(entries[0].Index, results)
	last := entries[len(entries)-1].Index
	n.appliedIndex.Store(uint64(last))
	n.inbox.applied(last)
	n.compactor.applied(entries)
	return nil
}

const (
	// maxLoadForApply limits, in bytes, how much the applier reads from the log at a time.
	maxLoadForApply = 4 << 20
	// maxLoadedEntries limits the entries in one read of the applier or the loader. Short entries need
	// several times their size in memory.
	maxLoadedEntries = 8192
)

// readLog reads the first entries of a range.
func (n *Node) readLog(first, last raft.Index, maxBytes int) ([]raft.Entry, error) {
	return n.cfg.Log.Entries(first, min(last, first+maxLoadedEntries-1), maxBytes)
}

// applyFromLog applies entries that the core no longer has in memory.
func (n *Node) applyFromLog(apply raft.Apply) error {
	for next := apply.First; next <= apply.Last && !n.isStopping(); {
		entries, err := n.readLog(next, apply.Last, maxLoadForApply)
		if err != nil {
			return fmt.Errorf("reading the log to apply it failed: %w", err)
		}
		if len(entries) == 0 {
			return fmt.Errorf("the log does not hold entry %d, which is committed", next)
		}
		if err := n.applyBatch(entries); err != nil {
			return err
		}
		next = entries[len(entries)-1].Index + 1
	}
	return nil
}

// loadEntries is the loader. It reads old entries from the log, for followers that are
// behind.
func (n *Node) loadEntries(loads []raft.Load) error {
	for _, load := range loads {
		entries, err := n.readLog(load.First, load.Last, load.MaxBytes)
		if err != nil {
			return fmt.Errorf("reading the log for %s failed: %w", load.To, err)
		}
		n.inbox.loaded(loadedEntries{load.To, entries})
	}
	return nil
}

func (n *Node) isStopping() bool { return isClosed(n.stopping) }

// isClosed reports whether a channel is closed. It must be one on which nothing is sent.
func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
