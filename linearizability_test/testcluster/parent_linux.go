package testcluster

import (
	"os/exec"
	"syscall"
)

// dieWithParent makes the kernel kill the process when the test process ends, even if that
// crashes.
func dieWithParent(cmd *exec.Cmd) {
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{}
	}
	cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL
}
