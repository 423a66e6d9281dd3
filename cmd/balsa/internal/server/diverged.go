package server

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"balsa/api/wire"
	"balsa/cmd/balsa/internal/overview"
	"balsa/raft"
	"balsa/raft/node"
)

// A server whose log has diverged from the leader's (see raft/logstore/divergence) runs without a Raft node
// and a store. So it serves no data, does not vote, and changes nothing. It does not exit, because
// a service manager would restart it, and balsa status could not tell it from a crashed node.

// nodeStopped handles the reason why the Raft node has stopped.
func (s *server) nodeStopped(n *node.Node) {
	conflict := s.cluster.Diverged()
	if conflict == nil {
		if err := n.Err(); err != nil {
			s.fail(s.explainLateDamage(err, s.logStore))
		}
		return
	}
	s.diverged.Store(new(conflict.Error()))
	s.cluster.SetService(service{s, noStore{}})
	m := s.member.Swap(nil)
	s.cluster.StopNode()
	m.tasks.end()
	s.logWarning(m.state.Close()) // also ends the watches
}

// divergedProblem is the response of a diverged server to all requests for data.
func divergedProblem(reason string) error {
	return wire.NewProblem(wire.NotReady, "nothing was done, because "+reason+": ask another node, and run balsa status")
}

// addDiverged completes the status of a diverged server.
func (s *server) addDiverged(out *wire.ClusterStatus, reason string) {
	configuration := s.configuration()
	out.Voters, out.Learners = numbers(configuration.Voters()), numbers(configuration.Learners())
	out.Members = mergeMembers(raft.Status{Configuration: configuration}, 0, s.gossip.Members())

	var endpoints, seeds []string
	for _, m := range out.Members {
		if m.ID != out.NodeID && m.Role != wire.RoleNone && m.APIAddr != "" {
			endpoints, seeds = append(endpoints, m.APIAddr), append(seeds, m.GossipAddr)
		}
	}
	dir := s.cfg.DataDir
	if abs, err := filepath.Abs(dir); err == nil {
		dir = abs
	}
	out.State = stateDiverged
	out.Message = "diverged: " + reason + ", so this node neither serves requests nor votes. " +
		"The usual cause is an old copy of a data directory on another node."
	steps := overview.DivergedAdvice(out.NodeID, dir, savedDir(dir),
		cmp.Or(strings.Join(endpoints, ","), "OTHER_NODES"), cmp.Or(strings.Join(seeds, ","), "OTHER_NODES"))
	for i, step := range steps {
		out.Message += fmt.Sprintf(" %d. %s: `%s`. %s", i+1, step.Title, step.Command, step.Text)
	}
}

// savedDir returns an unused name for a diverged data directory. With the name of an existing
// directory, mv would move it into that one.
func savedDir(dir string) string {
	name := dir + ".diverged"
	for i := 2; ; i++ {
		if _, err := os.Lstat(name); err != nil {
			return name
		}
		name = fmt.Sprintf("%s.diverged-%d", dir, i)
	}
}
