package bootstrap

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"balsa/gossip"
)

// maxServers is the maximum number of nodes that bootstrap a cluster together. More
// voters make a cluster slower, not safer; add further nodes later, as learners.
const maxServers = 15

// Plan lists the first voters of a cluster that is about to be created. Plans that
// differ in any way have different values of [Plan.ClusterID].
type Plan struct {
	// Servers are in ascending order of ID.
	Servers []Server
	// Restored is set if the only server has the first entry already. It is the ID of that cluster.
	Restored gossip.UUID `json:",omitzero"`
}

// Server is one of the first voters.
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

// ClusterID returns the ID of the cluster that the plan creates: a UUID of version 8
// (RFC 9562) from the SHA-256 hash of the encoded plan. All nodes of the plan compute
// the same ID. The hash covers the addresses, because the first log entry contains
// them, and clusters with different first entries must not share an ID.
func (p Plan) ClusterID() gossip.UUID {
	if p.Restored != (gossip.UUID{}) {
		return p.Restored
	}
	sum := sha256.Sum256(append([]byte(hashPrefix), p.encode()...))
	id := gossip.UUID(sum[:16])
	id[6] = id[6]&0x0f | 0x80 // version 8: defined by the application
	id[8] = id[8]&0x3f | 0x80 // the variant of RFC 9562
	return id
}

// IDs returns the IDs of the nodes.
func (p Plan) IDs() []uint64 {
	ids := make([]uint64, len(p.Servers))
	for i, s := range p.Servers {
		ids[i] = s.ID
	}
	return ids
}

// Describe returns a text such as "the voters 1, 2, 3".
func Describe(ids []uint64) string {
	if len(ids) == 1 {
		return fmt.Sprint("the voter ", ids[0])
	}
	return "the voters " + strings.ReplaceAll(strings.Trim(fmt.Sprint(ids), "[]"), " ", ", ")
}

// CheckIDs returns an error unless these can be the IDs of a cluster's first voters.
func CheckIDs(ids []uint64) error {
	if len(ids) < 1 || len(ids) > maxServers {
		return fmt.Errorf("name 1 to %d first voters, not %d; further nodes join by themselves", maxServers, len(ids))
	}
	for i, id := range ids {
		if id == 0 {
			return errors.New("invalid node ID 0: want 1 or higher")
		}
		if slices.Contains(ids[:i], id) {
			return fmt.Errorf("node %d is named twice: name each node once", id)
		}
	}
	return nil
}

// Validate checks a plan that has come from another node.
func (p Plan) Validate() error {
	for _, s := range p.Servers {
		if s.InstanceID == (gossip.UUID{}) || s.RPCAddr == "" || len(s.RPCAddr) > gossip.MaxAddress {
			return fmt.Errorf("the plan has no valid data directory or address for node %d", s.ID)
		}
	}
	if !slices.IsSorted(p.IDs()) {
		return errors.New("the plan is not in ascending order of ID")
	}
	return CheckIDs(p.IDs())
}

// encode returns the canonical form of the plan. It must never change, because the stored IDs of
// clusters depend on it. Integers are little-endian:
//
//	0   version   1
//	1   count     1, then for each node
//	    id        8
//	    instance  16
//	    address   1 for the length, then the text
func (p Plan) encode() []byte {
	b := []byte{planVersion, byte(len(p.Servers))}
	for _, s := range p.Servers {
		b = binary.LittleEndian.AppendUint64(b, s.ID)
		b = append(b, s.InstanceID[:]...)
		b = append(b, byte(len(s.RPCAddr)))
		b = append(b, s.RPCAddr...)
	}
	return b
}
