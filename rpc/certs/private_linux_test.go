package certs

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
)

func writeWithMode(t *testing.T, path string, mode os.FileMode) string {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, nil, mode), os.Chmod(path, mode)); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestSecretsOfDockerMayBeReadable(t *testing.T) {
	dir := must(filepath.EvalSymlinks(t.TempDir()))
	defer func(real string) { dockerSecrets = real }(dockerSecrets)
	dockerSecrets = dir + "/secrets"
	wantAdvice := func(path, advice string) {
		t.Helper()
		if err := CheckPrivate(path); (err == nil) != (advice == "") || err != nil && !strings.Contains(err.Error(), advice) {
			t.Errorf("%s: the error is %v, want %q", path, err, advice)
		}
	}
	wantAdvice(writeWithMode(t, dockerSecrets+"/not-mounted.key", 0o444), "run chmod 600 "+dockerSecrets)

	// The thread gets mounts of its own. It stays locked, so it ends with the test.
	runtime.LockOSThread()
	if err := syscall.Unshare(syscall.CLONE_NEWNS); err != nil {
		t.Skipf("the rest of this test needs the right to mount: %v", err)
	}
	if err := syscall.Mount("", "/", "", syscall.MS_REC|syscall.MS_PRIVATE, ""); err != nil {
		t.Skipf("the rest of this test needs the right to mount: %v", err)
	}
	const original = "on the original file"
	for _, c := range []struct {
		name   string
		mode   os.FileMode
		advice string
	}{
		{"secrets/swarm.key", 0o444, ""},
		{"secrets/tls/compose.key", 0o644, ""},
		{"secrets/writable.key", 0o666, original},
		{"secrets/../outside.key", 0o444, original},
		{"secrets-old/node.key", 0o444, original},
	} {
		path := writeWithMode(t, dir+"/"+c.name, c.mode)
		if err := errors.Join(syscall.Mount(path, path, "", syscall.MS_BIND, ""),
			syscall.Mount("", path, "", syscall.MS_BIND|syscall.MS_REMOUNT|syscall.MS_RDONLY, "")); err != nil {
			t.Fatal(err)
		}
		wantAdvice(path, c.advice)
		if err := syscall.Unmount(path, 0); err != nil {
			t.Fatal(err)
		}
	}
}
