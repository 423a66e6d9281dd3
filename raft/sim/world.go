package sim

import (
	"fmt"
	"runtime/debug"
	"slices"

	"balsa/raft"
	"balsa/raft/internal/check"
)

// world is the complete state of a simulation.
type world struct {
	queue
	options Options
	// nodes are all servers, members or not, by ascending ID.
	nodes   []*node
	network network
	clients []*client
	oracle  *oracle

	// faults are the faults that occur now. faultsActive is false once they have ended.
	// Even then, delays and timeouts are random.
	faults       Faults
	faultsActive bool

	faultRandom, clientRandom, operatorRandom random
	// reads and snapshots count the read requests to nodes and the snapshots taken.
	reads, snapshots uint64
	targetVoters     int // the number of voters that operators aim for
	deposed          deposed
	// scripted reports whether the actions come from a scenario. choices records the
	// overrides of defaults, or supplies them during a replay; nil: neither.
	scripted bool
	choices  *choiceLog
	// hand is set while the world is moved by hand (see Hand).
	hand *Hand
	// external is true while an action from outside the cluster runs.
	external bool
	// settleTime is how long some effects of faults last after the faults have ended.
	settleTime Time
	history    []Operation
	recorder   recorder
	stats      Statistics
	// nextLogCheck is the step at which whole logs are compared again.
	nextLogCheck int
	// action is the number of the current action in a world that is moved by hand.
	action int
	// failure is the violation that ended the run. repeat tells how to repeat the run.
	failure *Violation
	repeat  string
	// violations are those of a run that continues after them. Otherwise incidents is nil.
	violations []Violation
	incidents  map[incident]bool
	// moves, if set, receives everything that happens to the servers: see by_hand.go.
	moves *[]Action
}

// Run simulates a cluster: first with faults, for Options.Ticks, and then without, to
// check that it recovers. At the first violation of a guarantee it stops and returns a
// *[Violation].
func Run(o Options) (Result, error) {
	return runs(o, nil)
}

// runs simulates a random cluster. If t is not nil, it records the run there.
func runs(o Options, t *choiceLog) (Result, error) {
	repeat := o.Repeat()
	o, err := o.withDefaults()
	if err != nil {
		return Result{}, err
	}
	w := newWorld(o)
	w.repeat, w.choices = repeat, t
	return w.result()
}

// result runs the simulation and returns its result.
func (w *world) result() (Result, error) {
	w.run()
	w.stats.Duration = w.now
	result := Result{
		seed: w.options.Seed, Nodes: w.options.Nodes,
		Hash: w.recorder.hash, state: w.state(), Statistics: w.stats, History: w.history,
	}
	if w.failure != nil {
		return result, w.failure
	}
	return result, nil
}

// state returns a hash of the final state: the committed log, and the disk and state
// machine of each server.
func (w *world) state() uint64 {
	hash := check.Mix(uint64(w.oracle.history.Last()), w.oracle.history.ChainAt(w.oracle.history.Last()))
	for _, n := range w.nodes {
		hash = check.Mix(check.Mix(hash, uint64(n.disk.hardState.CurrentTerm)), uint64(n.disk.hardState.VotedFor))
		for _, id := range []raft.EntryID{n.disk.log.Start, n.disk.log.LastID(), n.machine.applied} {
			hash = check.Mix(check.Mix(hash, uint64(id.Term)), uint64(id.Index))
		}
		chain, _ := n.disk.log.ChainAt(n.disk.log.Last())
		hash = check.Mix(check.Mix(hash, chain), n.machine.digest)
	}
	return hash
}

func newWorld(o Options) *world {
	w := &world{
		options: o, faults: *o.Faults, faultsActive: true,
		faultRandom:    newRandom(o.Seed, "faults"),
		clientRandom:   newRandom(o.Seed, "clients"),
		operatorRandom: newRandom(o.Seed, "operators"),
		recorder:       newRecorder(o),
		targetVoters:   o.Nodes,
		settleTime:     o.settleTime(),
	}
	w.oracle = newOracle(w)
	for i := range o.Servers {
		w.nodes = append(w.nodes, newNode(w, raft.NodeID(i+1)))
	}
	w.network = newNetwork(w)
	for i := range o.Workload.Clients {
		w.clients = append(w.clients, &client{w: w, number: i + 1})
	}
	return w
}

func (w *world) run() {
	defer w.recoverPanic()
	w.begin()
	if w.hand != nil {
		w.hand.replay()
	}
	w.until(ticks(w.options.Ticks), nil)
	w.finish()
}

// recoverPanic turns a panic into a violation. A core panics when it detects that one of
// its own invariants is violated, which is one more check.
func (w *world) recoverPanic() {
	if p := recover(); p != nil {
		w.end(Violation{Rule: "Assertion", Detail: fmt.Sprintf("%v\n%s", p, debug.Stack())})
	}
}

// finish ends the faults, and checks that the cluster recovers and has lost no write.
func (w *world) finish() {
	w.recovery()
	w.checkWholeLogs()
	w.checkWrites()
}

