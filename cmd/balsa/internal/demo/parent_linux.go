package demo

import (
	"os/exec"
	"syscall"
)

// dieWithParent makes the kernel kill the node when the demo ends, even if the demo itself
// is killed.
func dieWithParent(cmd *exec.Cmd) {
	cmd.SysProcAttr = ownProcessGroup()
	cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL
}

// DieWithParent does nothing on Linux: the kernel kills the nodes (see dieWithParent).
func DieWithParent() {}
