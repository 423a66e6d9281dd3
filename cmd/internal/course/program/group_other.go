//go:build !unix

package program

import "os/exec"

// startGroup starts a command, and returns a function that kills it. This system has no process groups.
func startGroup(command *exec.Cmd) (kill func(), err error) {
	return func() { _ = command.Process.Kill() }, command.Start() // it may have ended
}
