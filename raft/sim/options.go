package sim

import (
	"fmt"
	"io"
	"strings"

	"balsa/raft"
)

// Options configures a simulation. With the zero value, seed 0 decides everything.
type Options struct {
	// Seed determines all random choices.
	Seed uint64
	// Nodes is the number of servers that bootstrap the cluster: 1 to 9. Zero lets the
	// seed choose 1, 2, 3, 5 or 7.
	Nodes int
	// Servers is the total number of servers, including those that can join later: up to 9.
	// Zero lets the seed choose; without membership changes, there are no additional
	// servers.
	Servers int
	// Ticks is how long faults are injected, in ticks of an accurate clock. Default 1500.
	// After that, the cluster must recover: see [Run].
	Ticks int
	// Faults sets which faults occur, and how often. If it is nil, the seed chooses some
	// kinds of faults for each run. Using all kinds in every run would be worse: they
	// hide each other's effects.
	Faults *Faults
	// core sets the timeouts and limits of every core. If it is nil, the seed chooses,
	// and prefers limits so small that every one of them is reached. One seed in 16 has the
	// defaults, which servers use. The simulator sets ID, Instance, Random and Trace itself.
	core *raft.Config
	// Kinds switches some kinds of faults on or off, by name, if Faults is nil: see
	// [ParseKinds]. The seed decides about the other kinds.
	Kinds map[string]bool
	// Workload describes the requests of clients. If it is nil, the seed chooses.
	Workload *Workload

	// Overlook lists rules whose violation does not end the run. Use it to see the
	// consequences of a broken guarantee. The names are those in [Violation]. A violation
	// that makes the core panic always ends the run.
	Overlook []string

	// Trace, if set, receives every event as a line of text.
	Trace io.Writer
	// traceLength is the number of events that a [Violation] contains. Default 200.
	traceLength int

	// announces reports whether leaders call AnnounceStored, which a host need not do.
	announces bool
	// stage is that of a [Scenario].
	stage int
}

// maxNodes is the largest number of servers in a simulation, maxKeys that of keys.
const (
	maxNodes = 9
	maxKeys  = 256
)

