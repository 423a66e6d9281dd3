//go:build !unix

package supervise

import (
	"errors"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"

	"balsa/raft/platform"
)

// killAfter is the time in which a job may end by itself after Ctrl-C, which the console sends to it.
const killAfter = 5 * time.Second

// job is a running program. This system has neither process groups nor signals like those of Unix,
// so the job can outlive this process, and the processes that it starts can outlive the job.
type job struct {
	s       *Supervisor
	program *exec.Cmd
}

func (s *Supervisor) notify() { signal.Notify(s.signals, os.Interrupt, syscall.SIGTERM) }

func (s *Supervisor) withoutJob(received syscall.Signal) { s.cancel(killedBy(received)) }

func (s *Supervisor) start(program *exec.Cmd, _ Lease) (*job, error) {
	return &job{s, program}, program.Start()
}

func (j *job) wait() error {
	ended := make(chan error, 1)
	go func() { ended <- j.program.Wait() }()
	var err error
	select {
	case err = <-ended:
	case received := <-j.s.signals:
		j.s.cancel(killedBy(received.(syscall.Signal)))
		if j.s.config.BeforeStop != nil {
			j.s.config.BeforeStop()
		}
		defer time.AfterFunc(killAfter, j.kill).Stop()
		err = <-ended
	}
	if _, failed := errors.AsType[*exec.ExitError](err); failed {
		return result(ExitCode(j.program.ProcessState.ExitCode()))
	}
	if platform.IsErrno(err, syscall.EPIPE) { // a job need not read its input
		return nil
	}
	return err
}

func (j *job) terminate()            { j.kill() }
func (j *job) kill()                 { _ = j.program.Process.Kill() }
func (j *job) setDeadline(time.Time) {}
func (j *job) close()                {}

func reapAsInit() {}

// RepeatInterrupt does nothing on this system.
func RepeatInterrupt(error) {}
