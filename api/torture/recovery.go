package torture

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"balsa/api/load"
)

// awaitRecovery waits until the Nodes work again, because a fault proves nothing while the store is
// down. It returns false if the run ends first.
func (r *Run) awaitRecovery(after *nemesis) bool {
	if r.cluster == nil {
		return r.working.Err() == nil
	}
	timeout := r.cfg.RecoveryTimeout
	works := r.awaitTasks(timeout, max(0, time.Since(r.fault.ended)-r.cfg.FaultInterval))
	if works {
		r.awaitAllNodes(r.working, r.fault.ended.Add(timeout))
		r.readOldKeys() // a restarted node has missed the first reads
		works = r.awaitTasks(timeout, 0)
	}
	if !works {
		r.abort(fmt.Errorf("the store did not read and write again within %v after this fault: %s; "+
			"if it needs longer, raise --recovery-timeout%s", timeout, after.name, r.cluster.whereToLook()))
	}
	return r.working.Err() == nil
}

// expectAnswers is called at the end of a fault. It returns the clients that got answers before it.
func (r *Run) expectAnswers() (clients []*worker) {
	for _, w := range r.workers {
		if r.cluster != nil && !w.lacksAnswer.Swap(true) {
			clients = append(clients, w)
		}
	}
	return clients
}

// probeOwnNode finds out whether the client's node has come back. Its turns may not show that,
// because some workloads fail over to other nodes.
func (w *worker) probeOwnNode(ctx context.Context) {
	if w.lacksAnswer.Load() && w.node.probe(ctx, w.Run) == nil {
		w.lacksAnswer.Store(false)
	}
}

// awaitAllNodes waits until every node is back. A store already works with two of three nodes, but
// the next fault could then take a second one. After the deadline, the run goes on with a reservation.
func (r *Run) awaitAllNodes(ctx context.Context, deadline time.Time) {
	var clients []*worker
	when := "the start"
	if r.fault != nil {
		clients, when = r.fault.clients, r.fault.name
	}
	for ; ctx.Err() == nil; load.Pause(ctx, probePause) {
		missing := r.describeMissing(clients, r.cluster.expected())
		if missing == "" {
			return
		}
		if time.Now().After(deadline) {
			r.cluster.stopExpecting()
			r.reserveOnce(&r.lateNodes, reservation{
				fmt.Sprintf("%s within %v after %s", missing, r.cfg.RecoveryTimeout, when),
				"a node may not have come back" + r.cluster.whereToLook() + "; if it needs longer, raise --recovery-timeout",
			})
			return
		}
	}
}

// awaitLastRecovery is awaitAllNodes for the last fault, when the clients have ended.
func (r *Run) awaitLastRecovery(ctx context.Context, deadline time.Time) {
	ctx, stop := r.cluster.whileHealthy(ctx)
	var probing sync.WaitGroup
	for _, w := range r.fault.clients {
		probing.Go(func() {
			for w.probeOwnNode(ctx); w.lacksAnswer.Load() && ctx.Err() == nil; w.probeOwnNode(ctx) {
				load.Pause(ctx, probePause)
			}
		})
	}
	r.awaitAllNodes(ctx, deadline)
	stop()
	probing.Wait()
}

// describeMissing names those of the clients and nodes that have not come back, or returns "". The
// clients are not enough, because a driver may fail over to another node.
func (r *Run) describeMissing(clients []*worker, nodes []*member) string {
	var ids []string
	for _, w := range clients {
		if w.lacksAnswer.Load() {
			ids = append(ids, fmt.Sprint(w.id))
		}
	}
	if len(ids) == 1 {
		return fmt.Sprintf("client %s got no answer", ids[0])
	} else if len(ids) > 1 {
		return fmt.Sprintf("clients %s got no answer", strings.Join(ids, ", "))
	}
	offline := r.cluster.offline()
	if i := slices.IndexFunc(nodes, func(m *member) bool { return slices.Contains(offline, m) }); i >= 0 {
		return fmt.Sprintf("node %d opened no port", nodes[i].id)
	}
	return ""
}

// offline returns the nodes that have an address, but no TCP socket yet. If no node has a socket,
// it returns none: the store then runs where its sockets cannot be seen, such as in containers.
func (c *cluster) offline() (nodes []*member) {
	online := slices.Collect(maps.Values(socketOwners(c.groups())))
	for _, m := range c.members {
		if len(online) > 0 && !slices.Contains(online, m.id) && c.placeholders.behindProxy(placeholder{"proxy", m.id}) != "" {
			nodes = append(nodes, m)
		}
	}
	return nodes
}

// expected returns the nodes that are worth waiting for: all but those that have stayed offline
// since a wait for them ended.
func (c *cluster) expected() []*member {
	if len(c.givenUp) > 0 {
		offline := c.offline()
		c.givenUp = slices.DeleteFunc(c.givenUp, func(m *member) bool { return !slices.Contains(offline, m) })
	}
	return slices.DeleteFunc(slices.Clone(c.members), func(m *member) bool { return slices.Contains(c.givenUp, m) })
}

func (c *cluster) stopExpecting() { c.givenUp = c.offline() }
