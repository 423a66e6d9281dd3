//go:build unix

package cluster

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"balsa/raft/platform"
)

// ExplainOwner rewrites the error of an operation on the data directory dir, if the cause is a file of
// another user. One start as root leaves such files behind. Any other error is returned as it is.
func ExplainOwner(dir string, err error) error {
	if err == nil || dir == "" {
		return err
	}
	dir = absolute(dir)
	// A directory that this process may not enter seems to be empty, so err may be about missing files.
	_, denied := os.Stat(filepath.Join(dir, "log"))
	closed := errors.Is(denied, fs.ErrPermission)
	path := dir
	if !closed {
		failed, ok := errors.AsType[*fs.PathError](err)
		if !ok || !errors.Is(failed, fs.ErrPermission) {
			return err
		}
		path, denied = absolute(failed.Path), failed
	}
	path, owner := nearestOwner(path)
	switch inside := strings.HasPrefix(path+"/", dir+"/"); {
	case owner == os.Geteuid(), !inside && !closed:
		return err
	case !inside:
		dir = path // such as balsa-data, which root has created for balsa-data/n1
	}
	if target, err := filepath.EvalSymlinks(dir); err == nil {
		dir = target // chown -R does not follow a link
	}
	// The directory may be the wrong one, such as that of a service, so the advice has conditions.
	self := userName(os.Geteuid())
	return &ownerError{cause: errors.Join(err, denied), text: fmt.Sprintf(
		"permission denied: %q belongs to user %s, but this process runs as user %s. "+
			"If %q holds only balsa's data, and no node is running on it, run `chown -R %s %s` as root. "+
			"Otherwise check the path, or run as user %[2]s",
		path, userName(owner), self, dir, platform.ShellWord(self), platform.ShellWord(dir))}
}

// ownerError omits the text of its cause, whose advice would be wrong.
type ownerError struct {
	text  string
	cause error
}

func (e *ownerError) Error() string { return e.text }
func (e *ownerError) Unwrap() error { return e.cause }

// nearestOwner returns the owner of a file. If the file is missing or hidden, the nearest directory above it
// takes its place.
func nearestOwner(path string) (found string, uid int) {
	for ; ; path = filepath.Dir(path) {
		if info, err := os.Stat(path); err == nil {
			return path, int(info.Sys().(*syscall.Stat_t).Uid)
		}
		if path == filepath.Dir(path) {
			return path, os.Geteuid()
		}
	}
}

func absolute(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}

// userName returns the number of a user that has no name, as is common in containers.
func userName(uid int) string {
	if u, err := user.LookupId(strconv.Itoa(uid)); err == nil {
		return u.Username
	}
	return strconv.Itoa(uid)
}