// begin bootstraps a new cluster and starts its servers, the servers that can join later,
// and the clients.
func (w *world) begin() {
	w.bootstrap()
	for _, n := range w.nodes {
		if w.hand == nil || int(n.id) <= w.options.Nodes {
			n.start()
		}
	}
	for _, c := range w.clients {
		c.pause()
	}
	if !w.scripted {
		w.scheduleFaults()
	}
}

// bootstrap writes the bootstrap entry to the disks of the first servers.
func (w *world) bootstrap() {
	bootstrapServers := w.nodes[:w.options.Nodes]
	var configuration raft.Configuration
	for _, n := range bootstrapServers {
		configuration.Members = append(configuration.Members, n.member(true))
	}
	entry, err := raft.BootstrapEntry(configuration)
	if err != nil {
		w.violated("Bootstrap", err.Error())
		return
	}
	bootstrap := &raft.Write{HardState: raft.BootstrapHardState(), Entries: []raft.Entry{entry}}
	for _, n := range bootstrapServers {
		n.disk.hardState = bootstrap.HardState
		if err := n.disk.log.Write(bootstrap, nil); err != nil {
			w.violated("Bootstrap", err.Error())
		}
	}
	w.oracle.recordBootstrap(&bootstrapServers[0].disk.log)
}

// until runs events until the condition is true, the deadline has passed, or a violation
// is found. It returns whether the condition became true.
func (w *world) until(deadline Time, condition func() bool) bool {
	for w.failure == nil {
		if condition != nil && condition() {
			return true
		}
		event, ok := w.next(deadline)
		if !ok {
			w.now = deadline
			return false
		}
		if event.rank != outside {
			w.stats.Steps++
		}
		event.do()
		if w.stats.Steps >= w.nextLogCheck {
			w.nextLogCheck = w.stats.Steps + 5000
			w.checkWholeLogs()
		}
	}
	return false
}

func (w *world) checkWholeLogs() {
	for _, n := range w.nodes {
		if n.up && !n.waking {
			w.oracle.checkWholeLog(n)
		}
	}
}

// checkWrites checks at the end that every acknowledged write is in the committed log,
// and that no failed one is. checkExactlyOnce has already checked their effects.
func (w *world) checkWrites() {
	for i, op := range w.history {
		serial := uint64(i) + 1
		_, committed := w.oracle.effects[serial]
		if op.Kind == Get || op.Outcome == Unknown || committed != (op.Outcome == Failed) {
			continue
		}
		detail := fmt.Sprintf("request %d, a %s of %s, has the outcome %s; committed: %t", serial, op.Kind, op.Key, op.Outcome, committed)
		cause, harm := w.oracle.requestCommittedAt(serial), ""
		if cause > 0 && !committed {
			detail = fmt.Sprintf("request %d, a %s of %s, was acknowledged, but other entries were committed in its place", serial, op.Kind, op.Key)
			harm = "A leader commits a log without an acknowledged write."
		}
		w.report(Violation{Rule: "Acknowledged Writes", Detail: detail, Harm: harm, CausedAt: cause},
			subject{number: serial})
	}
}

// violated reports a violation.
func (w *world) violated(rule, detail string) {
	w.report(Violation{Rule: rule, Detail: detail}, subject{})
}

// report reports a violation. It ends the run, unless the run continues after violations.
// Then each rule is reported once for a subject; without one, once for a detail.
func (w *world) report(v Violation, about subject) {
	switch {
	case slices.Contains(w.options.Overlook, v.Rule):
	case w.continues() && v.Rule != liveness:
		w.record(v, about)
	default:
		w.end(v)
	}
}

// end ends the run. Later violations are ignored.
func (w *world) end(v Violation) {
	if w.failure != nil {
		return
	}
	w.note(nil, "%s is violated: %s", v.Rule, v.Detail)
	v.seed, v.At, v.Action, v.repeat, v.Trace = w.options.Seed, w.now, w.action, w.repeat, w.recorder.tail()
	w.failure = &v
}

func (w *world) node(id raft.NodeID) *node { return w.nodes[id-1] }

// leaders returns the nodes that consider themselves leader. Clients cannot tell a
// deposed leader that does not know it yet from the current one.
func (w *world) leaders() []*node {
	var leaders []*node
	for _, n := range w.nodes {
		if n.up && n.core.Role() == raft.Leader {
			leaders = append(leaders, n)
		}
	}
	return leaders
}

// leader returns the leader of the latest term, or nil.
func (w *world) leader() *node {
	var leader *node
	for _, n := range w.leaders() {
		if leader == nil || n.core.Term() > leader.core.Term() {
			leader = n
		}
	}
	return leader
}

// members returns the members of the newest committed configuration.
func (w *world) members() []*node { return w.membersThat(func(raft.Member) bool { return true }) }

// voters returns the voters of the newest committed configuration, both old and new ones
// if it is joint.
func (w *world) voters() []*node {
	return w.membersThat(func(m raft.Member) bool { return m.Voter || m.OldVoter })
}

func (w *world) membersThat(are func(raft.Member) bool) []*node {
	var members []*node
	for _, m := range w.oracle.newestConfiguration().Configuration.Members {
		if are(m) {
			members = append(members, w.node(m.ID))
		}
	}
	return members
}
