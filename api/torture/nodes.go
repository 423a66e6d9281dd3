package torture

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"balsa/api/client"
	"balsa/api/load"
	"balsa/kv/history"
)

// store sends the requests of the clients to the system under test. The returned error
// explains an outcome other than OK.
type store interface {
	do(ctx context.Context, in history.Input, timeout time.Duration) (history.Output, error)
	close()
}

// node is a client for one node, or for several with failover. If the system under test
// is not balsa, it is the driver of one client.
type node struct {
	store
	id atomic.Uint64 // 0 if it is unknown, or if there are several nodes
}

// answeredBy returns a name for the node that has given the last answer, or "" if it is unknown.
func (n *node) answeredBy() string {
	if d, ok := n.store.(*driver); ok {
		return d.answeredBy
	}
	if id := n.id.Load(); id != 0 {
		return fmt.Sprint(id)
	}
	return ""
}

// openNodes returns two nodes for each address: one that uses only this address, and
// one that prefers it and fails over to the others. The first sends single requests, and the
// second batches, so that a run tests both.
func openNodes(cfg Config) (single, failover []*node, err error) {
	for i := range cfg.Addresses {
		all := slices.Concat(cfg.Addresses[i:], cfg.Addresses[:i])
		one, err := openNode(cfg, all[:1])
		if err != nil {
			return nil, nil, err
		}
		any, err := openNode(cfg, all)
		if err != nil {
			return nil, nil, err
		}
		single, failover = append(single, one), append(failover, any)
	}
	return single, failover, nil
}

func openNode(cfg Config, addresses []string) (*node, error) {
	c, err := client.New(client.Config{Addresses: addresses, TLS: cfg.TLS, Token: cfg.Token, Timeout: cfg.Timeout, WithoutBatches: len(addresses) == 1})
	if err != nil {
		return nil, fmt.Errorf("torture: %w", err)
	}
	return &node{store: balsa{c}}, nil
}

// leadership is the most recent leadership that any node has reported.
type leadership struct {
	id, term uint64
	changes  int
	end      func() // ends its event in the recording
}

// How often the status of each node is read, and the timeout for this.
const (
	watchInterval = 250 * time.Millisecond
	watchTimeout  = time.Second
)

// watchNodes reads the ID of each node, and then regularly checks which one leads. It
// returns when every node has responded once or timed out.
func (r *Run) watchNodes() {
	var asked sync.WaitGroup
	for _, n := range r.nodes {
		asked.Add(1)
		r.watchers.Go(func() {
			r.watch(n)
			asked.Done()
			for r.ending.Err() == nil {
				load.Pause(r.ending, watchInterval)
				r.watch(n)
			}
		})
	}
	asked.Wait()
}

// watch records a new leader. It ignores a node that leads in an older term: that node
// has not yet learned of its successor.
func (r *Run) watch(n *node) {
	ctx, cancel := context.WithTimeout(r.ending, watchTimeout)
	defer cancel()
	status, err := n.store.(balsa).Status(ctx)
	if err != nil {
		return
	}
	n.id.Store(status.NodeID)
	r.mu.Lock()
	defer r.mu.Unlock()
	if status.Role != "leader" || status.Term <= r.leader.term {
		return
	}
	r.leader.end()
	r.leader.end = r.recorder.Annotate("leader", fmt.Sprintf("node %d leads, term %d", status.NodeID, status.Term))
	r.leader.id, r.leader.term = status.NodeID, status.Term
	r.leader.changes++
}

// leaderID returns the node that was last seen to lead. It is 0 for a store behind a driver.
func (r *Run) leaderID() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.leader.id
}
