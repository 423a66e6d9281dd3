package bootstrap

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"balsa/gossip"
)

// MaxServers is the maximum number of nodes that bootstrap a cluster together. More
// voters make a cluster slower, not safer; add further nodes later, as learners.
const MaxServers = 15

// Plan lists the first voters of a cluster that is about to be created. Plans that
// differ in any way have different values of [Plan.ClusterID].
type Plan struct {
	// Servers are in ascending order of ID.
	Servers []Server
}

// Server is a node that takes part in the bootstrap.
type Server struct {
	ID uint64
	// InstanceID is the ID of its data directory.
	InstanceID gossip.UUID
	// RPCAddr is its rpc address at the time of the bootstrap, as host:port.
	RPCAddr string
}

const (
	planVersion = 1
	// hashPrefix makes sure that the hash of a plan never equals a hash computed for
	// another purpose. Changing it would change the cluster ID of every plan.
	hashPrefix = "balsa founding plan\x00"
)

// ErrCorrupt is wrapped by every error of a decoder in this package.
var ErrCorrupt = errors.New("bootstrap: corrupt encoding")

// ClusterID returns the ID of the cluster that the plan creates: a UUID of version 8
// (RFC 9562) from the SHA-256 hash of the encoded plan. All nodes of the plan compute
// the same ID. The hash covers the addresses, because the first log entry contains
// them, and clusters with different first entries must not share an ID.
func (p Plan) ClusterID() gossip.UUID {
	sum := sha256.Sum256(append([]byte(hashPrefix), p.Encode()...))
	id := gossip.UUID(sum[:16])
	id[6] = id[6]&0x0f | 0x80 // version 8: defined by the application
	id[8] = id[8]&0x3f | 0x80 // the variant of RFC 9562
	return id
}

// Server returns the node with an ID.
func (p Plan) Server(id uint64) (Server, bool) {
	for _, s := range p.Servers {
		if s.ID == id {
			return s, true
		}
	}
	return Server{}, false
}

func (p Plan) Equal(q Plan) bool { return slices.Equal(p.Servers, q.Servers) }

// sameNodes reports whether two plans are equal, apart from their addresses.
func (p Plan) sameNodes(q Plan) bool {
	return slices.EqualFunc(p.Servers, q.Servers, func(a, b Server) bool { return a.ID == b.ID && a.InstanceID == b.InstanceID })
}

func (p Plan) String() string {
	names := make([]string, len(p.Servers))
	for i, s := range p.Servers {
		names[i] = serverName(s.ID)
	}
	return strings.Join(names, ", ")
}

func serverName(id uint64) string { return "n" + strconv.FormatUint(id, 10) }

func (p Plan) validate() error {
	if n := len(p.Servers); n < 1 || n > MaxServers {
		return fmt.Errorf("a plan for %d nodes, want 1 to %d", n, MaxServers)
	}
	var last uint64
	for _, s := range p.Servers {
		if s.ID <= last {
			return fmt.Errorf("node %d follows node %d, want ascending IDs", s.ID, last)
		}
		if s.InstanceID == (gossip.UUID{}) {
			return fmt.Errorf("node %d has no instance ID", s.ID)
		}
		if n := len(s.RPCAddr); n < 1 || n > gossip.MaxAddress {
			return fmt.Errorf("node %d has an address of %d bytes", s.ID, n)
		}
		last = s.ID
	}
	return nil
}

// Encode returns the canonical binary form of the plan. It is stored in the data
// directory and sent by nodes that have bootstrapped. Integers are little-endian:
//
//	0   version   1
//	1   count     1, then for each node
//	    id        8
//	    instance  16
//	    address   1 for the length, then the text
func (p Plan) Encode() []byte {
	b := []byte{planVersion, byte(len(p.Servers))}
	for _, s := range p.Servers {
		b = binary.LittleEndian.AppendUint64(b, s.ID)
		b = append(b, s.InstanceID[:]...)
		b = append(b, byte(len(s.RPCAddr)))
		b = append(b, s.RPCAddr...)
	}
	return b
}

// DecodePlan is the inverse of [Plan.Encode]. Errors wrap [ErrCorrupt].
func DecodePlan(b []byte) (Plan, error) {
	r := reader{rest: b}
	if v := r.byte(); r.err == nil && v != planVersion {
		r.fail("plan of version %d, this program supports %d; run the same version of balsa on all nodes", v, planVersion)
	}
	count := int(r.byte())
	if count > MaxServers {
		r.fail("plan for %d nodes, want at most %d", count, MaxServers)
	}
	var p Plan
	for i := 0; i < count && r.err == nil; i++ {
		s := Server{ID: r.uint64(), InstanceID: r.uuid()}
		s.RPCAddr = string(r.take(int(r.byte())))
		p.Servers = append(p.Servers, s)
	}
	r.end()
	if r.err == nil {
		if err := p.validate(); err != nil {
			r.fail("%v", err)
		}
	}
	if r.err != nil {
		return Plan{}, r.err
	}
	return p, nil
}
