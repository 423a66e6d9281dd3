package torture

import (
	"fmt"
	"io"
	"os/exec"
	"strings"
	"sync"
)

// watchdog is a shell that kills process groups and removes a directory when its standard input
// ends. That happens even if this process is killed. A nil watchdog guards nothing.
type watchdog struct {
	process *process

	mu     sync.Mutex
	groups map[int][]int // by the ID of the process that was started
}

// watchdogScript reads lines, each with all groups. It waits before it removes the directory,
// because a process that is being killed may still create a file. It also unmounts the disks of
// package volatile, and waits before that because one may just be being mounted.
const watchdogScript = `trap '' HUP INT TERM
while read -r line; do groups=$line; done
if [ -n "$groups" ]; then kill -s KILL -- $groups 2>/dev/null; sleep 1; fi
for data in "$directory"/*.disk; do
	[ -d "$data" ] || continue
	[ -n "$groups" ] || sleep 1
	fusermount3 -uzq "${data%.disk}"
done
rm -rf "$directory"`

func startWatchdog(dir string) (*watchdog, error) {
	p, err := newProcess(watchdogScript, io.Discard, "groups=", "directory="+dir)
	if err != nil {
		return nil, err
	}
	return &watchdog{process: p, groups: map[int][]int{}}, p.Start()
}

// start starts a shell command whose standard input is in. The shell waits until the watchdog
// knows it, or a kill of this process at that moment would leave it behind.
func (w *watchdog) start(cmd *exec.Cmd, in io.Writer) error {
	if w == nil {
		return cmd.Start()
	}
	script := &cmd.Args[len(cmd.Args)-1]
	*script = "read -r _ || exit; " + *script
	if err := cmd.Start(); err != nil {
		return err
	}
	w.guard(cmd.Process.Pid, cmd.Process.Pid)
	fmt.Fprintln(in) // fails after a syntax error, which the exit status shows
	return nil
}

// guard sets the groups that belong to a process. Without groups, it forgets the process.
func (w *watchdog) guard(pid int, groups ...int) {
	if w == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.groups[pid] = groups; len(groups) == 0 {
		delete(w.groups, pid)
	}
	var line strings.Builder
	for _, groups := range w.groups {
		for _, group := range groups {
			fmt.Fprintf(&line, "-%d ", group)
		}
	}
	fmt.Fprintln(w.process.in, line.String())
}

// release kills the processes that a command has left behind, and forgets it.
func (w *watchdog) release(p *process) {
	if w != nil {
		p.kill()
		w.guard(p.Process.Pid)
	}
}

func (w *watchdog) stop() error {
	if w == nil {
		return nil
	}
	w.process.in.Close()
	return w.process.wait()
}
