package sim

import (
	"fmt"
	"slices"
	"strings"

	"balsa/raft"
	"balsa/raft/internal/check"
)

// Time limits for the recovery of a cluster without faults, in minimum election timeouts.
// They are generous, because they only have to distinguish "soon" from "never".
const (
	// electionBound is the time within which all servers must follow a new leader.
	electionBound = 20
	// quietBound is for how long after that no server may start an election.
	quietBound = 20
	// stepDownBound is the time after which a leader without replies must have stepped down.
	stepDownBound = 3
	// snapshotBound is the time allowed for sending a snapshot to each server that needs
	// one: the leader waits before it retries.
	snapshotBound = 10
	// ticksPerEntry is the time allowed for each entry that a node lacks, in the worst
	// case: each message carries one entry and waits for the previous reply, and each
	// entry is loaded, written and applied separately.
	ticksPerEntry = 4
)

// recovery ends all temporary faults and checks that the cluster recovers. In some runs
// it must first recover while some faults remain; these are then repaired, and it must
// recover completely.
func (w *world) recovery() {
	if w.failure != nil || w.options.stage > 0 { // the course has a check of its own, by hand
		return
	}
	if w.checkLeadersHaveQuorum(); w.failure != nil {
		return
	}
	w.faultsActive = false
	w.now++ // so that every event is either before or after the end of the faults
	for _, n := range w.nodes {
		n.diskFullUntil = 0
		n.detectDamage(0, n.disk.log.Last())
	}
	w.runByItself()
	w.faults = Faults{maxDelay: oneTick / 4, flushEvery: w.options.Faults.flushEvery}
	for _, n := range w.nodes {
		n.setSpeed(0, false)
	}
	w.note(nil, "the faults end")
	w.network.repairForever()
	if !w.mustRecover(w.nodes) {
		w.note(nil, "the cluster cannot recover")
		w.stats.Recovery.Unrecoverable++
		w.applyRemainingFaults(w.noRemainingFaults())
		w.until(w.now+electionBound*w.timeout(), nil)
		return
	}
	if slices.ContainsFunc(w.nodes, func(n *node) bool { return n.logNow().InForce().Configuration.Joint() }) {
		w.stats.Recovery.JointAtFirst++
	}
	remaining := w.noRemainingFaults()
	if w.choose(2) == 1 {
		remaining = w.randomRemainingFaults()
		w.note(nil, "remaining faults: %s", remaining.name)
		w.stats.Recovery.WithRemainingFaults++
	}
	w.applyRemainingFaults(remaining)
	if w.choose(2) == 1 {
		w.compactAll()
	}
	w.until(w.now+w.settleTime, nil)
	group := w.checkProgress(remaining)
	if group == nil {
		return
	}
	w.checkQuiet(group)
	w.checkTransferToDownNode(remaining)
	if remaining.name != w.noRemainingFaults().name {
		remaining = w.noRemainingFaults()
		w.network.heal()
		w.applyRemainingFaults(remaining)
		if group = w.checkProgress(remaining); group == nil {
			return
		}
		w.checkQuiet(group)
	}
	w.checkFalseHints(group)
	w.checkTransfer(group)
	w.checkChange(remaining)
	if w.failure == nil {
		w.stats.Recovery.Recovered++
	}
}

// checkLeadersHaveQuorum checks CheckQuorum at the end of a run by hand. The recovery repairs all links of such a
// run, and would hide a leader that blocks the cluster.
func (w *world) checkLeadersHaveQuorum() {
	for _, n := range w.nodes {
		if w.hand == nil || !n.up || n.core.Role() != raft.Leader {
			continue
		}
		s, bound := n.core.Status(), stepDownBound*w.options.core.ElectionTicks
		hasReplied := func(m raft.Member) bool {
			return !slices.ContainsFunc(s.Peers, func(p raft.PeerStatus) bool {
				return p.ID == m.ID && p.TicksSinceReply > bound
			})
		}
		if !check.Quorum(s.Configuration, hasReplied) {
			w.oracle.violated("Check Quorum", "%s still leads, although no majority has replied for %d election timeouts",
				n.id, stepDownBound)
		}
	}
}

// timeout is the minimum election timeout.
func (w *world) timeout() Time { return ticks(w.options.core.ElectionTicks) }

