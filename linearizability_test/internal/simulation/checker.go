package simulation

import (
	"bytes"
	"fmt"
	"slices"
	"sync"

	"balsa/raft"
)

// checker records what the servers do and checks Raft's guarantees. Two more checks are
// elsewhere: Porcupine checks the history of the clients, and world checks that servers
// start, stop only when told to, and agree in the end.
type checker struct {
	w *world

	mu sync.Mutex
	// entries are the entries that any server has applied, by index. They check State
	// Machine Safety (Figure 3).
	entries map[raft.Index]raft.Entry
	// onDisks checks that a majority has stored each applied entry.
	onDisks copies
	// leaders maps each term to its leader. It checks Election Safety (Figure 3).
	leaders map[raft.Term]raft.NodeID
	// votes contains the latest vote that each server has sent.
	votes map[raft.NodeID]raft.HardState
	// reads are the IDs that servers have sent in a ReadIndex, before and after restarts.
	reads map[sentRead]bool
	// acknowledged are the acknowledged writes to keys that do not change any more.
	acknowledged map[string]acknowledged
}

type acknowledged struct {
	value    string
	revision uint64
}

type sentRead struct {
	from raft.NodeID
	id   uint64
}

func newChecker(w *world) *checker {
	return &checker{
		w: w, entries: map[raft.Index]raft.Entry{}, leaders: map[raft.Term]raft.NodeID{},
		acknowledged: map[string]acknowledged{}, votes: map[raft.NodeID]raft.HardState{},
		reads:   map[sentRead]bool{},
		onDisks: copies{holders: map[raft.EntryID][]raft.NodeID{}, configurations: map[raft.EntryID]raft.Configuration{}},
	}
}

// applied records and checks the entries that a server has applied. It ignores servers
// that have already crashed: such a process continues to run with a log that is lost,
// and may consider entries committed that are not.
func (c *checker) applied(p *process, entries []raft.Entry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p.stopped.Load() {
		return
	}
	for _, e := range entries {
		known, ok := c.entries[e.Index]
		switch {
		case !ok:
			c.entries[e.Index] = e
			if holders, suffice := c.onDisks.committed(e); !suffice {
				c.w.fail("n%d applies %s %s before a majority has stored it, so an acknowledged write can be lost; it is on the disks of %v",
					p.id, e.Kind, e.ID(), holders)
			}
		case known.Term != e.Term || !bytes.Equal(known.Encoded(), e.Encoded()):
			c.w.fail("n%d applies %s %s, but another server has applied %s %s", p.id, e.Kind, e.ID(), known.Kind, known.ID())
		}
	}
}

func (c *checker) leads(id raft.NodeID, term raft.Term) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if other, ok := c.leaders[term]; ok && other != id {
		c.w.fail("n%d and n%d both lead in term %d", other, id, term)
	}
	c.leaders[term] = id
	c.w.recorder.Annotate(id.String(), fmt.Sprintf("elected in term %d", term))
}

// sent records the vote in a message.
func (c *checker) sent(p *process, m raft.Message) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if isVote(m) && !p.stopped.Load() {
		c.votes[p.id] = raft.HardState{CurrentTerm: m.Term, VotedFor: m.To}
	}
	// A stale read needs a late reply and a write at just the right times, but its cause shows every time.
	if request, ok := m.Body.(*raft.ReadIndex); ok && !p.stopped.Load() {
		read := sentRead{p.id, request.ID}
		if c.reads[read] {
			c.w.fail("n%d sends the read ID %d twice, so a late reply to the first request could answer the second",
				p.id, request.ID)
		}
		c.reads[read] = true
	}
}

func isVote(m raft.Message) bool {
	reply, ok := m.Body.(*raft.RequestVoteReply)
	return ok && reply.Granted && !reply.PreVote
}

// restarts checks that a server remembers its vote. A client would notice the loss only if a second candidate
// happened to ask in the same term.
func (c *checker) restarts(p *process, stored raft.HardState) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if vote, voted := c.votes[p.id]; voted && stored.CurrentTerm <= vote.CurrentTerm && stored != vote {
		c.w.fail("n%d has forgotten its vote for n%d in term %d, so two leaders can be elected in that term", p.id, vote.VotedFor, vote.CurrentTerm)
	}
}

// acknowledge records an acknowledged write.
func (c *checker) acknowledge(key, value string, revision uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.acknowledged[key] = acknowledged{value, revision}
}

// checkAcknowledged checks that a server's local state contains all acknowledged writes.
func (c *checker) checkAcknowledged(p *process) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for key, want := range c.acknowledged {
		item, found, err := p.store.Get([]byte(key))
		if err != nil || !found || string(item.Value) != want.value || item.Revision != want.revision {
			c.w.violation("n%d has lost an acknowledged write: %q is %.40q at revision %d, found %v, error %v; want %.40q at revision %d",
				p.id, key, item.Value, item.Revision, found, err, want.value, want.revision)
			return
		}
	}
}

// changes returns how often a term had a different leader than the previous one.
func (c *checker) changes() (n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var terms []raft.Term
	for term := range c.leaders {
		terms = append(terms, term)
	}
	slices.Sort(terms)
	for i := 1; i < len(terms); i++ {
		if c.leaders[terms[i]] != c.leaders[terms[i-1]] {
			n++
		}
	}
	return n
}
