package server

import (
	"maps"
	"testing"

	"balsa/cmd/balsa/internal/overview"
	"balsa/raft"
	"balsa/rpc"
)

func TestLaterConnectionMakesRefusalObsolete(t *testing.T) {
	var r refusals
	for id := range raft.NodeID(4) {
		r.add(id+1, &rpc.Refusal{Code: rpc.WrongCertificate, Message: "another CA"}, rpc.PeerStats{Connections: 1})
	}
	r.add(2, &rpc.Refusal{Code: rpc.WrongNode, Message: "another node"}, rpc.PeerStats{Connections: 1})
	got := r.current([]raft.NodeID{1, 2, 3, 4, 5}, map[raft.NodeID]rpc.PeerStats{
		1: {Connections: 1, Unreachable: true},
		2: {Connections: 1, Unreachable: true},
		3: {Connections: 2},
		4: {Connections: 2, Unreachable: true}, // it was repaired, and is now behind a firewall
		5: {Unreachable: true},
	})
	want := map[uint64]overview.Refusal{1: {Message: "another CA", Certificate: true}, 2: {Message: "another node"}}
	if !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
