// Package supervise runs a command of the user, which it calls a job, as a shell does. The job
// behaves as it does alone, but can be tied to a lease, and does not outlive this process.
// balsa lock --help describes the behaviour.
//
// A job can still notice small differences from running alone. A closed standard stream becomes
// /dev/null, and only SIGHUP and SIGINT stay ignored if they were. In a script or pipeline, or with
// [Config.BeforeStop], a job that ignores SIGTTIN cannot read from the terminal.
//
// The job survives if this process and its guard are killed together. So can a daemon that starts just
// before this process is killed. Without /proc, only the job's process group can be reached.
//
// Files: supervise.go, lease.go (stops a job in time), job_unix.go (signals, and the end of a job),
// terminal_unix.go (prompts and Ctrl-Z), processes_unix.go (finds all processes of a job),
// guard_unix.go (kills the job if this process cannot), system_linux.go, system_other.go,
// job_other.go (systems without process groups).
package supervise

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"sync"
	"syscall"
)

// Config configures a [Supervisor].
type Config struct {
	// Notices gets messages for the user. It must not block.
	Notices io.Writer
	// Contain ends the processes that a job leaves behind when it ends by itself. This process then
	// adopts orphans, so it must have no other use for children.
	Contain bool
	// BeforeStop, if it is set, is called at most once for each job, before its processes are asked
	// to end.
	BeforeStop func()
}

// Supervisor handles the signals of this process, and runs one job at a time.
type Supervisor struct {
	config Config
	ctx    context.Context
	cancel context.CancelCauseFunc
	// signals and children are read by Run, and by the goroutine of listen while no job runs.
	signals, children chan os.Signal
	stopListening     func()
}

// New starts to handle signals. The caller must call Close.
func New(ctx context.Context, config Config) *Supervisor {
	s := &Supervisor{config: config, signals: make(chan os.Signal, 32), children: make(chan os.Signal, 1)}
	// The context of the caller may end with signals that are for the job.
	s.ctx, s.cancel = context.WithCancelCause(context.WithoutCancel(ctx))
	s.notify()
	if ctx.Err() != nil { // a signal has arrived before
		s.cancel(killedBy(syscall.SIGTERM))
	}
	s.listen()
	return s
}

// Context ends with the first signal that asks this process or its job to end. Its cause is then an
// [ExitCode].
func (s *Supervisor) Context() context.Context { return s.ctx }

// Close stops handling signals.
func (s *Supervisor) Close() {
	s.stopListening()
	signal.Stop(s.signals)
	signal.Stop(s.children)
	s.cancel(nil)
}

// listen handles signals while no job runs.
func (s *Supervisor) listen() {
	stop := make(chan struct{})
	var listening sync.WaitGroup
	listening.Go(func() {
		for {
			select {
			case received := <-s.signals:
				s.withoutJob(received.(syscall.Signal))
			case <-s.children:
				reapAsInit()
			case <-stop:
				return
			}
		}
	})
	s.stopListening = func() {
		close(stop)
		listening.Wait()
		for len(s.signals) > 0 {
			s.withoutJob((<-s.signals).(syscall.Signal))
		}
	}
}

// Run runs a job to its end, unless a signal has arrived before. If the job fails, the result is an
// [ExitCode]. If the lease ends too early, the result is a [*CutShortError]. A nil lease has no end.
func (s *Supervisor) Run(program *exec.Cmd, lease Lease) error {
	if lease != nil && !awaitRenewal(s.ctx, lease) {
		return &CutShortError{}
	}
	s.stopListening()
	defer s.listen()
	if s.ctx.Err() != nil {
		return context.Cause(s.ctx)
	}
	j, err := s.start(program, lease)
	if err != nil {
		return err
	}
	defer j.close()
	if lease == nil {
		return j.wait()
	}
	// A goroutine of its own, so that nothing else that the job needs can delay it.
	ended, cut := make(chan struct{}), make(chan bool)
	go func() { cut <- s.enforce(j, lease, ended) }()
	err = j.wait()
	close(ended)
	if <-cut {
		code, _ := errors.AsType[ExitCode](err)
		return &CutShortError{code}
	}
	return err
}

func (s *Supervisor) noticef(format string, args ...any) {
	fmt.Fprintf(s.config.Notices, "balsa: "+format+"\n", args...)
}

// ExitCode is the exit code of a program that has already reported its error.
type ExitCode int

func (e ExitCode) Error() string { return fmt.Sprintf("exit status %d", int(e)) }

// killedBy returns the exit code that a shell reports for a process that a signal has ended.
func killedBy(s syscall.Signal) ExitCode { return ExitCode(128 + int(s)) }

// result returns the error for an exit code.
func result(code ExitCode) error {
	if code == 0 {
		return nil
	}
	return code
}
