package simulation

import (
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/kv"
	"balsa/raft"
	"balsa/raft/node"
)

// checkState compares the state that a server has loaded from its disk, or received as
// a snapshot, with a replay of the log up to the same entry. The replay runs the same code in other batches, so
// either of them may be wrong.
func (p *process) checkState() {
	last, err := p.state.Applied()
	if err != nil || last.Index == 0 {
		return // Applied never fails, and an empty state needs no check
	}
	own, err := contentsOf(p.id.String(), p.state)
	if err != nil {
		if !p.stopped.Load() && p.diskFailure.Load() == nil {
			p.w.fail("n%d cannot read its state: %v", p.id, err)
		}
		return
	}
	switch replayed, err := p.w.checker.replay(last); {
	case errors.Is(err, errUnknownEntry), p.stopped.Load():
	case err != nil:
		p.w.fail("n%d has applied entry %s, but a replay of the log fails: %v", p.id, last, err)
	case !own.equal(replayed):
		p.w.fail("after entry %s, n%d and a replay of the log have different states, and either may be wrong:\n%s",
			last, p.id, own.differences(replayed))
	default:
		p.w.seen.statesChecked.Add(1)
	}
}

// compareStates checks that servers which have applied the same entries have the same state.
func (w *world) compareStates(when string, members []*process) {
	var first contents
	for i, p := range members {
		own, err := contentsOf(p.id.String(), p.state)
		switch {
		case err != nil:
			w.fail("%s, n%d cannot read its state: %v", when, p.id, err)
			return
		case i == 0:
			first = own
		case !first.equal(own):
			w.fail("%s, n%d and n%d have different states:\n%s", when, members[0].id, p.id, first.differences(own))
		}
	}
}

// errUnknownEntry means that the checker lacks an entry, because the server that applied it crashed at that moment.
var errUnknownEntry = errors.New("unknown entry")

// replay returns the state after applying all entries up to last.
func (c *checker) replay(last raft.EntryID) (contents, error) {
	var entries []raft.Entry
	c.mu.Lock()
	for i := raft.Index(1); i <= last.Index; i++ {
		e, ok := c.entries[i]
		if !ok {
			c.mu.Unlock()
			return contents{}, errUnknownEntry
		}
		entries = append(entries, e)
	}
	c.mu.Unlock()
	if len(entries) > 0 && entries[len(entries)-1].ID() != last {
		return contents{}, fmt.Errorf("entry %d is of term %d", last.Index, entries[len(entries)-1].Term)
	}
	s, err := kv.OpenState("state", kv.Options{
		Identity: kv.Identity{Cluster: testCluster, Node: 1}, FS: vfs.NewMem(), CacheBytes: 1 << 20,
		Fatal: func(err error) { panic(err) },
	})
	if err != nil {
		panic(err)
	}
	defer s.Close()
	if _, err := s.Apply(entries); err != nil {
		return contents{}, err
	}
	return contentsOf("the replay", s)
}

// contents are all replicated records of a state, as the chunks of a snapshot.
type contents struct {
	owner  string
	chunks []string
}

func (c contents) equal(other contents) bool { return slices.Equal(c.chunks, other.chunks) }

func contentsOf(owner string, s *kv.State) (contents, error) {
	c := contents{owner: owner}
	src, err := s.Snapshot()
	if err != nil {
		return c, err
	}
	defer src.Close()
	if err := src.Seek(node.Position{}); err != nil {
		return c, err
	}
	for last := false; !last; {
		chunk, err := src.Next()
		if err != nil {
			return c, err
		}
		c.chunks = append(c.chunks, string(chunk.Data))
		last = chunk.Last
	}
	return c, nil
}
