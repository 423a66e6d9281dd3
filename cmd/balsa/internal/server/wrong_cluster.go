package server

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"balsa/gossip"
	"balsa/raft/platform"
)

// firstMinute is how long a cluster that a node has created by itself may be stopped although it has data. If
// the node is a member of another cluster, that one calls within seconds, but a client can be even faster.
const firstMinute = time.Minute

// stopIfWrongCluster stops a node that has probably created its cluster by mistake. Otherwise the node
// would give clients missing or outdated keys, and accept writes that the real cluster never sees. Refusing
// clients is not enough, because other nodes would join the new cluster and serve those clients.
//
// A cluster from balsa init only logs the call. It gets one from any node that is left over from an earlier
// cluster at its addresses.
func (s *server) stopIfWrongCluster(ctx context.Context, m *member) {
	created := time.Now()
	select {
	case <-s.otherClusterCalled:
	case <-ctx.Done():
		return
	}
	caller, called := s.cluster.CalledByOtherCluster()
	isNew := time.Since(created) < s.firstMinute && len(s.configuration().Members) == 1
	if !called || m.state.HasChanged() && !isNew {
		return
	}
	// Stop Raft now, because Run would first let pending requests finish in the wrong cluster.
	_ = m.node.Stop() // server.watch reports any error
	s.fail(errors.Join(s.wrongClusterError(fmt.Sprintf("node %d", caller.Node)),
		os.WriteFile(s.wrongClusterFile(), nil, 0o600), platform.SyncDirectory(s.cfg.DataDir)))
}

// wrongClusterFile returns the path of the file that keeps the node stopped. Without the file, a node that
// a supervisor restarts would find the new cluster in its data directory, and assume that it belongs there.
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
	return fmt.Errorf("this node is probably in the wrong cluster: it created a new one, because %s was empty or "+
		"restored, but %s of another cluster called it as a member. "+
		"If that cluster works, start this node with its old --data-dir. "+
		"If that is lost, replace this node: %s on another one, and start it with %s. "+
		"If the new cluster is intended, stop the other one for good, or give the new one its own --cluster-name, "+
		"and addresses that the other cluster and its clients do not use. Then delete the file %s, and start again",
		filepath.Dir(file), caller, s.cfg.Wording.Remove, s.cfg.Wording.NewDirectory(), file)
}
