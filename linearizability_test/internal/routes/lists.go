package routes

import (
	"context"
	"fmt"

	"balsa/api/client"
	"balsa/api/wire"
	"balsa/kv/history"
)

// A list reports a revision, and must reflect every change up to it. Otherwise a client that watches from that revision
// never sees the missing changes. Such a list may still be linearizable, so it needs a separate check.

// listed is a version of a key that a list has shown.
type listed struct {
	key      history.Text
	revision uint64
}

// listing is the latest list that has shown a given version of a key.
type listing struct {
	source   string
	revision uint64
}

func (vs *versions) addListed(l listed, in listing) {
	vs.mu.Lock()
	defer vs.mu.Unlock()
	if in.revision > vs.listed[l].revision {
		vs.listed[l] = in
	}
}

func (vs *versions) addPage(n Node, page wire.Page) {
	for _, item := range page.Items {
		vs.addListed(listed{history.Text(item.Key), item.Revision}, listing{fmt.Sprintf("n%d (GET /api/kv)", n.ID), page.Revision})
	}
}

// ListExactly lets the Go client list a key and its neighbors, with one key on each page. The result must be
// the state at the revision that it reports. It also counts as a read of the key, because
// [Clients.CheckLists] does not notice a key that is missing.
func (cs *Clients) ListExactly(ctx context.Context, c *client.Client, key history.Text) {
	var items []client.Item
	in := listing{source: "the Go client (All)"}
	read := cs.Begin(Route{}, history.Input{Kind: history.Get, Key: key}, "")
	defer read.End()
	read.pending.AnsweredBy(in.source)
	for item, err := range c.All(ctx, []byte(key[:len(key)-1]), client.ListOptions{Limit: 1}) {
		if err != nil {
			read.out = noInformation
			return
		}
		items, in.revision = append(items, item), max(in.revision, item.Applied)
	}
	read.out = notFound
	for _, item := range items {
		cs.known.addListed(listed{history.Text(item.Key), item.Revision}, in)
		if history.Text(item.Key) == key {
			read.out = found(string(item.Value), item.Revision)
		}
	}
}

// CheckLists returns an error if a list missed a write at or before the list's revision. Call it at the end, when all
// responses to writes have arrived.
func (cs *Clients) CheckLists() error {
	vs := &cs.known
	vs.mu.Lock()
	defer vs.mu.Unlock()
	for l, in := range vs.listed {
		if next, _ := vs.search(l.key, l.revision+1); next < len(vs.ofKey[l.key]) && vs.ofKey[l.key][next].index <= in.revision {
			return fmt.Errorf("%s: a list at revision %d has %q of revision %d, although the key was changed at revision %d",
				in.source, in.revision, l.key, l.revision, vs.ofKey[l.key][next].index)
		}
	}
	return nil
}
