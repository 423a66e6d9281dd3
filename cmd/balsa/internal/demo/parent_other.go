//go:build !linux

package demo

import (
	"io"
	"os"
	"os/exec"
)

// parentVariable is set in the environment of a node whose stdin is a pipe from the demo. Its
// name does not begin like that of a setting.
const parentVariable = "_BALSA_DEMO_PARENT"

// dieWithParent connects the node's stdin to a pipe from the demo. The system closes the
// pipe when the demo ends, even if it is killed, and the node then exits (see
// [DieWithParent]).
func dieWithParent(cmd *exec.Cmd) {
	cmd.SysProcAttr = ownProcessGroup()
	cmd.Env = append(cmd.Env, parentVariable+"=stdin")
	_, _ = cmd.StdinPipe()
}

// DieWithParent makes a node exit when the demo that started it ends. It does nothing in a
// node that was not started by a demo.
func DieWithParent() {
	if os.Getenv(parentVariable) == "" {
		return
	}
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		os.Exit(1)
	}()
}
