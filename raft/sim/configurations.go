package sim

import (
	"slices"

	"balsa/raft"
	"balsa/raft/internal/check"
)

// The oracle's checks of configurations.
//
// Joint consensus prevents two disjoint groups of servers from deciding independently
// (§6). This does not mean that all configurations in force anywhere have overlapping
// quorums: a server that was disconnected long ago may have one whose members have all
// been replaced since. Instead, the oracle checks the following.
//
// Let a server's log contain the committed configurations C1 to Ck, and let D be in
// force: either Ck itself, or a later one in the log. Then
//
//   - D directly follows Ck: there is no other configuration in between, so at most one
//     is uncommitted;
//   - every quorum of D overlaps every quorum of Ck, and every quorum of Ck+1 if that was
//     committed anywhere.
//
// Why this is enough: if Ck+1 was committed, a quorum of it has it on disk. By the second
// rule, so does a server in every quorum of D. That server's log is more up-to-date than
// any log that ends before Ck+1. So under D, no server without Ck+1 can be elected, and
// no earlier leader can commit anything.
//
// If Ck is the newest committed configuration, every quorum of D overlaps every quorum of
// Ck. Two successors D and D' of Ck, appended by different leaders, obey the same rules:
// each is joint with the voters of Ck as its old half, or has the same voters as Ck, or,
// if Ck is joint, is its only possible successor. checkNewConfiguration checks this.

// committedConfiguration is a committed configuration, with the hash of the log up to its
// entry.
type committedConfiguration struct {
	raft.IndexedConfiguration
	chain uint64
	// leader is the term of the leader that committed it.
	leader raft.Term
}

// recordBootstrap records the bootstrap configuration, which is in force although no
// leader has committed it yet.
func (o *oracle) recordBootstrap(l *check.Log) {
	o.configurations = append(o.configurations, committedConfiguration{IndexedConfiguration: l.InForce(), chain: l.At(1).Chain, leader: 1})
	o.chains[l.LastID()] = l.At(1).Chain
}

// newestConfiguration returns the newest committed configuration.
func (l *committedLog) newestConfiguration() committedConfiguration {
	return l.configurations[len(l.configurations)-1]
}

// configurationAt returns the latest committed configuration at or before an index.
func (l *committedLog) configurationAt(i raft.Index) committedConfiguration {
	k := len(l.configurations) - 1
	for k > 0 && l.configurations[k].Index > i {
		k--
	}
	return l.configurations[k]
}

// recordConfiguration records the next committed configuration. It checks the
// configurations of all running servers against it.
func (o *oracle) recordConfiguration(r check.Record, leader raft.Term) {
	configuration, err := raft.DecodeConfiguration(r.Entry.Data)
	if err != nil {
		o.violated("Configuration", "the committed entry %s: %v", r.Entry.ID(), err)
		return
	}
	before := o.newestConfiguration()
	o.configurations = append(o.configurations, committedConfiguration{
		raft.IndexedConfiguration{Index: r.Entry.Index, Configuration: configuration}, r.Chain, leader,
	})
	stats := &o.w.stats.Members
	switch {
	case configuration.Joint():
		stats.JointCommitted++
	case before.Configuration.Joint():
		stats.JointLeft++
		if before.leader != leader {
			stats.JointLeftByLater++
		}
	}
	for _, n := range o.w.nodes {
		n.view.checked = raft.EntryID{}
		if n.up {
			o.checkInForce(n)
		}
	}
}