// Faults sets the faults and how often they occur. The zero value means no faults. Times
// are in ticks. A field named Every is the mean time between two faults of a kind in the
// whole cluster; zero means never.
type Faults struct {
	// loss is the probability that a message is lost.
	loss float64
	// duplicate is the probability that a message is delivered a second time, up to
	// duplicateTicks after the first. By then its term may be long over.
	duplicate      float64
	duplicateTicks int
	// late is the probability that a message is delayed by up to lateTicks, so that it
	// arrives out of order, perhaps in another term.
	late      float64
	lateTicks int
	// maxDelay is the longest ordinary delay of a message.
	maxDelay Time
	// linkLoss and linkDelay bound the additional loss and delay of a single link, in one
	// direction.
	linkLoss  float64
	linkDelay Time

	// partitionEvery is how often the network is partitioned, partitionTicks for how long
	// on average.
	partitionEvery, partitionTicks int
	// clogEvery is how often a link, in one direction, holds back all messages. clogTicks
	// is the mean time until it delivers them.
	clogEvery, clogTicks int

	// throttleEvery is how often a link, in one direction, or all links of a node carry only
	// bandwidth bytes per tick. throttleTicks is for how long on average.
	throttleEvery, throttleTicks, bandwidth int

	// crashEvery is how often a node crashes at a random time. downTicks is how long it
	// stays down on average.
	crashEvery, downTicks int
	// crashPoint is the probability of a crash at each critical point: before and after
	// each write, each message and each application of entries. installCrash is the
	// probability at each step of installing a snapshot.
	crashPoint, installCrash float64
	// powerLossEvery is how often all nodes crash at once.
	powerLossEvery int
	// pauseEvery is how often a process is paused, and pauseTicks for how long on
	// average. It then continues without noticing.
	pauseEvery, pauseTicks int

	// leaderFailure is the probability that a new leader crashes, is paused or is
	// disconnected soon after its election, when it has just begun to change logs.
	leaderFailure float64
	// formerLeaderEvery is how often a leader is deposed and then recalled: see former_leader.go.
	formerLeaderEvery int

	// diskTicks, applyTicks and loadTicks are the longest times for a write, for applying
	// some entries, and for loading old entries. Most operations take a fraction of a
	// tick; with zero, all of them do.
	diskTicks, applyTicks, loadTicks int
	// diskStallEvery is how often a disk stops completing writes, diskStallTicks for how
	// long on average.
	diskStallEvery, diskStallTicks int
	// slowDiskEvery is how often one disk, a minority or all need syncTicks for each sync.
	// slowDiskTicks is for how long on average.
	slowDiskEvery, slowDiskTicks, syncTicks int
	// writeFails is the probability that a write to the log fails, which stops the
	// process.
	writeFails float64
	// flushEvery is the mean number of applied entries after which the state machine
	// writes its state to disk. After a crash, the later entries are applied again. Zero
	// means that the state is written after every application.
	flushEvery int

	// compactEvery is how often a node compacts its log. fullCompaction is the probability that
	// it deletes all entries that it may delete.
	compactEvery   int
	fullCompaction float64
	// extraSnapshotEvery is how often a leader sends a snapshot to a server that may not
	// need it.
	extraSnapshotEvery int
	// diskFullEvery is how often a node has no disk space for incoming snapshots, and
	// diskFullTicks for how long on average.
	diskFullEvery, diskFullTicks int
	// writeFailsWhenFull replaces writeFails while the disk is full, if it is larger.
	writeFailsWhenFull float64
	// reportTicks is the longest delay until a core learns that the transfer of a
	// snapshot has ended.
	reportTicks int

	// dataLossEvery is how often a disk loses durable data, or a copy of a directory is
	// made that can be restored later.
	dataLossEvery int
	// unsafeRestore restores old copies of whole disks even if the cluster needs the data
	// that they lack. No protocol survives that.
	unsafeRestore bool

	// changeEvery is how often an operator requests a membership change. wrongStatus is the
	// probability that the operator acts on wrong information.
	changeEvery int
	wrongStatus float64
	// wipeEvery is how often a server loses its disk and restarts with an empty one.
	wipeEvery int
	// transferEvery is how often an operator requests a transfer of leadership.
	// timeoutNowTicks is the longest delay of the resulting TimeoutNow message.
	transferEvery, timeoutNowTicks int

	// slowestClock and fastestClock bound the rates of the clocks that produce ticks. If
	// they are zero, clocks are accurate to 2%.
	slowestClock, fastestClock float64
	// fastRestart is the probability that a crashed node is up again within a tick.
	fastRestart float64
	// trueHints is the probability that a node is notified when the connection to another
	// one breaks. falseHintEvery is how often a node is notified by mistake.
	trueHints      float64
	falseHintEvery int
	// maxWake is the longest time that a node lets its inbox fill before it processes it.
	maxWake Time
	// responseLoss is the probability that the response to a client is lost.
	responseLoss float64
}

// Workload describes the clients. A client that receives no response retries its request.
type Workload struct {
	// Clients is the number of clients. Each waits for a response before it makes its
	// next request.
	Clients int
	// Keys is the number of keys that they use.
	Keys int
	// Reads is the fraction of operations that are reads.
	Reads float64
	// ThinkTicks is the mean pause between two operations of a client.
	ThinkTicks int
	// maxPadding is the largest number of bytes in a command in addition to its key and
	// value.
	maxPadding int
}

