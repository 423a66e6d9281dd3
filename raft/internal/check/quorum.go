package check

import (
	"slices"

	"balsa/raft"
)

// Quorum reports whether the members for which yes is true form a quorum of a
// configuration: a majority of its voters and, if it is joint, also a majority of the
// old voters (§6). A member is identified by its data directory, not only by its ID: a
// server with the same ID and another disk does not count.
func Quorum(c raft.Configuration, yes func(raft.Member) bool) bool {
	balance, old, voters := 0, 0, 0
	for _, m := range c.Members {
		if !m.Voter && !m.OldVoter {
			continue
		}
		vote := -1
		if yes(m) {
			vote = 1
		}
		if m.Voter {
			voters, balance = voters+1, balance+vote
		}
		if m.OldVoter {
			old += vote
		}
	}
	return voters > 0 && balance > 0 && (!c.Joint() || old > 0)
}

// Overlap reports whether every quorum of one configuration shares a server with every
// quorum of the other. It tries all sets of voters of a: if a set is a quorum of a, the
// remaining servers must not be a quorum of b.
func Overlap(a, b raft.Configuration) bool {
	var voters []raft.Member
	for _, m := range a.Members {
		if m.Voter || m.OldVoter {
			voters = append(voters, m)
		}
	}
	for set := range 1 << len(voters) {
		in := func(m raft.Member) bool {
			i := slices.IndexFunc(voters, func(v raft.Member) bool { return v.ID == m.ID && v.Instance == m.Instance })
			return i >= 0 && set>>i&1 != 0
		}
		if Quorum(a, in) && Quorum(b, func(m raft.Member) bool { return !in(m) }) {
			return false
		}
	}
	return true
}
