//go:build unix && !aix && !solaris

package logstore

import (
	"errors"
	"os"
	"syscall"
)

// lockOpenDirectory locks a directory against all other calls, even those of this process. If the
// system cannot do that, only Pebble's lock remains.
func lockOpenDirectory(dir string) (unlock func(), inUse bool) {
	f, err := os.Open(dir)
	if err != nil {
		return func() {}, false
	}
	fd := int(f.Fd())
	if errors.Is(syscall.Flock(fd, syscall.LOCK_EX|syscall.LOCK_NB), syscall.EWOULDBLOCK) {
		_ = f.Close()
		return nil, true
	}
	return func() {
		_ = syscall.Flock(fd, syscall.LOCK_UN) // a child process shares the lock until its program starts
		_ = f.Close()
	}, false
}
