package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"balsa/gossip"
)

// View is the part of gossip that a [Coordinator] uses; [gossip.Gossip] implements it.
// Another implementation should also have the methods [gossip.Gossip.CallSeeds] and
// [gossip.Gossip.SeenCluster]. Without them, only a live member of a cluster prevents a second one.
type View interface {
	Members() []gossip.Member
	Conflicts() []gossip.Conflict
	// Watch returns a channel that receives a value after Members or Conflicts has
	// changed.
	Watch() (changed <-chan struct{}, stop func())
	// CallSeeds returns when each seed has answered or failed.
	CallSeeds(ctx context.Context) (unreached []string)
	// SeenCluster returns a cluster that this node has seen since it started, or zero.
	SeenCluster() gossip.UUID
}

// Config configures a [Coordinator].
type Config struct {
	// ID and InstanceID are the identity that this node announces in gossip.
	ID         uint64
	InstanceID gossip.UUID
	// Expect is how many nodes, including this one, bootstrap the cluster, up to
	// [MaxServers]. 0 means that this node does not bootstrap one.
	Expect int

	// ClusterID is the cluster that the node already belongs to, or zero if its data
	// directory is empty. If it is set, the node only answers the questions of others.
	ClusterID gossip.UUID
	// Plan is the plan from which that cluster was bootstrapped, if the data directory
	// contains it. A node that crashed during the bootstrap needs it from one of the
	// others.
	Plan *Plan

	View View
	// Ask asks the node at an rpc address about the plan with this ID and returns the
	// result of its [Coordinator.Answer]. It is called from several goroutines and must
	// return when the context ends. An error counts as a no.
	Ask func(ctx context.Context, addr string, plan gossip.UUID) (answer []byte, err error)
	// Bootstrap makes this node a member of the new cluster by writing the plan to the
	// data directory. It must be atomic. It must succeed without effect if it is
	// repeated with the same plan, and fail if the directory belongs to another
	// cluster. It is called again after an error. Once it has succeeded the cluster
	// exists, and Bootstrap may start Raft.
	Bootstrap func(ctx context.Context, plan Plan) error

	// Retry is the time between two attempts if gossip does not change. Default 1 s.
	Retry time.Duration
	// Logger receives a line when the state changes. It is required.
	Logger *slog.Logger
}

// askTimeout limits how long a node waits for the answers to one question. Connecting and asking
// take four round trips, of up to a second each.
const askTimeout = 5 * time.Second

// Coordinator runs the bootstrap protocol on one node. Its methods are safe for
// concurrent use.
type Coordinator struct {
	config Config
	self   Server // without an address, which is only in the plan
	stop   context.CancelFunc
	wg     sync.WaitGroup
	// seedsAsked is closed by askSeeds.
	seedsAsked chan struct{}

	mu sync.Mutex
	// agreedPlan is the only plan that this node agrees to, for itself and for others.
	// Once set, only its addresses can change: see agreeOn.
	agreedPlan *Plan
	// cluster and plan are set once the node belongs to a cluster.
	cluster gossip.UUID
	plan    *Plan
	closed  bool
	state   state
}

// Start starts the bootstrap in the background. Nodes that already belong to a cluster,
// or do not bootstrap one, need a Coordinator as well: it answers the questions of
// others.
func Start(config Config) (*Coordinator, error) {
	switch {
	case config.Expect < 0 || config.Expect > MaxServers:
		return nil, fmt.Errorf("bootstrap: cannot bootstrap a cluster of %d nodes: use 1 to %d", config.Expect, MaxServers)
	case config.Plan != nil && config.Plan.ClusterID() != config.ClusterID:
		return nil, errors.New("bootstrap: the plan in the data directory belongs to another cluster; restore the whole directory, or set it aside")
	case config.ID == 0 || config.InstanceID == gossip.UUID{} || config.Logger == nil:
		return nil, errors.New("bootstrap: ID, InstanceID and Logger are required")
	}
	if config.Retry == 0 {
		config.Retry = time.Second
	}
	ctx, stop := context.WithCancel(context.Background())
	c := &Coordinator{
		config: config, stop: stop, cluster: config.ClusterID, plan: config.Plan,
		self: Server{ID: config.ID, InstanceID: config.InstanceID}, seedsAsked: make(chan struct{}),
	}
	switch {
	case config.ClusterID != gossip.UUID{}:
		c.state = statef("this node belongs to cluster %s", config.ClusterID)
	case config.Expect == 0:
		c.state = statef("waiting to be added to a cluster; to create one instead, tell the nodes how many of them to expect")
	default:
		c.state = statef("starting")
		c.wg.Go(func() { c.run(ctx) })
	}
	return c, nil
}

