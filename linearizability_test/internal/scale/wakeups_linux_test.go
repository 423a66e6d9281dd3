package scale

import (
	"os/exec"
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

// spawnWithFewerWakeups starts a process that runs Go code on one thread at a time, and whose timers may fire
// 2 ms late. Otherwise Go's scheduler and its monitor thread, which wakes up every 20 µs while a goroutine
// waits for a processor, take a third of an overloaded machine.
func spawnWithFewerWakeups(cmd *exec.Cmd) error {
	cmd.Env = append(cmd.Environ(), "GOMAXPROCS=1")
	runtime.LockOSThread() // the process inherits the timer slack of this thread
	defer runtime.UnlockOSThread()
	if err := unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(2*time.Millisecond), 0, 0, 0); err != nil {
		return err
	}
	defer unix.Prctl(unix.PR_SET_TIMERSLACK, 0, 0, 0, 0) // restores the default
	return cmd.Start()
}
