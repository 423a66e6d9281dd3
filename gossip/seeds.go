package gossip

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
)

// The table does not show what the seeds lead to, because it also lists the nodes that have called this one. Their
// addresses do not help: behind NAT, a seed announces another address than the one that was called. So this
// node notes which run has answered at each seed's address. A run names itself in its seniority.

// Seeds returns the nodes that have last answered at the addresses of the seeds, even if they have died since. For
// those of another cluster than this node's, see [Conflict].
func (g *Gossip) Seeds() []Member {
	g.view.mu.Lock()
	addrs := slices.Sorted(maps.Keys(g.view.seeds))
	g.view.mu.Unlock()
	return g.view.seedsAt(addrs)
}

// CallSeeds exchanges tables with all seeds now, to bring [Gossip.Seeds] up to date. Each lookup and each exchange has
// its own timeout, so ctx needs no deadline. A short one would take a seed with a slow lookup for a missing one.
func (g *Gossip) CallSeeds(ctx context.Context) {
	g.turn <- struct{}{} // waits for open, during which Self already reports the address
	<-g.turn
	if !g.isOpen() {
		return
	}
	// Call even the seeds that are listed as alive, because an entry may describe an earlier run at that address.
	isOwn := func(addr string) bool { return addr == g.Self().GossipAddr }
	var all sync.WaitGroup
	for _, seed := range g.config.Seeds {
		all.Go(func() { _ = g.callSeed(ctx, seed, isOwn) }) // a seed that does not answer may never have run
	}
	all.Wait()
}

// addSeedAddresses makes recordAnswer note who answers at these addresses.
func (v *view) addSeedAddresses(addrs []string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, addr := range addrs {
		if _, known := v.seeds[addr]; !known {
			v.seeds[addr] = ""
		}
	}
}

// recordAnswer implements transport.reportAnswer.
func (v *view) recordAnswer(addr string, state []byte) {
	texts, _ := decodeLeaves(state)
	v.mu.Lock()
	defer v.mu.Unlock()
	if last, isSeed := v.seeds[addr]; isSeed && len(texts) > 0 {
		if v.seeds[addr], _, _ = strings.Cut(texts[0], " "); v.seeds[addr] != last {
			v.changed()
		}
	}
}

func (v *view) seedsAt(addrs []string) (members []Member) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, addr := range addrs {
		if r := v.runs[v.seeds[addr]]; r != nil {
			members = append(members, r.member())
		}
	}
	return members
}

// knowsSeedAt reports whether a call of a seed's address would tell this node nothing new. An address that no
// node announces may be that of a load balancer, where another node answers the next call.
func (v *view) knowsSeedAt(addr string) bool {
	self := v.self()
	answered := slices.ContainsFunc(v.seedsAt([]string{addr}), func(m Member) bool { return m.Status == StatusAlive })
	return v.isPresent(addr) && (answered || self.GossipAddr == addr || self.ClusterID != UUID{})
}
