package modelcheck

import (
	"balsa/raft"
	"balsa/raft/internal/check"
)

// The checks of configurations. Let a server's log contain the committed configurations
// C1 to Ck, and let D be in force: either Ck itself, or a later one in the log. Then
//
//   - D directly follows Ck: at most one configuration is uncommitted;
//   - every quorum of D overlaps every quorum of Ck, and every quorum of Ck+1 if that was
//     committed anywhere.
//
// Package sim explains in configurations.go why this is enough.

// checkInForce checks the configuration that a server has in force.
func (x *step) checkInForce(i int) {
	log := &x.server(i).log
	d := log.InForce()
	if x.c.scope.maxChanges == 0 || d.Index == 0 {
		return
	}
	if v := x.view(i); v.role == raft.Leader && d.Index <= v.commit && !votes(d.Configuration, v.id) {
		x.violated("Retirement", "n%d still leads term %d, but is not a voter in %s, which it has committed", i+1, v.term, d.Configuration)
		return
	}
	committed := x.committedConfigurations()
	k := len(committed) - 1
	for k > 0 && !log.Holds(committed[k].Index, x.history.committed.ChainAt(committed[k].Index)) {
		k--
	}
	between := 0
	for _, c := range log.Configurations {
		if c.Index > committed[k].Index {
			between++
		}
	}
	if between > 1 {
		x.violated("Configuration", "%d configurations in the log of n%d are uncommitted; the last one is %s", between, i+1, d.Configuration)
		return
	}
	x.checkOverlap(i, d, committed[k])
	if k+1 < len(committed) {
		x.checkOverlap(i, d, committed[k+1])
	}
}

// votes reports whether a server is an old or a new voter in a configuration.
func votes(c raft.Configuration, id raft.NodeID) bool {
	m, _ := c.Member(id)
	return m.Voter || m.OldVoter
}

// committedConfigurations returns the committed configurations in order. The first is the
// bootstrap configuration, which is in force although no leader has committed it.
func (x *step) committedConfigurations() []raft.IndexedConfiguration {
	list := []raft.IndexedConfiguration{{Index: 1, Configuration: x.c.scope.bootstrap()}}
	for _, r := range x.history.committed.Records {
		if r.Entry.Kind == raft.EntryConfiguration && r.Entry.Index > 1 {
			// A core has decoded it before.
			configuration, _ := raft.DecodeConfiguration(r.Entry.Data)
			list = append(list, raft.IndexedConfiguration{Index: r.Entry.Index, Configuration: configuration})
		}
	}
	return list
}

func (x *step) checkOverlap(i int, a, b raft.IndexedConfiguration) {
	if a.Index == b.Index {
		return
	}
	key := [2]string{string(a.Configuration.Encode()), string(b.Configuration.Encode())}
	overlaps, known := x.c.overlaps[key]
	if !known {
		overlaps = check.Overlap(a.Configuration, b.Configuration)
		x.c.overlaps[key] = overlaps
	}
	if !overlaps {
		x.violated("Disjoint Quorums", "n%d has %s in force; it has a quorum that is disjoint from a quorum of %s", i+1, a.Configuration, b.Configuration)
	}
}
