package linearizability_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"balsa/api/load"
	"balsa/linearizability_test/testcluster"
)

// slowDiskNemeses slow down disks or make them hang. Writes must continue, with or without the
// affected leader.
var slowDiskNemeses = []combination{
	{workload: "registers", nemesis: nemesis{
		// Fault 30.
		name:     "leader's disk hangs",
		needs:    lacksRoot,
		prepare:  eachNode((*process).onItsOwnDisk),
		required: requirement{faults: 1, leaders: 1},
		inject:   slowDisks(theLeader, (*process).freezeDisk),
	}},
	{workload: "counters", nemesis: nemesis{
		// Fault 30.
		name:     "follower's disk hangs",
		needs:    lacksRoot,
		prepare:  eachNode((*process).onItsOwnDisk),
		required: requirement{faults: 1},
		inject:   slowDisks(oneFollower, (*process).freezeDisk),
	}},
	{workload: "lists", nemesis: nemesis{
		// Fault 28.
		name:     "leader's disk syncs slowly",
		needs:    cannotTrace,
		required: requirement{faults: 1, leaders: 1},
		timeout:  slowTimeout,
		inject:   slowDisks(theLeader, (*process).slowSyncs),
	}},
	{workload: "followers", nemesis: nemesis{
		// Fault 29.
		name:     "follower's disk syncs slowly",
		needs:    cannotTrace,
		required: requirement{faults: 1},
		timeout:  slowTimeout,
		inject:   slowDisks(oneFollower, (*process).slowSyncs),
	}},
	{workload: "registers", nemesis: nemesis{
		// Faults 28 and 29.
		name:     "all disks sync slowly",
		needs:    cannotTrace,
		required: requirement{faults: 1, leaders: 1},
		timeout:  slowTimeout,
		inject:   slowDisks(leaderLast, (*process).slowSyncs),
	}},
}

const (
	// slowFor is how long a disk or a link is slow. It is longer than maxWriteGap. Otherwise, a
	// cluster that accepts no writes in this time would pass.
	slowFor = maxWriteGap + 2*time.Second
	// slowTimeout is the timeout of clients that must wait for a slow disk or link.
	slowTimeout = maxWriteGap - time.Second
)

// leaderLast returns all nodes. If the disk of the leader becomes slow before the others, the leader
// transfers its leadership. With such disks, the election that follows can take longer than maxWriteGap.
func leaderLast(s *testRun) []*process {
	leader := s.waitForLeader()
	return append(s.others(leader), leader)
}

// slowDisks repeatedly makes the disks of the victims slow. The function slow returns a function
// that makes the disk fast again.
func slowDisks(victims func(*testRun) []*process, slow func(*process) (restore func())) func(context.Context, *testRun) {
	return repeat(time.Second, func(_ context.Context, s *testRun) {
		chosen := victims(s)
		defer s.fault("slow disk", chosen...)()
		for _, p := range chosen {
			defer slow(p)()
		}
		load.Pause(s.t.Context(), slowFor)
	})
}

// freezeDisk blocks all writes to the node's disk without an error. The node must have its own
// disk. Thaw it before the node is killed: a frozen file system blocks even SIGKILL.
func (p *process) freezeDisk() (thaw func()) {
	p.t.Helper()
	p.command("fsfreeze", "--freeze", p.Dir)
	return func() { p.command("fsfreeze", "--unfreeze", p.Dir) }
}

// slowSyncs makes each sync take half a second longer. Other system calls keep their speed.
func (p *process) slowSyncs() (restore func()) {
	p.t.Helper()
	return p.traceSyncs("delay_enter=500000")
}

// traceSyncs tampers with the syncs of a running node until restore is called. The fault is an
// expression for the option inject of strace(1). Syncs that are delayed then continue at once.
func (p *process) traceSyncs(fault string) (restore func()) {
	p.t.Helper()
	cmd := exec.Command("strace", "-f", "-p", fmt.Sprint(p.Pid()), "-o", os.DevNull,
		"-e", "trace=fsync,fdatasync", "-e", "inject=fsync,fdatasync:"+fault)
	strace := testcluster.Start(p.t, cmd)
	ctx, cancel := context.WithTimeout(p.t.Context(), readyTimeout)
	defer cancel()
	for !strings.Contains(strace.Output().String(), "\n") && ctx.Err() == nil {
		load.Pause(ctx, time.Millisecond)
	}
	if first, _, _ := strings.Cut(strace.Output().String(), "\n"); !strings.Contains(first, "attached") {
		p.t.Fatalf("strace cannot trace n%d: %s", p.ID, first)
	}
	return func() {
		_ = cmd.Process.Signal(syscall.SIGTERM) // fails if the node has exited, and strace with it
		strace.Wait()
	}
}

// cannotTrace returns what this machine lacks to attach strace to a running node, or "".
func cannotTrace() string {
	if _, err := exec.LookPath("strace"); err != nil {
		return "strace"
	}
	scope, _ := os.ReadFile("/proc/sys/kernel/yama/ptrace_scope") // missing without the Yama module
	if os.Geteuid() != 0 && strings.Trim(string(scope), "0\n") != "" {
		return "root, to attach strace to a running process"
	}
	return ""
}
