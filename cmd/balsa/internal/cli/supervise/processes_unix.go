//go:build unix

package supervise

import (
	"slices"
	"sync/atomic"
	"syscall"

	"golang.org/x/sys/unix"
)

// process is an entry of the system's table of processes.
type process struct {
	pid, parent, group, session int
	started                     uint64 // in ticks since the system has started
	ignored                     uint64 // one bit for each signal
	stopped                     bool
}

func (p process) ignores(s syscall.Signal) bool { return p.ignored&(1<<(s-1)) != 0 }

// is reports whether two entries are of the same process. The ID alone may have been used again.
func (p process) is(q process) bool { return p.pid == q.pid && p.started == q.started }

func (p process) signal(s syscall.Signal) { _ = syscall.Kill(p.pid, s) } // it may have ended

// processes finds the processes of a job. Most are in its process group, but timeout, setsid and
// daemons leave that. They are found as descendants, on systems that have a table of processes.
type processes struct {
	// group is also the ID of the first process.
	group int
	// adopter is the supervisor if it becomes the parent of the job's orphans, and otherwise -1.
	adopter int
	// outside are processes outside of the group that the guard has seen. Once the supervisor has died,
	// nothing else may lead to them.
	outside []process
	// guard is a child of the supervisor that has started just before the job. Older children come from
	// the program that the supervisor has replaced with exec.
	guard      process
	terminated atomic.Bool
}

func newProcesses(supervisor, guard int, adopts bool) *processes {
	ps := &processes{adopter: -1}
	if adopts {
		ps.adopter = supervisor
	}
	ps.guard, _ = readProcess(guard)
	return ps
}

// remember adds the given children of the supervisor and their descendants to outside. It forgets only
// processes that have ended, because a list of children can be incomplete while their parent dies.
func (ps *processes) remember(pids []int) {
	ps.outside = slices.DeleteFunc(ps.outside, func(seen process) bool {
		p, runs := readProcess(seen.pid)
		return !runs || !p.is(seen)
	})
	for i := 0; i < len(pids); i++ {
		p, runs := readProcess(pids[i])
		if !runs || !ps.isAfterGuard(p) {
			continue
		}
		if p.group != ps.group && !slices.ContainsFunc(ps.outside, p.is) {
			ps.outside = append(ps.outside, p)
		}
		pids = append(pids, readChildren(p.pid)...)
	}
}

func (ps *processes) isAfterGuard(p process) bool {
	return p.pid != ps.guard.pid && p.started >= ps.guard.started
}

// all returns the processes that have not ended. Without a table, one entry stands for the group.
func (ps *processes) all() (found []process) {
	table := readProcesses()
	if table == nil {
		if syscall.Kill(-ps.group, 0) == syscall.ESRCH {
			return nil
		}
		session, _ := unix.Getsid(0)
		return []process{{pid: -ps.group, group: ps.group, session: session}}
	}
	children := map[int][]process{}
	for _, p := range table {
		adopted := p.parent == ps.adopter && ps.isAfterGuard(p)
		if p.pid == ps.group || p.group == ps.group || adopted || slices.ContainsFunc(ps.outside, p.is) {
			found = append(found, p)
		} else {
			children[p.parent] = append(children[p.parent], p)
		}
	}
	for i := 0; i < len(found); i++ {
		found = append(found, children[found[i].pid]...)
	}
	return found
}

// withoutDaemons returns the processes that have not begun a session of their own.
func (ps *processes) withoutDaemons() []process {
	session, _ := unix.Getsid(0)
	return slices.DeleteFunc(ps.all(), func(p process) bool { return p.session != session })
}

func (ps *processes) signalGroup(s syscall.Signal) { _ = syscall.Kill(-ps.group, s) }

// terminate asks all processes to end.
func (ps *processes) terminate() {
	ps.terminated.Store(true)
	ps.signalGroup(syscall.SIGTERM)
	for _, p := range ps.all() {
		if p.group != ps.group {
			p.signal(syscall.SIGTERM)
		}
	}
}

func (ps *processes) isTerminated() bool { return ps.terminated.Load() }

// kill kills all processes.
func (ps *processes) kill() {
	ps.terminated.Store(true)
	ps.signalGroup(syscall.SIGSTOP) // at once: reading the table takes time
	killAll(ps.all)
	ps.signalGroup(syscall.SIGKILL)
}

// killAll kills processes. It first stops them all, so that none starts another, or loses the parent
// through which it is found.
func killAll(find func() []process) {
	stopped := map[int]bool{}
	for again := true; again; {
		again = false
		for _, p := range find() {
			if !stopped[p.pid] && syscall.Kill(p.pid, syscall.SIGSTOP) == nil {
				stopped[p.pid], again = true, true
			}
		}
	}
	for pid := range stopped {
		_ = syscall.Kill(pid, syscall.SIGKILL)
	}
}
