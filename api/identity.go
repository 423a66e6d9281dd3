package api

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"balsa/api/wire"
)

// identify names the cluster in every response, and refuses the requests for another one.
func (h *handler) identify(w http.ResponseWriter, r *http.Request) *problem {
	if id := h.clusterID(); id != "" {
		w.Header()[wire.HeaderCluster] = []string{id}
	} else if describesNode(r.URL.Path) {
		return nil // the node may have lost its data, and its old clients must be able to find that out
	}
	for _, wanted := range r.Header[wire.HeaderCluster] {
		if p := h.checkCluster(wanted); p != nil {
			return p
		}
	}
	return nil
}

// describesNode reports whether the response at a path depends on no key, revision or session.
func describesNode(path string) bool {
	return path == "/api/cluster" || path == "/api/view" || strings.HasPrefix(path, "/api/log-level/") || slices.Contains(HealthPaths, path)
}

// clusterID returns the ID of the cluster of this node, or "".
func (h *handler) clusterID() string {
	if h.config.ClusterID == nil {
		return ""
	}
	return h.config.ClusterID()
}

// checkCluster returns the problem of a request that is meant for the given cluster, or nil.
func (h *handler) checkCluster(wanted string) *problem {
	switch id := h.clusterID(); {
	case wanted == "":
		return newProblem(wire.InvalidRequest, "the ID of the cluster is empty: copy it from the header "+wire.HeaderCluster+" of a response")
	case h.config.ClusterID == nil, strings.EqualFold(id, wanted):
		return nil
	case id != "":
		return newProblem(wire.OtherCluster, fmt.Sprintf(
			"this node belongs to cluster %s, not to %s: check the address. If the cluster was replaced or restored, read the keys again", id, quoteShort(wanted)))
	}
	// The node could join any cluster before it executes the request.
	if _, err := h.config.Store(); err != nil {
		return h.failed(err) // it says what the node is waiting for
	}
	return newProblem(wire.NotAMember, "this node has only just joined a cluster: try again")
}
