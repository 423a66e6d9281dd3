package history

import "slices"

// changes reports whether an operation changed the key, or may have.
func changes(op *Operation) bool {
	return !op.Input.Kind.reads() && (op.Output.Outcome == OK || op.Output.Outcome == Unknown)
}

// observations collects what some operations have observed of a key. This determines
// which writes must have happened.
type observations struct {
	store store
	// anyWrite reports that every write may explain every response: it changes a sum, for
	// example.
	anyWrite bool
	// sets are the revisions that writes of values returned, ascending.
	sets      []uint64
	revisions map[uint64]bool
	values    map[Text]bool
	// present reports that the key existed, with an unknown value; absent that it did
	// not exist.
	present, absent bool
	// lowest is the lowest revision that was observed or written. Before it, the key
	// may have been absent from the start, so no earlier deletion is needed as an
	// explanation.
	lowest uint64
}

func (s *contradictionSearch) newObservations() *observations {
	return &observations{store: s.store, anyWrite: s.anyWrite, sets: s.sets, revisions: map[uint64]bool{}, values: map[Text]bool{}, lowest: maxTime}
}

// add adds what an operation observed.
func (s *observations) add(op *Operation) {
	if s.store.model != Revisions {
		s.addByValue(op.Input, op.Output)
		return
	}
	in, out := op.Input, op.Output
	if in.Kind.reads() && out.Found {
		s.values[out.Value] = true
	}
	switch {
	case in.Kind.reads() && !out.Found:
		s.absent = true
	case in.Kind.reads() || out.Outcome == Conflict:
		s.addRevision(out.Revision)
	case in.Kind.compares():
		s.addRevision(in.Expected)
	case in.Kind == Delete && out.Found:
		// It removed the last written value, or one whose revision is not known.
		if i, _ := slices.BinarySearch(s.sets, out.Revision); i > 0 {
			s.addRevision(s.sets[i-1])
		}
	case in.Kind == Delete:
		s.absent = true
	}
	if out.Outcome == OK && out.Revision != 0 {
		s.lowest = min(s.lowest, out.Revision)
	}
}

func (s *observations) addRevision(revision uint64) {
	if revision == 0 {
		s.absent = true
		return
	}
	s.revisions[revision] = true
	s.lowest = min(s.lowest, revision)
}

func (s *observations) addByValue(in Input, out Output) {
	for _, t := range out.Values.texts() {
		s.values[t] = true
	}
	switch {
	case in.Kind.reads() && out.Found:
		s.values[out.Value] = true
	case in.Kind.reads():
		s.absent = true
	case out.Outcome == Conflict: // the key had another value or did not exist
		s.present, s.absent = true, true
	case in.Kind.compares():
		s.values[in.From] = true
	case in.Kind == Create:
		s.absent = true
	}
}

// mayExplain reports whether a write may have produced something that was observed.
// With revisions it is known which write did, unless the write did not return its
// revision.
func (s *observations) mayExplain(write *Operation) bool {
	revision := write.Output.Revision
	switch {
	case !changes(write):
		return false
	case s.anyWrite:
		return true
	case s.revisions[revision]:
		return true
	case write.Input.Kind.deletes():
		return s.absent && (revision == 0 || revision > s.lowest || s.store.initial != nil || s.store.start != nil)
	case s.present || s.values[write.Input.Value] || slices.ContainsFunc(write.Input.Steps.texts(), func(t Text) bool { return s.values[t] }):
		return true
	}
	return s.store.model == Revisions && revision == 0
}
