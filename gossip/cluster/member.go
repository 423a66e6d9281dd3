package cluster

import (
	"cmp"
	"context"
	"sync"
	"time"

	"balsa/gossip/autopilot"
	"balsa/raft"
	"balsa/raft/node"
)

// member is what a server runs once it belongs to a cluster.
type member struct {
	node      *node.Node
	autopilot *autopilot.Autopilot

	// running ends at StopNode or Close. StopNode waits for the tasks.
	running    context.Context
	endRunning context.CancelFunc
	tasks      sync.WaitGroup
}

// run calls f in a goroutine that StopNode ends.
func (m *member) run(f func(context.Context)) { m.tasks.Go(func() { f(m.running) }) }

// StartNode starts the Raft node and the autopilot, which run until StopNode or Close. Call it once,
// after Start, when Joined is closed. For wasApplied, which may be zero, see [node.Config].
func (s *Server) StartNode(state node.StateMachine, wasApplied raft.EntryID) (*node.Node, *autopilot.Autopilot, error) {
	c, identity := s.cfg.Node, s.logStore.Identity()
	c.ID, c.Instance, c.Logger = s.cfg.ID, identity.InstanceID, s.log
	c.Log, c.Transport, c.StateMachine, c.WasApplied = s.logStore, s.Transport, state, wasApplied
	disk := s.disk.sizeOfDisk(s.cfg.DataDir)
	c.MaxLogBytes, c.TailBytes = fitted(c.MaxLogBytes, node.DefaultMaxLogBytes, disk/8), fitted(c.TailBytes, node.DefaultTailBytes, disk/8)
	n, err := s.divergence.StartNode(c)
	if err != nil {
		return nil, nil, err
	}
	a, changed := s.cfg.autopilot(), make(chan struct{}, 1)
	a.Raft, a.View, a.ClusterID, a.Changed, a.Logger = n, s.Gossip, identity.ClusterID, changed, s.log
	a.Admit = s.admitCandidate
	pilot, err := autopilot.Start(a)
	if err != nil {
		s.divergence.StopNode()
		return nil, nil, err
	}
	m := &member{node: n, autopilot: pilot}
	m.running, m.endRunning = context.WithCancel(s.running)
	s.member.Store(m)
	m.run(func(ctx context.Context) { s.connectVoters(ctx, n) })
	m.run(s.watchDistances)
	s.guardMember(m)
	s.run(func(ctx context.Context) { s.watch(ctx, n, changed) })
	return n, pilot, nil
}

// autopilot returns the settings of the autopilot, with defaults that fit the other settings.
func (c Config) autopilot() autopilot.Config {
	a := c.Autopilot
	a.Enabled = !c.NoAutopilot
	a.Silence = cmp.Or(a.Silence, 2*cmp.Or(c.Node.Election, node.DefaultElection))
	a.StabilizationTime = cmp.Or(a.StabilizationTime, max(autopilot.DefaultStabilizationTime, a.Silence))
	a.Interval = cmp.Or(a.Interval, min(time.Second, a.StabilizationTime/5))
	return a
}

// StopNode stops the Raft node and the autopilot, if they run. The server still takes part in gossip
// and answers other nodes.
func (s *Server) StopNode() {
	if m := s.member.Swap(nil); m != nil {
		m.endRunning()
		m.autopilot.Close()
		s.divergence.StopNode()
		m.tasks.Wait()
	}
}

// watchedNode is the part of a [node.Node] that watch uses.
type watchedNode interface {
	Changed() <-chan struct{}
	Status(context.Context) (raft.Status, error)
	Done() <-chan struct{}
}

// watch updates lastStatus, and notifies the autopilot and the transport of changes.
func (s *Server) watch(ctx context.Context, n watchedNode, pilot chan<- struct{}) {
	for {
		changed := n.Changed() // before the status is read, so that no change is missed
		if status, err := n.Status(ctx); err == nil {
			s.lastStatus.Store(&status)
		}
		s.Transport.Recheck() // closes the connections of removed servers
		select {
		case <-changed:
			notify(pilot)
		case <-n.Done():
			return
		case <-ctx.Done():
			return
		}
	}
}
