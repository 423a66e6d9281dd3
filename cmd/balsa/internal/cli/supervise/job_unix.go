//go:build unix

package supervise

import (
	"errors"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"sync"
	"syscall"
	"time"
)

// The times for the processes that remain when the first process of a job has ended.
const (
	// finishTime lets them finish by themselves, as a filter for the output of the job does.
	finishTime = time.Second
	// leftoverTime follows, from SIGTERM to SIGKILL.
	leftoverTime = 5 * time.Second
	// shutdownTime replaces both if the job was asked to end: they may be a server behind a start
	// script. It is systemd's default.
	shutdownTime = 90 * time.Second
	// pollInterval is needed because the system only reports the end of children.
	pollInterval = 50 * time.Millisecond
)

// job is a running command. It has a process group of its own, so that one signal reaches its
// processes and no others.
type job struct {
	*processes
	s        *Supervisor
	program  *exec.Cmd
	lease    Lease
	guard    *guard
	terminal *terminal

	// The other fields belong to the goroutine that calls wait.

	// stopSignal is the last signal with which the user has asked the job to end, or 0.
	stopSignal syscall.Signal
	beforeStop func() // nil once it was called
	// suspending is set from passing on SIGTSTP until the job stops.
	suspending bool
}

// ignoredAtStart are the signals that the parent wants this process to ignore: nohup does that with
// SIGHUP, and a script with SIGINT for a command in the background. Jobs ignore them, too. Once a
// signal has a handler, the runtime no longer tells.
var ignoredAtStart = slices.DeleteFunc([]os.Signal{syscall.SIGHUP, syscall.SIGINT}, func(s os.Signal) bool { return !signal.Ignored(s) })

func isIgnored(s os.Signal) bool { return slices.Contains(ignoredAtStart, s) }

// ignoresSuspend reports whether the parent wants this process to ignore Ctrl-Z, as a shell does in
// $(...). The runtime does not tell for this signal.
var ignoresSuspend = sync.OnceValue(func() bool {
	self, _ := readProcess(os.Getpid())
	return self.ignores(syscall.SIGTSTP)
})

// notify handles the signals that a job can get.
func (s *Supervisor) notify() {
	ignoresSuspend() // before a handler hides it
	signal.Notify(s.children, syscall.SIGCHLD)
	signal.Notify(s.signals, systemSignals()...)
	signal.Notify(s.signals, syscall.SIGINT, syscall.SIGTERM, syscall.SIGQUIT, syscall.SIGABRT, syscall.SIGUSR1, syscall.SIGUSR2,
		syscall.SIGALRM, syscall.SIGWINCH, syscall.SIGTSTP, syscall.SIGTTIN, syscall.SIGTTOU, syscall.SIGCONT)
	// A message that has no reader must not end this process. Jobs would inherit signal.Ignore.
	signal.Notify(s.signals, syscall.SIGPIPE)
	if !isIgnored(syscall.SIGHUP) {
		signal.Notify(s.signals, syscall.SIGHUP)
	}
}

// withoutJob handles a signal while no job runs.
func (s *Supervisor) withoutJob(received syscall.Signal) {
	switch received {
	case syscall.SIGTSTP, syscall.SIGTTIN, syscall.SIGTTOU:
		s.suspend(received, false)
	case syscall.SIGINT:
		s.cancel(interruption(false))
	case syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGABRT:
		s.cancel(killedBy(received))
	case syscall.SIGUSR1, syscall.SIGUSR2:
		if s.config.Contain { // there is only one job, which cannot get the signal later
			s.cancel(killedBy(received))
		}
	}
}

func (s *Supervisor) start(program *exec.Cmd, lease Lease) (*job, error) {
	if s.config.Contain {
		adoptOrphans()
	}
	g, err := startGuard(s.config.Contain)
	if err != nil {
		return nil, err
	}
	j := &job{s: s, program: program, lease: lease, guard: g, terminal: openTerminal(), beforeStop: s.config.BeforeStop}
	j.processes = newProcesses(os.Getpid(), g.process.Pid, s.config.Contain)
	if lease != nil {
		_, kill := lease.Deadlines()
		j.setDeadline(kill)
	}
	program.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	// With BeforeStop, Ctrl-C must reach this process first.
	if j.beforeStop == nil && j.terminal.isOnlyFor(program) {
		program.SysProcAttr.Foreground, program.SysProcAttr.Ctty = true, j.terminal.fd
	}
	if err := g.startJob(program); err != nil {
		if program.SysProcAttr.Foreground {
			j.giveTerminal(syscall.Getpgrp())
		}
		g.close()
		j.terminal.close()
		return nil, err
	}
	j.group = program.Process.Pid
	return j, nil
}

func (j *job) setDeadline(kill time.Time) { j.guard.setDeadline(kill) }

func (j *job) close() {
	j.guard.close()
	j.terminal.close()
	// The process has ended. This only waits for streams that are not files.
	j.program.WaitDelay = finishTime
	_ = j.program.Wait()
}

// wait passes signals on until the job has ended.
func (j *job) wait() error {
	var lookForPrompt <-chan time.Time
	if j.terminal.fd >= 0 {
		lookForPrompt = time.Tick(promptInterval)
	}
	for {
		select {
		case <-lookForPrompt:
			if j.childNeedsTerminal() {
				j.stopped(syscall.SIGTTIN)
			}
		case received := <-j.s.signals:
			j.pass(received.(syscall.Signal))
		case <-j.s.children:
			for _, status := range reap(j.group, j.s.config.Contain) {
				if hasEnded(status) {
					return j.end(status)
				}
				j.stopped(status.StopSignal())
			}
		}
	}
}

