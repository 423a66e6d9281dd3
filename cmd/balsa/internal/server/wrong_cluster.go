package server

import (
	"fmt"
	"path/filepath"

	"balsa/cmd/balsa/internal/overview"
)

// stateWrongCluster is the value of wire.ClusterStatus.State while describeWrongCluster has a result.
const stateWrongCluster = overview.StateWrongCluster

// describeWrongCluster returns why this node refuses clients, if it has probably created its cluster by
// mistake, or "". It would tell them that their keys do not exist, and accept writes that their
// cluster never sees.
func (s *server) describeWrongCluster(m *member) string {
	caller, called := s.cluster.CalledByOtherCluster()
	if !called || m.state.HasChanged() {
		return ""
	}
	dir, err := filepath.Abs(s.cfg.DataDir)
	if err != nil {
		dir = s.cfg.DataDir
	}
	return fmt.Sprintf("this node found no data in %s and created a new cluster, but node %d of another cluster calls it as a member. "+
		"Start it with its old --data-dir. If that is lost, start it with %s. "+
		"If the new cluster is intended, stop the old one, and restart this node", dir, caller.Node, newDirectory)
}
