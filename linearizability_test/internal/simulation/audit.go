package simulation

import (
	"fmt"
	"math/bits"

	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/raft"
	"balsa/raft/logstore"
)

// A buggy log store might skip the sync for only some batches, such as long ones or those without entries. The power
// seldom fails right after such a batch. So for each kind of batch, one audit opens a copy of the disk as a power
// failure would leave it.

// batchKind contains the properties of a batch that might make a log store skip the sync.
type batchKind struct {
	writes, entries, bytes int // their orders of magnitude
	truncates, resets      bool
}

func kindOf(writes []raft.Write) (k batchKind) {
	var entries, size uint
	for _, w := range writes {
		k.truncates, k.resets = k.truncates || w.TruncateFrom != 0, k.resets || w.Reset != nil
		for _, e := range w.Entries {
			entries, size = entries+1, size+uint(e.Size())
		}
	}
	k.writes, k.entries, k.bytes = min(len(writes), 2), bits.Len(entries), bits.Len(size)/4
	return k
}

// savedBatch is the result of a call of Save.
type savedBatch struct {
	kind batchKind
	hard raft.HardState
	last raft.EntryID // zero if the last write had no entries
}

func newSavedBatch(writes []raft.Write) *savedBatch {
	w := writes[len(writes)-1]
	saved := &savedBatch{kind: kindOf(writes), hard: w.HardState}
	if n := len(w.Entries); n > 0 {
		saved.last = w.Entries[n-1].ID()
	}
	return saved
}

func (w *world) needsAudit(saved *savedBatch) bool {
	_, done := w.audited.Load(saved.kind)
	return w.plan.audits && !done
}

// audit checks that a batch which the log store has reported as durable would survive a power failure.
func (p *process) audit(saved *savedBatch) {
	remains := p.disk.clone(0)
	if p.stopped.Load() {
		return
	}
	p.w.audited.Store(saved.kind, true)
	if err := saved.findIn(remains, p.id); err != nil {
		p.w.fail("n%d reports a write to its log as durable, but a power failure would lose it: %v", p.id, err)
	}
}

func (saved *savedBatch) findIn(disk *vfs.MemFS, id raft.NodeID) error {
	store, err := logstore.Open("data/log", logstore.Options{NodeID: id, FS: disk, Fatal: func(m string) { panic(m) }})
	if err != nil {
		return err
	}
	defer store.Close()
	hard, log, err := store.State()
	last := raft.EntryID{Term: log.Start.Term, Index: log.Last}
	if n := len(log.Spans); n > 0 {
		last.Term = log.Spans[n-1].Term
	}
	switch {
	case err != nil:
		return err
	case store.Stats().Entries > 0:
		return fmt.Errorf("only the tail marker has entry %s", last)
	case hard != saved.hard:
		return fmt.Errorf("the disk has the term and vote %v instead of %v", hard, saved.hard)
	case saved.last.Index != 0 && last != saved.last:
		return fmt.Errorf("the log on the disk ends with entry %s instead of %s", last, saved.last)
	}
	return nil
}
