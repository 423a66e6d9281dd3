package autopilot

import (
	"context"
	"errors"
	"sync"
	"time"

	"balsa/raft"
)

// Autopilot manages the cluster membership. It runs on every node and acts on the
// leader. Its methods are safe for concurrent use.
type Autopilot struct {
	config Config
	stop   context.CancelFunc
	wg     sync.WaitGroup

	// observing guards memory, which is nil while this node does not lead.
	observing sync.Mutex
	memory    *memory

	mu    sync.Mutex
	notes []Note
}

// raftTimeout limits how long the autopilot waits for Raft. A change that takes longer
// continues on its own; later checks see its result.
const raftTimeout = 5 * time.Second

// minPauseFraction limits how often the autopilot checks the cluster when it changes
// all the time: there are at most this many checks per Interval.
const minPauseFraction = 10

// Start runs an autopilot in the background. The caller must call Close before it
// closes Raft and gossip.
func Start(config Config) (*Autopilot, error) {
	config, err := config.withDefaults()
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	a := &Autopilot{config: config, stop: stop}
	a.wg.Go(func() { a.run(ctx) })
	return a, nil
}

// Close stops the autopilot and waits for the operation in progress. It does not undo a
// change that Raft has begun.
func (a *Autopilot) Close() {
	a.stop()
	a.wg.Wait()
}

// Report returns the notes about the nodes: members in ascending order of ID, then
// others in ascending order of ID. Only a leader has notes; elsewhere it returns nil.
func (a *Autopilot) Report() []Note {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.notes
}

// run checks the cluster until ctx ends: at every interval, when something changes, and
// again soon after an action. There is always a pause between two checks, so that
// frequent changes cannot keep this node busy.
func (a *Autopilot) run(ctx context.Context) {
	changed, stop := a.config.View.Watch()
	defer stop()
	for {
		acted := a.runOnce(ctx)
		earliest := time.Now().Add(a.config.Interval / minPauseFraction)
		if !acted && !wait(ctx, a.config.Interval, changed, a.config.Changed) {
			return
		}
		// At rest, the pause is over by now, and a node does not wake up for it.
		if pause := time.Until(earliest); pause > 0 && !wait(ctx, pause, nil, nil) {
			return
		}
	}
}

// wait returns when the time has passed or a channel has a value. It returns false if
// ctx has ended.
func wait(ctx context.Context, at time.Duration, a, b <-chan struct{}) bool {
	timer := time.NewTimer(at)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-a:
	case <-b:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// runOnce checks the cluster once, updates the notes, and executes at most one action.
// It reports whether it did.
func (a *Autopilot) runOnce(ctx context.Context) (acted bool) {
	ctx, cancel := context.WithTimeout(ctx, raftTimeout)
	defer cancel()
	action := a.plan(ctx)
	if action == nil {
		return false
	}
	a.execute(ctx, action)
	return true
}

// plan updates the notes, and returns the next action or nil.
func (a *Autopilot) plan(ctx context.Context) *action {
	a.observing.Lock()
	defer a.observing.Unlock()
	w, servers, err := a.observe(ctx)
	if err != nil {
		a.memory = nil
		a.setNotes(nil)
		return nil
	}
	action := decide(a.config, w, a.memory, servers)
	a.setNotes(notes(servers))
	logNewNotes(a.config.Logger, a.memory, w.time, servers)
	return action
}

// observe returns the state of the cluster, and adds it to the memory. It fails unless this node
// leads. The caller holds observing.
func (a *Autopilot) observe(ctx context.Context) (clusterState, []*server, error) {
	w, err := a.survey(ctx)
	switch {
	case err != nil:
		return w, nil, err
	case w.status.Role != raft.Leader:
		return w, nil, &raft.NotLeaderError{Leader: w.status.Leader}
	case a.memory == nil || a.memory.term != w.status.CurrentTerm:
		a.memory = newMemory(w.status.CurrentTerm)
	}
	servers := survey(w, a.config.ClusterID)
	a.memory.observe(a.config, w, servers)
	return w, servers, nil
}

func (a *Autopilot) survey(ctx context.Context) (clusterState, error) {
	status, err := a.config.Raft.Status(ctx)
	if err != nil || status.Role != raft.Leader {
		return clusterState{status: status}, err
	}
	return clusterState{
		time:      time.Now(),
		tick:      a.config.Raft.TickInterval(),
		status:    status,
		gossip:    a.config.View.Members(),
		conflicts: a.config.View.Conflicts(),
	}, nil
}

// execute carries out an action. A rejection is normal: Raft checks the action later
// and against more recent state.
func (a *Autopilot) execute(ctx context.Context, action *action) {
	err := a.admit(ctx, action)
	switch {
	case err != nil:
	case action.transfer != raft.None:
		err = a.config.Raft.TransferLeadership(ctx, action.transfer)
	default:
		err = a.config.Raft.ChangeMembers(ctx, action.change)
	}
	if err == nil {
		a.config.Logger.Info("autopilot: " + action.String())
		return
	}
	a.observing.Lock()
	first := a.memory.refused(a.config, action, err, time.Now())
	a.observing.Unlock()
	if _, rejected := errors.AsType[rejection](err); first && !rejected && context.Cause(ctx) != context.Canceled {
		a.config.Logger.Info("autopilot: action failed and will be repeated: "+action.String(), "error", err)
	}
}

// rejection is an error of [Config.Admit]. The notes contain it until the node is added.
type rejection struct{ error }

// admit returns a rejection if the action adds a node that must not join.
func (a *Autopilot) admit(ctx context.Context, action *action) error {
	for _, p := range action.parts {
		if p.server.member != nil || a.config.Admit == nil {
			continue
		}
		if err := a.config.Admit(ctx, action.change.Set[0]); err != nil {
			return rejection{err}
		}
	}
	return nil
}

func (a *Autopilot) setNotes(notes []Note) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.notes = notes
}
