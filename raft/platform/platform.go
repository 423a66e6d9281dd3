// Package platform hides the differences between Linux, macOS and Windows that concern several packages of
// balsa. docs/run/installing.md describes them for users. It is public because most other folders import
// it.
//
// Files: platform.go (files and processes), errno.go (error numbers), text.go (text files),
// stray.go (files that other programs leave behind), shell.go (commands for the user).
package platform

import (
	"errors"
	"os"
	"runtime"
	"syscall"
)

const windows = runtime.GOOS == "windows"

// HasFileModes reports whether the mode of a file says which users may access it. On Windows, all
// files seem to be open to everyone: access control lists protect them.
const HasFileModes = !windows

// SyncDirectory makes the creation, renaming and removal of files in a directory durable. On
// Windows it does nothing, like Pebble, because the call fails there. For the files of a Pebble
// store, use pebblefs.SyncDirectory.
func SyncDirectory(path string) error {
	if windows {
		return nil
	}
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// Terminate asks a process to stop, with SIGTERM. Windows cannot send that signal, so there it
// kills the process.
func Terminate(p *os.Process) error {
	if windows {
		return p.Kill()
	}
	return p.Signal(syscall.SIGTERM)
}

// Program returns the file name for a program: Windows needs the extension .exe.
func Program(name string) string {
	if windows {
		return name + ".exe"
	}
	return name
}
