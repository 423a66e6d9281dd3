package node

import (
	"cmp"
	"fmt"
	"math"

	"balsa/raft"
)

// comparison checks entries that a leader sends although the log already has their indexes and
// terms. The core would take them for equal, which is wrong if a term has had two leaders: see
// raft/diverged.go. Such entries are rare, except after a restart.
type comparison struct {
	// The log is known to equal that of the leader of term, up to entry last.
	term raft.Term
	last raft.Index
	// held are the AppendEntries that wait while the comparer reads the entries of the first one.
	// The later ones would make the core acknowledge these entries.
	held []raft.Message
}

// maxHeld limits comparison.held while the disk is stalled. Further messages are dropped.
const maxHeld = 256

// indexRange is the entries from first to last.
type indexRange struct{ first, last raft.Index }

// holdForComparison reports whether a message must wait until entries are compared.
func (l *loop) holdForComparison(m raft.Message) bool {
	request, ok := m.Body.(*raft.AppendEntries)
	c := &l.comparison
	if !ok || m.Term < l.core.Term() {
		return false
	}
	if len(c.held) > 0 {
		if len(c.held) < maxHeld {
			c.held = append(c.held, m)
		}
		return true
	}
	var repeated indexRange
	for _, e := range request.Entries {
		if (m.Term != c.term || e.Index > c.last) && l.hasEntry(e.ID()) {
			repeated = indexRange{cmp.Or(repeated.first, e.Index), e.Index}
		}
	}
	if repeated.first != 0 {
		c.held = append(c.held, m)
		l.node.comparer.add(repeated)
		return true
	}
	if l.hasEntry(request.Prev) { // otherwise the core rejects the entries
		c.passed(m)
	}
	return false
}

func (l *loop) hasEntry(id raft.EntryID) bool {
	term, known := l.core.TermAt(id.Index)
	return known && term == id.Term
}

// passed records that the entries of an AppendEntries need no further comparison.
func (c *comparison) passed(m raft.Message) {
	if m.Term != c.term {
		c.term, c.last = m.Term, 0
	}
	request := m.Body.(*raft.AppendEntries)
	c.last = max(c.last, request.Prev.Index+raft.Index(len(request.Entries)))
}

// readStored is the comparer. It reads entries from the log.
func (n *Node) readStored(ranges []indexRange) error {
	for _, r := range ranges {
		entries, err := n.cfg.Log.Entries(r.first, r.last, math.MaxInt)
		if err != nil {
			return fmt.Errorf("reading the log to compare it with the leader's failed: %w", err)
		}
		n.inbox.stored(entries)
	}
	return nil
}

// compare passes the held messages to the core, unless the first differs from the stored entries.
func (l *loop) compare(stored []raft.Entry) {
	held := l.comparison.held
	l.comparison.held = nil
	if l.refuses(held[0], l.guard.CheckStored(held[0], stored)) {
		held = held[1:]
	} else {
		l.comparison.passed(held[0])
	}
	for _, m := range held {
		l.receive(m)
	}
}
