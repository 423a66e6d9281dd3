package torture

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"balsa/kv/history"
)

// workload defines how the clients use a key, and which checks its history must pass in
// addition to linearizability.
type workload struct {
	name string
	// turnsPerKey is the number of turns that all clients together take on one key. A
	// longer history would be harder to check.
	turnsPerKey int
	// maxUsers is the number of clients that use a key at the same time, if the turns take long.
	// 0 means that there is no limit.
	maxUsers int
	// keys are the ends of the names of the keys that belong together. Nil means that there is
	// only one key. The others end with a slash and something else: see keyOf.
	keys []history.Text
	// expires is set if the workload's unconditional deletions come from mayExpire, and not from requests.
	expires bool
	// requires is what the store must support.
	requires requirement
	// turn runs one operation on the key, or a few that belong together.
	turn func(*worker, *key)
	// read reads the final state. Nil means that this is the value of the key.
	read func(*worker, *key) history.Output
	// check returns the violations, given all operations on the key and its final
	// value. It may be nil.
	check func(operations []history.Operation, last history.Text) []string
}

// requirement is what a workload requires of a store.
type requirement int

const (
	putAndGet requirement = iota
	compareAndSet
	balsaNodes
)

var workloads = []workload{
	{name: "registers", turnsPerKey: 500, turn: (*worker).register},
	{name: "counters", turnsPerKey: 150, turn: (*worker).increment, check: checkCounter, requires: compareAndSet},
	{name: "lists", turnsPerKey: 100, turn: (*worker).appendElement, check: checkList, requires: compareAndSet},
	{name: "followers", turnsPerKey: 500, turn: (*worker).writeOneReadAll, requires: balsaNodes},
	{name: "stale", turnsPerKey: 500, turn: (*worker).readStale, requires: balsaNodes},
	{name: "watches", turnsPerKey: 500, turn: (*worker).writeAndList, requires: balsaNodes},
	{name: "transfers", turnsPerKey: 150, turn: (*worker).transfer, read: (*worker).readAccounts, check: checkTransfers, requires: balsaNodes, keys: accounts},
	{name: "locks", turnsPerKey: 20, maxUsers: 3, turn: (*worker).incrementUnderLock, check: checkLocks, requires: balsaNodes, keys: lockKeys, expires: true},
	{name: "expiry", turnsPerKey: 10, maxUsers: 3, turn: (*worker).letExpire, requires: balsaNodes, expires: true},
}

// overwrites has only get and put. A write that takes effect twice is hidden unless it has no
// condition, and such writes are rare in the other workloads. With balsa, the watches reveal it.
var overwrites = workload{name: "overwrites", turnsPerKey: 500, turn: (*worker).writeOrRead}

// sums is the only workload for a store of counters, which has add instead of put.
var sums = workload{name: "sums", turnsPerKey: 200, turn: (*worker).writeOrRead}

// mixed is the name for all workloads at the same time.
const mixed = "mixed"

// Workloads returns the names of all workloads:
//
//   - registers: clients read, write, compare-and-set and delete. Each client uses one
//     node.
//   - counters: clients increment a number by compare-and-set on any node, and retry
//     after a conflict. In the end, the sum must be correct.
//   - lists: clients append elements to a value by compare-and-set. In the end, each
//     element must be there exactly once, in an order that is consistent with all
//     reads.
//   - followers: like registers, but each read uses a random node. A write on one node
//     must be visible on all.
//   - stale: like followers, but reads come from the local state of the node. A value
//     may be old, but not older than the client requires, and it must have existed.
//   - watches: like registers, but half of the reads are lists.
//   - transfers: transactions move amounts between several accounts. Every list of the accounts
//     must have the same sum.
//   - locks: clients increment a number while they hold a lock. Some are suspended until others
//     have the lock, and then still write. In the end, the sum must be correct.
//   - expiry: clients write keys with a lifetime. No key must expire too early, or much too late.
//   - mixed: all of these that the store supports, each on its own keys. With a driver, further
//     keys get only reads and unconditional writes.
//
// With balsa, every workload also watches its keys on all nodes. Each watch must report
// every change once and in order, and the changes must explain all responses.
func Workloads() []string { return workloadsFor(balsaNodes) }

// DriverWorkloads returns the names of the workloads that a [Config.Driver] can run.
func DriverWorkloads() []string { return workloadsFor(compareAndSet) }

// workloadsFor returns the workloads that require no more than what is supported.
func workloadsFor(supported requirement) []string {
	var names []string
	for _, w := range workloads {
		if w.requires <= supported {
			names = append(names, w.name)
		}
	}
	return append(names, mixed)
}

