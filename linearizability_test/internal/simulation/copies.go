package simulation

import (
	"slices"
	"sync"

	"balsa/raft"
)

// copies checks that an entry is applied only after a majority has stored it. Otherwise a client can lose an
// acknowledged write, but only if several more faults strike the right servers.
type copies struct {
	mu sync.Mutex
	// holders are the servers that have ever stored an entry.
	holders map[raft.EntryID][]raft.NodeID
	// configurations contains every configuration under which the next entry may be committed. There can be several,
	// because the leader uses the latest configuration in its log, even one that comes after that entry.
	configurations map[raft.EntryID]raft.Configuration
}

// stored records the entries that a server has on its disk.
func (c *copies) stored(id raft.NodeID, entries []raft.Entry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range entries {
		if !slices.Contains(c.holders[e.ID()], id) {
			c.holders[e.ID()] = append(c.holders[e.ID()], id)
		}
		if e.Kind == raft.EntryConfiguration {
			c.configurations[e.ID()], _ = raft.DecodeConfiguration(e.Data) // the server has decoded it before
		}
	}
}

// committed is called when an entry is applied for the first time. It returns the servers that have stored the
// entry, and whether they are a majority.
func (c *copies) committed(e raft.Entry) (holders []raft.NodeID, suffice bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	holders = slices.Clone(c.holders[e.ID()])
	for id, configuration := range c.configurations {
		voters := configuration.Voters()
		lacking := slices.DeleteFunc(slices.Clone(voters), func(id raft.NodeID) bool { return slices.Contains(holders, id) })
		suffice = suffice || 2*len(lacking) < len(voters)
		if e.Kind == raft.EntryConfiguration && id.Index < e.Index {
			delete(c.configurations, id)
		}
	}
	return holders, suffice
}
