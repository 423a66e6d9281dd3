//go:build unix

package supervise

import (
	"errors"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// A terminal has one process group in the foreground. That group gets Ctrl-C and Ctrl-Z, and the system
// stops any other that reads, with SIGTTIN, or changes the settings, with SIGTTOU. The job has a group
// of its own, while the rest of a pipeline or script shares that of this process. So the terminal
// goes to the group that asks for it, and if one group is suspended, so is the other.

// terminal is the controlling terminal of this process. Its fd is -1 if there is none.
type terminal struct{ fd int }

func openTerminal() *terminal {
	if fd, err := unix.Open("/dev/tty", unix.O_RDONLY|unix.O_CLOEXEC|unix.O_NONBLOCK, 0); err == nil {
		return &terminal{fd}
	}
	for stream := range 3 { // a system can lack /dev
		if (&terminal{stream}).foreground() > 0 {
			fd, _ := unix.FcntlInt(uintptr(stream), unix.F_DUPFD_CLOEXEC, 0)
			return &terminal{fd}
		}
	}
	return &terminal{-1}
}

func (t *terminal) close() { _ = unix.Close(t.fd) }

// foreground returns the process group that has the terminal, or -1.
func (t *terminal) foreground() int {
	group, err := unix.IoctlGetInt(t.fd, unix.TIOCGPGRP)
	if err != nil {
		return -1
	}
	return group
}

func (t *terminal) isOurs() bool   { return t.foreground() == syscall.Getpgrp() }
func (t *terminal) isClosed() bool { return t.fd >= 0 && t.foreground() <= 0 }

// isOnlyFor reports whether a program can have the terminal from its start, because this process is
// in the foreground, and not part of a script or pipeline.
func (t *terminal) isOnlyFor(program *exec.Cmd) bool {
	for _, stream := range []any{program.Stdin, program.Stdout, program.Stderr} {
		file, ok := stream.(*os.File)
		if !ok {
			return false
		}
		if info, err := file.Stat(); err != nil || info.Mode()&(os.ModeNamedPipe|os.ModeSocket) != 0 {
			return false
		}
	}
	return t.isOurs() && syscall.Getpgrp() == os.Getpid()
}

func (j *job) giveTerminal(group int) {
	signal.Ignore(syscall.SIGTTOU) // otherwise, only the group in the foreground may do this
	_ = unix.IoctlSetPointerInt(j.terminal.fd, unix.TIOCSPGRP, group)
	signal.Notify(j.s.signals, syscall.SIGTTOU)
}

// takeTerminal takes the terminal back, and reports whether the job had it.
func (j *job) takeTerminal() bool {
	if j.terminal.foreground() != j.group {
		return false
	}
	j.giveTerminal(syscall.Getpgrp())
	return true
}

// stopped handles that a signal has stopped the job.
func (j *job) stopped(by syscall.Signal) {
	needsTerminal := by == syscall.SIGTTIN || by == syscall.SIGTTOU
	switch {
	case isOver(j.lease): // it is being killed
	case needsTerminal && (j.terminal.isOurs() || j.terminal.foreground() == j.group):
		j.giveTerminal(j.group)
		j.resume()
	case needsTerminal:
		if !j.s.suspend(by, true) {
			// No shell will bring the job to the foreground. The system does the same for such a group.
			j.signalGroup(syscall.SIGHUP)
		}
		j.resume()
	case j.suspending || j.terminal.foreground() == j.group:
		j.s.suspend(syscall.SIGTSTP, j.takeTerminal())
		j.resume()
	}
	// Otherwise, the user has stopped only the job, which keeps its lease.
}

// promptInterval is the time between two calls of childNeedsTerminal.
const promptInterval = 250 * time.Millisecond

// childNeedsTerminal reports whether the system has stopped the job's group except for its first
// process, which ignores that signal, as timeout does. Nothing tells this process of it.
func (j *job) childNeedsTerminal() bool {
	if !j.terminal.isOurs() {
		return false
	}
	first, _ := readProcess(j.group)
	return first.ignores(syscall.SIGTTIN) && slices.ContainsFunc(readChildren(j.group), func(pid int) bool {
		child, _ := readProcess(pid)
		return child.stopped && child.group == j.group
	})
}

// neededByOwnGroup handles that the system has stopped the rest of the pipeline, such as a pager,
// because it needs the terminal.
func (j *job) neededByOwnGroup(by syscall.Signal) {
	switch {
	case j.takeTerminal() || j.terminal.isOurs():
		_ = syscall.Kill(0, syscall.SIGCONT)
	case j.terminal.fd < 0: // to some servers, these signals change the number of workers
		_ = syscall.Kill(j.group, by)
	default:
		j.suspending = true
		j.signalGroup(syscall.SIGTSTP)
	}
}

// resume lets the job continue, unless another process may have its lease.
func (j *job) resume() {
	j.suspending = false
	if isOver(j.lease) {
		return
	}
	if j.program.SysProcAttr.Foreground && j.terminal.isOurs() {
		j.giveTerminal(j.group)
	}
	j.signalGroup(syscall.SIGCONT)
}

// suspend stops this process, and with group set all others of its group. It returns when the process
// continues, and reports whether it has stopped: it does not if no shell controls it.
func (s *Supervisor) suspend(by syscall.Signal, group bool) bool {
	if ignoresSuspend() {
		return false
	}
	continued := make(chan os.Signal, 1)
	signal.Notify(continued, syscall.SIGCONT)
	defer signal.Stop(continued)
	signal.Ignore(by)
	defer signal.Notify(s.signals, by)
	if group {
		_ = syscall.Kill(0, by)
	}
	stopSelf(by)
	select {
	case <-continued:
		return true
	case <-time.After(time.Second):
		return len(continued) > 0
	}
}

// interruptError is the result of Ctrl-C.
type interruptError struct {
	// group is set if the other processes in the group of this one have not got the signal.
	group bool
}

func (e *interruptError) Error() string { return e.Unwrap().Error() }
func (e *interruptError) Unwrap() error { return killedBy(syscall.SIGINT) }

// interruption returns the result of SIGINT, which may come from the terminal.
func interruption(group bool) error {
	t := openTerminal()
	defer t.close()
	if !t.isOurs() || os.Getpid() == 1 || isIgnored(syscall.SIGINT) {
		return killedBy(syscall.SIGINT)
	}
	return &interruptError{group}
}

// RepeatInterrupt ends this process with SIGINT if err is the result of Ctrl-C. A shell continues its
// script or loop after a command that exits in any other way.
func RepeatInterrupt(err error) {
	interrupt, ok := errors.AsType[*interruptError](err)
	if !ok {
		return
	}
	target := os.Getpid()
	if interrupt.group {
		target = 0
	}
	signal.Reset(syscall.SIGINT)
	_ = syscall.Kill(target, syscall.SIGINT)
	time.Sleep(time.Second) // another thread may get the signal
}
