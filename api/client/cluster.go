package client

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"balsa/api/wire"
)

// Revisions and the numbers of sessions have a meaning in only one cluster, so every request names it,
// and the nodes of other clusters refuse it.

// ClusterID returns the ID of the cluster that the sessions and revisions of this client belong
// to, or "" if no node has served it yet. If you pass a revision or the token of a lock to another
// process, pass the ID with it, for Config.ClusterID.
func (c *Client) ClusterID() string {
	if id := c.cluster.Load(); id != nil {
		return *id
	}
	return ""
}

// learnCluster makes the cluster with the given ID that of this client, unless it has one. Call it only for a response
// that has data, or names a leader. Any other may come from a node that is left over after a recovery, and would lock
// the client out of the cluster that works.
func (c *Client) learnCluster(id string) {
	if id != "" && c.cluster.Load() == nil {
		c.cluster.CompareAndSwap(nil, new(id))
	}
}

// hasData reports whether a response with this status tells what the store contains.
func hasData(status int) bool {
	return status/100 == 2 || status == http.StatusNotFound || status == http.StatusPreconditionFailed
}

// checkCluster returns an error if a response comes from another cluster. If served is set, the response can be the
// one from which the client learns its cluster.
func (c *Client) checkCluster(a *answer, served bool) *Error {
	id := a.header.Get(wire.HeaderCluster)
	if served {
		c.learnCluster(id)
	}
	refused := a.status == http.StatusMisdirectedRequest // the ID may have changed since the request
	if own := c.ClusterID(); id == "" || !refused && (own == "" || own == id) {
		return nil
	}
	problem := wire.NewProblem(wire.OtherCluster, fmt.Sprintf(
		"this node belongs to cluster %s, not to %s: check the addresses, and whether the nodes have their data. "+
			"If you have replaced the cluster, start this program again", id, c.ClusterID()))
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

// isReplaced records the error of an attempt, and reports whether all addresses belong to other clusters.
//
// A cluster that continues the client's is no replacement. It has ended all sessions, and issues no
// revision again, so it refuses by itself what depends on the past. It may also have fewer nodes.
// So the client switches to it as soon as no address has any other.
func (c *Client) isReplaced(seen *otherClusters, at int, err *Error) bool {
	_, left := err.Cause.(*otherLeader)
	earlier := c.cluster.Load()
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
	// The IDs are equal if another operation has switched first.
	if c.followsRestore && len(ids) == 1 && (last == *earlier || continues(last, *earlier)) {
		c.cluster.CompareAndSwap(earlier, &last)
		*seen = nil
		return false
	}
	return !someDown
}
