package main

import (
	"crypto/rand"
	"errors"
	"log"

	"github.com/cockroachdb/pebble/v2"

	"balsa/raft"
)

// identity describes a server. It is stored at the first start, and never changes.
type identity struct {
	ID      raft.NodeID
	Address string // for RPCs
	// Instance is random. It distinguishes a member from a server that has the member's ID, but a new disk.
	// Such a server has forgotten its votes and its entries, so it must not count (thesis 3.8).
	Instance raft.InstanceID
	// Cluster is chosen at random by the cluster's first server. Two clusters can have different
	// entries with the same index and term, and a core would take them for the same entry.
	Cluster string
}

// identify returns the stored identity. At the first start, it creates one, which decides for good
// whether this server joins the cluster of its seeds or creates its own.
func identify(db *pebble.DB, opts options) identity {
	var self identity
	if get(db, identityKey, &self) {
		if self.ID != opts.id || self.Address != opts.advertisedAddr {
			log.Fatalf("cannot use %q, which belongs to --id %d with the RPC address %s: use these, or another --data-dir",
				opts.dataDir, self.ID, self.Address)
		}
		return self
	}

	self = identity{ID: opts.id, Address: opts.advertisedAddr}
	rand.Read(self.Instance[:])
	batch := db.NewBatch()
	if len(opts.seeds) > 0 {
		self.Cluster = discoverCluster(opts) // gossip.go
		log.Printf("waits to be added to cluster %s; if that takes long and the leader's log does not say why, make the leader a seed", self.Cluster)
	} else {
		self.Cluster = rand.Text()
		log.Printf("creates cluster %s", self.Cluster)
		bootstrap(batch, self.member())
	}
	set(batch, identityKey, self)
	check(batch.Commit(pebble.Sync))
	return self
}

// bootstrap writes entry 1 of a new cluster. It lists the founder as the only voter, so the founder
// will elect itself.
func bootstrap(batch *pebble.Batch, founder raft.Member) {
	founder.Voter = true
	entry, err := raft.BootstrapEntry(raft.Configuration{Members: []raft.Member{founder}})
	check(err)
	check(batch.Set(entryKey(entry.Index), entry.Encoded(), nil))
	set(batch, hardStateKey, raft.BootstrapHardState())
}

func (i identity) member() raft.Member {
	return raft.Member{ID: i.ID, Address: i.Address, Instance: i.Instance}
}

// configuration runs in the loop, and returns the latest list of members in this server's log.
func (s *server) configuration() raft.Configuration { return s.core.Configuration().Configuration }

// identityOf runs in the loop, and looks up another server. A leader uses its log. The others prefer
// the sender of a message, because a newcomer must answer the leader while its own log is still empty.
func (s *server) identityOf(id raft.NodeID) identity {
	m, isMember := s.configuration().Member(id)
	useLog := isMember && s.core.Role() == raft.Leader
	if sender, ok := s.senders[id]; ok && !useLog {
		return sender
	}
	return identity{ID: m.ID, Address: m.Address, Instance: m.Instance, Cluster: s.self.Cluster}
}

var errWrongRecipient = errors.New("another server has taken over the address: nothing was written; try again")

// checkRecipient refuses a call that is meant for a server that used to have this address.
func (s *server) checkRecipient(to identity) error {
	if to == s.self {
		return nil
	}
	warnOnce("refuses calls for %s of cluster %s, whose data it does not have", to.ID, to.Cluster)
	return errWrongRecipient
}
