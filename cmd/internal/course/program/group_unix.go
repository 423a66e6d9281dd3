//go:build unix

package program

import (
	"os/exec"
	"syscall"
)

// startGroup starts a command in a new process group, and returns a function that kills the group.
// So a server behind a start script ends, too.
//
// The group's leader is a shell that waits for the end of a pipe from this process. It kills the
// group if this process is killed: a program in an endless loop would not notice that.
func startGroup(command *exec.Cmd) (kill func(), err error) {
	leader := exec.Command("/bin/sh", "-c", "read line; kill -s KILL 0")
	leader.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if _, err := leader.StdinPipe(); err != nil {
		return nil, err
	}
	if err := leader.Start(); err != nil {
		return nil, err
	}
	killGroup := func() {
		_ = syscall.Kill(-leader.Process.Pid, syscall.SIGKILL) // it may be empty
		_ = leader.Wait()
	}
	command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pgid: leader.Process.Pid}
	if err := command.Start(); err != nil {
		killGroup()
		return nil, err
	}
	return func() {
		_ = command.Process.Kill() // it may have left the group
		killGroup()
	}, nil
}
