package gossip

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"slices"
	"time"
)

// ConflictKind is the kind of a [Conflict].
type ConflictKind string

const (
	// ConflictID means that nodes with different data directories claim the same ID.
	ConflictID ConflictKind = "duplicate-id"
	// ConflictInstance means that a data directory was copied, and both copies are in
	// use.
	ConflictInstance ConflictKind = "duplicate-instance"
	// ConflictCluster means that a node of another cluster was found.
	ConflictCluster ConflictKind = "foreign-cluster"
	// ConflictMeta means that a node announced data that cannot be decoded, because it
	// runs another version or is not a balsa node.
	ConflictMeta ConflictKind = "unreadable"
	// ConflictKey means that a node has another gossip key, or that only one of two nodes
	// has a key.
	ConflictKey ConflictKind = "gossip-key"
)

// Conflict is a problem found by gossip that only an operator can resolve.
type Conflict struct {
	Kind ConflictKind
	// ID is the ID that is claimed twice, or the ID of the node of another cluster. It
	// is 0 if unknown.
	ID uint64
	// Addr is the gossip address of the conflicting node, as ip:port. Of two that claim one
	// ID, it is the one that must stop. It is empty for ConflictKey: any process can cause
	// that conflict, so only the last one is listed.
	Addr string
	// Cluster is the ID of the other cluster, for ConflictCluster.
	Cluster UUID
	// IsSeed reports whether that cluster's node has answered at the address of a seed.
	IsSeed bool
	// Message describes the conflict and what to do about it.
	Message string
	// First and Last are the times at which it was first and last seen.
	First, Last time.Time

	run string // of that cluster's node
}

const (
	// conflictRetention is how long a conflict is reported after it was last seen. It
	// is well over the interval at which a lasting conflict is seen again.
	conflictRetention = 2 * time.Minute
	// maxConflicts limits the memory used for conflicts.
	maxConflicts = 64
)

type conflictKey struct {
	kind ConflictKind
	addr string
}

// listConflicts returns the conflicts in a stable order.
func (v *view) listConflicts() []Conflict {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.dropOldConflicts()
	var list []Conflict
	for _, c := range v.conflicts {
		c.IsSeed = c.run != "" && slices.Contains(slices.Collect(maps.Values(v.seeds)), c.run)
		list = append(list, *c)
	}
	slices.SortFunc(list, func(a, b Conflict) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.ID, b.ID), cmp.Compare(a.Addr, b.Addr))
	})
	return list
}

func (v *view) dropOldConflicts() {
	for key, c := range v.conflicts {
		if time.Since(c.Last) > conflictRetention {
			delete(v.conflicts, key)
			v.changed()
		}
	}
}

// dropResolved deletes the conflicts that a valid node at this address has probably resolved. If
// it has not, they are soon seen again. Conflicts about IDs remain, because the nodes in them are
// valid, too.
func (v *view) dropResolved(addr string) {
	delete(v.conflicts, conflictKey{ConflictCluster, addr})
	delete(v.conflicts, conflictKey{ConflictMeta, addr})
	delete(v.conflicts, conflictKey{ConflictKey, ""})
}

// dropIDConflicts deletes the conflicts about the ID of a run that is gone, unless several others still
// claim it. A conflict about a member's copy remains, because the copy stops by itself, before an operator
// could notice it.
func (v *view) dropIDConflicts(gone *record) {
	claims := 0
	for _, r := range v.runs {
		if r.alive && r.id == gone.id {
			claims++
		}
	}
	maps.DeleteFunc(v.conflicts, func(_ conflictKey, c *Conflict) bool {
		return claims < 2 && c.ID == gone.id &&
			(c.Kind == ConflictID || c.Kind == ConflictInstance && gone.cluster == UUID{})
	})
}

// recordConflict records that a conflict was seen now.
func (v *view) recordConflict(c Conflict) {
	now := time.Now()
	c.First, c.Last = now, now
	key := conflictKey{c.Kind, c.Addr}
	old := v.conflicts[key]
	switch {
	case old != nil:
		c.First = old.First
		if c.run != old.run {
			v.changed()
		}
	case len(v.conflicts) >= maxConflicts:
		return // an operator has enough to resolve already
	default:
		v.changed()
	}
	v.conflicts[key] = &c
}

// recordIDConflict records that two processes claim the same ID.
func (v *view) recordIDConflict(older, newer *record) {
	c := Conflict{Kind: ConflictID, ID: older.id, Addr: newer.addr}
	c.Message = fmt.Sprintf("two nodes claim ID %d: one at %s with data directory %s, one at %s with data directory %s; "+
		"stop the wrong one, and start it with an ID that no node has used and a new data directory",
		older.id, older.addr, older.instance, newer.addr, newer.instance)
	if member := cmp.Or(older.cluster, newer.cluster); older.cluster != newer.cluster && v.own.cluster == (UUID{}) {
		c.Message = fmt.Sprintf("two nodes claim ID %d, at %s and at %s, and one of them belongs to cluster %s: "+
			"give a new node of that cluster an ID that no node has used, "+
			"and the nodes of a separate cluster their own cluster name", older.id, older.addr, newer.addr, member)
	}
	if older.instance == newer.instance {
		c.Kind = ConflictInstance
		c.Message = fmt.Sprintf("node %d runs twice from copies of one data directory (%s), at %s and at %s; "+
			"the second one must stay stopped, because it joined or returned later, or has the older log. "+
			"Do not delete its directory, which may have acknowledged writes that the first one lacks: set it aside. "+
			"To add its machine to the cluster, start it with a new data directory and an ID that no node has used, "+
			"or with the same ID after you have stopped the first one and removed the member",
			older.id, older.instance, older.addr, newer.addr)
		delete(v.conflicts, conflictKey{ConflictInstance, older.addr}) // from before the order was known
	}
	v.recordConflict(c)
}

func (v *view) recordOtherCluster(run, addr string, m meta) {
	if addr == v.runs[v.run].addr {
		return // this node has the address now, so the other one is gone
	}
	v.recordConflict(Conflict{
		Kind: ConflictCluster, ID: m.id, Addr: addr, Cluster: m.cluster,
		run: run,
		Message: fmt.Sprintf("node %d at %s belongs to cluster %s, this node to cluster %s: two clusters meet in gossip; "+
			"if both should exist, give each its own cluster name; if one was created by mistake, "+
			"set its data directories aside, and let its nodes join the other", m.id, addr, m.cluster, v.own.cluster),
	})
}

// recordOtherKey implements transport.reportKey.
func (v *view) recordOtherKey(remote net.Addr, reason keyError) {
	host, _, err := net.SplitHostPort(remote.String())
	if err != nil {
		host = remote.String()
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.recordConflict(Conflict{Kind: ConflictKey, Message: fmt.Sprintf("the node at %s %s", host, string(reason))})
}

func (v *view) recordInvalidMeta(addr string, err error) {
	v.recordConflict(Conflict{
		Kind: ConflictMeta, Addr: addr,
		Message: fmt.Sprintf("rejected the node at %s: %v", addr, err),
	})
}
