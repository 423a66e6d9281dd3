package history

import "slices"

// Registers without revisions. If a single operation has written a value, all responses that
// show it come between this write and the next one. Their number is in the cell, because this
// excludes many orders.

func (o *object) content(v *value) cell {
	if v == nil || v.writes != 1 || o.appends {
		return cell{value: v}
	}
	return cell{value: v, number: int64(v.seen)}
}

// found returns the value that a read returned, or nil.
func (o *object) found(out Output) *value {
	if !out.Found {
		return nil
	}
	return o.value(0, out.Value)
}

func (o *object) read(i int, v *value) {
	o.shows(v)
	o.do(i, func(c cell) (cell, bool) {
		if c.value != v {
			return c, false
		}
		c.number = max(0, c.number-1)
		return c, true
	})
}

func (o *object) write(i int, v *value) {
	o.writes(v)
	o.do(i, func(c cell) (cell, bool) { return o.content(v), c.number == 0 })
}

// compare translates an operation that compares the old value.
func (o *object) compare(op *Operation, old, v *value) {
	if op.Output.Outcome != Conflict {
		o.read(0, old)
		o.write(0, v)
		return
	}
	o.anyValue = true
	if old != nil {
		old.isMentioned = true
	}
	o.do(0, func(c cell) (cell, bool) { return c, c.value != old })
}

func (o *object) appendText(end Text) {
	o.appends = true
	o.do(0, func(c cell) (cell, bool) {
		if c.value != nil {
			return cell{value: o.value(0, c.value.text+end)}, true
		}
		return cell{value: o.value(0, end)}, true
	})
}

// Registers with revisions. Every change, including a deletion, has a revision, and the
// revisions of a key strictly increase. The field more of a cell is the revision. That of a
// write of unknown outcome is not known until a response shows it. Until then, more is the
// lowest revision that it can have.

const unknownRevision = -1 // in the field number

// revision is what the operations reveal about a revision.
type revision struct {
	isWritten bool  // by an operation that succeeded
	seen      int64 // number of responses that show it
	previous  int64 // the next lower revision that a write returned
}

func (o *object) revision(n int64) *revision {
	facts := o.cells[0]
	r := facts.revisions[n]
	if r == nil {
		if facts.revisions == nil {
			facts.revisions = map[int64]*revision{}
		}
		r = &revision{}
		facts.revisions[n] = r
	}
	return r
}

func (o *object) orderRevisions() {
	slices.Sort(o.knownRevisions)
	o.knownRevisions = slices.Compact(o.knownRevisions) // see deleteNothing
	for i, n := range o.knownRevisions {
		if i > 0 {
			o.revision(n).previous = o.knownRevisions[i-1]
		}
	}
}

// observe translates the part of an operation that shows a revision, or expects it. 0 means
// that the key does not exist. The value is nil if it is not known.
func (o *object) observe(revision uint64, v *value) {
	n := int64(revision)
	if n == 0 {
		o.do(0, func(c cell) (cell, bool) { return c, c.value == nil })
		return
	}
	o.shows(v)
	o.anyValue = o.anyValue || v == nil
	r, isShown := o.revision(n), int64(0)
	if o.current.ret != never {
		isShown = 1
	}
	r.seen += isShown
	o.do(0, func(c cell) (cell, bool) {
		if c.value == nil || (v != nil && c.value != v) {
			return c, false
		}
		if c.number == unknownRevision && !r.isWritten && n >= c.more {
			c.number, c.more = r.seen, n
		}
		c.number -= isShown
		return c, c.more == n && c.number >= 0
	})
}

func (o *object) getRevision(out Output) {
	switch {
	case !out.Found:
		o.observe(0, nil) // its revision can only be the store's, as in etcd
	case out.Revision == 0:
		o.do(0, impossible)
	default:
		o.observe(out.Revision, o.found(out))
	}
}

func (o *object) putRevision(op *Operation) {
	v := o.value(0, op.Input.Value)
	o.writes(v)
	o.newRevision(op, func(c cell, n int64) (cell, bool) {
		if n == 0 {
			return cell{value: v, number: unknownRevision, more: c.more + 1}, true
		}
		return cell{value: v, number: o.revision(n).seen, more: n}, true
	})
}

func (o *object) deleteRevision(op *Operation) {
	if op.deletesNothing() {
		o.deleteNothing(int64(op.Output.Revision))
		return
	}
	o.anyValue = true
	o.newRevision(op, func(c cell, n int64) (cell, bool) {
		return cell{more: max(n, c.more+1)}, c.value != nil // without a key, it has no effect
	})
}

// deletesNothing reports whether a deletion has succeeded without finding the key.
func (o *Operation) deletesNothing() bool {
	return o.Input.Kind.deletes() && o.Output.Outcome == OK && !o.Output.Found
}

// deleteNothing translates the deletion of a missing key. It changes nothing, so it needs no new
// revision: etcd returns its current one, and other stores return none.
func (o *object) deleteNothing(n int64) {
	if n == 0 {
		o.observe(0, nil)
		return
	}
	r := o.revision(n)
	o.knownRevisions = append(o.knownRevisions, n)
	o.do(0, func(c cell) (cell, bool) { return cell{more: n}, c.value == nil && r.previous <= c.more && c.more <= n })
}

// newRevision translates the part of a write that creates a revision. change receives 0 if
// the revision is not known.
func (o *object) newRevision(op *Operation, change func(c cell, n int64) (cell, bool)) {
	n, succeeded := int64(op.Output.Revision), op.Output.Outcome == OK
	r := o.revision(n)
	if succeeded {
		r.isWritten = true
		o.knownRevisions = append(o.knownRevisions, n)
	}
	o.do(0, func(c cell) (cell, bool) {
		isNext := n > c.more && (!succeeded || c.more >= r.previous)
		if c.number > 0 || (!isNext && (succeeded || n != 0)) {
			return c, false
		}
		return change(c, n)
	})
}

// compareRevision translates an operation that compares the old revision.
func (o *object) compareRevision(op *Operation, change func(*Operation)) {
	switch {
	case op.Output.Outcome != Conflict:
		o.observe(op.Input.Expected, nil)
		change(op)
	case op.Output.Revision == op.Input.Expected:
		o.do(0, impossible)
	default:
		o.observe(op.Output.Revision, nil)
	}
}
