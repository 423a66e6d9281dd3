package sim

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"balsa/raft"
	"balsa/raft/internal/check"
)

// oracle checks every step against the guarantees of Raft (Figure 3 of the paper, and
// those for durability, membership and reads). It sees all nodes and disks and remembers
// all terms. The cores know nothing of it.
//
// The cost of checking a step is proportional to what the step changed. To compare whole
// logs, it compares their hashes: see [check.History].
type oracle struct {
	w *world
	// committedLog is the committed log. After a violation there may be several, and this
	// is the one that has grown last. logs are all.
	*committedLog
	logs []*committedLog

	// leaders are the servers elected in each term: normally one.
	leaders map[raft.Term][]chosen
	// rounds is the newest round started by the leader of each term.
	rounds map[raft.Term]uint64
	// votes records whom each server has voted for in each term: normally one.
	votes map[vote][]chosen
	// announced is the highest index that a leader has announced as stored by all members.
	announced raft.Index
	// orders are the TimeoutNow messages that leaders have sent.
	orders map[order]bool
	// chains is the hash of the log up to each entry that was ever in a log.
	chains map[raft.EntryID]uint64
	// mismatched are the entries before which two logs differ.
	mismatched map[raft.EntryID]bool

	// successors are the configurations that leaders have appended after a given one. The
	// key is the hash of the log up to the given one.
	successors map[uint64][]raft.Configuration
	// wipedDisks are the contents of wiped disks.
	wipedDisks map[raft.InstanceID]durableState
	// lostLogs are the logs that disks have lost in part.
	lostLogs map[raft.InstanceID][]lostLog
	// trustedLogs are the logs of disks that were replaced by an old copy, as they were
	// before.
	trustedLogs map[raft.InstanceID]check.Log
	// overlaps caches which configurations have overlapping quorums.
	overlaps map[[2]uint64]bool
}

type vote struct {
	voter raft.InstanceID
	term  raft.Term
}

// chosen is a server that was elected or got a vote, and the action in which it did.
type chosen struct {
	id     raft.NodeID
	action int
}

func includes(all []chosen, id raft.NodeID) bool {
	return slices.ContainsFunc(all, func(c chosen) bool { return c.id == id })
}

// leaderOf returns the server that was elected first in a term.
func (o *oracle) leaderOf(term raft.Term) raft.NodeID {
	if leaders := o.leaders[term]; len(leaders) > 0 {
		return leaders[0].id
	}
	return raft.None
}

type order struct {
	successor raft.NodeID
	term      raft.Term
}

func newOracle(w *world) *oracle {
	log := newCommittedLog(w.options.Workload.Keys)
	return &oracle{
		w: w, committedLog: log, logs: []*committedLog{log},
		leaders: map[raft.Term][]chosen{}, rounds: map[raft.Term]uint64{},
		votes: map[vote][]chosen{}, orders: map[order]bool{},
		chains: map[raft.EntryID]uint64{}, mismatched: map[raft.EntryID]bool{},
		successors: map[uint64][]raft.Configuration{}, lostLogs: map[raft.InstanceID][]lostLog{}, trustedLogs: map[raft.InstanceID]check.Log{},
		wipedDisks: map[raft.InstanceID]durableState{}, overlaps: map[[2]uint64]bool{},
	}
}

// resetTo returns the log that precedes the entries of a write with a Reset.
func (o *oracle) resetTo(w *raft.Write) []check.Record {
	if w.Reset == nil {
		return nil
	}
	return o.labeled(w.Reset.Last).recordsUpTo(w.Reset.Last.Index)
}

func (o *oracle) violated(rule, format string, args ...any) {
	o.w.violated(rule, fmt.Sprintf(format, args...))
}

// about returns a function that reports violations with a certain subject and cause: see
// [world.report].
func (o *oracle) about(what subject, cause int) check.Report { return o.harms(nil, "", what, cause) }

// harms is like about, for violations that break a guarantee, unless harm is empty. Learners read that
// sentence next to a picture of the run, so the caller must have checked what it claims.
func (o *oracle) harms(g *Guarantee, harm string, what subject, cause int) check.Report {
	return func(rule, format string, args ...any) {
		v := Violation{Rule: rule, Detail: fmt.Sprintf(format, args...), Harm: harm, CausedAt: cause}
		if harm != "" {
			v.Broken = g
		}
		o.w.report(v, what)
	}
}

