// Package supervise runs a program of the user for balsa lock, elect and register. It passes signals
// on, stops the program before its lease is over, and lets none of its processes outlive balsa.
//
// Files: supervise.go, process_group_unix.go (reaches all processes of the program),
// process_group_other.go.
package supervise

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"sync"
	"syscall"
	"time"
)

// Supervisor runs a program while this process does something for it: it holds a lock or
// registers a service.
//
// The program and all processes that it starts are killed when the program ends, and also if
// this process is killed.
type Supervisor struct {
	// ctx ends with the first signal that arrives before the program has started. Later signals are
	// passed on to the program.
	ctx     context.Context
	signals chan os.Signal
	done    sync.WaitGroup

	mu      sync.Mutex
	program *processGroup // nil unless it runs
}

// New starts to handle signals. The caller must call Close.
func New(ctx context.Context) *Supervisor {
	// The context of the command ends with some signals even if they are for the program.
	ctx, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	s := &Supervisor{ctx: ctx, signals: make(chan os.Signal, 8)}
	// nohup starts balsa with SIGHUP ignored. The program inherits that, unless balsa handles the signal.
	signal.Notify(s.signals, slices.DeleteFunc(slices.Clone(passedSignals), signal.Ignored)...)
	s.done.Go(func() {
		defer cancel(nil)
		for received := range s.signals {
			s.mu.Lock()
			if s.program != nil {
				s.program.signal(received)
			} else {
				cancel(ExitCode(128 + int(received.(syscall.Signal)))) // as in a shell
			}
			s.mu.Unlock()
		}
	})
	return s
}

// Context ends with the first signal that arrives before the program has started. Its cause is
// then an [ExitCode].
func (s *Supervisor) Context() context.Context { return s.ctx }

// Close stops handling signals.
func (s *Supervisor) Close() {
	signal.Stop(s.signals)
	close(s.signals)
	s.done.Wait()
}

// Lease is the time for which a program may run. It can become longer.
type Lease interface {
	// Renewed returns when the lease began or was last extended. It then lasted for TTL.
	Renewed() time.Time
	TTL() time.Duration
	// Context ends when the lease may be over.
	Context() context.Context
}

// Run runs the program to its end. If it fails, the result is an [ExitCode].
//
// The program gets SIGTERM when the lease has not been extended for 60 % of its length, and is
// killed when the lease may be over. A lease of nil has no end.
func (s *Supervisor) Run(program *exec.Cmd, l Lease) error {
	group, err := s.start(program)
	if err != nil {
		return err
	}
	defer s.end(group)
	ended := make(chan error, 1)
	go func() { ended <- program.Wait() }()
	if l != nil {
		err = waitInLease(group, ended, l)
	} else {
		err = <-ended
	}
	if failed, ok := errors.AsType[*exec.ExitError](err); ok {
		return ExitCode(shellExitCode(failed.ProcessState))
	}
	return err
}

// start starts the program, unless a signal has arrived before.
func (s *Supervisor) start(program *exec.Cmd) (*processGroup, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		return nil, context.Cause(s.ctx)
	}
	group, err := startGroup(program)
	s.program = group
	return group, err
}

// end kills the processes that the program has left behind.
func (s *Supervisor) end(group *processGroup) {
	s.mu.Lock()
	defer s.mu.Unlock()
	group.end()
	s.program = nil // another group could get the same number
}

// waitInLease waits until the program has ended, and stops it in time.
func waitInLease(group *processGroup, ended <-chan error, l Lease) error {
	stopAfter := l.TTL() * 6 / 10
	stop := time.NewTimer(stopAfter)
	defer stop.Stop()
	over := l.Context().Done()
	for {
		select {
		case err := <-ended:
			return err
		case <-stop.C:
			if left := time.Until(l.Renewed().Add(stopAfter)); left > 0 {
				stop.Reset(left)
				continue
			}
			fmt.Fprintf(os.Stderr, "balsa: no answer from the cluster for %v; stopping the command before another process can get the lock\n", stopAfter)
			group.signal(syscall.SIGTERM)
		case <-over:
			fmt.Fprintln(os.Stderr, "balsa: the lock is lost; killing the command")
			group.kill()
			over = nil
		}
	}
}

// ExitCode is the exit code of a program that has already reported its error.
type ExitCode int

func (e ExitCode) Error() string { return fmt.Sprintf("exit status %d", int(e)) }

// shellExitCode returns the exit code that a shell reports for a process.
func shellExitCode(state *os.ProcessState) int {
	if status, ok := state.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		return 128 + int(status.Signal())
	}
	return state.ExitCode()
}
