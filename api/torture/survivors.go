package torture

import (
	"time"

	"balsa/api/load"
)

// A signal misses a store that runs in a container or as a daemon, because it hits only the command that has started
// the store. The sign of that is a write that succeeds although it was sent after the nodes had stopped.

// lookForSurvivors calls hold, while the members are killed or paused. The run has no result if more nodes acknowledge
// writes meanwhile than should be running.
func (r *Run) lookForSurvivors(members []*member, state string, hold func(*period)) {
	p := r.writes.begin()
	defer p.end()
	hold(p)
	const missed = ", so the fault missed the store; " +
		"let --node run the store itself in the foreground, not in a container or as a daemon"
	switch seen, running := p.writes(), len(r.cluster.members)-len(members); {
	case running == 0 && seen.count > 0:
		r.addProblem("writes succeeded while all nodes were " + state + missed)
	case len(seen.nodes) > running:
		r.addProblem("every node acknowledged writes while one was " + state + missed +
			", and let a driver name only the node that has really answered")
	}
}

// stayDown keeps all nodes down long enough for a write to a store that has survived.
func (r *Run) stayDown(state string) {
	r.lookForSurvivors(r.cluster.members, state, func(p *period) {
		r.waitUntil(p.hasWrite, p, max(r.faultTime()/4, noticeableGap))
	})
}

// awaitPause waits until SIGSTOP has taken effect. That can take long on a busy machine, and the other threads of a
// process continue while its first one waits for the disk.
func (r *Run) awaitPause(groups []int) {
	for began := time.Now(); r.working.Err() == nil && time.Since(began) < exitTimeout; time.Sleep(taskPause) {
		processes := readProcesses()
		if len(processes) == 0 {
			load.Pause(r.working, max(r.faultTime()/2, noticeableGap)) // this system does not show the states
			return
		}
		if !processes.runsAny(groups) {
			return
		}
	}
}
