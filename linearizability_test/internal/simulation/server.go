package simulation

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"balsa/raft"
)

// server is a machine. It runs one process after another, each on the remaining disk
// contents of the previous one.
type server struct {
	w  *world
	id raft.NodeID

	mu      sync.Mutex
	current *process // nil while it is down
	// retired is closed when the server has been removed from the cluster.
	retired    chan struct{}
	retireOnce sync.Once
	stop       chan time.Duration // requests an orderly shutdown and a restart after the given pause
	mem        *vfs.MemFS         // contents of the disk while no process runs
	// staysDown delays the next start.
	staysDown atomic.Bool
	snapshots atomic.Int64 // that it has installed
}

func (s *server) process() *process {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.current
}

func (s *server) retire() { s.retireOnce.Do(func() { close(s.retired) }) }

// run keeps the server running until it is retired or the world ends.
func (s *server) run() {
	w := s.w
	for {
		p, err := w.startProcess(s.id, newDisk(s.mem, w.source(), w.bugs.DisksIgnoreSync))
		if err != nil {
			w.fail("n%d does not start: %v", s.id, err)
			return
		}
		pause := s.live(p, w.upTo(w.plan.downtime))
		s.mem = p.diskAfter
		select {
		case <-s.retired:
			return
		case <-w.over:
			return
		case <-time.After(pause):
		case <-w.healed:
		}
		for s.staysDown.Load() && !w.healing.Load() {
			time.Sleep(time.Millisecond)
		}
	}
}

// live waits until the process ends or must be stopped, and stops its goroutines.
func (s *server) live(p *process, pause time.Duration) time.Duration {
	w := s.w
	s.mu.Lock()
	s.current = p
	s.mu.Unlock()
	w.net.attach(p)
	if w.healing.Load() {
		p.disk.repair() // it was not running yet when heal repaired the other disks
	}
	w.background.Go(p.watch)
	w.happens(p, starts)
	running, cancel := context.WithCancel(context.Background())
	var clocks sync.WaitGroup
	for range 1 + w.bugs.MoreClocks {
		clocks.Go(func() { p.runClock(running) })
	}
	select {
	case <-p.exited:
	case pause = <-s.stop:
		w.logf("n%d is stopped", s.id)
	case <-s.retired:
		w.logf("n%d is retired", s.id)
	case <-w.over:
	}
	p.stopping.Store(true)
	if !p.stopped.Load() {
		p.disk.repair()
	}
	w.net.detach(p)
	s.mu.Lock()
	s.current = nil
	s.mu.Unlock()
	cancel()
	clocks.Wait()
	p.end()
	return pause
}