// checkNewConfiguration checks a configuration that a leader has just appended against the
// previous one in the leader's log, and against those that other leaders have appended after it.
func (o *oracle) checkNewConfiguration(n *node, i raft.Index) {
	log := &n.view.log
	k := slices.IndexFunc(log.Configurations, func(c raft.IndexedConfiguration) bool { return c.Index == i })
	if k < 1 {
		return // the bootstrap configuration, or the first one that a new server receives
	}
	before, _ := log.ChainAt(log.Configurations[k-1].Index)
	old, next := log.Configurations[k-1].Configuration, log.Configurations[k].Configuration
	siblings := o.successors[before]
	o.successors[before] = append(siblings, next)
	wrong := func(what string) { o.violated("Configuration", "%s: %s appends %s after %s", what, n.id, next, old) }
	switch {
	case old.Joint() && (next.Joint() || !slices.Equal(old.Voters(), next.Voters())):
		wrong("a joint configuration must be followed by one with its new voters")
	case !old.Joint() && next.Joint() && !slices.Equal(old.Voters(), next.OldVoters()):
		wrong("a joint configuration must contain the voters of the previous one")
	case !old.Joint() && !next.Joint() && !slices.Equal(old.Voters(), next.Voters()):
		wrong("the voters must not change without a joint configuration")
	}
	for _, m := range next.Members {
		if next.WasRemoved(m.ID, m.Instance) && !m.Removing {
			wrong(m.ID.String() + " was removed, and must not return with the same disk")
		}
		if was, known := old.Member(m.ID); known && was.Instance != m.Instance {
			wrong(m.ID.String() + " must be removed before it returns with another disk")
		}
	}
	for _, m := range old.Members {
		if _, stays := next.Member(m.ID); !stays && !next.WasRemoved(m.ID, m.Instance) {
			wrong(m.ID.String() + " is missing, and not listed as removed")
		}
	}
	for _, r := range old.Removed {
		if !next.WasRemoved(r.ID, r.Instance) {
			wrong(r.ID.String() + " was removed, and must stay listed as removed")
		}
	}
	for _, sibling := range siblings {
		if !check.Overlap(next, sibling) {
			o.violated("Disjoint Quorums", "%s appends %s where another leader has appended %s; they have disjoint quorums", n.id, next, sibling)
		}
	}
}

// checkAcceptedChange checks that a leader accepts a change only after committing an entry of
// its own term (a later correction of thesis 4.1), and while no other change is in progress.
func (o *oracle) checkAcceptedChange(n *node) {
	v := &n.view
	if v.commit == 0 || v.commit < v.log.Start.Index || v.log.ID(v.commit).Term != v.leads {
		o.violated("Configuration", "%s accepts a change in term %d without having committed an entry of that term; its commitIndex is %d", n.id, v.leads, v.commit)
	}
	if latest := v.log.InForce(); latest.Index > v.commit || latest.Configuration.Joint() {
		o.violated("Configuration", "%s accepts a change while that of entry %d is in progress", n.id, latest.Index)
	}
}

// checkInForce checks the configuration that a node has in force, if it has changed since
// the last check.
func (o *oracle) checkInForce(n *node) {
	log := &n.view.log
	inForce := log.InForce()
	if inForce.Index == 0 || n.view.checked == log.ID(inForce.Index) {
		return
	}
	n.view.checked = log.ID(inForce.Index)
	committed := o.followedBy(log).configurations
	k := len(committed) - 1
	for k >= 0 && !log.Holds(committed[k].Index, committed[k].chain) {
		k--
	}
	if k < 0 {
		o.violated("Configuration", "%s has a log without any committed configuration", n.id)
		return
	}
	newest := committed[k]
	var after []raft.IndexedConfiguration
	for _, c := range log.Configurations {
		if c.Index > newest.Index {
			after = append(after, c)
		}
	}
	if len(after) > 1 {
		o.violated("One Change", "%s has %d configurations after the committed one of entry %d", n.id, len(after), newest.Index)
	}
	chain, _ := log.ChainAt(inForce.Index)
	d := committedConfiguration{IndexedConfiguration: inForce, chain: chain}
	o.checkOverlap(n, d, newest)
	if k+1 < len(committed) {
		o.checkOverlap(n, d, committed[k+1])
	}
}

func (o *oracle) checkOverlap(n *node, a, b committedConfiguration) {
	key := [2]uint64{a.chain, b.chain}
	if _, known := o.overlaps[key]; !known {
		o.overlaps[key] = check.Overlap(a.Configuration, b.Configuration)
	}
	if !o.overlaps[key] {
		o.about(subject{number: check.Mix(key[0], key[1])}, 0)("Disjoint Quorums", "%s has %s in force; it has a quorum that is disjoint from a quorum of %s", n.id, a.Configuration, b.Configuration)
	}
}
