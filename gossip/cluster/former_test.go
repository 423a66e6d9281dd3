package cluster

import (
	"testing"
	"time"
)

func TestTransportForgetsOnlyRemovedMembers(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		leader, followers := newFarCluster(t, 2*time.Millisecond).settled(5)
		removedDown, removedRunning, down, running := followers[0], followers[1], followers[2], followers[3]
		removedDown.Close()
		check(t, leader.Remove(testContext(t), removedDown.server.cfg.ID))
		down.Close()
		check(t, leader.Remove(testContext(t), removedRunning.server.cfg.ID))
		time.Sleep(7 * time.Second) // longer than a handshake may take
		for _, r := range []testReplica{leader, running} {
			peers := r.server.Transport.Stats().Peers
			if len(peers) != 2 || peers[down.server.cfg.ID].Connections == 0 {
				t.Errorf("%s has the peers %+v, want both other members with their counters", r.server.cfg.ID, peers)
			}
		}
	})
}
