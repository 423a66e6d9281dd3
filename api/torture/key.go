package torture

import (
	"fmt"
	"slices"
	"sync/atomic"

	"balsa/kv/history"
)

// key is one key of the cluster and its history. Some workloads use several keys instead, which
// belong together.
type key struct {
	name     history.Text
	names    []history.Text // of all keys in the store
	workload workload
	recorder *history.Recorder // of the operations on this key
	seen     []history.Output  // the last state that each client knows, as a read returns it
	// old is set if the history only continues that of an old key.
	old *oldKey

	// hasPendingWrite is set if a write with an unknown outcome may still take effect.
	hasPendingWrite atomic.Bool
	// A request for several keys is recorded as one operation per key. furtherKeys counts the operations beyond each
	// request's first, and furtherUnknown counts how many of these have an unknown outcome.
	furtherKeys, furtherUnknown atomic.Int64
	// last is the result of the final read, which starts after all other operations
	// have ended. Its outcome is not OK if no node responded.
	last history.Output
	// wrong and unchecked are the results of checkStreams.
	wrong, unchecked []string
	// misordered describes a response that contradicts the order of the revisions. It is reported
	// only if the key is linearizable, because the verdict explains the same mistake better.
	misordered string

	// turnsLeft is the number of turns that the clients may still start, and users the
	// number of turns in progress. Run.mu guards both.
	turnsLeft, users int
}

func (r *Run) newKey(name history.Text, w workload) *key {
	k := &key{name: name, workload: w, recorder: r.recorder.Sibling(), seen: make([]history.Output, r.cfg.Clients), turnsLeft: w.turnsPerKey}
	for _, end := range w.keys {
		k.names = append(k.names, name+end)
	}
	if w.keys == nil {
		k.names = []history.Text{name}
	}
	return k
}

// enter starts a turn on the key at index place, and returns the key. If the last key
// there is used up, it creates a new one. It returns nil if enough clients use the key.
func (r *Run) enter(place int) *key {
	r.mu.Lock()
	defer r.mu.Unlock()
	k := r.keys[place]
	if k == nil || k.turnsLeft == 0 {
		w := r.nextWorkload()
		k = r.newKey(history.Text(fmt.Sprintf("%s%s-%d", r.prefix, w.name, r.keyCount)), w)
		r.keys[place] = k
	}
	if k.workload.maxUsers > 0 && k.users == k.workload.maxUsers {
		return nil
	}
	k.turnsLeft--
	k.users++
	return k
}

// nextWorkload returns the workload of the next key. There is only one key at a time for each
// workload that takes long, or such keys would soon be the only ones.
func (r *Run) nextWorkload() workload {
	for {
		w := r.workloads[r.keyCount%len(r.workloads)]
		r.keyCount++
		inUse := func(k *key) bool { return k != nil && k.workload.name == w.name }
		if w.maxUsers == 0 || len(r.workloads) == 1 || !slices.ContainsFunc(r.keys, inUse) {
			return w
		}
	}
}

// leave ends a turn. It reports whether this was the last turn on the key: then the
// caller must call finish.
func (r *Run) leave(place int, k *key) (last bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	k.users--
	if k.turnsLeft > 0 || k.users > 0 {
		return false
	}
	if r.keys[place] == k {
		r.keys[place] = nil
	}
	return true
}

// finish reads the final value of a key that no client uses any more, or leaves that to others.
func (w *worker) finish(k *key) {
	if t := finalRead(k); w.onlyReads || !t.try(w) { // it ends with a deletion
		w.tasks.add(t)
	}
}

func finalRead(k *key) task {
	try := func(w *worker) bool {
		if k.workload.read != nil {
			k.last = k.workload.read(w, k)
		} else {
			k.last = w.do(k, w.failoverNode, request{Kind: history.Get})
		}
		if k.last.Outcome == history.OK {
			w.retire(k)
		}
		return k.last.Outcome == history.OK
	}
	return task{try: try, giveUp: func(w *worker) { w.retire(k) }}
}

// retire passes a key to the checker. It then becomes an old key, or is deleted from the cluster.
func (w *worker) retire(k *key) {
	until := w.reached()
	// A watch may be behind while a node is down. The client must not wait for it.
	w.collecting.Go(func() {
		w.checkStreams(k, until)
		w.checker.keys <- k
	})
	if len(k.names) == 1 && w.working.Err() == nil {
		w.keep(k)
	} else {
		for _, name := range k.names {
			w.remove(name)
		}
	}
	if k.hasPendingWrite.Load() {
		w.addLeftovers(k.names...)
	}
}

func (r *Run) addLeftovers(names ...history.Text) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.leftovers = append(r.leftovers, names...)
}
