package gossip

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

const (
	// maxMembers is the maximum number of nodes in the table, alive or not. It is far
	// above any real cluster, and keeps invented nodes from filling the memory.
	maxMembers = 1024
	// goneRetention is how long nodes that died or left stay listed.
	goneRetention = 24 * time.Hour
)

// view is the table of nodes. memberlist's callbacks update it while they hold
// memberlist's lock; other goroutines read copies. Its methods must not block or call
// memberlist. Methods that do not lock mu require the caller to hold it.
type view struct {
	mu        sync.Mutex
	run       string             // of this node
	own       meta               // the data that this node announces
	runs      map[string]*record // by name in memberlist, including this node
	conflicts map[conflictKey]*Conflict
	watchers  map[chan struct{}]struct{}

	// firstContact is when this run first heard of a node with another ID; see seniority.go.
	firstContact time.Time
	// lastProbe is when it last received a probe or the answer to one, and probedSince when it first
	// did after a silence.
	probedSince, lastProbe time.Time
	// seeds has the addresses of the seeds, and the run that has last answered at each, or "": see seeds.go.
	seeds map[string]string
	// log is Config.Log.
	log func() LogSummary
}

func newView(run string, own meta) *view {
	return &view{
		run:       run,
		own:       own,
		runs:      map[string]*record{run: {meta: own, run: run, alive: true, since: time.Now()}},
		conflicts: make(map[conflictKey]*Conflict),
		watchers:  make(map[chan struct{}]struct{}),
		seeds:     make(map[string]string),
	}
}

func (v *view) list() []Member {
	v.mu.Lock()
	defer v.mu.Unlock()
	current := v.current()
	slices.SortFunc(current, func(a, b *record) int {
		if a.id != b.id {
			return cmp.Compare(a.id, b.id)
		}
		return cmp.Compare(a.nodeName(), b.nodeName())
	})
	members := make([]Member, len(current))
	for i, r := range current {
		members[i] = r.member()
	}
	return members
}

// self returns this node as the others see it.
func (v *view) self() Member {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.runs[v.run].member()
}

// encodeOwn returns the data that this node announces, encoded.
func (v *view) encodeOwn() []byte {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.own.encode()
}

// setCluster records the cluster that this node belongs to from now on.
func (v *view) setCluster(id UUID) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.own.cluster = id
	v.runs[v.run].cluster = id
	for _, r := range v.runs {
		if r.alive && v.isOtherCluster(r.meta) { // after a recovery, the table still lists the old cluster's dead nodes
			v.recordOtherCluster(r.run, r.addr, r.meta)
		}
	}
	v.changed()
}

// isOtherCluster reports whether a node belongs to another cluster than this one. It is
// false if either node has no cluster yet.
func (v *view) isOtherCluster(m meta) bool {
	return v.own.cluster != UUID{} && m.cluster != UUID{} && m.cluster != v.own.cluster
}

// addresses implements [Gossip.Addresses].
func (v *view) addresses(id uint64, instance UUID) []string {
	v.mu.Lock()
	defer v.mu.Unlock()
	var found *record
	for _, r := range v.currentOf(func(other uint64) bool { return other == id }) {
		if instance != (UUID{}) && r.instance != instance {
			continue
		}
		if found != nil {
			return nil // two data directories claim the ID
		}
		found = r
	}
	if found == nil {
		return nil
	}
	return found.rpcAddrs()
}

// errOtherCluster is returned to memberlist for a node of another cluster.
var errOtherCluster = errors.New("it belongs to another cluster")

// admit decides whether to accept an announcement. memberlist calls it for every
// announcement that arrives, also for repeated ones.
func (v *view) admit(run, addr string, encoded []byte) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if run == v.run {
		return nil
	}
	m, err := decodeMeta(encoded)
	if err == nil {
		err = checkRun(run)
	}
	if err != nil {
		v.recordInvalidMeta(addr, err)
		return err
	}
	r := v.runs[run]
	if v.isOtherCluster(m) {
		if r != nil && r.cluster != m.cluster {
			r.cluster = m.cluster // it had no cluster when it was admitted
			v.changed()
		}
		v.recordOtherCluster(run, addr, m)
		return errOtherCluster
	}
	if r == nil && len(v.runs) >= maxMembers && !v.evict() {
		return fmt.Errorf("the table is full: %d nodes are known; look for nodes that do not belong to this cluster", maxMembers)
	}
	return nil
}

