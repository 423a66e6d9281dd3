package effects

import (
	"maps"

	"balsa/raft"
	"balsa/raft/course"
)

// storeWatcher is the watcher of a [course.Store].
type storeWatcher struct {
	*watcher
	host  course.StoreHost
	store course.Store
	// machine and snapshot are as they were after the last statement.
	machine  course.Machine
	snapshot raft.EntryID
}

// WatchStore is like [Watch], for a package that also has a store. The host decides which of
// the two constructors is called.
func WatchStore(create func(*course.State, course.Host) course.Server, createStore func(*course.State, course.StoreHost) course.Store) func(*course.State, course.Host) course.Server {
	return func(state *course.State, host course.Host) course.Server {
		storeHost, ok := host.(course.StoreHost)
		if !ok {
			return Watch(create)(state, host)
		}
		w := &storeWatcher{watcher: &watcher{Host: host, state: state}, host: storeHost, snapshot: state.Snapshot.Last}
		w.onStore = w.changes
		w.run(func() { w.store = createStore(state, w) })
		if w.server = w.store; w.store == nil {
			panic("NewStore returns nil")
		}
		return w
	}
}

func (w *storeWatcher) Request(id uint64, c course.Command) { w.run(func() { w.store.Request(id, c) }) }
func (w *storeWatcher) Apply()                              { w.run(w.store.Apply) }
func (w *storeWatcher) Compact()                            { w.run(w.store.Compact) }
func (w *storeWatcher) Machine() *course.Machine            { return w.host.Machine() }

func (w *storeWatcher) Reply(id uint64, result string) {
	w.host.Reply(id, result)
	w.pending = max(w.pending, replies)
}

func (w *storeWatcher) Fail(id uint64) {
	w.host.Fail(id)
	w.pending = fails
}

// changes returns the effect of the last statement on the state machine and the snapshot.
func (w *storeWatcher) changes() (did effect) {
	now := w.host.Machine()
	if now.LastApplied != w.machine.LastApplied {
		did, w.machine.LastApplied = setsLastApplied, now.LastApplied
	}
	if last := w.state.Snapshot.Last; last != w.snapshot {
		did, w.snapshot = setsSnapshot, last
	}
	if !maps.Equal(now.Values, w.machine.Values) {
		did, w.machine.Values = setsValues, maps.Clone(now.Values)
	}
	return did
}
