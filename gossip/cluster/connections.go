package cluster

import (
	"context"
	"time"

	"balsa/raft/node"
)

// connectInterval is the time between two checks that the voters are connected.
const connectInterval = time.Second

// connectVoters keeps a voter connected to all other voters. Followers have nothing to send each other
// until their leader fails. If they connected only then, the election would wait three round trips for its
// connection, and the first forwarded write three more.
func (s *Server) connectVoters(ctx context.Context, n *node.Node) {
	for {
		changed := n.Changed() // before the configuration is read, so that no change is missed
		if _, configuration := n.Configuration(); configuration.IsVoter(s.cfg.ID) {
			for _, id := range configuration.Voters() {
				if id != s.cfg.ID { // even if gossip takes it for dead, because a failed attempt reveals a firewall
					s.Transport.Connect(id)
				}
			}
		}
		select {
		case <-changed:
		case <-afterAbout(connectInterval):
		case <-ctx.Done():
			return
		}
	}
}
