package server

import (
	"slices"
	"testing"

	"balsa/raft"
	"balsa/rpc"
)

// lastOnesVote returns a configuration whose voters have the highest IDs.
func lastOnesVote(members, voters int) (c raft.Configuration) {
	for i := range members {
		c.Members = append(c.Members, raft.Member{ID: raft.NodeID(i + 1), Voter: i >= members-voters})
	}
	return c
}

func TestOnlyVotersReportUnconnectedVoters(t *testing.T) {
	peers := map[raft.NodeID]rpc.PeerStats{1: {Unreachable: true}, 3: {Connections: 1}, 4: {Connections: 1, Unreachable: true}}
	for self, want := range map[raft.NodeID][]uint64{1: nil, 2: {4, 5}} {
		if got := unconnectedVoters(self, lastOnesVote(5, 4), peers); !slices.Equal(got, want) {
			t.Errorf("node %d reports %v, want %v", self, got, want)
		}
	}
}

func TestAllVotersOfLargeClusterAreAsked(t *testing.T) {
	for _, voters := range []int{5, maxAsked + 1} {
		configuration := lastOnesVote(200, voters)
		asked := membersToAsk(1, configuration)
		if len(asked) != max(voters, maxAsked) || !slices.Equal(asked[:voters], configuration.Voters()) || slices.Contains(asked, 1) {
			t.Errorf("with %d voters, node 1 asks %v", voters, asked)
		}
	}
}
