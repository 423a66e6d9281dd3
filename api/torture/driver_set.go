package torture

import (
	"slices"
	"sync"
)

// driverSet contains the running drivers. The drivers of a library have its files open, so they
// must lose power together with the nodes. A nil set keeps nothing.
type driverSet struct {
	mu        sync.Mutex
	processes []*process
	useDisks  bool // stays set, because a new process may not have opened a file yet
}

// add calls start, but not while the power is off.
func (s *driverSet) add(p *process, start func() error) error {
	if s == nil {
		return start()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	err := start()
	if err == nil {
		s.processes = append(s.processes, p)
	}
	return err
}

func (s *driverSet) remove(p *process) {
	if s != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.processes = slices.DeleteFunc(s.processes, func(other *process) bool { return other == p })
	}
}

// killDuring kills the drivers if they use the disks, and lets none start before do has returned.
// Those of a server keep running, because some take long to start.
func (s *driverSet) killDuring(usesDisk func(group int) bool, do func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var own []int
	for _, p := range s.processes {
		own = append(own, p.Process.Pid)
	}
	groups := readProcesses().familyOf(own).groups
	if s.useDisks = s.useDisks || slices.ContainsFunc(groups, usesDisk); s.useDisks {
		for _, p := range s.processes {
			p.kill()
		}
		signalGroups(groups, sigKill) // a command such as timeout has a group of its own
	}
	do()
}

func (s *driverSet) haveUsedDisks() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.useDisks
}