// withDefaults fills in the options that are left to the seed.
func (o Options) withDefaults() (Options, error) {
	r := newRandom(o.Seed, "options")
	// Draw everything first, so that setting one option does not change the others.
	nodes, core, workload := pick(r, 1, 2, 3, 3, 3, 3, 3, 3, 3, 5, 5, 5, 5, 5, 5, 7), randomCore(r), randomWorkload(r)
	others := 1 + r.IntN(5)
	host := newRandom(o.Seed, "host")
	likeServer := host.IntN(16) == 0
	if likeServer {
		core = raft.Config{ElectionTicks: raft.DefaultElectionTicks, HeartbeatTicks: raft.DefaultHeartbeatTicks}
	}
	o.announces = likeServer || host.IntN(4) == 0
	faults := randomFaults(r, o.Seed, core, o.Kinds)
	if _, isForced := o.Kinds[formerLeaderKind]; isCalm(o.Seed) && !isForced {
		nodes = max(nodes, 5) // so that the deposed leader and one follower are still a minority
	}
	if o.Nodes == 0 {
		o.Nodes = nodes
	}
	if o.core != nil {
		core = *o.core
	}
	// The simulator measures times in these, so the core must not choose them.
	if core.ElectionTicks == 0 {
		core.ElectionTicks = raft.DefaultElectionTicks
	}
	if core.HeartbeatTicks == 0 {
		core.HeartbeatTicks = raft.DefaultHeartbeatTicks
	}
	o.core = &core
	if o.Faults == nil {
		o.Faults = &faults
	}
	if o.Workload == nil {
		o.Workload = &workload
	}
	if o.Servers == 0 {
		o.Servers = o.Nodes
		if o.Faults.changeEvery > 0 {
			o.Servers = min(max(o.Nodes, maxNodes), o.Nodes+others)
		}
	}
	if o.Ticks == 0 {
		o.Ticks = 1500
	}
	if o.traceLength == 0 {
		o.traceLength = 200
	}
	return o, o.validate()
}

// Validate checks the options. Run does so, too.
func (o Options) Validate() error {
	_, err := o.withDefaults()
	return err
}

func (o Options) validate() error {
	switch {
	case unknownKind(o.Kinds) != "":
		return fmt.Errorf("sim: unknown kind of fault %q: choose from %s", unknownKind(o.Kinds), strings.Join(KindNames(), ", "))
	case o.Nodes < 1 || o.Nodes > maxNodes:
		return fmt.Errorf("sim: cannot simulate %d nodes: choose 1 to %d", o.Nodes, maxNodes)
	case o.Servers < o.Nodes || o.Servers > maxNodes:
		return fmt.Errorf("sim: cannot simulate %d servers for a cluster of %d nodes: choose %d to %d", o.Servers, o.Nodes, o.Nodes, maxNodes)
	case o.Ticks < 0 || o.traceLength < 0:
		return fmt.Errorf("sim: %d ticks and a trace of %d events: neither may be negative", o.Ticks, o.traceLength)
	case o.Workload.Clients > 0 && (o.Workload.Keys < 1 || o.Workload.Keys > maxKeys):
		return fmt.Errorf("sim: %d keys for the clients: choose 1 to %d", o.Workload.Keys, maxKeys)
	case o.Workload.ThinkTicks < 0 || o.Workload.maxPadding < 0:
		return fmt.Errorf("sim: a pause of %d ticks and a padding of %d bytes: neither may be negative",
			o.Workload.ThinkTicks, o.Workload.maxPadding)
	}
	return nil
}

// Repeat returns the command that repeats a run with these options. If the command line
// cannot express them, it describes the call of Run.
func (o Options) Repeat() string {
	command := fmt.Sprintf("balsa sim --trace --seed %d", o.Seed)
	if o.Nodes != 0 {
		command += fmt.Sprintf(" --nodes %d", o.Nodes)
	}
	if o.Servers != 0 {
		command += fmt.Sprintf(" --max-nodes %d", o.Servers)
	}
	if o.Ticks != 0 {
		command += fmt.Sprintf(" --ticks %d", o.Ticks)
	}
	if len(o.Kinds) > 0 {
		command += " --faults " + FormatKinds(o.Kinds)
	}
	if o.Faults != nil || o.core != nil || o.Workload != nil {
		command = fmt.Sprintf("sim.Run with seed %d and the same Faults, Core and Workload", o.Seed)
	}
	return command
}
