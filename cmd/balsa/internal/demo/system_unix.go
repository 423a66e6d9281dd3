//go:build unix

package demo

import "syscall"

// killCommand, followed by the ID of a process, kills that process.
const killCommand = "kill -9"

// ownProcessGroup puts a node into a separate process group. Ctrl-C then reaches only the demo,
// which stops the nodes cleanly. A node that got both signals would end immediately.
func ownProcessGroup() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
