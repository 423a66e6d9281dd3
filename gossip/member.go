package gossip

import (
	"net"
	"net/netip"
	"strings"
	"time"
)

// Status is the state of a node as gossip sees it. It may be wrong.
type Status string

const (
	// StatusAlive means that the node answers, or did so a moment ago.
	StatusAlive Status = "alive"
	// StatusDead means that the node stopped answering. It may return at any time.
	StatusDead Status = "dead"
	// StatusLeft means that the node announced that it is leaving permanently, and is
	// gone.
	StatusLeft Status = "left"
)

// Member is a copy of what gossip knows about one node.
type Member struct {
	// ID is the ID that the operator gave the node.
	ID uint64
	// Name is the node's name in gossip.
	Name string
	// InstanceID is the ID of the node's data directory.
	InstanceID UUID
	// ClusterID is the cluster that the node belongs to, or zero if it has none yet.
	ClusterID UUID
	// Restored is true while the node waits to begin a cluster with restored data. It cannot join another one.
	Restored bool
	// RPCAddr is the node's address for other nodes, as host:port.
	RPCAddr string
	// APIAddr is the node's address for clients, as host:port, or empty.
	APIAddr string
	// GossipAddr is the address of its gossip port, as ip:port.
	GossipAddr string
	Status     Status
	// Since is when Status last changed, as far as this node has noticed.
	Since time.Time
}

// record is one run of a node, from the start of its process to the end.
type record struct {
	meta
	run   string // its name in memberlist
	addr  string // of its gossip port
	alive bool
	since time.Time // the last change of alive
	// leaving reports whether the node has announced that it is leaving.
	leaving bool
	reply   reply
	// order is known only for runs with the data directory of this node; see seniority.go.
	order order
	// ownLog is how this run has described its log to that copy; see seniority_log.go.
	ownLog *LogSummary
}

// separator divides the name of a run into the name of the node and a random number.
const separator = "/"

// nodeName returns the name of the node.
func (r *record) nodeName() string {
	name, _, _ := strings.Cut(r.run, separator)
	return name
}

func (r *record) status() Status {
	switch {
	case r.alive:
		return StatusAlive
	case r.leaving:
		return StatusLeft
	}
	return StatusDead
}

func (r *record) member() Member {
	return Member{
		ID: r.id, Name: r.nodeName(), InstanceID: r.instance, ClusterID: r.cluster,
		RPCAddr: r.rpcAddr, APIAddr: r.apiAddr, GossipAddr: r.addr,
		Status: r.status(), Since: r.since,
		Restored: r.restored && r.cluster == UUID{},
	}
}

// rpcAddrs returns the addresses at which the node's RPC port may be reached. If the
// node has announced a host name that cannot be resolved, the IP address of its gossip
// port usually works.
func (r *record) rpcAddrs() []string {
	addrs := []string{r.rpcAddr}
	host, port, _ := net.SplitHostPort(r.rpcAddr)
	if _, err := netip.ParseAddr(host); err != nil {
		if ip, _, err := net.SplitHostPort(r.addr); err == nil {
			addrs = append(addrs, net.JoinHostPort(ip, port))
		}
	}
	return addrs
}