// compactAll makes every node compact its log as far as possible, so that followers that
// are behind need a snapshot.
func (w *world) compactAll() {
	for _, n := range w.nodes {
		if n.up {
			n.compactAll()
		}
	}
}

// checkProgress checks that one of the groups agrees on a leader, leaves a joint
// configuration, commits a new command, answers reads and reaches the same state on all
// its members, within the time limits. It returns these members, or nil if the run is
// over.
func (w *world) checkProgress(remaining remainingFaults) []*node {
	deadline := w.now + electionBound*w.timeout()
	needed := w.stats.Snapshots.Needed
	extended, waited := false, false
	prober := &client{w: w}
	for w.failure == nil {
		var group []*node
		agreed := func() bool {
			for _, g := range remaining.groups {
				if group = w.membersAmong(g); agreedLeader(group) != nil {
					return true
				}
			}
			return false
		}
		if !w.until(deadline, agreed) {
			// A membership change may have to wait for a new voter to catch up.
			if more := w.backlog(w.changing()) * ticksPerEntry * oneTick; more > 0 && !waited {
				waited = true
				deadline += more
				continue
			}
			if !slices.ContainsFunc(remaining.groups, w.mustRecover) {
				// A server has lost an entry that no other server has, and a message that
				// was still in flight when the faults ended made this entry necessary.
				// Example: n5 leads, appends a membership change and another entry, and
				// loses both. n3 and n4 could continue without them. But then the change
				// arrives at n4, which from now on needs n5's vote, and n5 votes only for
				// candidates that have the other entry.
				w.note(nil, "the cluster can no longer recover")
				w.stats.Recovery.Unrecoverable++
				return nil
			}
			w.notLiveViolation("no leader is followed by all members", remaining)
			return nil
		}
		if !extended {
			extended = true
			deadline += (2+snapshotBound)*w.timeout() + w.backlog(group)*ticksPerEntry*oneTick
		}
		if w.probe(prober, group, deadline) {
			if w.stats.Snapshots.Needed > needed {
				w.stats.Recovery.SnapshotsNeeded++
			}
			return group
		}
		if w.now >= deadline {
			w.notLiveViolation("a command or a read did not complete", remaining)
		}
	}
	return nil
}

// membersAmong returns the nodes that are members, with their current disks, of the
// configuration in force at the leader of the latest term among them. It returns nil if
// that configuration is uncommitted or joint.
func (w *world) membersAmong(nodes []*node) []*node {
	var leader *node
	for _, n := range nodes {
		if n.up && n.core.Role() == raft.Leader && (leader == nil || n.core.Term() > leader.core.Term()) {
			leader = n
		}
	}
	if leader == nil {
		return nil
	}
	latest := leader.view.log.InForce()
	if latest.Index > leader.view.commit || latest.Configuration.Joint() {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(nodes), func(n *node) bool {
		m, known := latest.Configuration.Member(n.id)
		return !known || !n.is(m)
	})
}

// changing returns the members of the configuration in force at the leader of the latest
// term, if that configuration is uncommitted or joint.
func (w *world) changing() []*node {
	leader := w.leader()
	if leader == nil {
		return nil
	}
	latest := leader.view.log.InForce()
	if latest.Index <= leader.view.commit && !latest.Configuration.Joint() {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(w.nodes), func(n *node) bool {
		m, known := latest.Configuration.Member(n.id)
		return !known || !n.is(m)
	})
}

// probe proposes a command to the leader and reads on every node. It returns true when
// all requests are done and all nodes have the same state. It returns false if the
// deadline passes, the leader changes or a request fails; the caller may then try again.
func (w *world) probe(prober *client, group []*node, deadline Time) bool {
	leader := agreedLeader(group)
	verb := Write
	if leader.full.CheckRoom() != nil {
		verb = Erase // this must be possible even if all disks are full
	}
	w.moved(Action{Verb: verb, node: leader.id})
	requests := []*request{w.write(leader, prober, Action{Verb: verb}.writes(), 0, nil)}
	for _, n := range group {
		w.moved(Action{Verb: Read, node: n.id})
		requests = append(requests, w.get(n, prober, 0))
	}
	outcomes := func() (open, failed bool) {
		for _, r := range requests {
			open = open || r.open
			failed = failed || !r.open && w.history[r.place].Outcome != Done
		}
		return open, failed
	}
	succeeded := false
	w.until(deadline, func() bool {
		open, failed := outcomes()
		lost := agreedLeader(group) == nil
		succeeded = !open && !failed && !lost && w.converged(group)
		return succeeded || failed || lost
	})
	if !succeeded {
		w.until(w.now+oneTick, nil)
	}
	return succeeded
}

