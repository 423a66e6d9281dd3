//go:build unix && !linux

package supervise

import (
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// On these systems, a job consists of its process group.

func adoptOrphans()                   {}
func readProcesses() []process        { return nil }
func readProcess(int) (process, bool) { return process{}, false }
func readChildren(int) []int          { return nil }

// systemSignals returns more signals to pass on.
func systemSignals() []os.Signal { return []os.Signal{syscall.SIGVTALRM} }

// stopSelf stops this process, and returns when it continues. No shell controls the group of a
// session's leader, so nothing would continue that.
func stopSelf(syscall.Signal) {
	if session, _ := unix.Getsid(0); session != syscall.Getpgrp() {
		_ = syscall.Kill(os.Getpid(), syscall.SIGSTOP)
	}
}
