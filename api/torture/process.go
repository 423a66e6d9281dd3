package torture

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"
)

// process is a shell command: a driver, a nemesis or the setup. Such a command ends by itself when its
// standard input ends, so it also ends if this process is killed.
type process struct {
	*exec.Cmd
	in     io.WriteCloser
	out    io.ReadCloser // of a driver; nil for a nemesis
	errors *stderrTail   // complete after wait
	// killed ends when kill is called.
	killed     context.Context
	markKilled context.CancelFunc
}

// newProcess returns a process that has not been started. It copies the standard error of
// the command to errs.
func newProcess(command string, errs io.Writer, env ...string) (*process, error) {
	p := &process{Cmd: shellCommand(command), errors: newStderrTail()}
	p.killed, p.markKilled = context.WithCancel(context.Background())
	p.Env = append(os.Environ(), env...)
	p.Stderr = io.MultiWriter(p.errors, errs)
	p.WaitDelay = time.Second // a server that the command has started may keep stderr open
	var err error
	p.in, err = p.StdinPipe()
	return p, err
}

// kill ends the command and the processes that it has started. It also ends a read from
// out.
func (p *process) kill() {
	killGroup(p.Cmd)
	p.markKilled()
	if p.out != nil {
		p.out.Close() // a process that has left the group may keep the pipe open
	}
}

// errSurvived means that a process could not be killed, such as one that sudo has started.
var errSurvived = errors.New("the command did not end after SIGKILL; it must not run as another user")

// wait waits for the end of the process. The error includes its last line on stderr,
// which usually contains the reason.
func (p *process) wait() error {
	ended := make(chan error, 1)
	go func() { ended <- p.Wait() }() // it ends with the process
	var err error
	select {
	case err = <-ended:
	case <-p.killed.Done():
		select {
		case err = <-ended:
		case <-time.After(exitTimeout):
			return errSurvived
		}
	}
	if errors.Is(err, exec.ErrWaitDelay) {
		return nil
	}
	if line := p.errors.String(); err != nil && line != "" {
		return fmt.Errorf("%w: %s", err, line)
	}
	return err
}