// onEvent records and checks a transition of a core, in the middle of a step.
func (o *oracle) onEvent(n *node, e raft.Event) {
	v := &n.view
	switch e.Kind {
	case raft.EventReceived:
		o.onReceive(n, e.Message)
	case raft.EventRole:
		o.checkRole(n, e)
	case raft.EventTruncated:
		o.w.stats.Truncations++
		if e.Role == raft.Leader {
			o.about(subject{server: n.id, term: e.Term}, 0)("Leader Append-Only", "%s removes %d..%d of its log while it leads term %d", n.id, e.Entry.Index, e.Last, e.Term)
		}
		if e.Entry.Index <= v.commit {
			o.violated("State Machine Safety", "%s removes entry %d, but its commitIndex is %d", n.id, e.Entry.Index, v.commit)
		}
		if v.log.InForce().Index >= e.Entry.Index {
			o.w.stats.Members.RolledBack++
		}
	case raft.EventDurable:
		o.checkDurable(n, e.Last)
	case raft.EventCommitted:
		if e.Last <= v.commit {
			o.violated("Commit Monotonic", "%s sets commitIndex from %d to %d", n.id, v.commit, e.Last)
		}
		v.commit = e.Last
		v.newCommits = append(v.newCommits, e)
	case raft.EventTransfer:
		o.onTransfer(n, e)
	case raft.EventTailLost:
		if e.Peer != raft.None {
			v.match[e.Peer-1] = matchIndex{} // the match index must be found again
		}
		o.w.stats.LogLoss.Detected++
	case raft.EventInstalled:
		v.handed, v.installing = max(v.handed, e.Entry.Index), false
	}
}

// checkDurable checks which entries a core considers durable. An installed snapshot is as
// good as the log that led to it: at the next start, the log continues from it.
func (o *oracle) checkDurable(n *node, i raft.Index) {
	if s := n.machine.flushed.installed; s != nil && i <= s.Last.Index {
		return
	}
	if chain, known := n.disk.log.ChainAt(i); i > n.disk.log.Start.Index && (!known || !n.view.log.Holds(i, chain)) {
		o.violated("Durability", "%s considers its log durable up to %d, but its disk holds a different log up to %d", n.id, i, n.disk.log.Last())
	}
}

// onReceive records a message that a core receives.
func (o *oracle) onReceive(n *node, m raft.Message) {
	v := &n.view
	switch body := m.Body.(type) {
	case *raft.AppendEntries:
		o.recordReportedLoss(n, m.Term, body.Match)
	case *raft.AppendEntriesReply:
		v.replies = true
		if v.leads == m.Term {
			v.confirmations.echoes(v.sender, body.Round)
		}
	case *raft.ReadIndex:
		if v.leads == m.Term {
			v.confirmations.arrives(body.ID, o.w.stats.Steps)
		}
	}
}

// checkRole records a change of role, and checks an election.
func (o *oracle) checkRole(n *node, e raft.Event) {
	v := &n.view
	v.leads = 0
	switch e.Role {
	case raft.PreCandidate, raft.Candidate:
		n.campaigns++
		v.campaigned = true
		o.w.stats.Campaigns++
		if o.w.faultsActive {
			o.w.stats.LastCampaign = o.w.now
		}
	case raft.Leader:
		if o.w.stats.Leaders == 0 {
			o.w.stats.FirstLeader = o.w.now
		}
		o.w.stats.Leaders++
		o.checkOnlyLeader(n, e.Term)
		o.leaders[e.Term] = append(o.leaders[e.Term], chosen{n.id, o.w.action})
		v.leads, v.electedIn, v.elected = e.Term, e.Term, true
		v.match = [maxNodes]matchIndex{}
		v.confirmations = newConfirmations()
		o.countTransfer(n, e.Term)
		o.w.elected(n)
	}
}

