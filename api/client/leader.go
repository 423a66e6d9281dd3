package client

import (
	"cmp"
	"math"
	"net/http"
	"strconv"
	"sync/atomic"

	"balsa/api/wire"
)

// node is one of the configured addresses.
type node struct {
	base string // the prefix of every URL
	// id is the ID of the node at this address, or 0 if no response has contained it
	// yet. unknownID also means unknown, but the client has already chosen the node as
	// the leader.
	id atomic.Uint64
	// leaderID is the leader that this node has last named, or 0.
	leaderID atomic.Uint64
	// reads and writes wait separately, because reads take less time.
	reads, writes queue
	// withoutBatches is set when the node has rejected a batch.
	withoutBatches atomic.Bool
	role           *role
	dialer         *dialer
	// served is when the node last served a request.
	served progress
	// silent is set if the last request to the node has ended without a response.
	silent atomic.Bool
	// uploading is the total body size of the requests in progress. Bodies under slowUpload bytes do not count.
	uploading atomic.Int64
}

const unknownID = math.MaxUint64

// learnLeader updates the leader from a response of the node at index at.
//
// The response contains the ID of the leader, while the client has only addresses,
// perhaps of proxies. If no known node has this ID, the next request goes to a node whose
// ID is still unknown.
func (c *Client) learnLeader(at int64, r request, header http.Header) {
	id, _ := strconv.ParseUint(header.Get(wire.HeaderNode), 10, 64)
	c.nodes[at].id.Store(id)
	leader, _ := strconv.ParseUint(header.Get(wire.HeaderLeader), 10, 64)
	if r.forLeader {
		c.nodes[at].leaderID.Store(cmp.Or(leader, id))
	}
	if leader == 0 || leader == id {
		return
	}
	for i, n := range c.nodes {
		if n.id.Load() == leader {
			if c.latency.Load().timedOutAt != n { // perhaps only this client cannot reach it
				c.leader.CompareAndSwap(at, int64(i))
			}
			return
		}
	}
	for i, n := range c.nodes {
		// Only the first of many concurrent responses chooses a node. Otherwise, the
		// others would rule out further nodes without trying them.
		if n.id.Load() == 0 && c.leader.CompareAndSwap(at, int64(i)) {
			n.id.CompareAndSwap(0, unknownID)
			return
		}
	}
}
