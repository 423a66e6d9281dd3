package history

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
	"sync"
)

// Change is a change of one key, as a watch of the store has reported it.
type Change struct {
	Revision   uint64
	Key, Value Text
	Deleted    bool
}

// CheckChanges checks the operations on some keys against all changes of these keys, and
// returns the violations. The keys must not exist at the beginning. The changes must include
// all that an operation can have seen, and each write must have a unique value.
//
// Every response contains a revision, so there is no need to search for an order, as [Check]
// does. It is enough to verify that the revisions explain all responses:
//
//  1. The changes are in the order of their revisions.
//  2. Each acknowledged write is a change, and each change belongs to one write.
//  3. Each read returns the value at its revision.
//  4. If one operation has ended before another one began, its revision is not higher.
//
// This takes one pass over a history of any length, and also covers several keys together. It
// does not check stale reads.
func CheckChanges(changes []Change, operations []Operation) []string {
	c := changeChecker{versions: map[Text][]keyVersion{}}
	for i, change := range changes {
		if i > 0 && change.Revision < changes[i-1].Revision {
			c.wrong("the change of %q at revision %d follows one at revision %d", change.Key, change.Revision, changes[i-1].Revision)
		}
		c.add(change)
	}
	c.checkWrites(operations)
	if len(c.violations) == 0 {
		c.checkOrder(operations)
	}
	return c.violations
}

type changeChecker struct {
	versions   map[Text][]keyVersion // of each key, in the order of their revisions
	violations []string
}

// keyVersion is a state of one key.
type keyVersion struct {
	Change
	explained bool // by an operation
}

func (c *changeChecker) wrong(format string, args ...any) {
	c.violations = append(c.violations, fmt.Sprintf(format, args...))
}

func (c *changeChecker) add(change Change) {
	versions := c.versions[change.Key]
	if n := len(versions); n > 0 && versions[n-1].Revision == change.Revision {
		c.wrong("the change of %q at revision %d was reported twice", change.Key, change.Revision)
		return
	}
	c.versions[change.Key] = append(versions, keyVersion{Change: change})
}

// at returns the version of a key with this revision, or nil.
func (c *changeChecker) at(key Text, revision uint64) *keyVersion {
	versions := c.versions[key]
	i := sort.Search(len(versions), func(i int) bool { return versions[i].Revision >= revision })
	if i == len(versions) || versions[i].Revision != revision {
		return nil
	}
	return &versions[i]
}

// writtenState identifies the effect of a write on a key.
type writtenState struct {
	key, value Text
	deleted    bool
}

// checkWrites finds the operation that each change belongs to.
func (c *changeChecker) checkWrites(operations []Operation) {
	unknown := map[writtenState]int{}
	for _, op := range operations {
		effect := writtenState{op.Input.Key, op.Input.Value, op.Input.Kind.deletes()}
		switch {
		case op.Input.Kind.reads() || op.deletesNothing():
		case op.Output.Outcome == Unknown:
			unknown[effect]++
		case op.Output.Outcome == OK:
			v := c.at(op.Input.Key, op.Output.Revision)
			switch {
			case v == nil:
				c.wrong("client %d got revision %d for its %s of %q, but this change was not reported", op.Client, op.Output.Revision, op.Input.Kind, op.Input.Key)
			case v.explained:
				c.wrong("two writes of %q got revision %d", op.Input.Key, op.Output.Revision)
			case v.Value != op.Input.Value || v.Deleted != effect.deleted:
				c.wrong("client %d wrote %q to %q at revision %d, but the change has value %q", op.Client, op.Input.Value, op.Input.Key, v.Revision, v.Value)
			default:
				v.explained = true
			}
		}
	}
	byValue := sync.OnceValue(func() writesByValue { return c.writesByValue(operations) })
	for key, versions := range c.versions {
		for _, v := range versions {
			effect := writtenState{key, v.Value, v.Deleted}
			if v.explained {
				continue
			}
			if unknown[effect]--; unknown[effect] >= 0 {
				continue
			}
			if reason := byValue().explain(keyValue{key, v.Value}, maxTime); reason != "" && !v.Deleted {
				c.wrong("no response explains the change of %q at revision %d: %s", key, v.Revision, reason)
			} else {
				c.wrong("no client made the change of %q at revision %d (value %q, deleted %v)", key, v.Revision, v.Value, v.Deleted)
			}
		}
	}
}

// writesByValue includes the revisions that only the changes show.
func (c *changeChecker) writesByValue(operations []Operation) writesByValue {
	all := writesByValueOf(operations)
	for key, versions := range c.versions {
		for _, v := range versions {
			if !v.Deleted {
				all.addRevision(keyValue{key, v.Value}, v.Revision)
			}
		}
	}
	return all
}

// placed is an operation with the lowest revision at which it can have taken place.
type placed struct {
	Operation
	revision uint64
}

// checkOrder checks reads, and the order in time. It visits the operations in the order of
// their calls, and knows the highest revision that was reached before each call.
func (c *changeChecker) checkOrder(operations []Operation) {
	var calls []*placed
	for _, op := range operations {
		if op.Input.Kind != StaleGet && (op.Output.Outcome == OK || op.Output.Outcome == Conflict) {
			calls = append(calls, &placed{Operation: op})
		}
	}
	returns := slices.Clone(calls)
	slices.SortFunc(calls, func(a, b *placed) int { return cmp.Compare(a.Call, b.Call) })
	slices.SortFunc(returns, func(a, b *placed) int { return cmp.Compare(a.Return, b.Return) })
	highest := &placed{}
	for _, op := range calls {
		for ; returns[0].Return < op.Call; returns = returns[1:] {
			if returns[0].revision > highest.revision {
				highest = returns[0]
			}
		}
		var possible bool
		if op.revision, possible = c.place(op.Operation, highest.revision); !possible {
			c.wrong("client %d saw %q with revision %d and value %q, but client %d had already reached revision %d",
				op.Client, op.Input.Key, op.Output.Revision, op.Output.Value, highest.Client, highest.revision)
			return
		}
	}
}

// place returns the lowest revision at which an operation can have taken place, and whether
// that is possible once the given revision has been reached.
func (c *changeChecker) place(op Operation, reached uint64) (revision uint64, possible bool) {
	revision = op.Output.Revision
	if op.deletesNothing() || op.Input.Kind == Get && !op.Output.Found {
		revision = 0
	} else if !op.Input.Kind.reads() && op.Output.Outcome == OK {
		return revision, revision > reached
	}
	// A read or a failed comparison has seen a version, which lasted until the next one.
	versions := c.versions[op.Input.Key]
	if revision != 0 {
		v := c.at(op.Input.Key, revision)
		if v == nil || v.Deleted || op.Input.Kind == Get && v.Value != op.Output.Value {
			return 0, false
		}
		next := sort.Search(len(versions), func(i int) bool { return versions[i].Revision > revision })
		return revision, next == len(versions) || versions[next].Revision > reached
	}
	// The key did not exist.
	i := sort.Search(len(versions), func(i int) bool { return versions[i].Revision > reached }) - 1
	if i < 0 {
		return 0, true
	}
	for ; i < len(versions); i++ {
		if versions[i].Deleted {
			return versions[i].Revision, true
		}
	}
	return 0, false
}