// Close stops the bootstrap and waits for the current attempt, including a call of
// Config.Bootstrap. Afterwards the node agrees to no plan and does not bootstrap. The
// host must call Close before the node joins a cluster in any other way.
func (c *Coordinator) Close() {
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.stop()
	c.wg.Wait()
}

// State describes the progress of the bootstrap for operators.
func (c *Coordinator) State() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	// After this node has seen a cluster, a restart is no remedy.
	if c.agreedPlan != nil && c.plan == nil && c.config.View.SeenCluster() == (gossip.UUID{}) {
		return fmt.Sprintf("%s (this node has agreed to bootstrap with %s; if that plan cannot succeed, restart this node to release it)", c.state, c.agreedPlan)
	}
	return c.state.String()
}

// Answer answers another node's question: "is your data directory empty, and do you see
// the plan with this ID?" The zero ID asks a node only for its cluster. A yes binds
// this node; see the package comment.
func (c *Coordinator) Answer(wanted gossip.UUID) []byte {
	a := answer{id: c.self.ID, instance: c.self.InstanceID}
	if c.assess().plan != nil {
		c.awaitSeeds()
	}
	askedSeeds := c.hasAskedSeeds() // before the assessment, so that it includes their answers
	seen := c.assess()

	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.cluster != gossip.UUID{}:
		a.code, a.cluster, a.plan = answerBootstrapped, c.cluster, c.plan
	case c.closed:
		a.code, a.reason = answerNo, "it is stopping"
	case seen.cluster != gossip.UUID{} && seen.cluster != wanted:
		a.code, a.reason = answerNo, seen.state.text
	case c.agreedPlan != nil && c.agreedPlan.ClusterID() == wanted:
		// The agreement holds even if gossip has changed.
		a.code, a.cluster = answerYes, wanted
	case c.agreedPlan != nil:
		a.code, a.reason = answerNo, fmt.Sprintf("it has agreed to bootstrap with %s; if that plan cannot succeed, restart it to release it", c.agreedPlan)
	case seen.plan == nil:
		a.code, a.reason = answerNo, seen.state.text
	case !askedSeeds:
		a.code, a.reason = answerNo, "it is still asking its seeds whether a cluster exists"
	case seen.plan.ClusterID() != wanted:
		a.code, a.reason = answerNo, fmt.Sprintf("it sees %s, but with other data directories or addresses than in the plan", seen.plan)
	default:
		c.agree(*seen.plan)
		a.code, a.cluster = answerYes, wanted
	}
	return a.encode()
}

// assess returns the conclusion from gossip alone.
func (c *Coordinator) assess() assessment {
	if c.config.Expect == 0 {
		return assessment{state: statef("this node was started to join a cluster, not to bootstrap one")}
	}
	view := c.config.View
	return assessGossip(c.self, c.config.Expect, view.Members(), view.Conflicts(), view.SeenCluster())
}

// agree binds this node to a plan. The caller must hold c.mu.
func (c *Coordinator) agree(plan Plan) {
	c.agreedPlan = &plan
	c.config.Logger.Info("bootstrap: agreed to bootstrap with " + plan.String() + "; rejecting plans with other nodes until a restart")
}

// agreeOn binds this node to a plan. It returns false if the node is already bound to
// one with other nodes. Only tryOnce may call it, because the agreement must not change
// while this node asks the others or bootstraps.
func (c *Coordinator) agreeOn(plan Plan) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.agreedPlan == nil || c.agreedPlan.sameNodes(plan) && !c.agreedPlan.Equal(plan) {
		c.agree(plan)
	}
	return c.agreedPlan.Equal(plan)
}