// backlog returns how many entries the slowest of the nodes has yet to apply.
func (w *world) backlog(group []*node) Time {
	var longest, least raft.Index
	for i, n := range group {
		longest = max(longest, n.view.log.Last())
		if applied := n.machine.applied.Index; i == 0 || applied < least {
			least = applied
		}
	}
	return Time(longest - least)
}

// agreedLeader returns the leader that all the nodes follow, or nil.
func agreedLeader(group []*node) *node {
	if len(group) == 0 || slices.ContainsFunc(group, func(n *node) bool { return !n.up }) {
		return nil
	}
	first := group[0].core
	if first.Leader() == raft.None {
		return nil
	}
	var leader *node
	for _, n := range group {
		if n.core.Term() != first.Term() || n.core.Leader() != first.Leader() {
			return nil
		}
		switch n.core.Role() {
		case raft.Leader:
			leader = n
		case raft.Follower:
		default:
			return nil
		}
	}
	return leader
}

// converged reports whether all the nodes have applied the whole committed log, have the
// same configuration in force and the same last entry on disk, have answered all reads,
// and whether their leader knows it.
func (w *world) converged(group []*node) bool {
	last := w.oracle.history.Last()
	for _, n := range group {
		if n.machine.applied.Index != last || n.view.log.Last() != last || n.disk.log.Last() != last ||
			n.machine.chain != w.oracle.history.ChainAt(last) ||
			n.view.log.InForce().Index != w.oracle.newestConfiguration().Index ||
			len(n.asked) > 0 || len(n.confirmed) > 0 {
			return false
		}
	}
	for _, p := range agreedLeader(group).core.Status().Peers {
		if slices.Contains(group, w.node(p.ID)) && (p.MatchIndex != last || p.State != "replicate") {
			return false
		}
	}
	return true
}

// checkQuiet checks that no node of a recovered group starts another election.
func (w *world) checkQuiet(group []*node) {
	end := w.now + quietBound*w.timeout()
	// A leader whose disk has just filled up may have begun a transfer, which ends in an election.
	if leader := agreedLeader(group); leader != nil && leader.core.Status().TransferTo != raft.None {
		w.until(w.now+w.timeout(), nil)
	}
	before := campaigns(group)
	w.until(end, nil)
	if campaigns(group) > before {
		w.violated(liveness, "a server started an election in a healthy cluster")
	}
}

func campaigns(group []*node) int {
	sum := 0
	for _, n := range group {
		sum += n.campaigns
	}
	return sum
}

func (w *world) notLiveViolation(what string, remaining remainingFaults) {
	var detail strings.Builder
	detail.WriteString(what + " (remaining faults: " + remaining.name + ")")
	for _, n := range w.nodes {
		if !n.up {
			fmt.Fprintf(&detail, "\n  %s is down", n.id)
			if n.stopped != "" {
				detail.WriteString(", because it has stopped itself: " + n.stopped)
			}
			continue
		}
		s := n.core.Status()
		fmt.Fprintf(&detail, "\n  %s: %s in term %d, leader %s, commit %d, applied %s, log %d to %d, disk to %s, %d+%d reads wait, %s (entry %d)",
			n.id, s.Role, s.CurrentTerm, s.Leader, s.CommitIndex, n.machine.applied, s.FirstIndex, s.LastIndex, n.disk.log.LastID(),
			len(n.asked), len(n.confirmed), s.Configuration, s.ConfigurationIndex)
		if !w.oracle.history.Holds(n.machine.applied.Index, n.machine.chain) {
			detail.WriteString(", has applied entries that the others have not")
		}
		for _, p := range s.Peers {
			fmt.Fprintf(&detail, "\n    %s: match %d, next %d, %s", p.ID, p.MatchIndex, p.NextIndex, p.State)
		}
	}
	w.violated(liveness, detail.String())
}
