package gossip

import "fmt"

// SeenCluster returns the cluster ID that a node has most recently announced, or zero if none has
// since Start. It remembers the cluster even if Members no longer lists any of its nodes.
//
// Nodes without a cluster pass this ID on to each other. Otherwise, the last node to lose its disk
// would find no trace of the cluster. So it is forgotten only when all nodes are stopped at once.
func (g *Gossip) SeenCluster() UUID {
	g.view.mu.Lock()
	defer g.view.mu.Unlock()
	return g.view.seenCluster
}

// seenFormat is sent in the list of leaving runs, like seniorityFormat.
const seenFormat = "seen cluster %x"

func (v *view) encodeSeenCluster() []string {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.seenCluster == (UUID{}) || v.own.cluster != (UUID{}) {
		return nil
	}
	return []string{fmt.Sprintf(seenFormat, v.seenCluster[:])}
}

// applySeenCluster adopts the cluster that another node has seen, unless this node has seen one itself.
func (v *view) applySeenCluster(texts []string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, text := range texts {
		var id []byte
		if _, err := fmt.Sscanf(text, seenFormat, &id); err == nil && len(id) == len(UUID{}) && v.seenCluster == (UUID{}) {
			v.seenCluster = UUID(id)
			v.changed()
		}
	}
}
