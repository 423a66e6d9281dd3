package routes

import (
	"fmt"

	"balsa/api/wire"
	"balsa/kv/history"
)

// A list names the revision that it reflects. A client that watches from there misses every change that the list
// lacks, although the list itself may be linearizable.

// listed is a version of a key that a list has shown.
type listed struct {
	key      history.Text
	revision uint64
}

// listing is the latest list that has shown it.
type listing struct {
	node, revision uint64
}

func (vs *versions) addPage(n Node, page wire.Page) {
	vs.mu.Lock()
	defer vs.mu.Unlock()
	for _, item := range page.Items {
		if l := (listed{history.Text(item.Key), item.Revision}); page.Revision > vs.listed[l].revision {
			vs.listed[l] = listing{n.ID, page.Revision}
		}
	}
}

// CheckLists returns an error if a list has lacked a write up to its revision. Call it at the end, when all
// responses to writes have arrived.
func (cs *Clients) CheckLists() error {
	vs := &cs.known
	vs.mu.Lock()
	defer vs.mu.Unlock()
	for l, in := range vs.listed {
		if next, _ := vs.search(l.key, l.revision+1); next < len(vs.ofKey[l.key]) && vs.ofKey[l.key][next].index <= in.revision {
			return fmt.Errorf("n%d (GET /api/kv): a list at revision %d has %q of revision %d, although the key was changed at revision %d",
				in.node, in.revision, l.key, l.revision, vs.ofKey[l.key][next].index)
		}
	}
	return nil
}