// hasEnded does not ask status.Stopped, because on macOS that is false after SIGSTOP.
func hasEnded(status syscall.WaitStatus) bool { return status.Exited() || status.Signaled() }

// pass handles a signal while the job runs.
func (j *job) pass(received syscall.Signal) {
	switch {
	case received == syscall.SIGPIPE, isIgnored(received):
	case j.asksToEnd(received):
		if received != syscall.SIGQUIT { // Java prints its threads, and continues
			j.prepareStop()
		}
		j.stopSignal = received
		j.s.withoutJob(received)
		j.signalGroup(received)
		j.resume() // a stopped process handles no signal
	case received == syscall.SIGTSTP:
		j.suspending = true
		j.signalGroup(received)
	case received == syscall.SIGTTIN, received == syscall.SIGTTOU:
		j.neededByOwnGroup(received)
	case received == syscall.SIGCONT:
		j.resume()
	case received == syscall.SIGWINCH:
		j.signalGroup(received)
	default:
		// Such a signal means what the program defines, and would end its children.
		_ = syscall.Kill(j.group, received)
	}
}

// asksToEnd reports whether a signal is for all processes of the job. To a daemon, SIGHUP means that
// it should read its configuration again.
func (j *job) asksToEnd(s syscall.Signal) bool {
	return s == syscall.SIGINT || s == syscall.SIGTERM || s == syscall.SIGQUIT || s == syscall.SIGHUP && j.terminal.isClosed()
}

func (j *job) prepareStop() {
	if j.beforeStop != nil {
		j.beforeStop()
		j.beforeStop = nil
	}
}

// end completes a job whose first process has ended, and returns its result.
func (j *job) end(status syscall.WaitStatus) error {
	code := ExitCode(status.ExitStatus())
	if status.Signaled() {
		code = killedBy(status.Signal())
	}
	hadTerminal := j.takeTerminal()
	err := result(code)
	if status.Signaled() && status.Signal() == syscall.SIGINT && (hadTerminal || j.stopSignal == syscall.SIGINT) {
		// If the job had the terminal, the rest of the pipeline or script has missed Ctrl-C.
		err = interruption(j.stopSignal == 0)
		j.stopSignal = syscall.SIGINT
		j.s.cancel(err)
	}
	if j.s.config.Contain || j.stopSignal != 0 {
		j.prepareStop()
		j.endRemaining()
	}
	return err
}

// endRemaining ends the processes that the first one has left behind.
func (j *job) endRemaining() {
	remaining, limit := j.all, shutdownTime
	if j.stopSignal == 0 {
		// To start a daemon can be the purpose of a job, but not of one that was cut short.
		remaining, limit = j.withoutDaemons, leftoverTime
		if j.isTerminated() {
			remaining, limit = j.all, shutdownTime // the lease ends before
		}
	}
	// Those that have got a signal get no second one, which to many programs means "end at once".
	missed := func(p process) bool {
		return !j.isTerminated() && (j.stopSignal == 0 || p.group != j.group || p.ignores(j.stopSignal))
	}
	if j.awaitEnd(remaining, finishTime) {
		return
	}
	for _, p := range remaining() {
		if missed(p) {
			p.signal(syscall.SIGTERM)
		}
	}
	j.s.noticef("the command has left processes behind; they are killed unless they end within %v", limit)
	if j.awaitEnd(remaining, limit) {
		return
	}
	killAll(remaining)
	if !j.awaitEnd(remaining, finishTime) {
		j.s.noticef("some processes of the command cannot be killed, and continue to run; they may belong to another user")
	}
}

// awaitEnd reports whether processes have ended in time. A signal that asks to end kills them.
func (j *job) awaitEnd(remaining func() []process, limit time.Duration) bool {
	for deadline := time.Now().Add(limit); ; {
		reap(j.group, j.s.config.Contain)
		if len(remaining()) == 0 {
			return true
		}
		if time.Now().After(deadline) {
			return false
		}
		select {
		case <-time.After(pollInterval):
		case received := <-j.s.signals:
			s := received.(syscall.Signal)
			// timeout and shells send a signal twice, so only a later one is the user's second.
			if (s == syscall.SIGINT || s == syscall.SIGTERM) && limit > finishTime {
				killAll(remaining)
			}
			if s != syscall.SIGTSTP { // the processes would run on while the lease is not renewed
				j.s.withoutJob(s)
			}
		}
	}
}

// reap returns the changes of a child. With orphans set, and as process 1, it also removes all other
// children that have ended.
func reap(child int, orphans bool) (changes []syscall.WaitStatus) {
	from := child
	if orphans || os.Getpid() == 1 {
		from = -1
	}
	for {
		var status syscall.WaitStatus
		pid, err := syscall.Wait4(from, &status, syscall.WNOHANG|syscall.WUNTRACED, nil)
		switch {
		case errors.Is(err, syscall.EINTR):
		case pid <= 0:
			return changes
		case pid == child:
			changes = append(changes, status)
		}
	}
}

// reapAsInit removes the orphans that have ended, if this is the first process of a container.
func reapAsInit() {
	if os.Getpid() == 1 {
		reap(0, true)
	}
}
