package torture

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"balsa/kv/history"
)

// checkStreams compares the operations on a key with the changes that every stream has received.
// until is the revision of a list that began after these operations.
func (r *Run) checkStreams(k *key, until uint64) {
	operations := k.recorder.History().Operations
	created, highest := until, uint64(0)
	for _, op := range operations {
		if op.Output.Revision != 0 {
			created, highest = min(created, op.Output.Revision), max(highest, op.Output.Revision)
		}
	}
	if until != 0 && until < highest {
		k.misordered = fmt.Sprintf("a list returned revision %d, but key %q had already reached revision %d", until, k.name, highest)
	}
	var found watchFindings
	for _, s := range r.streams {
		changes, err := s.take(k.name, created, until)
		if err != nil {
			if !errors.Is(err, errGap) {
				k.unchecked = append(k.unchecked, err.Error())
			}
			continue
		}
		r.watched.Add(int64(len(changes)))
		wrong := history.CheckChanges(changes, operations)
		if len(wrong) == 0 {
			continue
		}
		// Either the watch or a response to a client is wrong. Blame the watch only if it contradicts the writes alone.
		ofWatch := history.CheckChanges(changes, writesUpTo(until, operations))
		if len(ofWatch) == 0 && k.misordered == "" {
			k.misordered = wrong[0]
		}
		for _, text := range ofWatch {
			found.add(s, s.name+": "+text)
		}
	}
	k.wrong = append(k.wrong, found.texts()...)
}

// writesUpTo returns the operations that may have made a change up to a revision. They have no
// times, so that they cannot be out of order.
func writesUpTo(revision uint64, operations []history.Operation) (writes []history.Operation) {
	for _, op := range operations {
		if !isRead(op.Input) && op.Output.Outcome != history.Conflict && op.Output.Revision <= revision {
			op.Call, op.Return = 0, 0
			writes = append(writes, op)
		}
	}
	return writes
}

// streamViolations returns the violations that the streams found without the history. Call it after they have ended.
func (r *Run) streamViolations() []string {
	var found watchFindings
	for _, s := range r.streams {
		for _, text := range s.wrong {
			found.add(s, text)
		}
	}
	return found.texts()
}

// watchFindings merges findings that differ only in the watch's name. All nodes run the same code,
// so their watches usually find the same.
type watchFindings []watchFinding

type watchFinding struct {
	before, after string // the text around the name; after is empty if it has no name
	streams       []*stream
}

func (all *watchFindings) add(s *stream, text string) {
	before, after, _ := strings.Cut(text, s.name)
	switch i := slices.IndexFunc(*all, func(f watchFinding) bool { return f.before == before && f.after == after }); {
	case i < 0 && len(*all) < maxFindings:
		*all = append(*all, watchFinding{before, after, []*stream{s}})
	case i >= 0 && !slices.Contains((*all)[i].streams, s):
		(*all)[i].streams = append((*all)[i].streams, s)
	}
}

func (all watchFindings) texts() (texts []string) {
	for _, f := range all {
		name := f.streams[0].name
		if f.after == "" {
			name = ""
		} else if len(f.streams) > 1 {
			name += fmt.Sprintf(" (and %d more)", len(f.streams)-1)
		}
		texts = append(texts, f.before+name+f.after)
	}
	return texts
}