// checkOnlyLeader checks Election Safety: at most one leader is elected in a term. Nor may the
// same server be elected twice in a term, because it may have forgotten the entries that it has sent.
func (o *oracle) checkOnlyLeader(n *node, term raft.Term) {
	leaders := o.leaders[term]
	if i := slices.IndexFunc(leaders, func(c chosen) bool { return c.id != n.id }); i >= 0 {
		report := o.harms(electionSafety, "One term has two leaders.", subject{}, leaders[i].action)
		report("Election Safety", "%s is elected in term %d, in which %s was elected before", n.id, term, leaders[i].id)
	} else if len(leaders) > 0 {
		o.about(subject{}, leaders[0].action)("Election Safety", "%s is elected in term %d a second time", n.id, term)
	}
}

// checkInvariants checks a core's own invariants after each input. The cost grows with
// the number of entries in memory, so a core with many entries is checked less often.
func (o *oracle) checkInvariants(n *node) {
	stride := 1 + len(n.view.log.Stored())/200
	if n.w.stats.Steps%stride != 0 || n.full == nil {
		return
	}
	if err := n.full.CheckInvariants(); err != nil {
		rule := "Core"
		for invariant, other := range invariantRules {
			if strings.Contains(err.Error(), invariant) {
				rule = other
			}
		}
		o.about(n.process(), 0)(rule, "%v", err)
	}
}

// invariantRules are the rules for those invariants of a core that do not protect its entries.
var invariantRules = map[string]string{
	"a candidate has voted for itself":         "One Vote",
	"a leader has an entry of its own term":    "Core Liveness",
	"only a leader names itself as the leader": "Core Liveness",
}

// checkOutput checks the decisions that a core's output contains.
func (o *oracle) checkOutput(n *node, out raft.Output) {
	v := &n.view
	if out.Write != nil {
		o.checkSubmitted(n, out.Write)
	}
	o.checkAllSubmitted(n)
	o.checkStoredByAll(n)
	for _, e := range v.newCommits {
		o.checkCommit(n, e)
	}
	if v.leads != 0 && len(v.newCommits) > 0 {
		o.checkStepDown(n)
	}
	if v.campaigned {
		o.checkRecovering(n, "starts an election")
		o.checkCampaign(n)
	}
	if v.elected {
		o.checkCompleteness(n, v.electedIn)
		o.checkElectionQuorum(n, v.electedIn)
	}
	if v.leads != 0 && (v.replies || v.elected) {
		o.checkMatchIndexes(n)
	}
	if out.Apply.First != 0 {
		o.checkApply(n, out.Apply)
	}
	if n.compacted.Index > v.log.Start.Index {
		o.checkCompaction(n, n.compacted)
	}
	o.checkInForce(n)
	o.checkRequested(n, out.Send...)
	o.checkRequested(n, out.SendAfterWrite...)
	v.newCommits, v.elected, v.replies, v.campaigned = v.newCommits[:0], false, false, false
}

// checkQuietTicks checks a turn with nothing but ticks: those that the core has announced as
// quiet must have no effect, because a host may pass them late.
func (o *oracle) checkQuietTicks(n *node, out raft.Output) {
	v := &n.view
	unchanged := n.core.Role() == v.began.role && n.core.Leader() == v.began.leader && n.full.TransferringTo() == v.successors[0]
	if v.ticks > v.began.quiet || unchanged && reflect.ValueOf(out).IsZero() {
		return
	}
	var work []string
	for field, value := range reflect.ValueOf(out).Fields() {
		if !value.IsZero() {
			work = append(work, field.Name)
		}
	}
	o.about(n.process(), 0)("Core Liveness",
		"%s must only wait in this tick (see Core.QuietTicks), but it is %s and requests %s",
		n.id, n.core.Role(), cmp.Or(strings.Join(work, ", "), "nothing"))
}

// checkAllSubmitted checks that a core's write requests contain every change to its log.
func (o *oracle) checkAllSubmitted(n *node) {
	v := &n.view
	last := v.log.LastID()
	if last.Index == 0 {
		return
	}
	term, ok := n.core.TermAt(last.Index)
	if _, more := n.core.TermAt(last.Index + 1); !ok || term != last.Term || more {
		o.about(n.process(), 0)("Durability", "%s changed its log without writing it: the last write ends with %s", n.id, last)
	}
}
