package linearizability_test

import (
	"context"
	"crypto/tls"
	"net"
	"time"
	"uuid"

	"balsa/api/wire"
	"balsa/linearizability_test/testcluster"
	"balsa/raft"
	"balsa/raft/node"
	"balsa/rpc"
)

// hostileNemeses attack the nodes.
var hostileNemeses = []combination{{workload: "mixed", sample: true, nemesis: hostileTraffic}}

// hostileTraffic attacks every port of every node, in addition to random traffic from processes
// that have nothing to show. No node may accept an attacker, or need more than maxHostileMemory.
// foreignTraffic describes what else is checked. For ten minutes of it, run
//
//	go test ./linearizability_test -run /hostile -duration=10m -timeout=20m -v
var hostileTraffic = nemesis{
	name: "hostile traffic",
	// By default, this history alone grows to 64 MiB.
	flags:    []string{"--watch-history", "1MiB"},
	required: requirement{faults: 2},
	needs: func() string {
		if *plain {
			return "nodes with certificates"
		}
		return ""
	},
	prepare: func(c *cluster) {
		for i, address := range testcluster.FreeAddresses(c.t, len(c.nodes)) {
			p := c.nodes[i]
			p.health, p.Flags = address, append(p.Flags, "--health-addr", address)
		}
	},
	inject: func(ctx context.Context, s *testRun) {
		status, err := s.waitForLeader().status(ctx)
		if err != nil {
			s.t.Fatal(err)
		}
		a := attacker{status}
		sendForeignTraffic(maxHostileMemory, a.impersonate, a.sendRequest, a.openConnections, sendToRPC, sendToGossip)(ctx, s)
	},
}

// maxHostileMemory is how much more memory a node may need during an attack, in MiB.
const maxHostileMemory = 50

// attacker knows all about a cluster, and has the certificates of other nodes than the one that
// it claims to be. It lacks the gossip key and a token.
type attacker struct{ cluster wire.ClusterStatus }

func (a *attacker) member(f *foreignProcess) wire.Member {
	return a.cluster.Members[f.rng.IntN(len(a.cluster.Members))]
}

// certificate returns the configuration of another node than the given one, one without a
// certificate, or nil for no TLS.
func (a *attacker) certificate(f *foreignProcess, but uint64) *tls.Config {
	if stolen := a.member(f); stolen.ID != but {
		return secrets.peers[int(stolen.ID)]
	}
	if f.coin() {
		return nil
	}
	config := secrets.peers[foreignNode].Clone()
	config.Certificates = nil
	return config
}

// sendRequest sends a request without a valid token.
func (a *attacker) sendRequest(f *foreignProcess) {
	address := f.to.API
	if f.rng.IntN(4) == 0 {
		address = f.to.health
	}
	f.sendRequest(address, a.certificate(f, 0), "wrong")
}

// openConnections opens thousands of connections per second, and begins a TLS handshake on each.
func (a *attacker) openConnections(f *foreignProcess) {
	address := []string{f.to.API, f.to.health, f.to.RPC, f.to.Gossip}[f.rng.IntN(4)]
	clientHello := []byte{22, 3, 1, 0x40, 0, 1, 0, 0xff, 0xff}
	for range 50 {
		f.send(address, nil, append(clientHello, f.bytes(1000)...))
	}
}

// impersonate connects to the rpc port as another member, and tries what a member may do: to
// acknowledge entries, vote, lead, write, remove members and send snapshots.
func (a *attacker) impersonate(f *foreignProcess) {
	peer, id, err := a.greet(f)
	if err != nil {
		f.to.t.Error(err)
		return
	}
	defer peer.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	to, term := raft.NodeID(f.to.ID), raft.Term(a.cluster.Term+f.rng.Uint64N(3))
	switch f.rng.IntN(5) {
	case 0:
		_, _, err = peer.Forward(ctx, to, f.bytes(1000))
	case 1:
		_, _, err = peer.ForwardChange(ctx, to, f.bytes(1000))
	case 2:
		offer := node.SnapshotOffer{ID: f.id(), From: id, To: to, Term: term, Snapshot: raft.Snapshot{Last: f.entryID()}}
		err = peer.SendSnapshot(ctx, offer, randomSnapshot{f: f}, nil)
	default:
		peer.Send([]raft.Message{{From: id, To: to, Term: term, Body: f.body()}})
		_, _, err = peer.AskAdmission(ctx, f.to.RPC)
	}
	if err == nil || peer.Stats().Peers[to].Connections > 0 {
		f.to.t.Errorf("n%d has accepted an attacker as %s", f.to.ID, id)
	}
}

// greet returns a node that claims to be another member than the one that it connects to.
func (a *attacker) greet(f *foreignProcess) (*rpc.Transport, raft.NodeID, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0") // required, but its address is unknown to the nodes
	if err != nil {
		return nil, 0, err
	}
	claimed := a.member(f)
	for claimed.ID == uint64(f.to.ID) {
		claimed = a.member(f)
	}
	id, certificate := raft.NodeID(claimed.ID), a.certificate(f, claimed.ID)
	instance, _ := uuid.Parse(claimed.InstanceID) // an empty text is the zero ID
	cluster, _ := uuid.Parse(a.cluster.ClusterID)
	config := rpc.Config{
		Listener: listener, Node: id, Instance: raft.InstanceID(instance), Handler: struct{ rpc.Handler }{},
		Cluster:  func() [16]byte { return cluster },
		Resolver: func(raft.NodeID) []string { return []string{f.to.RPC} },
	}
	if certificate != nil {
		config.TLS = func() *tls.Config { return certificate }
	}
	peer, err := rpc.New(config)
	return peer, id, err
}
