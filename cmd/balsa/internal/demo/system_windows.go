package demo

import "syscall"

// killCommand, followed by the ID of a process, kills that process. Git Bash would take /F for a
// path.
const killCommand = "taskkill -F -PID"

// ownProcessGroup keeps Ctrl-C from a node, whose end the demo would report as a failure.
func ownProcessGroup() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{CreationFlags: syscall.CREATE_NEW_PROCESS_GROUP}
}
