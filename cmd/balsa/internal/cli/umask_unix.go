//go:build unix

package cli

import "syscall"

// createPrivateFiles makes this process create only files and directories that no other user
// can read. A data directory contains all values.
func createPrivateFiles() { syscall.Umask(0o077) }
