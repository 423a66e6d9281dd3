package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"balsa/gossip"
)

// world is a set of nodes that can bootstrap clusters. Gossip, the network between them
// and their disks are simulated. Only a disk survives a crash. It runs in a synctest
// bubble.
type world struct {
	t       *testing.T
	mu      sync.Mutex
	servers map[uint64]*server
	// link returns the delays of a question and its answer, and whether either is lost.
	// Nil means without delay or loss. It must be set before any node starts.
	link func(from, to uint64) (there, back time.Duration, lost, answerLost bool)
	// write replaces writing a plan to a disk. Nil means immediate success.
	write func(ctx context.Context, id uint64) error
	log   *slog.Logger
}

// server is one node: its disk, and its Coordinator while it is up.
type server struct {
	id     uint64
	expect int
	addr   string
	view   *fakeView

	// On disk.
	instance gossip.UUID
	plan     *Plan

	// In memory.
	coordinator *Coordinator // nil while the server is down
	// restarts contains all coordinators that ever ran with this data directory,
	// including the current one.
	restarts []*Coordinator
}

func newWorld(t *testing.T) *world {
	return &world{t: t, servers: make(map[uint64]*server), log: slog.New(slog.DiscardHandler)}
}

// add adds a node that is down, sees no other node, and has an empty data directory.
func (w *world) add(id uint64, expect int) *server {
	s := &server{
		id: id, expect: expect, addr: fmt.Sprintf("10.0.0.%d:21000", id), instance: gossip.UUID{byte(id)},
		view: &fakeView{members: make(map[uint64]gossip.Member), watchers: make(map[chan struct{}]bool)},
	}
	w.servers[id] = s
	return s
}

// start starts a node, which sees only itself.
func (w *world) start(s *server) {
	w.mu.Lock()
	defer w.mu.Unlock()
	c := Config{
		ID: s.id, InstanceID: s.instance, Expect: s.expect, View: s.view, Logger: w.log,
		Ask: func(ctx context.Context, addr string, plan gossip.UUID) ([]byte, error) {
			return w.ask(ctx, s.id, addr, plan)
		},
		Bootstrap: func(ctx context.Context, plan Plan) error { return w.bootstrap(ctx, s, plan) },
	}
	if s.plan != nil {
		c.ClusterID, c.Plan = s.plan.ClusterID(), s.plan
	}
	// The old process has taken its gossip table with it.
	s.view.forget()
	f, err := Start(c)
	if err != nil {
		w.t.Fatal(err)
	}
	s.coordinator = f
	s.view.set(w.truth(s))
	s.restarts = append(s.restarts, f)
	w.t.Cleanup(f.Close)
}

// crash stops a node.
func (w *world) crash(s *server) {
	w.mu.Lock()
	f := s.coordinator
	s.coordinator = nil
	w.mu.Unlock()
	if f != nil {
		f.Close()
	}
}

// restart starts a node again, after stopping it if it is up.
func (w *world) restart(s *server) {
	w.crash(s)
	w.start(s)
}

// wipe replaces the data directory of a node that is down.
func (w *world) wipe(s *server) {
	s.instance[1]++
	s.plan, s.restarts = nil, nil
}

// setWrite sets write, for plans that are written from now on.
func (w *world) setWrite(write func(ctx context.Context, id uint64) error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.write = write
}

// truth is the correct gossip entry of a node. The caller must hold w.mu.
func (w *world) truth(s *server) gossip.Member {
	m := gossip.Member{ID: s.id, Name: serverName(s.id), InstanceID: s.instance, RPCAddr: s.addr, Expect: s.expect, Status: gossip.StatusDead}
	if s.coordinator != nil {
		m.Status = gossip.StatusAlive
	}
	if s.plan != nil {
		m.ClusterID = s.plan.ClusterID()
	}
	return m
}

// show makes some nodes see the current state of others.
func (w *world) show(to []*server, whom ...*server) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, viewer := range to {
		for _, s := range whom {
			viewer.view.set(w.truth(s))
		}
	}
}

