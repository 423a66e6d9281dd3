package client

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"

	"balsa/api/wire"
)

// cluster is the cluster that requests are meant for. Revisions and the numbers of sessions have a
// meaning in only one cluster, so every request names it, and the nodes of other clusters refuse it.
type cluster struct {
	// id is nil until a node has sent one. A restore changes it: see isReplaced.
	id atomic.Pointer[string]
}

func clusterWithID(id string) *cluster {
	c := new(cluster)
	if id != "" {
		c.id.Store(&id)
	}
	return c
}

// String returns the ID, or "" if that is not known.
func (c *cluster) String() string {
	if id := c.id.Load(); id != nil {
		return *id
	}
	return ""
}

// ClusterID returns the ID of the cluster that the sessions and revisions of this client belong
// to, or "" if no node has sent it yet. If you pass a revision or the token of a lock to another
// process, pass the ID with it, for Config.ClusterID.
func (c *Client) ClusterID() string { return c.first.String() }

// check learns the ID from the first response that has one. It returns an error if a response comes
// from another cluster.
func (c *cluster) check(a *answer) *Error {
	id := a.header.Get(wire.HeaderCluster)
	refused := a.status == http.StatusMisdirectedRequest // the ID may have changed since the request
	if id == "" || !refused && (id == c.String() || c.id.CompareAndSwap(nil, new(id)) || id == c.String()) {
		return nil
	}
	problem := wire.NewProblem(wire.OtherCluster, fmt.Sprintf(
		"this node belongs to cluster %s, not to %s: check the addresses. If the cluster was replaced or restored, start again and read the keys anew", id, c))
	if a.writes && !refused {
		// The request was sent before the ID was known, or a proxy has removed it.
		return &Error{Kind: ErrOutcomeUnknown, Address: a.address, Problem: problem}
	}
	return &Error{Kind: ErrOtherCluster, Address: a.address, Problem: problem, found: id, retryable: true}
}

// continues reports whether the cluster with the given ID was restored or recovered from an earlier
// one, or from the same one as that. The last 12 digits of such an ID are the first 12 of the SHA-256
// of the original cluster's ID.
func continues(id, earlier string) bool {
	const group = 12
	hash := sha256.Sum256([]byte(earlier))
	return len(earlier) > group &&
		(strings.HasSuffix(id, "-"+hex.EncodeToString(hash[:group/2])) || strings.HasSuffix(id, earlier[len(earlier)-group-1:]))
}

// otherClusters has the IDs that nodes of other clusters have sent during one operation, by the index
// of the node, and "" for the nodes that do not respond.
type otherClusters map[int]string

// isReplaced records the error of an attempt, and reports whether all addresses belong to other
// clusters than the given one. If they belong to the same, later operations use that one, unless
// they depend on the first. A single node that is down or has stayed prevents this: the client
// must not go back and forth between two clusters.
//
// A cluster that continues the given one is no replacement. It has ended all sessions, and issues no
// revision again, so it refuses by itself what depends on the past. It may also have fewer nodes.
// So it takes the place of the given one as soon as no address has any other.
func (c *Client) isReplaced(in *cluster, seen *otherClusters, at int, err *Error) bool {
	_, left := err.Cause.(*otherLeader)
	earlier := in.id.Load()
	if left || earlier == nil || err.found == *earlier || err.found == "" && err.Problem != nil {
		delete(*seen, at)
		return false
	}
	if *seen == nil {
		*seen = otherClusters{}
	}
	(*seen)[at] = err.found
	if len(*seen) < len(c.nodes) {
		return false
	}
	ids := slices.Compact(slices.Sorted(maps.Values(*seen)))
	last, someDown := ids[len(ids)-1], ids[0] == ""
	if someDown {
		ids = ids[1:]
	}
	switch follows := len(ids) == 1 && !c.onlyFirst; {
	case follows && (last == *earlier || continues(last, *earlier)): // another operation may have been faster
		in.id.CompareAndSwap(earlier, &last)
		*seen = nil
		return false
	case follows && !someDown:
		c.current.CompareAndSwap(in, clusterWithID(last))
	}
	return !someDown
}

// clusterOf returns the cluster for an operation with a revision from the caller. The client cannot
// know when the caller has got it, so it must assume the first cluster. 0 means the same in all.
func (c *Client) clusterOf(revision uint64) *cluster {
	if revision != 0 {
		return c.first
	}
	return c.current.Load()
}
