package torture

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"balsa/kv/history"
)

// oldKey is a key that the clients no longer write. A store that loses old data, or applies an
// old write again, shows this only on such a key.
type oldKey struct {
	name history.Text
	// queued is set while a task waits to read the key.
	queued atomic.Bool
	// dropped is set before the key leaves the sample and is deleted.
	dropped atomic.Bool

	// The checker owns these. operations lacks the reads that have returned last once more.
	operations []history.Operation
	last       history.Output
	isReported bool // every further check would find the same contradiction
}

// sampleSize is the number of written keys that a run keeps, and that of deleted keys.
const sampleSize = 50

// sample is a random choice among all keys that were offered (reservoir sampling), so it has keys
// from the start of a run even after hours.
type sample struct {
	mu      sync.Mutex
	keys    []*oldKey
	offered int
}

// offer returns the key that has no place in the sample, or nil.
func (s *sample) offer(k *oldKey, random func(n int) int) (dropped *oldKey) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.offered++; len(s.keys) < sampleSize {
		s.keys = append(s.keys, k)
		return nil
	}
	if i := random(s.offered); i < sampleSize {
		s.keys[i], k = k, s.keys[i]
	}
	return k
}

func (s *sample) all() []*oldKey {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.keys)
}

func (r *Run) oldKeys() []*oldKey { return slices.Concat(r.written.all(), r.deleted.all()) }

// keep turns a key whose final value is known into an old key. It deletes every second one first.
func (w *worker) keep(k *key) {
	old, into := &oldKey{name: k.name, operations: k.recorder.History().Operations, last: k.last}, &w.written
	switch {
	case w.unsupported[history.Delete]:
	case !k.last.Found:
		into = &w.deleted
	case w.rng.IntN(2) == 0:
		into = &w.deleted
		w.checker.keys <- w.sendToOldKey(old, history.Delete)
	}
	if dropped := into.offer(old, w.rng.IntN); dropped != nil {
		dropped.dropped.Store(true)
		w.remove(dropped.name)
	}
}

// sendToOldKey sends a request, and returns a key whose history consists of it.
func (w *worker) sendToOldKey(old *oldKey, kind history.Kind) *key {
	k := w.newKey(old.name, workload{})
	k.old = old
	k.last = w.do(k, w.failoverNode, request{Kind: kind})
	if kind == history.Delete && k.hasPendingWrite.Load() {
		w.addLeftovers(old.name)
	}
	return k
}

// FaultEnded makes the clients read a sample of the keys that they wrote or deleted earlier, and
// write a few new ones. Call it after each fault that you inject; it does not wait.
func (r *Run) FaultEnded() {
	r.writeNewKeys() // first, because they show when the writes have resumed
	r.readOldKeys()
}

func (r *Run) readOldKeys() {
	for _, old := range r.oldKeys() {
		if old.queued.Swap(true) {
			continue
		}
		r.tasks.add(task{
			try: func(w *worker) bool { return w.readOldKey(old) },
			giveUp: func(*worker) {
				r.addProblem("some old keys could not be read at the end")
			},
		})
	}
}

func (w *worker) readOldKey(old *oldKey) (done bool) {
	old.queued.Store(false) // a fault that ends during this read needs another one
	k := w.sendToOldKey(old, history.Get)
	if old.dropped.Load() {
		return true // the read may have seen a deletion that is not recorded
	}
	w.checker.keys <- k
	return k.last.Outcome == history.OK || old.queued.Swap(true)
}

// newKeys is the number of keys that writeNewKeys writes.
const newKeys = 4

// once is the workload of these keys.
var once = workload{name: "once"}

// writeNewKeys writes keys once. This shows that the store accepts writes, and provides old keys
// even if the store is too slow to use up a key of a workload.
func (r *Run) writeNewKeys() {
	// Those that still wait count, or they would pile up while the store is down.
	for range newKeys - r.unwritten.Load() {
		r.writeNewKey(func(*worker, *key) {})
	}
}

// writeNewKey calls written directly after the response to the write.
func (r *Run) writeNewKey(written func(*worker, *key)) { r.addWrite(false, written) }

// addWrite is like writeNewKey. If isAlone is set, the other clients wait until written has returned.
func (r *Run) addWrite(isAlone bool, written func(*worker, *key)) {
	r.unwritten.Add(1)
	k := r.newKey(history.Text(fmt.Sprintf("%s%s-%s", r.prefix, once.name, r.uniqueValue())), once)
	r.tasks.add(task{
		try: func(w *worker) (done bool) {
			write := func() {
				if done = w.do(k, w.failoverNode, request{Input: w.plainWrite()}).Outcome == history.OK; done {
					written(w, k)
				}
			}
			if isAlone {
				w.alone(write)
			} else {
				write()
			}
			if done {
				r.unwritten.Add(-1)
				w.finish(k)
			}
			return done
		},
		giveUp: func(*worker) {
			r.addProblem("no write succeeded at the end, after the last fault; " +
				"if the store needs longer, raise --recovery-timeout" + r.cluster.whereToLook())
			if k.hasPendingWrite.Load() {
				r.addLeftovers(k.name)
			}
		},
	})
}

// deleteNewKey writes a new key, deletes it, and then calls next with the time before the deletion.
func (r *Run) deleteNewKey(next func(began time.Time)) {
	r.writeNewKey(func(w *worker, k *key) {
		began := time.Now()
		if !w.unsupported[history.Delete] {
			w.do(k, w.failoverNode, request{Kind: history.Delete})
		}
		next(began)
	})
}

// checkOldKey checks one more operation on an old key. A different value need not be wrong: a
// write with an unknown outcome may have taken effect. So the whole history of the key decides.
func (c *checker) checkOldKey(old *oldKey, op history.Operation) {
	before := old.last
	if isRead(op.Input) && op.Output.Outcome != history.OK {
		return
	}
	if !isRead(op.Input) {
		old.operations = append(old.operations, op)
		if op.Output.Outcome == history.OK {
			old.last = history.Output{Outcome: history.OK}
		}
		return
	}
	verdict := history.Verdict{Result: history.Linearizable}
	if op.Output != before && !old.isReported && len(c.partialReport().Violations) < maxFindings {
		old.operations, old.last = append(old.operations, op), op.Output
		verdict = history.Check(c.searching, history.History{Model: c.model, Operations: old.operations}, keyTimeout)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.report.OldKeyReads++
	switch verdict.Result {
	case history.NotLinearizable:
		old.isReported = true
		wrong := fmt.Sprintf("not linearizable: the old key %q had %s, and now has %s", old.name, valueOf(before), valueOf(op.Output))
		c.report.add(slices.Clone(old.operations), verdict, []string{wrong}, nil)
	case history.Undecided:
		c.report.add(slices.Clone(old.operations), verdict, nil, []string{verdict.String()})
	}
}

func valueOf(read history.Output) string {
	value := fmt.Sprintf("%.40q", read.Value)
	if value != fmt.Sprintf("%q", read.Value) {
		value += "..."
	}
	switch {
	case read.Revision != 0:
		return fmt.Sprintf("the value %s at revision %d", value, read.Revision)
	case read.Found || read.Value != "":
		return "the value " + value
	}
	return "no value"
}
