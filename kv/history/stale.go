package history

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
)

// BrokenRead is a stale read that violates its guarantees.
type BrokenRead struct {
	Operation
	// Reason explains what is wrong.
	Reason string
}

func (b BrokenRead) String() string { return b.Operation.String() + ": " + b.Reason }

const neverWritten = "this value was never written"

// StaleReads returns the stale reads that violate their guarantees. A stale read must
// return a state that existed, and that is not older than the client required:
//
//   - The value was written, with the revision that the read returned.
//   - The state had applied at least the required minimum revision.
//   - The value is the one that the key had in that state. Example: a read requires
//     revision 12 as its minimum, or reports 12 as applied. If the key was written at 9,
//     the read cannot return the value from 5.
//
// A client that always requires the highest revision it has seen therefore never goes
// back in time. Without a minimum, it may, when it changes from one server to another.
// Stores without revisions give only the first guarantee.
func StaleReads(h History) []BrokenRead {
	if !slices.ContainsFunc(h.Operations, func(op Operation) bool { return op.Input.Kind == StaleGet }) {
		return nil
	}
	var broken []BrokenRead
	written, marks := versionsOf(h.Operations), revisionFactsOf(h.Operations)
	byValue := sync.OnceValue(func() writesByValue { return writesByValueOf(h.Operations) })
	for _, op := range h.Operations {
		if op.Input.Kind != StaleGet || op.Output.Outcome != OK {
			continue
		}
		isInitial := h.Initial != nil && op.Output.Found && op.Output.Value == *h.Initial
		if !isInitial && written.neverWritten(op) {
			reason := byValue().explain(keyValue{op.Input.Key, op.Output.Value}, op.Return)
			broken = append(broken, BrokenRead{op, cmp.Or(reason, neverWritten)})
		} else if reason := marks[op.Input.Key].contradict(op); reason != "" {
			broken = append(broken, BrokenRead{op, reason})
		}
	}
	return broken
}

// version is a value that a key had.
type version struct {
	key, value Text
	revision   uint64 // 0 if the write did not return its revision
}

// versions maps each version to the call of its first write.
type versions map[version]int64

func versionsOf(operations []Operation) versions {
	began := versions{}
	for _, op := range operations {
		if !op.Input.Kind.sets() || (op.Output.Outcome != OK && op.Output.Outcome != Unknown) {
			continue
		}
		v := version{op.Input.Key, op.Input.Value, op.Output.Revision}
		if first, ok := began[v]; !ok || op.Call < first {
			began[v] = op.Call
		}
	}
	return began
}

// neverWritten reports whether a read returned a value that had not been written when
// it ended.
func (began versions) neverWritten(read Operation) bool {
	if !read.Output.Found {
		return false
	}
	for _, revision := range []uint64{read.Output.Revision, 0} {
		call, ok := began[version{read.Input.Key, read.Output.Value, revision}]
		if ok && call <= read.Return {
			return false
		}
	}
	return true
}

// revisionFacts are the known writes of one key.
type revisionFacts struct {
	known []revisionFact // ascending
	// deleted is the call of the first deletion with unknown outcome, or maxTime. From
	// then on, the key may be absent, from an unknown revision on.
	deleted int64
}

// revisionFact is a revision at which the key was written or deleted.
type revisionFact struct {
	revision uint64
	present  bool
	call     int64 // of the operation that returned it
}

func revisionFactsOf(operations []Operation) map[Text]*revisionFacts {
	keys := map[Text]*revisionFacts{}
	for _, op := range operations {
		m := keys[op.Input.Key]
		if m == nil {
			m = &revisionFacts{deleted: maxTime}
			keys[op.Input.Key] = m
		}
		deletes := op.Input.Kind.deletes()
		switch out := op.Output; {
		case out.Outcome == Unknown && deletes:
			m.deleted = min(m.deleted, op.Call)
		case op.Input.Kind.reads() && !out.Found:
		case out.Revision != 0: // written, read, or met in a conflict
			m.known = append(m.known, revisionFact{out.Revision, !deletes || out.Outcome == Conflict, op.Call})
		}
	}
	for _, m := range keys {
		slices.SortFunc(m.known, func(a, b revisionFact) int { return cmp.Compare(a.revision, b.revision) })
	}
	return keys
}

// contradict returns what is wrong with a stale read, or an empty string.
func (m *revisionFacts) contradict(read Operation) string {
	least, applied, found := read.Input.MinRevision, read.Output.Applied, read.Output.Revision
	if applied != 0 && applied < least {
		return fmt.Sprintf("it required revision %d, but the state had applied only %d", least, applied)
	}
	if applied != 0 && applied < found && read.Output.Found {
		return fmt.Sprintf("its revision is newer than the state that it was read from, which had applied %d", applied)
	}
	reached := max(least, applied)
	after, _ := slices.BinarySearchFunc(m.known, reached, func(k revisionFact, revision uint64) int {
		if k.revision <= revision {
			return -1
		}
		return 1
	})
	if after == 0 {
		return ""
	}
	last := m.known[after-1]
	switch {
	case read.Output.Found && found < last.revision:
		return fmt.Sprintf("the key was written again at %d, and the state had applied %d", last.revision, reached)
	case !read.Output.Found && applied == 0 && m.deletedLater(after, read.Return):
		return "" // the state may have been newer and included the deletion
	case !read.Output.Found && last.present && m.deleted > read.Return:
		return fmt.Sprintf("the key existed at %d, and the state had applied %d", last.revision, reached)
	}
	return ""
}

// deletedLater reports whether known[from:] includes a deletion that was called by the
// given time.
func (m *revisionFacts) deletedLater(from int, until int64) bool {
	return slices.ContainsFunc(m.known[from:], func(k revisionFact) bool { return !k.present && k.call <= until })
}
