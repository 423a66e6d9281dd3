package main

import (
	"fmt"
	"os/exec"
	"syscall"
)

// killWithParent keeps a process from outliving this program.
func killWithParent(command *exec.Cmd) {
	command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
}

// checkDisk returns an error if fsync does nothing in a directory.
func checkDisk(directory string) error {
	const tmpfs = 0x01021994
	var fs syscall.Statfs_t
	if err := syscall.Statfs(directory, &fs); err != nil {
		return err
	}
	if fs.Type == tmpfs {
		return fmt.Errorf("%s is in memory, where fsync takes no time: set -data to a directory on a disk", directory)
	}
	return nil
}
