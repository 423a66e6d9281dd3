package gossip

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"time"
)

// rejoinLoop contacts seeds and dead nodes, immediately and then every few seconds,
// until ctx ends.
//
// memberlist alone is not enough: it gives up on a dead node after half a minute. Two
// halves of a cluster that were partitioned for longer would never find each other
// again.
func (g *Gossip) rejoinLoop(ctx context.Context) {
	seeds := make([]seed, len(g.config.Seeds))
	for i, addr := range g.config.Seeds {
		seeds[i].addr = addr
	}
	for {
		g.rejoin(ctx, seeds)
		// Wait for half to one and a half times the interval, so that nodes that
		// started together do not keep calling each other at the same time.
		interval := g.config.Timing.rejoinInterval()
		timer := time.NewTimer(interval/2 + rand.N(interval))
		select {
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
			return
		}
	}
}

// rejoin makes one attempt to reach all missing nodes. The seeds do not wait for each
// other or for the dead nodes, because the name service may take long to answer.
func (g *Gossip) rejoin(ctx context.Context, seeds []seed) {
	var all sync.WaitGroup
	for i := range seeds {
		all.Go(func() { g.joinSeed(ctx, &seeds[i]) })
	}
	g.join(ctx, chooseToCall(g.view.deadAddresses(), len(g.view.aliveMembers())+1))
	all.Wait()
}

// seed is the configured address of another node.
type seed struct {
	addr string
	// found reports whether a node was ever found there. From then on, reporter logs
	// whether that node is alive.
	found bool
	// problem is the last one that was logged.
	problem string
}

// joinSeed calls a seed, and logs why it cannot be reached until it is found. This is not
// a warning: when nodes start together, the first attempts often fail.
func (g *Gossip) joinSeed(ctx context.Context, s *seed) {
	err := g.callSeed(ctx, s.addr, g.view.knowsSeedAt)
	problem := "unreachable"
	switch {
	case errors.Is(err, errUnresolved):
		problem = "unknown host"
	case errors.Is(err, errNoAnswer):
		problem = "no answer"
	}
	s.found = s.found || err == nil
	if s.found || problem == s.problem || ctx.Err() != nil {
		return
	}
	s.problem = problem
	g.log.Info("gossip: cannot reach seed; trying again every few seconds", "seed", s.addr, "problem", problem, "error", err)
}

// callSeed calls all addresses of a seed, except for those that skip selects. It returns an error unless one of them
// works or is skipped.
func (g *Gossip) callSeed(ctx context.Context, seed string, skip func(addr string) bool) error {
	addrs, err := g.resolveSeed(ctx, seed)
	if err != nil {
		return err
	}
	g.view.addSeedAddresses(addrs)
	failed := g.join(ctx, slices.DeleteFunc(slices.Clone(addrs), skip))
	if slices.ContainsFunc(addrs, func(addr string) bool { return failed[addr] == nil }) {
		return nil
	}
	return failed[addrs[0]]
}

// rejoinCallers is how many live nodes, on average, call a dead node in each round.
const rejoinCallers = 2

// chooseToCall returns a random selection of the dead nodes for this node to call;
// living is the number of live nodes, including this one. A successful call costs both
// sides a complete exchange of tables. In a cluster of hundreds, if every node called
// every missing one, a few nodes that were declared dead by mistake would keep all
// others so busy that more of them look dead.
func chooseToCall(dead []string, living int) []string {
	return slices.DeleteFunc(dead, func(string) bool { return rand.IntN(max(living, rejoinCallers)) >= rejoinCallers })
}

// resolveSeed returns the current addresses of a seed.
func (g *Gossip) resolveSeed(ctx context.Context, seed string) ([]string, error) {
	host, portText, err := net.SplitHostPort(seed)
	if err != nil {
		return nil, err
	}
	port, err := strconv.ParseUint(portText, 10, 16)
	if err != nil {
		return nil, err
	}
	ips, err := lookup(ctx, g.config.Resolver, host)
	if err != nil {
		return nil, err
	}
	addrs := make([]string, len(ips))
	for i, ip := range ips {
		addrs[i] = netip.AddrPortFrom(ip, uint16(port)).String()
	}
	return addrs, nil
}

// maxParallelJoins is how many nodes are called at the same time. A node that does not
// answer costs a whole timeout, and must not delay the others.
const maxParallelJoins = 8

// join exchanges tables with the nodes at the given gossip addresses, and returns an
// error for each address that failed. It stops early when ctx ends; addresses that were
// not called count as failed.
func (g *Gossip) join(ctx context.Context, addrs []string) (failed map[string]error) {
	failed = make(map[string]error)
	var mu sync.Mutex
	for some := range slices.Chunk(addrs, maxParallelJoins) {
		var wg sync.WaitGroup
		for _, addr := range some {
			if err := ctx.Err(); err != nil {
				mu.Lock()
				failed[addr] = err
				mu.Unlock()
				continue
			}
			wg.Go(func() {
				if _, err := g.list.Join([]string{addr}); err != nil {
					mu.Lock()
					defer mu.Unlock()
					failed[addr] = g.joinError(err)
				}
			})
		}
		wg.Wait()
	}
	return failed
}