// showAll makes all nodes see each other.
func (w *world) showAll() { w.show(w.all(), w.all()...) }

func (w *world) all() []*server {
	return slices.SortedFunc(maps.Values(w.servers), func(a, b *server) int { return int(a.id) - int(b.id) })
}

// ask transports a question and its answer.
func (w *world) ask(ctx context.Context, from uint64, addr string, plan gossip.UUID) ([]byte, error) {
	w.mu.Lock()
	var to *server
	for _, s := range w.servers {
		if s.addr == addr {
			to = s
		}
	}
	w.mu.Unlock()
	if to == nil {
		return nil, errors.New("connection refused")
	}
	var there, back time.Duration
	var lost, answerLost bool
	if w.link != nil {
		there, back, lost, answerLost = w.link(from, to.id)
	}
	if err := sleep(ctx, there); err != nil {
		return nil, err
	}
	w.mu.Lock()
	f := to.coordinator
	w.mu.Unlock()
	if lost || f == nil {
		return nil, errors.New("connection refused")
	}
	answer := f.Answer(plan)
	if err := sleep(ctx, back); err != nil {
		return nil, err
	}
	if answerLost {
		return nil, errors.New("connection reset")
	}
	return answer, nil
}

// bootstrap writes a plan to the disk of a node.
func (w *world) bootstrap(ctx context.Context, s *server, plan Plan) error {
	w.mu.Lock()
	write := w.write
	w.mu.Unlock()
	if write != nil {
		if err := write(ctx, s.id); err != nil {
			return err
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if s.plan != nil && !s.plan.Equal(plan) {
		w.t.Errorf("n%d has bootstrapped from %+v and now writes %+v", s.id, *s.plan, plan)
	}
	s.plan = &plan
	return nil
}

func sleep(ctx context.Context, d time.Duration) error {
	if d == 0 {
		return ctx.Err()
	}
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// bootstrapped returns the plan on the disk of a node, or nil.
func (w *world) bootstrapped(s *server) *Plan {
	w.mu.Lock()
	defer w.mu.Unlock()
	return s.plan
}

// state returns the state that a node reports to operators.
func (w *world) state(s *server) string {
	w.mu.Lock()
	f := s.coordinator
	w.mu.Unlock()
	return f.State()
}

// fakeView is what one node sees in gossip.
type fakeView struct {
	mu        sync.Mutex
	members   map[uint64]gossip.Member
	conflicts []gossip.Conflict
	watchers  map[chan struct{}]bool
}

func (v *fakeView) CallSeeds(context.Context) []string { return nil }
func (v *fakeView) SeenCluster() gossip.UUID           { return gossip.UUID{} }

func (v *fakeView) Members() []gossip.Member {
	v.mu.Lock()
	defer v.mu.Unlock()
	var list []gossip.Member
	for _, id := range slices.Sorted(maps.Keys(v.members)) {
		list = append(list, v.members[id])
	}
	return list
}

func (v *fakeView) Conflicts() []gossip.Conflict {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.conflicts
}

func (v *fakeView) Watch() (<-chan struct{}, func()) {
	ch := make(chan struct{}, 1)
	v.mu.Lock()
	defer v.mu.Unlock()
	v.watchers[ch] = true
	return ch, func() {
		v.mu.Lock()
		defer v.mu.Unlock()
		delete(v.watchers, ch)
	}
}

func (v *fakeView) set(m gossip.Member) { v.change(func() { v.members[m.ID] = m }) }

func (v *fakeView) lose(id uint64) { v.change(func() { delete(v.members, id) }) }

func (v *fakeView) forget() { v.change(func() { clear(v.members) }) }

func (v *fakeView) change(f func()) {
	v.mu.Lock()
	defer v.mu.Unlock()
	f()
	for ch := range v.watchers {
		select {
		case ch <- struct{}{}:
		default:
		}
	}
}