// chooseWorkloads returns the workloads with this name that the store supports.
func (r *Run) chooseWorkloads(name string) ([]workload, error) {
	if !slices.Contains(Workloads(), name) {
		return nil, fmt.Errorf("torture: unknown workload %q: use one of %s", name, strings.Join(Workloads(), ", "))
	}
	if r.model == history.Counters {
		if name != mixed {
			return nil, fmt.Errorf("torture: a store of counters does not support the workload %q: use %q", name, mixed)
		}
		return []workload{sums}, nil
	}
	supported := balsaNodes
	if r.cfg.Driver != "" {
		supported = compareAndSet
	}
	if r.unsupported[history.CompareAndSet] || r.unsupported[history.Create] {
		supported = putAndGet
	}
	chosen := slices.DeleteFunc(slices.Clone(workloads), func(w workload) bool {
		return w.requires > supported || (w.name != name && name != mixed)
	})
	if len(chosen) == 0 {
		return nil, fmt.Errorf("torture: the store does not support the workload %q: use %q", name, workloads[0].name)
	}
	if name == mixed && supported == compareAndSet {
		chosen = append(chosen, overwrites, overwrites, overwrites) // half of all operations
	}
	return chosen, nil
}

// register runs one random operation.
func (w *worker) register(k *key) { w.do(k, w.node, w.randomOperation(k, 4)) }

// writeOrRead writes without a condition, or reads. With the readers, half of the turns write.
func (w *worker) writeOrRead(k *key) {
	in := history.Input{Kind: history.Get}
	if !w.onlyReads && w.rng.IntN(3) > 0 {
		in = w.plainWrite()
	}
	w.do(k, w.node, request{Input: in})
}

// writeOneReadAll writes on the node of this client, and reads from any node.
func (w *worker) writeOneReadAll(k *key) {
	if in := w.randomOperation(k, 6); in.Kind == history.Get {
		w.readWithShortTimeout(k, in)
	} else {
		w.do(k, w.node, in)
	}
}

// readStale reads the local state of a random node. The value may be old, but must
// reflect the highest revision that the client has seen.
func (w *worker) readStale(k *key) {
	if in := w.randomOperation(k, 6); in.Kind == history.Get {
		in.Kind, in.MinRevision = history.StaleGet, w.maxRevision
		w.readWithShortTimeout(k, in)
	} else {
		w.do(k, w.node, in)
	}
}

// writeAndList is like register, but lists keys in half of the reads.
func (w *worker) writeAndList(k *key) {
	in, n := w.randomOperation(k, 4), w.node
	if in.Kind == history.Get && w.rng.IntN(2) == 0 {
		n = w.listNode
	}
	w.do(k, n, in)
}

// readWithShortTimeout reads from a random node, and gives up early. With the usual
// timeout, a dead node would soon block all clients.
func (w *worker) readWithShortTimeout(k *key, in request) {
	in.timeout = w.cfg.Timeout / 10
	w.do(k, w.nodes[w.rng.IntN(len(w.nodes))], in)
}

// randomOperation returns a random operation on a register. The parameter reads is the
// number of reads in 10 operations.
//
// The first client of each node only reads. When a node is cut off, its other clients
// soon wait for a write to succeed and send no further requests. The reading client
// still notices if the node wrongly answers reads.
func (w *worker) randomOperation(k *key, reads int) request {
	if w.onlyReads || w.rng.IntN(10) < reads {
		return request{Kind: history.Get}
	}
	value, seen := history.Text("v"+w.uniqueValue()), k.seen[w.id]
	in := history.Input{Kind: history.Put, Value: value}
	switch n := w.rng.IntN(6); {
	case n < 3:
	case n < 5:
		in = w.replace(seen, value)
	case seen.Found && w.rng.IntN(2) == 0:
		in = w.replace(seen, "")
		in.Kind = history.CompareAndDelete
	default:
		in = history.Input{Kind: history.Delete}
	}
	if w.unsupported[in.Kind] {
		in = history.Input{Kind: history.Put, Value: value}
	}
	return request{Input: in}
}

func (r *Run) uniqueValue() string { return strconv.FormatInt(r.values.Add(1), 10) }

// maxAttempts is how often a client tries to update a value before it gives up.
const maxAttempts = 4

// update reads the value of k and writes change(value) by compare-and-set. It retries
// after a conflict, but not after an unknown outcome, because the change could then
// happen twice.
func (w *worker) update(k *key, change func(old history.Text) history.Text) {
	if w.onlyReads {
		w.do(k, w.node, request{Kind: history.Get})
		return
	}
	for range maxAttempts {
		old := w.do(k, w.failoverNode, request{Kind: history.Get})
		if old.Outcome != history.OK {
			return
		}
		out := w.do(k, w.failoverNode, request{Input: w.replace(old, change(old.Value))})
		if out.Outcome != history.Conflict || w.working.Err() != nil {
			return
		}
	}
}

// increment increments the number in the value. The unique mark after the number
// distinguishes the writes of different clients.
func (w *worker) increment(k *key) {
	mark := w.uniqueValue()
	w.update(k, func(old history.Text) history.Text {
		n, _ := number(old) // checkCounter detects an invalid number
		return history.Text(fmt.Sprintf("%d #%s", n+1, mark))
	})
}

// appendElement appends a unique element to the list.
func (w *worker) appendElement(k *key) {
	element := w.uniqueValue()
	w.update(k, func(old history.Text) history.Text {
		return history.Text(strings.TrimLeft(string(old)+" "+element, " "))
	})
}