// evict removes the node that has been gone for longest, and reports whether there was
// one.
func (v *view) evict() bool {
	var oldest *record
	for _, r := range v.runs {
		if !r.alive && r.run != v.run && (oldest == nil || r.since.Before(oldest.since)) {
			oldest = r
		}
	}
	if oldest == nil {
		return false
	}
	delete(v.runs, oldest.run)
	return true
}

// recordAlive records a node that joined, returned, or changed the data that it
// announces.
func (v *view) recordAlive(run, addr string, encoded []byte) {
	m, err := decodeMeta(encoded)
	if err != nil {
		return // already reported by admit
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	r := v.runs[run]
	if r == nil {
		r = &record{run: run}
		v.runs[run] = r
	}
	if !r.alive {
		r.alive, r.since = true, time.Now()
	}
	if v.firstContact.IsZero() && m.id != v.own.id {
		v.firstContact = time.Now()
	}
	if m.cluster == (UUID{}) {
		m.cluster = r.cluster // no run leaves its cluster: the announcement is outdated
	}
	r.meta, r.addr = m, addr
	if !v.isOtherCluster(m) {
		v.dropResolved(addr)
	}
	v.changed()
}

// recordGone records that a node died or left.
func (v *view) recordGone(run string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if r := v.runs[run]; r != nil && r.alive {
		r.alive, r.since, r.reply = false, time.Now(), notAsked
		v.dropIDConflicts(r)
		v.changed()
	}
}

// recordLeave records that this node is about to leave.
func (v *view) recordLeave() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.runs[v.run].leaving = true
}

// leaves returns the runs that have announced that they are leaving.
func (v *view) leaves() []string {
	v.mu.Lock()
	defer v.mu.Unlock()
	var runs []string
	for _, r := range v.runs {
		if r.leaving {
			runs = append(runs, r.run)
		}
	}
	return runs
}

// applyLeaves records announcements that another node has passed on.
func (v *view) applyLeaves(runs []string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, run := range runs {
		r := v.runs[run]
		// Only this node itself can announce that it is leaving.
		if r == nil || run == v.run || r.leaving {
			continue
		}
		r.leaving = true
		if !r.alive {
			v.changed()
		}
	}
}

// deadAddresses returns the gossip addresses of dead nodes, without those that left.
func (v *view) deadAddresses() []string {
	return v.addressesOf(func(r *record) bool { return r.status() == StatusDead })
}

// aliveMembers returns the gossip addresses of all other live nodes.
func (v *view) aliveMembers() []string {
	return v.addressesOf(func(r *record) bool { return r.alive && r.run != v.run })
}

// isPresent reports whether a gossip address belongs to a live node, including this
// one.
func (v *view) isPresent(addr string) bool {
	return len(v.addressesOf(func(r *record) bool { return r.alive && r.addr == addr })) > 0
}

// addressesOf returns the gossip addresses of some of the current nodes.
func (v *view) addressesOf(wanted func(r *record) bool) []string {
	v.mu.Lock()
	defer v.mu.Unlock()
	ids := make(map[uint64]bool)
	for _, r := range v.runs {
		if wanted(r) {
			ids[r.id] = true
		}
	}
	var addrs []string
	for _, r := range v.currentOf(func(id uint64) bool { return ids[id] }) {
		if wanted(r) {
			addrs = append(addrs, r.addr)
		}
	}
	return addrs
}

// removeExpired removes expired entries.
func (v *view) removeExpired() {
	v.mu.Lock()
	defer v.mu.Unlock()
	current := make(map[*record]bool, len(v.runs))
	for _, r := range v.current() {
		current[r] = true
	}
	for run, r := range v.runs {
		if !r.alive && run != v.run && (time.Since(r.since) > goneRetention || !current[r]) {
			delete(v.runs, run)
			v.changed()
		}
	}
	v.dropOldConflicts()
}

// watch implements [Gossip.Watch].
func (v *view) watch() (changed <-chan struct{}, stop func()) {
	ch := make(chan struct{}, 1)
	v.mu.Lock()
	defer v.mu.Unlock()
	v.watchers[ch] = struct{}{}
	return ch, func() {
		v.mu.Lock()
		defer v.mu.Unlock()
		delete(v.watchers, ch)
	}
}

// changed notifies the watchers without waiting for them: if a channel is full, its
// reader will look at the table anyway.
func (v *view) changed() {
	for ch := range v.watchers {
		select {
		case ch <- struct{}{}:
		default:
		}
	}
}
