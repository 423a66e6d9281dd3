package cluster

import (
	"errors"
	"fmt"

	"balsa/raft"
	"balsa/raft/logstore"
)

// withAdvice adds to an error of a part what the user of a replica can call or set.
func withAdvice(err error) error {
	const replace = "call Replica.Remove for this node on another one, and start this node with a new Config.DataDir and Config.Seeds"
	var advice string
	switch {
	case errors.As(err, new(*raft.DivergedError)):
		advice = "The usual cause is an old copy of a data directory on another node. Keep the directory of this node, " +
			"which may have the only copy of acknowledged commands. To continue without them, " + replace
	case errors.Is(err, logstore.ErrUnusable), errors.Is(err, raft.ErrStateBeyondLog):
		advice = "To replace this node, " + replace + `. To recover a cluster, call Restore: see "A lost majority" in docs/use/embedding.md`
	case errors.As(err, new(*logstore.WrongNodeError)):
		advice = "Correct Config.ID or Config.DataDir"
	case errors.As(err, new(*RemovedError)):
		advice = "For that, start it with a new Config.DataDir and Config.Seeds"
	case errors.Is(err, ErrIDInUse):
		advice = "Correct Config.ID or Config.DataDir, or call Replica.Remove on a member"
	case errors.Is(err, ErrNoClusterFound):
		advice = "Config.Seeds must lead to nodes with the same Config.Gossip.Cluster, whose Config.GossipAddr this machine can reach. " +
			"For a new cluster, call Replica.Init, but not if this node should have data"
	default:
		return err
	}
	return fmt.Errorf("%w. %s", err, advice)
}

// notJoined describes what a replica is waiting for before it becomes a member.
func (r *Replica) notJoined() error {
	err := r.server.NotJoined()
	if !r.server.joined.Load() {
		err = fmt.Errorf("%w; %s", err, emptyDataDir)
	}
	if r.loopbackProblem != "" && !errors.Is(err, ErrIDInUse) {
		return fmt.Errorf("%w; %s", err, r.loopbackProblem)
	}
	return withAdvice(err)
}

// gossipField returns the name in [Config] for the field of a [gossip.FieldError].
func gossipField(field string) string {
	if field == "Bind" {
		return "Config.GossipAddr"
	}
	return "Config.Gossip." + field
}