// run repeats tryOnce until it succeeds or ctx ends.
func (c *Coordinator) run(ctx context.Context) {
	changed, stop := c.config.View.Watch()
	defer stop()
	for !c.tryOnce(ctx) {
		timer := time.NewTimer(c.config.Retry)
		select {
		case <-changed:
		case <-timer.C:
		case <-ctx.Done():
		}
		timer.Stop()
		if ctx.Err() != nil {
			return
		}
	}
}

// tryOnce makes one attempt and reports whether this node has bootstrapped.
func (c *Coordinator) tryOnce(ctx context.Context) (bootstrapped bool) {
	seen := c.assess()
	if seen.plan != nil && !c.hasAskedSeeds() {
		c.setState(statef("asking the seeds whether a cluster exists"))
		if c.askSeeds(ctx); ctx.Err() != nil {
			return false
		}
		seen = c.assess()
	}
	targets, question := seen.bootstrapped, gossip.UUID{}
	if seen.plan != nil {
		// This node must agree before it asks the others.
		if !c.agreeOn(*seen.plan) {
			c.setState(statef("gossip now shows %s, but this node has agreed to another plan", seen.plan))
			return false
		}
		targets, question = seen.plan.Servers, seen.plan.ClusterID()
	}
	if len(targets) == 0 {
		c.setState(seen.state)
		return false
	}
	d := decide(c.self, seen.plan, c.askAll(ctx, targets, question))
	if d.plan == nil {
		c.setState(d.state)
		return false
	}
	if cluster := c.assess().cluster; seen.plan != nil && cluster != (gossip.UUID{}) && cluster != d.plan.ClusterID() {
		return false // another cluster has appeared while this node was asking
	}
	if !c.agreeOn(*d.plan) {
		c.setState(statef("cluster %s was bootstrapped with %s, but this node has agreed to another plan; restart this node to let it join", d.plan.ClusterID(), d.plan))
		return false
	}
	if err := c.config.Bootstrap(ctx, *d.plan); err != nil {
		c.setState(state{text: "has not written the new cluster to the data directory yet; trying again", detail: err.Error()})
		return false
	}
	c.mu.Lock()
	c.cluster, c.plan = d.plan.ClusterID(), d.plan
	c.mu.Unlock()
	c.setState(statef("bootstrapped cluster %s with %s", d.plan.ClusterID(), d.plan))
	return true
}

// askAll asks the given nodes at the same time, except this one, and returns their
// replies.
func (c *Coordinator) askAll(ctx context.Context, targets []Server, plan gossip.UUID) []reply {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	var replies []reply
	for _, s := range targets[:min(len(targets), MaxServers)] {
		if s.ID != c.self.ID {
			replies = append(replies, reply{from: s})
		}
	}
	var wg sync.WaitGroup
	for i := range replies {
		wg.Go(func() {
			r := &replies[i]
			r.answer, r.err = c.ask(ctx, r.from, plan)
		})
	}
	wg.Wait()
	return replies
}

// ask asks one node. It rejects an answer from another node, for example from a process
// that now uses the same port.
func (c *Coordinator) ask(ctx context.Context, target Server, plan gossip.UUID) (answer, error) {
	b, err := c.config.Ask(ctx, target.RPCAddr, plan)
	if err != nil {
		return answer{}, err
	}
	a, err := decodeAnswer(b)
	if err != nil {
		return answer{}, err
	}
	if a.id != target.ID || a.instance != target.InstanceID {
		return answer{}, fmt.Errorf("node %d with data directory %s answered at %s, want %s with %s",
			a.id, a.instance, target.RPCAddr, serverName(target.ID), target.InstanceID)
	}
	return a, nil
}

// setState stores the state, and logs it if its text has changed.
func (c *Coordinator) setState(s state) {
	c.mu.Lock()
	isNew := c.state.text != s.text && !c.closed
	c.state = s
	c.mu.Unlock()
	if isNew {
		c.config.Logger.Info("bootstrap: " + s.String())
	}
}
