package torture

import (
	"cmp"
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"balsa/api/client"
	"balsa/api/load"
	"balsa/kv/history"
)

// worker is one client. It sends one request at a time.
type worker struct {
	*Run
	id           int
	onlyReads    bool  // see randomOperation
	node         *node // always the same node
	failoverNode *node // the same node first, then the others
	listNode     *node // like node, but it lists keys to read one
	rng          *rand.Rand
	maxRevision  uint64 // the highest revision that it has seen, of any key
	failing      bool   // its last request has failed, so it leaves the tasks to others
	isAlone      bool   // it holds the requests of all others back
	// mustReconnect makes it restart its driver, which then looks for the primary again.
	mustReconnect atomic.Bool
	// lacksAnswer is set from the end of a fault until its own node answers.
	lacksAnswer atomic.Bool
}

// fullPause is how long a client waits if a key already has enough clients.
const fullPause = 10 * time.Millisecond

// takeTurn takes one turn on a random key, after a task if there is one.
func (w *worker) takeTurn() {
	if d, ok := w.node.store.(*driver); ok && w.mustReconnect.Swap(false) {
		d.close()
	}
	w.probeOwnNode(w.ending)
	if !w.failing && !w.onlyReads {
		w.tasks.tryNext(w)
	} else if open, _ := w.tasks.counts(); open > maxOpenTasks {
		w.probe(w.working)
		return
	}
	place := w.rng.IntN(len(w.keys))
	k := w.enter(place)
	if k == nil {
		load.Pause(w.working, fullPause)
		return
	}
	k.workload.turn(w, k)
	if w.leave(place, k) {
		w.finish(k)
	}
}

// request is an operation and its timeout, which is not part of the history.
type request struct {
	history.Input
	timeout time.Duration // default: Config.Timeout
}

func isRead(in history.Input) bool { return in.Kind == history.Get || in.Kind == history.StaleGet }

// do sends one request to n, records it and returns the result.
func (w *worker) do(k *key, n *node, in request) (out history.Output) {
	in.Key = cmp.Or(in.Key, k.name)
	kind := load.Write
	if isRead(in.Input) {
		kind = load.Read
	}
	w.send(k, n, kind, []history.Input{in.Input}, func() ([]history.Output, error) {
		var err error
		out, err = n.do(w.ending, in.Input, cmp.Or(in.timeout, w.cfg.Timeout))
		return []history.Output{out}, err
	})
	switch {
	case out.Outcome == history.Conflict && w.model == history.Revisions:
		k.seen[w.id] = history.Output{Found: out.Revision != 0, Revision: out.Revision}
	case out.Outcome != history.OK:
	case kind == load.Read:
		k.seen[w.id] = out
	case in.Kind == history.Delete || in.Kind == history.CompareAndDelete:
		k.seen[w.id] = history.Output{}
	default:
		k.seen[w.id] = history.Output{Found: true, Value: in.Value, Revision: out.Revision}
	}
	return out
}

// send sends a request to n, and records it as one operation for each key that it reads or
// writes. The history then needs no operations on several keys, and every key can be checked on
// its own.
func (w *worker) send(k *key, n *node, kind load.Kind, in []history.Input, request func() ([]history.Output, error)) {
	var outputs []history.Output
	err := w.load.Do(w.ending, kind, func() (err error) {
		defer w.beginRequest()()
		pending := make([]history.Pending, len(in))
		for i := range in {
			pending[i] = k.recorder.Begin(w.id, n.id.Load(), in[i])
		}
		sent := time.Now()
		if outputs, err = request(); err == nil && kind == load.Write {
			w.writes.succeeded(sent, n.answeredBy())
		}
		for i, out := range outputs {
			if d, ok := n.store.(*driver); ok {
				pending[i].AnsweredBy(d.answeredBy)
			}
			if out.Outcome != history.Unknown { // operations without an end have this outcome
				pending[i].End(out)
			}
		}
		return err
	})
	w.failing = err != nil && !errors.Is(err, client.ErrConflict) && !errors.Is(err, client.ErrNotFound)
	if errors.Is(err, ErrDriver) {
		w.abort(err)
		w.stopEnding() // it would not answer the final reads either
	}
	for _, out := range outputs {
		w.maxRevision = max(w.maxRevision, out.Revision, out.Applied)
	}
	further := int64(len(in) - 1)
	k.furtherKeys.Add(further)
	if outputs[0].Outcome == history.Unknown { // if one outcome of a request is unknown, all are
		k.hasPendingWrite.Store(true)
		k.furtherUnknown.Add(further)
	}
}

// beginRequest waits while another client is alone.
func (w *worker) beginRequest() (end func()) {
	if w.isAlone {
		return func() {}
	}
	w.requests.RLock()
	return w.requests.RUnlock
}

// alone calls do when no request of another client is in progress, and lets none begin.
func (w *worker) alone(do func()) {
	w.requests.Lock()
	defer w.requests.Unlock()
	w.isAlone = true
	do()
	w.isAlone = false
}

// replace returns a request that writes a value if the key is still as a read has found
// it.
func (w *worker) replace(old history.Output, value history.Text) history.Input {
	switch {
	case w.model == history.Revisions:
		return history.Input{Kind: history.CompareAndSet, Expected: old.Revision, Value: value}
	case old.Found:
		return history.Input{Kind: history.CompareAndSet, From: old.Value, Value: value}
	}
	return history.Input{Kind: history.Create, Value: value}
}

// plainWrite returns a write that has no condition.
func (w *worker) plainWrite() history.Input {
	if w.model == history.Counters {
		// Equal amounts keep the search short: it matters only how many of unknown outcome took effect.
		return history.Input{Kind: history.Add, Value: "1"}
	}
	return history.Input{Kind: history.Put, Value: history.Text("v" + w.uniqueValue())}
}

// remove deletes a key from the store, if possible. The history does not contain this.
func (w *worker) remove(name history.Text) {
	if w.unsupported[history.Delete] {
		return
	}
	err := w.ending.Err()
	if err == nil {
		defer w.beginRequest()()
		_, err = w.failoverNode.do(w.ending, history.Input{Kind: history.Delete, Key: name}, w.cfg.Timeout)
	}
	if err != nil && !errors.Is(err, client.ErrNotFound) {
		w.failing = true
		w.addLeftovers(name)
	}
}
