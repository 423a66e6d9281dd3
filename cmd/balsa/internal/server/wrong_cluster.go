package server

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"balsa/gossip"
	"balsa/raft/platform"
)

// stopIfWrongCluster stops this node if it has probably created its cluster by mistake. It would tell
// clients that their keys do not exist, and accept writes that their cluster never sees. Refusing clients
// is not enough, because other nodes would join it, and serve them.
func (s *server) stopIfWrongCluster(ctx context.Context, m *member) {
	select {
	case <-s.otherClusterCalled:
	case <-ctx.Done():
		return
	}
	caller, called := s.cluster.CalledByOtherCluster()
	if !called || m.state.HasChanged() {
		return
	}
	_ = m.node.Stop() // at once, because Run first lets running requests finish; watch reports an error
	s.fail(errors.Join(s.wrongClusterError(fmt.Sprintf("node %d", caller.Node)),
		os.WriteFile(s.wrongClusterFile(), nil, 0o600), platform.SyncDirectory(s.cfg.DataDir)))
}

// wrongClusterFile keeps the node stopped. Without it, a supervisor would restart the node, which would
// then take the new cluster for its own.
func (s *server) wrongClusterFile() string {
	return filepath.Join(s.cfg.DataDir, "wrong-cluster-"+gossip.UUID(s.logStore.Identity().ClusterID).String())
}

// checkNotWrongCluster returns an error if an earlier run has written wrongClusterFile.
func (s *server) checkNotWrongCluster() error {
	if _, err := os.Stat(s.wrongClusterFile()); err != nil {
		return nil
	}
	return s.wrongClusterError("a node")
}

func (s *server) wrongClusterError(caller string) error {
	file := s.wrongClusterFile()
	if absolute, err := filepath.Abs(file); err == nil { // the mistake may be the working directory
		file = absolute
	}
	return fmt.Errorf("this node is probably in the wrong cluster: it found no data in %s and created a new cluster, "+
		"but %s of another cluster called it as a member. Start it with its old --data-dir. If that is lost, start it with %s. "+
		"If the new cluster is intended, delete the file %s, and start the node again with its own --cluster-name, "+
		"on addresses that the other cluster and its clients do not use", filepath.Dir(file), caller, newDirectory, file)
}
