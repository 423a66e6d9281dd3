package modelcheck

import (
	"balsa/raft"
	"balsa/raft/internal/check"
)

// Symmetry. Servers with the same initial role are interchangeable: if n1 and n2 swap IDs
// in a state, everything that can happen afterwards is the same, with the IDs swapped. So
// of all states that are equal up to such renamings, only one has to be explored. With
// three voters, this leaves about one state in six.

// renaming maps server i+1 to the ID renaming[i].
type renaming []raft.NodeID

func (r renaming) of(id raft.NodeID) raft.NodeID {
	if id == raft.None {
		return raft.None
	}
	return r[id-1]
}

// renamings returns all renamings that permute servers only within groups of the given
// sizes. The first one is the identity.
func renamings(groups ...int) []renaming {
	all := []renaming{nil}
	for _, size := range groups {
		var longer []renaming
		for _, r := range all {
			for _, order := range permutations(size) {
				next := append(renaming(nil), r...)
				for _, k := range order {
					next = append(next, raft.NodeID(len(r)+k+1))
				}
				longer = append(longer, next)
			}
		}
		all = longer
	}
	return all
}

// permutations returns all permutations of 0 to n-1, beginning with the identity.
func permutations(n int) [][]int {
	if n == 0 {
		return [][]int{nil}
	}
	var all [][]int
	for _, shorter := range permutations(n - 1) {
		for at := len(shorter); at >= 0; at-- {
			order := append([]int(nil), shorter[:at]...)
			order = append(order, n-1)
			all = append(all, append(order, shorter[at:]...))
		}
	}
	return all
}

// appendEntry appends the encoding of an entry after a renaming. Only configurations
// contain server IDs.
func appendEntry(buf []byte, e raft.Entry, rename raft.Renaming) []byte {
	if e.Kind != raft.EntryConfiguration {
		return append(buf, e.Encoded()...)
	}
	// The core has already decoded it, so there is no error.
	configuration, _ := raft.DecodeConfiguration(e.Data)
	buf = putNumbers(buf, uint64(e.Term), uint64(e.Index))
	return configuration.Renamed(rename).AppendTo(buf)
}

// appendMessage appends the encoding of a message after a renaming.
func appendMessage(buf []byte, m raft.Message, rename raft.Renaming) []byte {
	m.From, m.To = rename(m.From), rename(m.To)
	switch b := m.Body.(type) {
	case *raft.AppendEntries:
		bare := *b
		bare.Entries = nil
		m.Body = &bare
		buf = m.AppendTo(buf)
		for _, e := range b.Entries {
			buf = appendEntry(buf, e, rename)
		}
		return buf
	case *raft.InstallSnapshot:
		s := b.Snapshot
		s.Configuration.Configuration = s.Configuration.Configuration.Renamed(rename)
		m.Body = &raft.InstallSnapshot{Snapshot: s}
	}
	return m.AppendTo(buf)
}

// hashOf hashes an encoding, eight bytes at a time. The hash is the same in every run, so
// that runs can be compared.
func hashOf(b []byte) uint64 {
	hash := uint64(len(b))
	for ; len(b) >= 8; b = b[8:] {
		hash = check.Mix(hash, uint64(b[0])|uint64(b[1])<<8|uint64(b[2])<<16|uint64(b[3])<<24|
			uint64(b[4])<<32|uint64(b[5])<<40|uint64(b[6])<<48|uint64(b[7])<<56)
	}
	for _, v := range b {
		hash = check.Mix(hash, uint64(v))
	}
	return hash
}
